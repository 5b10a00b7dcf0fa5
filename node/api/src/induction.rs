//! Types for extracting lessons from stored runs, managing the job queue and comparing attempts at a task.

use folklore_protocol::Outcome;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{AskedPeers, ModelLoad, NoLesson, Replaced, Scope, TimeMs, schema};

/// The kind of induction to perform.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Ask {
    /// Extract strategies from a successful run, or pitfalls from a failed one.
    Lessons,
    /// Explain why runs of the same task had different outcomes.
    Contrast,
    /// Split a run into subquestions, each with the procedure that solved it.
    Procedures,
    /// Decide whether an unlabelled run solved its task.
    Judge,
}

/// Maximum number of runs in one request.
pub const MAX_INDUCED_RUNS: usize = 16;
/// Maximum size of a submitted model reply in bytes.
pub const MAX_INDUCED_ANSWER_BYTES: usize = 256 * 1024;
/// Maximum number of tasks in an `attempts` response.
pub const MAX_SHOWN_TASKS: usize = 20;
/// Maximum number of attempts listed per task.
pub const MAX_SHOWN_ATTEMPTS: usize = 256;

/// Per-request overrides of the configured model. Never contains an API key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ModelRequest {
    /// The model's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub model: Option<String>,
    /// Base URL of the model service.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub base_url: Option<String>,
    /// Whether the model judges unlabelled runs first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub judge: Option<bool>,
    /// Whether successes are also split into procedures.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub procedures: Option<bool>,
    /// Maximum bytes of run text per prompt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prompt_bytes: Option<usize>,
}

impl ModelRequest {
    /// Whether no override is set.
    #[must_use]
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// Request body of `induce`, which extracts lessons from stored runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct InduceRequest {
    /// Run ids or id prefixes, or one task key to select all runs of that task.
    pub runs: Vec<String>,
    /// The kind of induction to perform.
    #[serde(default = "default_ask")]
    pub ask: Ask,
    /// Induction backend. Defaults to the configured one, or `extractive` if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backend: Option<String>,
    /// Model overrides, for backends that use a model.
    #[serde(default, skip_serializing_if = "ModelRequest::is_default")]
    pub model: ModelRequest,
    /// Return the prompt without calling a model.
    #[serde(default)]
    pub dry_run: bool,
    /// Whether a contrast also uses peers' runs. Defaults to `network`.
    #[serde(default = "network")]
    pub scope: Scope,
}

/// The default scope for finding attempts. It adds no delay on a node without peers.
fn network() -> Scope {
    Scope::Network
}

fn default_ask() -> Ask {
    Ask::Lessons
}

/// An induction prompt, returned for a dry run or for the caller's own model.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct PromptView {
    /// The kind of induction.
    pub ask: Ask,
    /// The runs included, in order.
    pub runs: Vec<String>,
    /// The system message, with the instructions.
    pub system: String,
    /// The user message, with the runs.
    pub user: String,
    /// Estimated tokens in both messages.
    pub estimated_tokens: u64,
    /// The service that would receive the prompt. Null for the caller's own model.
    pub service: Option<String>,
}

/// Response of `induce`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct InduceResponse {
    /// Ids of lessons that are new to the bank.
    pub lessons: Vec<String>,
    /// Lessons merged into an equivalent existing lesson.
    #[serde(default)]
    pub replaced: Vec<Replaced>,
    /// Runs that produced no lesson.
    pub no_lesson: Vec<NoLesson>,
    /// Ids of the queued jobs, including those already in the queue.
    pub jobs: Vec<String>,
    /// The prompts, for the `agent` backend or a dry run.
    pub prompts: Vec<PromptView>,
    /// Peers queried for runs to compare.
    #[serde(default)]
    pub peers: AskedPeers,
}

/// Request body of `induce/answer`, which submits the reply of the caller's own model.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct InduceAnswerRequest {
    /// The prompt's runs, in the same order. A contrast requires run ids.
    pub runs: Vec<String>,
    /// The kind of induction that the prompt requested.
    #[serde(default = "default_ask")]
    pub ask: Ask,
    /// The model's verbatim reply.
    pub answer: String,
    /// The model's name, for the lessons' evidence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<String>,
}

/// Response of `induce/answer`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct InduceAnswerResponse {
    /// Ids of lessons that are new to the bank.
    pub lessons: Vec<String>,
    /// Lessons merged into an equivalent existing lesson.
    #[serde(default)]
    pub replaced: Vec<Replaced>,
    /// The stored verdict, if one was requested.
    #[schemars(with = "Option<schema::Outcome>")]
    pub verdict: Option<Outcome>,
    /// Validation errors in the reply or its lessons.
    pub problems: Vec<String>,
    /// A follow-up message that asks the model to fix the errors. Null if there are none.
    pub objection: Option<String>,
}

/// The state of an induction job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum JobState {
    /// Queued, or waiting for the model service.
    Waiting,
    /// A model call is in progress.
    Running,
    /// Failed. The job remains until it is retried or dropped.
    Failed,
    /// Paused because its import's budget is exhausted. The job remains until it is retried or dropped.
    Held,
}

/// A job in the queue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct JobView {
    /// Job id.
    pub id: String,
    /// Current state.
    pub state: JobState,
    /// The kind of induction: `lessons`, `contrast`, `procedures`, `judge`, `reflection` or `complaints`; `episode` if
    /// an earlier release queued it.
    pub ask: String,
    /// Ids of the input runs. A reflection has `subject` instead.
    pub runs: Vec<String>,
    /// What a reflection is about. Only `jobs` has it, for the first 100 jobs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subject: Option<JobSubject>,
    /// The model service to call.
    pub service: String,
    /// When it was queued.
    pub queued: TimeMs,
    /// Why the job failed or is held.
    pub reason: Option<String>,
}

