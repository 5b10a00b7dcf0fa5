//! Types for usage statistics.

use std::ops::AddAssign;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{AgentStats, CostComparison, LessonRanking, ModelSpending, Money, TimeMs};

pub const DEFAULT_STATS_DAYS: u64 = 30;
/// The longest period that can be reported, and therefore how long counts are kept.
pub const MAX_STATS_DAYS: u64 = 90;
/// The errors that `stats` reports, and that a scan adds for each project.
pub const MAX_TOP_ERRORS: usize = 20;
/// The scanned sessions that the statistics keep, summed over all errors.
pub const MAX_SCANNED_SESSIONS: usize = 4_096;

/// Request body of `stats`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct StatsRequest {
    /// Bank name or id. Defaults to all banks.
    pub bank: Option<String>,
    /// The number of UTC days, including today. Defaults to 30.
    #[schemars(range(min = 1, max = MAX_STATS_DAYS))]
    pub days: Option<u64>,
    /// Lists only the agent with this name in `agents`. The other figures stay those of all agents.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
}

/// Response of `stats`: what happened on this node.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Stats {
    /// The sum of `days`.
    pub totals: UsageCounts,
    /// Every day of the period, oldest first.
    pub days: Vec<DailyUsage>,
    /// The graded runs of the period.
    #[serde(default)]
    pub grades: GradeStats,
    /// The examples that this node stores now, from all sites.
    #[serde(default)]
    pub examples: u64,
    /// Up to 20 errors, most frequent first. They need write scope, and those from hooks admin scope for all banks.
    pub top_errors: Vec<RepeatedError>,
    /// Null if `hooks.control_share` is 0 and the period has no conversation from a time when it was not.
    #[serde(default)]
    pub control: Option<ControlComparison>,
    /// The 16 agents with the most ended runs in the period, in that order.
    #[serde(default)]
    pub agents: Vec<AgentStats>,
    /// The tokens of each model in the period: the agents' models, and then the writer's.
    #[serde(default)]
    pub models: Vec<ModelSpending>,
    /// Null unless the settings have `prices`.
    #[serde(default)]
    pub money: Option<Money>,
    /// Which lessons earn their tokens.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ranking: Option<LessonRanking>,
}

/// Counts for a period.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UsageCounts {
    /// Lessons that this node extracted or was taught, apart from `imported`.
    pub learned: u64,
    /// Lessons that an import stored, as they were or by the rules.
    #[serde(default)]
    pub imported: u64,
    /// Lessons that arrived from other nodes, once per author.
    pub received: u64,
    /// Those of `received` that their author imported from notes or another bank.
    #[serde(default)]
    pub received_imports: u64,
    /// Deliveries of a lesson to an agent.
    pub given: u64,
    /// Ratings of `helped` made on this node.
    pub helped: u64,
    /// Ratings of `hurt` made on this node.
    pub hurt: u64,
    /// The size of the deliveries, estimated at four bytes per token.
    pub tokens: u64,
    /// Errors that agents recorded or asked about.
    pub errors: u64,
    /// Failures with an error that an earlier conversation in the project had, once for each conversation and error.
    #[serde(default)]
    pub repeated: u64,
    /// Requests to agents for a lesson.
    #[serde(default)]
    pub requests: u64,
    /// Episodes that got a lesson, from the agent or from reflection.
    #[serde(default)]
    pub answers: u64,
    /// Deliveries of an example to an agent.
    #[serde(default)]
    pub examples_given: u64,
    /// Folklore's text in agents' model requests, at four bytes per token. Unlike `tokens`, it counts a text again in
    /// each later request of its conversation.
    #[serde(default)]
    pub added_tokens: u64,
    /// Answered calls of this node's own model: its jobs, screening and `tidy`.
    #[serde(default)]
    pub writer_calls: u64,
    /// The tokens of their prompts and answers, as the model's server reports them, or else estimated.
    #[serde(default)]
    pub writer_tokens: u64,
    /// Its other calls that a timeout, a broken connection or a stop of the daemon has cut off. They may be billed.
    #[serde(default)]
    pub cut_off_calls: u64,
    /// The estimated tokens of their prompts, which are not in `writer_tokens`.
    #[serde(default)]
    pub cut_off_tokens: u64,
}

