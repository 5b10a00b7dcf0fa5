//! Types for beginning, recording, resuming and ending runs.

use folklore_protocol::Outcome;
use folklore_store::search::recall::EmptyReason;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{DEFAULT_K, EmbedderInfo, Hit, LessonView, NoLesson, Redacted, Replaced, TimeMs, schema};

/// Request body of `begin`, which starts a run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BeginRequest {
    /// The task text given to the agent.
    pub task: String,
    /// The key that groups runs of the same task. Derived from the task text by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task_key: Option<String>,
    /// A name for the run, unique in its environment on this node. Random by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Name or id of the bank that receives the run's lessons and whose readers may take the run over. If omitted, the
    /// run stays local and its lessons go to the default bank.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bank: Option<String>,
    /// Subject area.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub domain: String,
    /// The model or program that does the run. `agent_name` says whose lessons the run gets.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub agent: String,
    /// The agent's name, in up to 54 bytes. Runs with one name share a playbook whatever their prompts, and runs with
    /// different names do not. Without a name, the agent is inferred from `system_prompt` and `tools`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent_name: Option<String>,
    /// Where the run takes place, such as `staging`. What it teaches stays there. The default is `production`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    /// Tags for filtering.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<String>,
}

/// Response of `begin`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BeginResponse {
    /// The handle for `step` and `end`, as `NAME@LEASE`. Outside production, the name in it has a suffix.
    pub run: String,
    /// The run's name.
    pub name: String,
    /// The lease number.
    pub lease: u64,
    /// Id of the bank that receives the run's lessons.
    pub bank: String,
    /// Whether steps are replicated to the bank's peers.
    pub shared: bool,
    /// The initial state hash in hex.
    pub state: String,
    /// Secrets removed before the task was hashed.
    #[serde(default)]
    pub redacted: Vec<Redacted>,
}

/// Request body of `step`, which records a step or marks it as started.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StepRequest {
    /// The run handle, as `NAME@LEASE`.
    pub run: String,
    /// Step number, starting at 1.
    pub n: u32,
    /// The agent's reasoning.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub think: String,
    /// The action taken.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub action: String,
    /// The result of the action.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub observation: String,
    /// Marks an action with possible side effects as started. `resume` reports it as uncertain until a step records the
    /// same action or settles it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub started: bool,
    /// Numbers of the uncertain steps, as reported by `resume`, that this step resolves. If two share a number, the
    /// earlier is settled; list the number twice to settle both. Resending a step settles nothing further.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub settles: Vec<u32>,
    /// An approver has not allowed the call in `action`, and `observation` is the reason, if any. The run goes on.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rejected: bool,
    /// Only staff give this agent's approvals, so a rejection is a correction. Otherwise it is a complaint, which sets
    /// no rule.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub staff_approves: bool,
}

impl StepRequest {
    /// Who has rejected its call, if anyone has.
    pub fn rejected_by(&self) -> Option<super::Approver> {
        self.rejected.then_some(if self.staff_approves { super::Approver::Staff } else { super::Approver::Anyone })
    }
}

/// Response of `step`, sent once the step is durable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StepResponse {
    /// The run handle, as `NAME@LEASE`.
    pub run: String,
    /// The step's number.
    pub n: u32,
    /// The number of the next step.
    pub next: u32,
    /// The state hash after the last step, in hex.
    pub state: String,
    /// Whether the identical step was already recorded, so nothing changed.
    pub known: bool,
    /// Whether the step was only marked as started.
    pub started: bool,
    /// Secrets redacted before hashing.
    #[serde(default)]
    pub redacted: Vec<Redacted>,
}

/// Request body of `end`, which finishes a run and learns from it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EndRequest {
    /// The run handle, as `NAME@LEASE`.
    pub run: String,
    /// The run's outcome. With `unknown`, only lessons that need no label are extracted.
    #[schemars(with = "schema::Outcome")]
    pub outcome: Outcome,
    /// Reward in thousandths; 1000 is a full success.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reward_milli: Option<i32>,
    /// The judge's explanation.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// Name of the judge that decided the outcome.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub judged_by: Option<String>,
}

/// Response of `end`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct EndResponse {
    /// The run's name.
    pub name: String,
    /// The run's outcome.
    #[schemars(with = "schema::Outcome")]
    pub outcome: Outcome,
    /// The run's digest in hex, as accepted by `rate --run`.
    pub digest: String,
    /// Number of steps.
    pub steps: u32,
    /// The final state hash in hex.
    pub state: String,
    /// Whether the run had already ended this way, so nothing changed.
    pub known: bool,
    /// Ids of the lessons extracted from the run, alone or by comparison with other runs of the task.
    pub lessons: Vec<String>,
    /// Lessons merged into an equivalent existing lesson.
    #[serde(default)]
    pub replaced: Vec<Replaced>,
    /// Number of induction jobs queued for the configured model.
    #[serde(default)]
    pub queued: u64,
    /// Reasons why extraction produced no lesson.
    pub no_lesson: Vec<NoLesson>,
    /// Secrets redacted from the run and its verdict before storage.
    #[serde(default)]
    pub redacted: Vec<Redacted>,
}

/// Request body of `resume`, which takes a new lease on a run and invalidates the previous one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ResumeRequest {
    /// The run's name. Any `@LEASE` suffix is ignored.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub run: Option<String>,
    /// Select the run by task text or key instead. The task must have exactly one active run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub task: Option<String>,
    /// Maximum number of lessons to recall.
    #[serde(default = "default_k")]
    pub k: usize,
}

fn default_k() -> usize {
    DEFAULT_K
}

impl Default for ResumeRequest {
    fn default() -> Self {
        Self { run: None, task: None, k: DEFAULT_K }
    }
}

