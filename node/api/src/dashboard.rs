//! Types for the dashboard's login, and for inspecting runs.

use std::num::NonZeroU64;

use folklore_protocol::Outcome;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{GivenPrecedent, ModelTurn, RunCost, RunSummary, Span, TimeMs, TokenScope, schema};

/// Runs or steps per page.
pub const RUN_PAGE: usize = 25;

/// Request body of `ui/link`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LoginLinkRequest {
    /// When the session ends, counted from now. Defaults to 12 hours; at most 30 days.
    pub expires_in_seconds: Option<NonZeroU64>,
}

/// Response of `ui/link`.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct LoginLink {
    /// A bearer token that is valid for one call of `ui/login`.
    pub code: String,
    /// When the code expires.
    pub expires: TimeMs,
}

/// Response of `ui/login`.
#[derive(Serialize, Deserialize, JsonSchema)]
pub struct DashboardSession {
    /// The session's bearer token.
    pub token: String,
    /// When the session ends.
    pub expires: TimeMs,
    /// The scope of the token that asked for the link.
    pub scope: TokenScope,
    /// False if that token is limited to one bank.
    pub all_banks: bool,
}

/// An object without fields.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Empty {}

/// Request body of `runs/recent`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct RecentRunsRequest {
    /// Bank name or id. Defaults to all banks.
    pub bank: Option<String>,
    /// List finished runs instead of active ones.
    pub finished: bool,
    /// Number of runs to skip.
    pub offset: usize,
    /// Only the runs with this outcome. An ungraded or active run has `unknown`.
    #[schemars(with = "Option<schema::Outcome>")]
    pub outcome: Option<Outcome>,
    /// Only the runs of this project, as `projects` names it. Empty for the runs without one.
    pub project: Option<String>,
    /// Only the runs that contain all these words, in any letter case. Names, agents and listed tasks are searched,
    /// and the feedback and the whole text of the finished runs that the caller may read.
    pub text: String,
    /// Only the runs that have failed, or have a correction, a rejected call or a complaint, with all these words in
    /// that feedback. Empty for any words. A run is found only by a caller who may read its steps.
    pub feedback: Option<String>,
    /// Only the runs that had this error: the `cause` of one of `top_errors`, in `stats`. A run is found by its first
    /// 16 distinct errors, and only by a caller who may read its steps.
    pub error: Option<String>,
    /// Only the runs of the agent with this name, or with this tag from `playbooks` of `handbook`.
    pub agent: Option<String>,
    /// Only the finished runs that got the lesson with this id, prefix of an id or call name.
    pub lesson: Option<String>,
    /// What they have done with `lesson`. Defaults to `given`.
    pub lesson_use: super::LessonUseKind,
    /// Only the runs in the control group, or with false only the others.
    pub control: Option<bool>,
    /// Only the runs with at least this many turns.
    pub min_turns: u32,
    /// Only the runs with at least this many tokens, input and output together.
    pub min_tokens: u64,
    /// Only the runs with at least this many failed steps.
    pub min_errors: u32,
    /// Defaults to `latest`.
    pub order: RunOrder,
    /// The id of a run. The response then has `previous` and `next` in place of a page.
    pub around: Option<String>,
}

/// The order of a list of runs. The highest figure comes first, and among equals the latest run. Runs that were not
/// measured, or that lack a price, come last.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RunOrder {
    #[default]
    Latest,
    Turns,
    Tokens,
    Errors,
    Duration,
    Dollars,
}

/// Response of `runs/recent`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct RecentRuns {
    /// Up to 25 runs, in the requested order.
    pub runs: Vec<RunSummary>,
    /// The scores of those that have one, by id.
    #[serde(default)]
    pub scores: std::collections::BTreeMap<String, f64>,
    /// The costs of those that were measured, by id.
    #[serde(default)]
    pub costs: std::collections::BTreeMap<String, RunCost>,
    /// What their tokens have cost, by id. Empty if the settings have no `prices`.
    #[serde(default)]
    pub prices: std::collections::BTreeMap<String, super::RunPrice>,
    /// By id, why they went wrong: up to 3 of the latest reasons, corrections, rejected calls and complaints, each in one
    /// shortened line. Only for the runs whose steps the caller may read. Untrusted.
    #[serde(default)]
    pub feedback: std::collections::BTreeMap<String, Vec<String>>,
    /// Total number of matching runs.
    pub total: usize,
    /// Up to 256 projects that have runs, whatever the other filters.
    #[serde(default)]
    pub projects: Vec<String>,
    /// Whether older runs have yet to be searched for `text` or `feedback`. Repeating the request continues the search.
    #[serde(default)]
    pub partial: bool,
    /// The id of the nearest matching run that is listed before `around`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub previous: Option<String>,
    /// The id of the nearest matching run that is listed after it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// Request body of `runs/show`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ShowRunRequest {
    /// The run's id, as listed by `runs` or `show/sources`.
    pub id: String,
    /// Number of steps to skip.
    #[serde(default)]
    pub offset: usize,
}