impl UsageCounts {
    pub fn plus(self, other: Self) -> Self {
        Self {
            learned: self.learned.saturating_add(other.learned),
            imported: self.imported.saturating_add(other.imported),
            received: self.received.saturating_add(other.received),
            received_imports: self.received_imports.saturating_add(other.received_imports),
            given: self.given.saturating_add(other.given),
            helped: self.helped.saturating_add(other.helped),
            hurt: self.hurt.saturating_add(other.hurt),
            tokens: self.tokens.saturating_add(other.tokens),
            errors: self.errors.saturating_add(other.errors),
            repeated: self.repeated.saturating_add(other.repeated),
            requests: self.requests.saturating_add(other.requests),
            answers: self.answers.saturating_add(other.answers),
            examples_given: self.examples_given.saturating_add(other.examples_given),
            added_tokens: self.added_tokens.saturating_add(other.added_tokens),
            writer_calls: self.writer_calls.saturating_add(other.writer_calls),
            writer_tokens: self.writer_tokens.saturating_add(other.writer_tokens),
            cut_off_calls: self.cut_off_calls.saturating_add(other.cut_off_calls),
            cut_off_tokens: self.cut_off_tokens.saturating_add(other.cut_off_tokens),
        }
    }
}

/// The counts of one day.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct DailyUsage {
    /// The UTC date, as `YYYY-MM-DD`.
    pub date: String,
    #[serde(flatten)]
    pub counts: UsageCounts,
}

/// Runs by their latest grade.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct GradeCounts {
    /// Ended runs that have an outcome.
    pub graded: u64,
    /// Those whose outcome is `success`.
    pub passed: u64,
}

impl AddAssign for GradeCounts {
    fn add_assign(&mut self, other: Self) {
        self.graded = self.graded.saturating_add(other.graded);
        self.passed = self.passed.saturating_add(other.passed);
    }
}

/// The graded runs of this node, without imported ones.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct GradeStats {
    #[serde(flatten)]
    pub counts: GradeCounts,
    /// The time between two points of a trend: a minute, ten minutes, an hour or a day. 0 if there are none.
    pub step_seconds: u64,
    /// From the first graded run of the period to the last.
    pub trend: Vec<TrendPoint>,
    /// The 32 projects with the most graded runs, and then the rest as `(others)`.
    pub projects: Vec<ProjectGrades>,
}

/// The graded runs of one project.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ProjectGrades {
    /// Empty for the runs without a project.
    pub project: String,
    #[serde(flatten)]
    pub counts: GradeCounts,
    /// It has the same points as the trend of all projects.
    pub trend: Vec<TrendPoint>,
}

/// The runs that ended within one step of a trend, whenever they were graded.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct TrendPoint {
    /// When the step begins.
    pub start: TimeMs,
    #[serde(flatten)]
    pub counts: GradeCounts,
}

/// The occurrences of one error, whichever files and symbols it named.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RepeatedError {
    /// The tag that marks a lesson as a fix for this error.
    pub tag: String,
    /// The tag that all its occurrences share. As `error` of `runs/recent`, it lists their runs.
    #[serde(default)]
    pub cause: String,
    /// The latest error line, redacted. Untrusted.
    pub line: String,
    /// Up to four tools that returned it, the latest first. A shell command names none. Untrusted.
    #[serde(default)]
    pub tools: Vec<String>,
    /// Id of the bank in which it last occurred.
    pub bank: String,
    /// The project in which it last occurred. Null if that is not known.
    #[serde(default)]
    pub project: Option<String>,
    /// Occurrences in the period, and those that a scan in the period found besides.
    pub count: u64,
    /// The time of the latest one.
    pub last_seen: TimeMs,
    /// The undisputed lesson that recall now finds for it, or else a playbook's part that quotes it.
    pub fix: Option<KnownFix>,
    /// Whether agents get `fix` only after `folklore approve`.
    #[serde(default)]
    pub fix_held: bool,
}