/// What a reflection was queued for. The model may read further runs with it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct JobSubject {
    /// In words, as in "a corrected run".
    pub description: String,
    /// The id of that run, for `why` and `runs/show`. Null if it is about several runs, or about lessons.
    pub run: Option<String>,
}

/// Response of `jobs`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct JobsResponse {
    /// The jobs, oldest first.
    pub jobs: Vec<JobView>,
    /// Number of waiting or running jobs.
    pub waiting: u64,
    /// Number of failed jobs.
    pub failed: u64,
    /// The error that is blocking the queue, if any.
    pub error: Option<String>,
    /// Seconds until the next retry.
    pub retry_in_s: Option<u64>,
    /// The lessons that wait in `review` because of a word that may be private, if any do.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiting_lessons: Option<u64>,
    #[serde(flatten)]
    pub load: ModelLoad,
}

/// In place of a job's id, the scored tasks that are held for further attempts.
pub const HELD_TASKS: &str = "attempts";

/// Request body of `jobs/retry` and `jobs/drop`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct JobRequest {
    /// Job id or prefix, or `all` for every failed or held job. `jobs/retry` also takes `attempts`, which queues the
    /// scored tasks that are held for further attempts.
    pub id: String,
}

/// Response of `jobs/retry` and `jobs/drop`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct JobResponse {
    /// Ids of the affected jobs.
    pub jobs: Vec<String>,
}

/// Request body of `attempts`, which lists the runs of a task.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct AttemptsRequest {
    /// A task key, part of a key, or the original task text.
    pub task: String,
    /// Bank name or id. Defaults to all banks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bank: Option<String>,
    /// Where to search. Defaults to `network`.
    #[serde(default = "network")]
    pub scope: Scope,
    /// Timeout for peer responses in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deadline_ms: Option<u64>,
}

/// Response of `attempts`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AttemptsResponse {
    /// The matching tasks.
    pub tasks: Vec<TaskAttempts>,
    /// Number of matching tasks omitted.
    pub more: u64,
    /// Peers queried for runs in non-public banks. Offline peers that share a bank count as silent.
    #[serde(default)]
    pub peers: AskedPeers,
}

/// The attempts at one task.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct TaskAttempts {
    /// The task's key.
    pub key: String,
    /// The task in general terms.
    pub task: String,
    /// Id of the bank.
    pub bank: String,
    /// Local and remote runs, successes first.
    pub runs: Vec<AttemptView>,
    /// Number of runs omitted.
    pub more: u64,
    /// Remote attempts known from the evidence of peers' lessons. Includes offline peers.
    pub elsewhere: Vec<ElsewhereView>,
    /// Whether the runs include both a success and a failure, as a contrast requires.
    pub mixed: bool,
    /// Ids of the bank's contrast lessons for this task.
    pub contrasts: Vec<String>,
}

/// One attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct AttemptView {
    /// The run's id.
    pub run: String,
    /// The run's outcome.
    #[schemars(with = "schema::Outcome")]
    pub outcome: Outcome,
    /// Reward in thousandths.
    pub reward_milli: Option<i32>,
    /// Name of the judge that decided the outcome.
    pub judged_by: Option<String>,
    /// The judge's explanation.
    #[serde(default)]
    pub reason: Option<String>,
    /// Name of the agent.
    pub agent: String,
    /// Attempt number, if the source format has one.
    pub attempt: Option<u32>,
    /// Number of steps.
    pub steps: u64,
    /// Origin of the run. Empty for a remote run.
    pub source: String,
    /// Id of the node that stores the run. Null for a local run.
    #[serde(default)]
    pub node: Option<String>,
}

/// Remote attempts, as reported by the evidence of a peer's lesson.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ElsewhereView {
    /// Node id of the lesson's author.
    pub author: String,
    /// Lesson id.
    pub lesson: String,
    /// Outcome of the attempts.
    #[schemars(with = "schema::Outcome")]
    pub outcome: Outcome,
    /// Number of attempts.
    pub attempts: u32,
    /// Name of the agent.
    pub agent: String,
    /// Name of the judge that decided the outcome.
    pub judged_by: String,
}

/// Request body of `refine`, which builds a prompt for an agent to review its own run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RefineRequest {
    /// The name or `NAME@LEASE` of an active run, or the id or id prefix of a finished run.
    pub run: String,
    /// Review round, starting at 1.
    #[serde(default = "first_round")]
    pub round: u32,
    /// Maximum number of lessons to include.
    #[serde(default = "default_lessons")]
    pub lessons: usize,
}

fn first_round() -> u32 {
    1
}

fn default_lessons() -> usize {
    1
}

/// Response of `refine`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RefineResponse {
    /// The prompt.
    pub prompt: String,
    /// Estimated tokens in the prompt.
    pub estimated_tokens: u64,
    /// Ids of the lessons included.
    pub lessons: Vec<String>,
}

/// Status of model-based induction.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct InductionInfo {
    /// The configured model service.
    pub service: Option<String>,
    /// Whether runs that end on this node are sent to the model.
    pub ended: bool,
    /// Number of waiting or running jobs.
    pub waiting: u64,
    /// Number of failed jobs.
    pub failed: u64,
    /// The error that is blocking the queue, if any.
    pub error: Option<String>,
    /// Seconds until the next retry.
    pub retry_in_s: Option<u64>,
}

impl Ask {
    /// Its name in flags and JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Lessons => "lessons",
            Self::Contrast => "contrast",
            Self::Procedures => "procedures",
            Self::Judge => "judge",
        }
    }
}