/// Response of `runs/show`. All text is redacted and untrusted.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RunDetail {
    /// The run, with its whole task.
    pub run: RunSummary,
    /// Up to 25 steps, in order.
    pub steps: Vec<StepDetail>,
    /// Number of available steps. For a hook conversation, these are the latest 256.
    pub total: usize,
    /// Ids of the lessons that the agent was given.
    pub given: Vec<String>,
    /// The steps that have called the routines among them.
    #[serde(default)]
    pub routine_steps: Vec<super::RoutineStep>,
    /// Ids of the lessons that it would have got, but for a trial or because they are stopped.
    #[serde(default)]
    pub withheld: Vec<String>,
    /// Ids of the lessons that this node wrote from the run, including those that were withdrawn or replaced since.
    #[serde(default)]
    pub lessons: Vec<String>,
    /// Ids of the rules that were written with the run in the prompt, and do not rest on it: the writer named other
    /// runs, or a later grade took back this one's support.
    #[serde(default)]
    pub read_for: Vec<String>,
    /// Empty if the run has no project.
    #[serde(default)]
    pub project: String,
    /// The agent's last message, or its last calls if they have no result. Null if none was recorded.
    #[serde(default)]
    pub answer: Option<String>,
    /// What graders have said besides the outcome.
    #[serde(default)]
    pub grade: GradeDetail,
    /// Its grade, corrections, rejected calls and complaints, oldest first.
    #[serde(default)]
    pub feedback: Vec<super::Feedback>,
    /// Whether `end` takes the run's id. False for the copy of another node's run, and for a saved state.
    #[serde(default)]
    pub gradable: bool,
    /// The examples that the agent was given, as far as this node still knows them.
    #[serde(default)]
    pub given_examples: Vec<RunExample>,
    /// The precedents that the agent was given.
    #[serde(default)]
    pub given_precedents: Vec<GivenPrecedent>,
    /// The examples that were made from the run.
    #[serde(default)]
    pub examples: Vec<RunExample>,
    /// `answer` against the right one. Null unless both are known.
    #[serde(default)]
    pub comparison: Option<AnswerComparison>,
    /// Null if it was not measured, as for the copy of another node's run.
    #[serde(default)]
    pub cost: Option<RunCost>,
    /// What its tokens have cost. Null if the settings have no `prices`.
    #[serde(default)]
    pub price: Option<super::RunPrice>,
    /// Its latest 256 calls of the model, oldest first.
    #[serde(default)]
    pub turns: Vec<ModelTurn>,
}

/// How a run's answer differs from the right one, after redaction.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct AnswerComparison {
    /// Whether the right answer has JSON. That is compared without its layout, its order of keys and any code fence.
    pub json: bool,
    /// Whether nothing differs.
    pub equal: bool,
    /// The agent's answer is the old text, and the right one the new.
    pub diff: Vec<Span>,
}

/// An example on a run's page.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RunExample {
    /// Its id as a lesson.
    pub id: String,
    /// The task, or the latest prompt before a step.
    pub prompt: String,
    /// The right answer or action.
    pub answer: String,
}

/// A run's grade, apart from its outcome.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct GradeDetail {
    /// The grader's score.
    pub score: Option<f64>,
    /// The judge's explanation.
    pub reason: Option<String>,
    /// Name of the judge that decided the outcome.
    pub judged_by: Option<String>,
    /// The right answer.
    pub expected: Option<String>,
    /// The corrections that are still kept, oldest first.
    pub corrections: Vec<String>,
}

/// A step, with the middle of long texts cut out.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct StepDetail {
    /// Step number, starting at 1.
    pub n: usize,
    /// The agent's reasoning.
    pub think: String,
    /// The action taken.
    pub action: String,
    /// The result of the action.
    pub observation: String,
    /// The error line, if the step failed.
    pub error: Option<String>,
    /// Whether a script has made this call, so that it took no turn. It follows the script's own step.
    #[serde(default)]
    pub is_inner: bool,
}