/// Request body of `stats/scanned`: the repeated errors that `scan` found in one project. Safe to repeat.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScannedErrors {
    /// Name or id of the bank that got the conversations' lessons.
    pub bank: String,
    /// The project's name or git remote. Null for transcripts that name no folder.
    pub project: Option<String>,
    /// Up to 20 errors, most frequent first.
    pub errors: Vec<ScannedError>,
}

/// An error in transcripts.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScannedError {
    /// The tag that all its occurrences share, as `scan` gives it.
    pub tag: String,
    /// One occurrence.
    pub example: ErrorExample,
    /// The task key of the run that `example` comes from. Erasing that run erases the error.
    pub task_key: String,
    /// When the latest transcript with the error was written.
    pub last_seen: TimeMs,
    /// The conversations that had it.
    pub conversations: Vec<ScannedConversation>,
}

/// The occurrences of an error in one conversation.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScannedConversation {
    /// The id of its session, and those of the sessions that resume or fork it.
    pub sessions: Vec<String>,
    /// The failed calls.
    pub count: u32,
}

/// One occurrence of an error. Its texts are redacted, and untrusted.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct ErrorExample {
    /// The tag of this very line.
    pub tag: String,
    /// The error line.
    pub line: String,
    /// The command that failed, or the name of the tool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    /// The commands that then got past the error, one on each line.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fix: Option<String>,
}

/// A lesson that answers an error.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct KnownFix {
    /// Lesson id.
    pub id: String,
    /// Lesson title.
    pub title: String,
}

/// Compares hook and gateway conversations that were given lessons with a random control group that was not.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ControlComparison {
    /// The current value of `hooks.control_share`.
    pub share: f64,
    /// The conclusion.
    pub verdict: ControlVerdict,
    /// The conclusion and what to do next, for a person.
    pub summary: String,
    /// Caveats, for a person.
    pub notes: Vec<String>,
    /// About how many more conversations fill both groups or, once they are full, give an 80 % chance of detecting a
    /// change of a third. Null if that cannot be estimated, as with a share of 0 or 1.
    pub more_conversations: Option<u64>,
    /// The conversations that could be given lessons.
    pub with_lessons: GroupSize,
    /// The control group.
    pub without_lessons: GroupSize,
    /// Failures with an error that an earlier conversation in the project had, once for each error.
    pub repeated_errors: Measure,
    /// Tool calls, including those of subagents.
    pub steps: Measure,
    /// The fraction that succeeded, among the conversations with a reported outcome.
    pub success: Measure,
    /// Turns, time and tokens.
    #[serde(default)]
    pub cost: Option<CostComparison>,
}

/// What all measures together say about lessons. It is never `helps` while the net cost has risen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ControlVerdict {
    TooLittleData,
    NoDifference,
    Helps,
    Hurts,
    Mixed,
}

/// The conversations of one group.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct GroupSize {
    /// Those that have ended, apart from `unanswered`.
    pub conversations: u64,
    /// Those of `conversations` that have an outcome.
    #[serde(default)]
    pub graded: u64,
    /// Those that have ended without the provider's answer to their last call, and are not compared.
    #[serde(default)]
    pub unanswered: u64,
    /// Those that have not ended yet, and are not compared.
    pub open: u64,
    /// The ended ones whose agent called `recall` itself.
    pub recalled: u64,
}

/// One quantity per conversation, in both groups.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct Measure {
    /// The mean with lessons. Null until both groups have a value.
    pub with_lessons: Option<f64>,
    /// The mean in the control group.
    pub without_lessons: Option<f64>,
    /// The conversations behind `with_lessons`.
    pub compared_with: u64,
    /// The conversations behind `without_lessons`.
    pub compared_without: u64,
    /// Null until each group has 30 values.
    pub difference: Option<Difference>,
}

/// The mean with lessons minus the mean without.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "MeasuredDifference")]
pub struct Difference {
    /// The observed difference.
    pub estimate: f64,
    /// The lower end of its 95 % confidence interval.
    pub low: f64,
    /// The upper end.
    pub high: f64,
}

impl ErrorExample {
    /// Orders examples by how much they tell: a fix counts for more than a command.
    pub fn detail(&self) -> (bool, bool) {
        (self.fix.is_some(), self.command.is_some())
    }
}
