//! Exports and bundles.

use folklore_protocol::{LessonDraft, LessonKind, Outcome};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::schema;

/// Size limit of a bundle that the daemon reads.
pub const MAX_BUNDLE_BYTES: usize = (1usize << 30).saturating_mul(64);

/// Request body of `export`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ExportRequest {
    /// Only this bank. The default is all banks.
    pub bank: Option<String>,
    /// Only lessons of this kind.
    #[schemars(with = "Option<schema::LessonKind>")]
    pub kind: Option<LessonKind>,
    /// Leaves out lessons that have another `project:` tag than this one.
    pub project_tag: Option<String>,
    /// Only the lessons of the agent with this name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
    /// Holds back the lessons that hooks would not inject.
    pub for_agents: bool,
    /// Exports the current examples instead, and holds back those that a table cannot express.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub examples: bool,
    /// Only the examples with exactly this answer. It needs `examples`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub answer: Option<String>,
}

/// One line of the response of `export`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(untagged)]
pub enum ExportLine {
    Lesson(Box<LessonLine>),
    Held {
        /// The id of a lesson that was left out.
        held: String,
    },
    /// Sent only if the request has `examples`.
    Example {
        /// The task.
        input: String,
        /// Its right answer.
        answer: String,
        /// The project's name. Empty for every project.
        project: String,
    },
}

/// A lesson in the bulk format.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct LessonLine {
    /// The hash of the lesson's fields. `import` checks it if it is present.
    pub id: Option<String>,
    #[serde(flatten)]
    #[schemars(with = "schema::LessonDraft")]
    pub fields: LessonDraft,
    pub evidence: Option<LineEvidence>,
    /// The name of the source bank. Not imported.
    pub bank: Option<String>,
    /// The lesson's state there. Not imported.
    pub state: Option<String>,
}

impl LessonLine {
    pub fn agent_name(&self) -> Option<&str> {
        self.evidence.as_ref()?.agent_name.as_deref()
    }
}

/// The runs that a lesson was learned from.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct LineEvidence {
    #[schemars(with = "Option<schema::Outcome>")]
    pub outcome: Option<Outcome>,
    pub reward_milli: Option<i32>,
    pub attempts: Option<u32>,
    pub agent: String,
    /// The name of the agent that it was learned from. Not imported, because its tags say that.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub agent_name: Option<String>,
    pub judged_by: String,
    /// What wrote the lesson. An import ignores this, and counts as the writer itself.
    pub writer: Option<super::WriterKind>,
}

/// Request body of `bundle/write`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BundleRequest {
    /// A name or id. Without it, the default bank.
    pub bank: Option<String>,
}

/// Response of `bundle/read`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct BundleReport {
    pub bank: String,
    pub bank_name: String,
    /// Records in the bundle: the sum of the other counts.
    pub records: u64,
    /// New records, now durable.
    pub stored: u64,
    /// Records that the node had already.
    pub known: u64,
    /// Records that the bank's policy or quotas do not allow.
    pub declined: u64,
    /// Records with a bad signature or lesson.
    pub invalid: u64,
}
