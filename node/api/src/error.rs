//! Request, response and error types shared by the CLI and the HTTP API.
//!
//! Their JSON is a stable interface: fields may be added but never renamed. Requests reject unknown fields, so a
//! misspelt option is an error. Responses ignore them, so an older client works with a newer node.
//!
//! Ids are strings: CIDs for lessons, hex for banks and peer ids for nodes. Requests accept any unique prefix of a
//! lesson or bank id that has at least [`MIN_ID_PREFIX`] characters.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

mod agent_stats;
mod banks;
mod briefing;
mod context;
mod correction;
mod cost;
mod cure;
mod dashboard;
mod diff;
mod episodes;
mod example;
mod feedback;
mod grade;
mod handbook;
mod health;
mod import;
mod import_history;
mod import_notes;
mod induction;
pub(crate) mod json;
mod lesson_runs;
mod lessons;
mod listing;
mod mailbox;
mod members;
mod mistakes;
mod network;
mod past_cases;
mod places;
mod precedents;
mod prompt;
mod questions;
mod recall;
mod restore;
mod retention;
mod review;
mod routine;
mod rule_files;
mod run_feedback;
mod runs;
pub(crate) mod schema;
mod script;
mod shard;
mod shared_playbook;
pub(crate) mod spelling;
mod spending;
mod state;
mod stats;
mod status;
mod step_usage;
mod store_errors;
pub(crate) mod supersede;
pub(crate) mod text;
mod threads;
pub mod ticket;
mod tickets;
mod tidy;
mod time;
mod tokens;
mod trail;
mod transfer;
mod undelivered;
mod upload;
pub(crate) mod version;
mod why;

pub(crate) use agent_stats::*;
pub(crate) use banks::*;
pub(crate) use briefing::*;
pub(crate) use context::UpcomingRun;
pub use context::{ContextRequest, ContextResponse, OtherBanks};
pub(crate) use correction::*;
pub(crate) use cost::*;
pub(crate) use cure::*;
pub(crate) use dashboard::*;
pub(crate) use diff::*;
pub(crate) use episodes::*;
pub(crate) use example::*;
pub(crate) use feedback::*;
pub(crate) use grade::*;
pub(crate) use handbook::*;
pub(crate) use health::*;
pub use import::*;
pub(crate) use import_history::*;
pub use import_notes::*;
pub use induction::*;
pub(crate) use lesson_runs::*;
pub use lessons::*;
pub(crate) use listing::*;
pub(crate) use mailbox::*;
pub(crate) use members::*;
pub(crate) use mistakes::*;
pub use network::*;
pub(crate) use past_cases::*;
pub(crate) use places::*;
pub(crate) use precedents::*;
pub(crate) use prompt::*;
pub(crate) use questions::*;
pub use recall::*;
pub(crate) use recall::{Reliance, Rival};
pub(crate) use restore::*;
pub(crate) use retention::*;
pub(crate) use review::*;
pub(crate) use routine::*;
pub(crate) use rule_files::*;
pub use rule_files::{RuleFile, RuleText};
pub(crate) use run_feedback::*;
pub use runs::*;
pub(crate) use script::*;
pub(crate) use shard::*;
pub(crate) use shared_playbook::*;
pub(crate) use spending::*;
pub(crate) use state::*;
pub(crate) use stats::*;
pub(crate) use status::RerankingInfo;
pub(crate) use step_usage::*;
pub(crate) use store_errors::unresolved;
pub(crate) use supersede::ClosestLesson;
pub use supersede::{SupersedeEffect, SupersedeRequest, SupersedeResponse, SupersededLesson};
pub(crate) use threads::*;
pub(crate) use tickets::Tickets;
pub(crate) use tidy::*;
pub use time::{ParseTimeError, TimeMs};
pub(crate) use tokens::*;
pub(crate) use trail::*;
pub(crate) use transfer::*;
pub use undelivered::UndeliveredCounts;
pub(crate) use undelivered::{DeliveryState, UndeliveredGrade};
pub(crate) use upload::*;
pub(crate) use why::*;

/// Minimum length of an id prefix. All lesson ids share their first 7 characters (`b` and the CID header).
pub const MIN_ID_PREFIX: usize = 8;
/// The length of a lesson id as agents see it. It has the CID header and 43 bits of the hash: among a million lessons,
/// one id in eight million is ambiguous.
pub(crate) const SHORT_ID_CHARS: usize = 16;
/// Default number of recall hits. Additional lessons hurt more often than they help (ReasoningBank, arXiv 2509.25140,
/// where k = 1 solves the most tasks).
pub const DEFAULT_K: usize = 1;
/// Maximum number of recall hits. Use `list` to export lessons.
pub const MAX_K: usize = 100;
/// The time that holders get to answer, unless the caller sets one.
pub(crate) const DEFAULT_DEADLINE_MS: u64 = 2_000;
/// Default page size of `list`.
pub const DEFAULT_LIST_LIMIT: usize = 50;
/// Maximum page size of `list`.
pub const MAX_LIST_LIMIT: usize = 1000;
/// Default number of claims per page of `show`.
pub const DEFAULT_CLAIMS_LIMIT: usize = 20;
/// Maximum number of claims per page of `show`.
pub const MAX_CLAIMS_LIMIT: usize = 1000;
/// Maximum number of tasks that one recall can exclude.
pub const MAX_EXCLUDED_TASKS: usize = 64;
/// The default induction backend.
pub const DEFAULT_INDUCE: &str = "extractive";

