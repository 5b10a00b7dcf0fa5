//! Types for `tidy`, the pass in which a model merges, checks and completes a project's lessons.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::ClosestLesson;

/// Request body of `tidy`, `tidy/ask`, `tidy/undo` and `tidy/proposal`: the lessons of a pass.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct TidyRequest {
    /// The project's name or git remote.
    pub project: String,
    /// Other names that its lessons may be stored under.
    #[serde(default)]
    pub aliases: Vec<String>,
    /// Its folder on the daemon's machine, which only the local token may name. Defaults to the one used last.
    pub checkout: Option<String>,
    /// Bank name or id. Defaults to the project's bank, and this node's own lessons in other private banks.
    pub bank: Option<String>,
    /// Whether to check every lesson that was not judged at the checkout's commit, however little speaks against it.
    #[serde(default)]
    pub all: bool,
}

/// How many lessons await the pass. A lesson may have several reasons.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct TidyBacklog {
    /// Lessons with any reason.
    pub total: u64,
    /// Lessons that resemble another.
    pub similar: u64,
    /// Lessons that name something the checkout lacks, were reported wrong, or are old.
    pub doubtful: u64,
    /// Imported notes with neither phrases nor paths.
    pub without_triggers: u64,
    /// Lessons that were reported as needed most often.
    pub often_needed: u64,
}

/// Response of `tidy`: the next batch of work.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct TidyWork {
    /// What awaits the pass, this batch included.
    pub backlog: TidyBacklog,
    /// The further lessons that `all` would add.
    pub unchecked: u64,
    /// The batch. The lessons of a group resemble each other.
    pub groups: Vec<Vec<NominatedLesson>>,
    /// The instructions and the batch, for a model. Empty if nothing awaits the pass.
    pub prompt: String,
    /// What the pass cannot cover.
    pub warnings: Vec<String>,
}

/// A lesson that awaits a decision.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct NominatedLesson {
    /// The full lesson id.
    pub id: String,
    /// Untrusted.
    pub title: String,
    /// Why it was nominated.
    pub reasons: Vec<String>,
}

/// A model's decisions. Lessons are named by id or id prefix.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TidyPlan {
    /// The lessons to merge, correct, complete or remove.
    pub changes: Vec<TidyChange>,
    /// The lessons that are sound.
    pub keep: Vec<String>,
    /// The lessons to propose for AGENTS.md.
    pub agents_md: Vec<String>,
}

/// Replaces some lessons by one, or removes them.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct TidyChange {
    /// The lessons.
    pub ids: Vec<String>,
    /// The new advice. Defaults to that of the first lesson.
    pub text: Option<String>,
    /// Trigger phrases. Those of the old lessons follow, as far as they fit.
    pub when: Vec<String>,
    /// Globs of the files that it applies to. Defaults to those of the old lessons.
    pub paths: Vec<String>,
    /// Whether the lessons get no successor.
    pub remove: bool,
    /// The evidence. A removal needs it, and shares it with the bank's members.
    pub why: String,
}

impl TidyChange {
    /// The invisible characters that the successor would lose.
    pub fn dropped_characters(&self) -> Vec<String> {
        super::spelling::dropped_code_points(self.text.iter().chain(&self.when).chain(&self.paths).map(String::as_str))
    }
}

/// Request body of `tidy/apply`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ApplyPlanRequest {
    /// The request that gave the work.
    pub pass: TidyRequest,
    /// The decisions.
    pub plan: TidyPlan,
    /// Without it, the changes are only described.
    #[serde(default)]
    pub confirmed: bool,
}

/// Response of `tidy/apply`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct AppliedPlan {
    /// False for a preview.
    pub applied: bool,
    /// The changes, without those that would change nothing.
    pub changes: Vec<DescribedChange>,
    /// The number of lessons that stay as they are.
    pub kept: u64,
    /// The number of lessons that are proposed for AGENTS.md.
    pub proposed: u64,
    /// What awaits the pass now.
    pub backlog: TidyBacklog,
}

/// A change as it is stored, after redaction.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct DescribedChange {
    /// The lessons that go.
    pub old: Vec<ClosestLesson>,
    /// The advice that takes their place. Null for a removal.
    pub text: Option<String>,
    /// Its trigger phrases.
    pub when: Vec<String>,
    /// Its path patterns.
    pub paths: Vec<String>,
    /// Its id, once it is stored.
    pub id: Option<String>,
    /// The plan's evidence.
    pub why: String,
    /// Where the result differs from the plan.
    pub notes: Vec<String>,
}

/// Response of `tidy/ask`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct ModelPlan {
    /// The configured model's plan for the next batch. Null while the model works: repeat the request.
    pub plan: Option<TidyPlan>,
    /// The invalid decisions that were taken out of it.
    pub warnings: Vec<String>,
}

/// Response of `tidy/undo`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct UndonePass {
    /// The number of the pass's lessons that were withdrawn.
    pub withdrawn: u64,
    /// The number of earlier lessons that are current again.
    pub restored: u64,
    /// The changes that stay, and why.
    pub warnings: Vec<String>,
}

/// Response of `tidy/proposal`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct TidyProposal {
    /// A Markdown list item for each current lesson that a pass proposed for AGENTS.md.
    pub lines: Vec<String>,
}
