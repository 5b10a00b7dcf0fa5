//! The request and response of `POST /v1/hook/end`.

use folklore_api::{ApiResult, Grade};
use folklore_protocol::Outcome;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::event::Event;

pub const GRADE_WITHOUT_RUN: &str = "the grade was not stored, because its run was never recorded or has \
    expired: see 'folklore doctor' and hooks.keep_seconds";

/// The end of a conversation. With an outcome or a judge, it is also stored as a finished run that no peer can fetch.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HookEnding")]
pub struct ConversationEnd {
    /// The conversation's `session-end` event, with its outcome if that is known.
    pub event: Event,
    /// The agent's last words.
    pub answer: Option<String>,
    /// The model that judges the run and writes its lessons. Needs the token in `daemon.json`.
    pub judge: Option<JudgeModel>,
    /// What would have been right, in at most 16 KiB. The conversation may have ended before.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub correction: Option<String>,
    /// The whole grade. It takes the place of `correction`, and of the event's outcome.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grade: Option<Grade>,
}

impl ConversationEnd {
    /// Returns the checked grade, in whichever fields it came, and gives the event its outcome.
    pub fn take_grade(&mut self) -> ApiResult<Grade> {
        let outcome = self.event.outcome.unwrap_or(Outcome::Unknown);
        let in_parts = Grade { correction: self.correction.take(), ..outcome.into() };
        let grade = self.grade.take().unwrap_or(in_parts).checked()?;
        self.event.outcome = grade.known_outcome();
        Ok(grade)
    }
}

/// A model, named as for `induce`.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HookJudge")]
pub struct JudgeModel {
    pub provider: String,
    pub url: String,
    pub model: String,
}

#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "HookEnded")]
pub struct ConversationEnded {
    /// The id of the finished run, if one was stored.
    pub run: Option<String>,
    /// The number of model jobs queued for the correction: 0 if the conversation had it before.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub queued: Option<u64>,
    /// Why no model will read the correction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}