/// Machine-readable error category.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ErrorCode {
    /// The request is invalid. Do not retry it.
    BadRequest,
    /// The id or name does not exist.
    NotFound,
    /// Denied by the bank's policy, HTTP access control or a run's lease.
    Refused,
    /// The request conflicts with stored state: a name in use, a different step with the same number, or a gap in the
    /// step numbers.
    Conflict,
    /// The operation failed.
    Failed,
    /// The daemon is not running or is temporarily unavailable. Retry later.
    Unavailable,
}

impl ErrorCode {
    /// Exit code of the `folklore` command.
    pub fn exit_code(self) -> u8 {
        match self {
            Self::Failed | Self::Conflict => 1,
            Self::BadRequest => 2,
            Self::Unavailable => 3,
            Self::NotFound => 4,
            Self::Refused => 5,
        }
    }

    /// The corresponding HTTP status.
    pub fn http_status(self) -> u16 {
        match self {
            Self::BadRequest => 400,
            Self::Refused => 403,
            Self::NotFound => 404,
            Self::Conflict => 409,
            Self::Failed => 500,
            Self::Unavailable => 503,
        }
    }
}

/// A failed request. Nothing was changed unless the message says otherwise.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema, thiserror::Error)]
#[error("{message}")]
pub struct ApiError {
    /// Machine-readable category.
    pub code: ErrorCode,
    /// One human-readable line with the problem and its remedy.
    pub message: String,
}

impl ApiError {
    /// An error with this code and message.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    /// [`ErrorCode::BadRequest`].
    pub fn bad_request(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::BadRequest, message)
    }

    /// [`ErrorCode::NotFound`].
    pub fn not_found(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::NotFound, message)
    }

    /// [`ErrorCode::Refused`].
    pub fn refused(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::Refused, message)
    }

    /// [`ErrorCode::Failed`].
    pub fn failed(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::Failed, message)
    }

    /// [`ErrorCode::Unavailable`].
    pub fn unavailable(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::Unavailable, message)
    }
}

/// The body of every error response: `{"error":{"code":…,"message":…}}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ErrorBody {
    /// The error.
    pub error: ApiError,
}

/// The result of an API call.
pub type ApiResult<T> = Result<T, ApiError>;

#[cfg(test)]
mod tests {
    use super::*;
    use folklore_protocol::{LessonDraft, LessonKind};
    use serde_json::{Value, json};

    #[test]
    fn a_misspelt_field_of_a_request_is_an_error_that_names_it() {
        let wrong = json!({"kind": "pitfall", "title": "t", "content": "c", "aplies_when": "x"});
        let error = serde_json::from_value::<TeachRequest>(wrong).unwrap_err().to_string();
        assert!(error.contains("aplies_when"), "{error}");
    }

    #[test]
    fn a_short_request_has_the_documented_defaults() {
        let recall: RecallRequest = serde_json::from_value(json!({"task": "x"})).unwrap();
        assert_eq!(recall, RecallRequest::new("x"));
        assert_eq!(serde_json::from_value::<ListRequest>(json!({})).unwrap(), ListRequest::default());
        let import: ImportRequest = serde_json::from_value(json!({"paths": ["/x"]})).unwrap();
        assert_eq!(import.induce, "extractive");
    }

    #[test]
    fn import_events_carry_a_tag_and_their_fields_side_by_side() {
        let done = serde_json::to_value(ImportEvent::Done(Box::new(ImportResponse { files: 2, ..Default::default() })))
            .unwrap();
        assert_eq!((&done["event"], &done["files"]), (&json!("done"), &json!(2)));
        let error = ImportEvent::Error(ApiError::refused("no"));
        let text = serde_json::to_string(&error).unwrap();
        assert_eq!(text, r#"{"event":"error","code":"refused","message":"no"}"#);
        assert_eq!(serde_json::from_str::<ImportEvent>(&text).unwrap(), error);
    }

    #[test]
    fn a_recall_answer_says_null_where_there_is_no_reason() {
        let answer = RecallResponse {
            hits: vec![],
            reason: None,
            embedder: None,
            peers: AskedPeers::default(),
            note: None,
            explain: None,
            unanswered: vec![],
            gives_examples: false,
        };
        let value = serde_json::to_value(answer).unwrap();
        assert_eq!(value["reason"], Value::Null);
        assert!(value.as_object().unwrap().contains_key("reason"));
    }

    #[test]
    fn states_and_reasons_have_the_words_that_callers_know() {
        use EmptyReason::*;
        use LessonState::*;
        let states = [Trusted, Unproven, Disputed, Withdrawn, Quarantined];
        assert_eq!(json!(states), json!(["trusted", "unproven", "disputed", "withdrawn", "quarantined"]));
        assert_eq!(json!(states), json!(states.map(LessonState::as_str)));
        let reasons = [BankEmpty, BelowThreshold, Filtered, EmbedderUnavailable];
        assert_eq!(json!(reasons), json!(["bank-empty", "below-threshold", "filtered", "embedder-unavailable"]));
        assert_eq!(json!(reasons), json!(reasons.map(EmptyReason::as_str)));
    }

    #[test]
    fn a_lesson_is_shown_flat() {
        let lesson = LessonView {
            id: "b1".into(),
            fields: LessonDraft {
                kind: LessonKind::Pitfall,
                title: "t".into(),
                applies_when: String::new(),
                not_when: String::new(),
                content: "c".into(),
                task: String::new(),
                domain: String::new(),
                tags: vec![],
            },
        };
        let value = serde_json::to_value(&lesson).unwrap();
        assert_eq!((&value["id"], &value["kind"], &value["title"]), (&json!("b1"), &json!("pitfall"), &json!("t")));
        assert_eq!(serde_json::from_value::<LessonView>(value).unwrap(), lesson);
    }
}