/// A step as it was recorded.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StepView {
    /// Step number, starting at 1.
    pub n: u32,
    /// The agent's reasoning.
    pub think: String,
    /// The action taken.
    pub action: String,
    /// The result of the action.
    pub observation: String,
    /// When it was recorded, or marked as started.
    pub at: TimeMs,
    /// The state hash after this step, in hex. Empty for an uncertain step.
    #[serde(default)]
    pub state: String,
}

/// The point at which a run was branched from another node's run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct BranchView {
    /// Id of the original node.
    pub from: String,
    /// Number of steps inherited.
    pub steps: u32,
    /// The state hash after those steps, in hex.
    pub state: String,
}

/// Response of `resume`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
pub struct ResumeResponse {
    /// The new run handle, as `NAME@LEASE`.
    pub run: String,
    /// The run's name.
    pub name: String,
    /// The lease number.
    pub lease: u64,
    /// The task text.
    pub task: String,
    /// The key that groups runs of the same task.
    pub task_key: String,
    /// Id of the bank that receives the run's lessons.
    pub bank: String,
    /// Subject area.
    pub domain: String,
    /// The agent that began the run.
    pub agent: String,
    /// The run's start time.
    pub began: TimeMs,
    /// Every durable step, in order.
    pub steps: Vec<StepView>,
    /// The number of the next step.
    pub next: u32,
    /// The state hash after the last step, in hex. Interruptions do not affect it.
    pub state: String,
    /// Actions marked as started with no recorded result. They may have taken effect, and other steps may since have
    /// reused their numbers.
    pub uncertain: Vec<StepView>,
    /// The last intact step, if disk corruption destroyed the next one and later steps exist.
    pub lost_after: Option<u32>,
    /// The steps after the lost one. They were executed, and recording another step discards them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub beyond: Vec<StepView>,
    /// The branch point, if the run was taken over from another node.
    pub branch: Option<BranchView>,
    /// Lessons recalled for the task.
    pub lessons: Vec<Hit>,
    /// Other lessons recently delivered to this run, repeated for the resuming agent.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub given: Vec<LessonView>,
    /// Why no lessons were recalled. Null if there are any.
    #[schemars(with = "Option<schema::EmptyReason>")]
    pub reason: Option<EmptyReason>,
    /// The embedder used for recall. Absent if no lessons were requested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub embedder: Option<EmbedderInfo>,
    /// Human-readable warnings, one per line: about steps that may be missing, or about the recall.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub note: Option<String>,
}

/// Request body of `runs`, which lists active runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RunsRequest {
    /// Include finished runs whose names are still retained.
    #[serde(default)]
    pub all: bool,
    /// Only the runs of the agent with this name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
}

/// Request body of `runs drop`, which erases a finished run, a hook conversation or the replica of another node's run.
/// All but the last need a token with admin scope.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DropRunRequest {
    /// The run's name or id, as listed by `runs`.
    pub run: String,
}

/// Response of `runs drop`, sent once the deletion is durable.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DropRunResponse {
    /// The run's name on its own node.
    pub name: String,
    /// The replica's local id in hex.
    pub id: String,
    /// Id of the node that owns the run.
    pub copy_of: String,
    /// Number of steps deleted.
    pub steps: u32,
}

/// A run without its steps.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunSummary {
    /// The run's name.
    pub name: String,
    /// The current lease number.
    pub lease: u64,
    /// The task text, truncated.
    pub task: String,
    /// The key that groups runs of the same task.
    pub task_key: String,
    /// Id of its bank.
    pub bank: String,
    /// Whether steps are replicated to the bank's peers.
    pub shared: bool,
    /// The model or program that began the run.
    pub agent: String,
    /// The tag that names or describes its agent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent_tag: Option<String>,
    /// The name of that agent, given or generated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent_name: Option<String>,
    /// Its environment. Absent for production.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    /// Number of recorded steps.
    pub steps: u32,
    /// The state hash after those steps, in hex.
    pub state: String,
    /// Number of started actions with no recorded result.
    pub uncertain: u64,
    /// The run's start time.
    pub began: TimeMs,
    /// Time of the last write.
    pub touched: TimeMs,
    /// The run's outcome. Null while it is active.
    #[schemars(with = "Option<schema::Outcome>")]
    pub outcome: Option<Outcome>,
    /// The branch point, if the run was taken over from another node.
    pub branch: Option<BranchView>,
    /// The run's local id in hex.
    #[serde(default)]
    pub id: String,
    /// Id of the owning node, if this is a replica. Resuming a replica creates a branch.
    #[serde(default)]
    pub copy_of: Option<String>,
    /// Whether it is in the control group, which is given no lessons. Absent if it is not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub control: bool,
}

/// The branch that has replaced a run.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Successor {
    /// Id of the node that has the branch.
    pub node: String,
    /// Its outcome. Null while it is active.
    #[schemars(with = "Option<schema::Outcome>")]
    pub outcome: Option<Outcome>,
    /// Whether the two branches went on side by side, so that work may have been done twice.
    pub concurrent: bool,
}

/// A run without its steps, and what became of it in the fleet.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListedRun {
    #[serde(flatten)]
    pub run: RunSummary,
    /// Id of a member that has the newest copy. Absent if this node has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_by: Option<String>,
    /// Present if the run takes no more steps because another branch has replaced it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced_by: Option<Successor>,
}

impl From<RunSummary> for ListedRun {
    fn from(run: RunSummary) -> Self {
        Self { run, held_by: None, replaced_by: None }
    }
}

/// Response of `runs`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListedRuns {
    /// Active runs first, then ordered by most recent write.
    pub runs: Vec<ListedRun>,
    /// Whether runs may be missing because a connected member did not answer in time or in full.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub incomplete: bool,
}
