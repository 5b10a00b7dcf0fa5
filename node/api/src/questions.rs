//! The questions that feedback has left for the operator, and their answers.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::TimeMs;

/// A question about one run's feedback. Only the site that has the run lists it.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Question {
    pub id: String,
    /// Id of the run's bank.
    pub bank: String,
    /// The name of the run's project, with its environment. Untrusted.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub project: String,
    /// The name of the run's agent. Absent if it has none. Untrusted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
    /// Id of the run, as `why` and `end` take it.
    pub run: String,
    /// It may quote a user. Untrusted.
    pub text: String,
    pub asked_ms: TimeMs,
    /// The changes that no agent gets until the answer is yes. `review` lists them too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub held: Vec<HeldChange>,
    /// Id of the mistake that it is about, if the writer has named one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub mistake: Option<String>,
    /// Whether it proposes nothing, so that yes is no answer. Words answer it, and no closes it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub needs_words: bool,
}

/// A lesson or a line that waits for the answer to a question.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct HeldChange {
    /// Its id in `review`.
    pub id: String,
    /// Untrusted.
    pub text: String,
    /// Why it waits, which may be more than the question says. Untrusted.
    pub reason: String,
}

/// Response of `mistakes/questions`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct OpenQuestions {
    /// Oldest first.
    pub questions: Vec<Question>,
}

/// Request of `mistakes/answer`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AnswerQuestionRequest {
    /// The question's id, or a prefix of it.
    pub id: String,
    /// `yes`, `no`, or what the agent should have done. Such words become a correction of the question's run.
    pub answer: String,
}

/// Response of `mistakes/answer`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct AnsweredQuestion {
    pub id: String,
    /// Id of the question's run.
    pub run: String,
    /// Ids of the lessons that now have the held changes.
    pub released: Vec<String>,
    /// The number of held changes that were dropped.
    pub withdrawn: u32,
    /// Whether the run has got a correction, which the writer will read.
    pub corrected: bool,
    /// What keeps the writer from reading all of that correction.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}
