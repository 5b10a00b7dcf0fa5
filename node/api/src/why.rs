//! Types for `hook/why`, which explains what became of a conversation's errors.

use folklore_protocol::Outcome;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{BankLabel, GivenPrecedent, JobView, PrecedentCase, RunCost, RunSummary, TimeMs, schema};

/// Request body of `hook/why`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WhyRequest {
    /// A conversation's name, the start of its id or of its client's session id, a run's name or id, or a case's id.
    /// Without it, the latest conversation.
    pub conversation: Option<String>,
    /// Consider only the conversations of this project, given by its name or git remote.
    pub project: Option<String>,
}

/// Response of `hook/why`. All text is redacted and untrusted.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct WhyResponse {
    /// Null if hooks recorded no conversation of the project, or if the request names a run of `begin` and `end`.
    pub conversation: Option<ConversationReport>,
    /// What became of that conversation or run.
    #[serde(default)]
    pub run: Option<RunReport>,
    /// If nothing was found: the id of the latest run of the gateway, or of `begin` and `end`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest_run: Option<String>,
    /// The case for precedents that the request names, by its id or by the name of a run that has expired.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub case: Option<PrecedentCase>,
}

/// A run's outcome, its model jobs and its lessons.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "WhyRun")]
pub struct RunReport {
    /// The name that its agent gave it, or else the start of its id.
    pub name: String,
    pub summary: RunSummary,
    /// Its turns, time and tokens. Null if they were not measured.
    #[serde(default)]
    pub cost: Option<RunCost>,
    /// What those tokens have cost. Null if the settings have no `prices`.
    #[serde(default)]
    pub price: Option<super::RunPrice>,
    /// The bank that gets its lessons. Null if they stay on this node.
    pub bank: Option<BankLabel>,
    /// The daemon's model for ended runs, if it has one.
    pub model: Option<String>,
    /// Whether that model reads only a sample of the runs that pass without an error.
    #[serde(default)]
    pub samples_passes: bool,
    /// Whether it has no job yet, because it waits for further runs to share a call with.
    #[serde(default)]
    pub awaits_runs: bool,
    /// Whether that model has read it. False also for a run that an earlier release has read.
    #[serde(default)]
    pub was_read: bool,
    /// Its grade, corrections, rejected calls and complaints, oldest first.
    #[serde(default)]
    pub feedback: Vec<super::Feedback>,
    /// The jobs about it that are waiting, running or failed. A job that is done leaves the queue.
    pub jobs: Vec<JobView>,
    /// What keeps waiting jobs from running, if it has any job.
    pub queue_error: Option<String>,
    /// The lessons that a run of `begin` and `end` got. A conversation's are in its own report.
    pub given: Vec<LessonInBank>,
    /// The lessons that such a run would have got, but for a trial or because they are stopped.
    #[serde(default)]
    pub withheld: Vec<LessonInBank>,
    /// The other lessons that match such a run and are stopped now.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub set_aside: Vec<SetAsideLesson>,
    /// The lessons that a model or the rules drew from it, including those that were withdrawn or replaced since.
    pub learned: Vec<LessonInBank>,
    /// The examples that it was given.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub given_examples: Vec<LessonName>,
    /// The precedents that it was given.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub given_precedents: Vec<GivenPrecedent>,
    /// Why a fleet's run has no precedents, as far as the present state of its site tells.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub no_precedents: Option<String>,
    /// The examples that its grade has made.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub examples: Vec<LessonName>,
    /// Its lessons that wait in `review`, because redaction would take an essential word.
    pub waiting_lessons: usize,
    /// For each of its lessons that is neither stored nor waiting, why it was left out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<String>,
    /// For an agent that cannot be asked for a lesson, the command that teaches it a rule.
    pub teach: Option<String>,
}

/// What a conversation was given and asked, and what its errors taught.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ConversationReport {
    pub id: String,
    pub agent: String,
    pub project: String,
    pub task: String,
    pub touched: TimeMs,
    pub steps: u32,
    /// The first step that is still kept. `errors` lacks earlier ones.
    pub first_step: u32,
    /// Whether it is in the control group, which is given no lessons.
    pub control: bool,
    /// Whether the rules have yet to see its latest steps, which they do at the end of a turn.
    pub turn_open: bool,
    /// Events whose reply came too late for the agent.
    pub late_replies: usize,
    /// The outcome that was reported for it, if any.
    #[serde(default)]
    #[schemars(with = "Option<schema::Outcome>")]
    pub outcome: Option<Outcome>,
    pub given: Vec<GivenLesson>,
    /// Lessons that it would have got, but for a trial or because they are stopped.
    #[serde(default)]
    pub withheld: Vec<LessonInBank>,
    /// Lessons that a model wrote from it, or from its correction.
    #[serde(default)]
    pub learned: Vec<LessonInBank>,
    /// Lessons about its errors or its project that it would not be given now. At most 20.
    #[serde(default)]
    pub set_aside: Vec<SetAsideLesson>,
    /// Such lessons that are for another system or team.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub out_of_scope: Vec<OutOfScopeLesson>,
    /// Rules that it was not given, and that its project's briefing has no room for.
    #[serde(default)]
    pub rules_left_out: Vec<LessonName>,
    pub requests: Vec<RequestReport>,
    pub errors: Vec<ErrorReport>,
}

/// A lesson's id and title.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct LessonName {
    pub id: String,
    /// Empty if the lesson was erased.
    pub title: String,
}

/// A lesson with the bank in which a conversation met it.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct LessonInBank {
    pub lesson: LessonName,
    /// Bank id.
    pub bank: String,
}

/// A lesson that was selected for a conversation.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct GivenLesson {
    pub lesson: LessonName,
    /// Id of the bank that it came from.
    #[serde(default)]
    pub bank: Option<String>,
    /// The step that it answered. Null in a briefing.
    pub step: Option<u32>,
    pub subagent: Option<String>,
    pub state: GivenState,
    /// The trigger phrase that brought it up.
    pub phrase: Option<String>,
    /// Whether search found it similar to the step's prompt, command or plan item.
    #[serde(default)]
    pub similar: bool,
}

/// What came of a selected lesson.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum GivenState {
    /// It was injected, and its error did not occur.
    Injected,
    /// Its error occurred, and the later steps did not show whether its fix works.
    Unrated,
    Helped,
    Hurt,
    /// It was not injected, because it waits for approval.
    Held,
    /// It was not injected, because of its ratings.
    Disputed,
}

/// A lesson that is kept from a conversation.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct SetAsideLesson {
    pub lesson: LessonName,
    pub reason: SetAsideReason,
    /// What the reason refers to. May be empty.
    pub detail: String,
    /// With `replaced`: the lesson is still current, and is only left out in favour of the other one.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub folded: bool,
    /// With `disputed`: the results of graded runs have stopped the lesson, and `detail` gives them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stopped: bool,
}

/// A lesson whose scope does not include a conversation.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct OutOfScopeLesson {
    pub lesson: LessonName,
    /// The system or team that it is for.
    pub scope: String,
}

/// Why a lesson is kept from a conversation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SetAsideReason {
    /// It is a temporary note. The detail is its last day.
    Expired,
    /// The detail is the id of the lesson that replaces it.
    Replaced,
    /// The detail is the id of the lesson that it is folded under. It is sent as `Replaced` with `folded`.
    #[serde(skip)]
    Folded,
    /// The detail is the other system or team that it is for. It is sent in a list of its own, `out_of_scope`.
    #[serde(skip)]
    OutOfScope,
    /// Its results show that it hurts. The detail gives them. It is sent as `Disputed` with `stopped`.
    #[serde(skip)]
    Stopped,
    /// The detail is the file or `script:NAME` that its fix needs and the project lacks.
    MissingFile,
    /// The client loads the same words from an instruction file.
    Loaded,
    /// A member disputes it, or it was rated `hurt` more often than `helped`.
    Disputed,
    /// It waits for approval. The detail says what it does.
    Held,
    /// No source that the conversation trusts teaches or backs it. The detail is its bank's name.
    Untrusted,
    /// Its authors or a curator withdrew it. A temporary note is withdrawn when its command passes.
    Withdrawn,
    /// It matches a redaction rule, or awaits a curator's endorsement.
    Quarantined,
}

/// A request to the agent for a lesson.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RequestReport {
    pub episode: String,
    pub step: u32,
    /// The error, or what the user said.
    pub subject: String,
    /// `answered`, `unanswered`, `undelivered` or `declined`.
    pub reason: Reason,
    /// The answer.
    pub lesson: Option<LessonName>,
}

/// One error of a conversation, however often it occurred.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ErrorReport {
    /// The first step that had it.
    pub step: u32,
    pub action: String,
    pub error: String,
    pub count: u32,
    pub reason: Reason,
    /// The id to pass to `teach`, while its episode awaits a lesson.
    pub episode: Option<String>,
    /// The lesson that covers it now, from this conversation or from elsewhere.
    pub lesson: Option<LessonName>,
}

/// What became of an error or a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// The agent, a reflection or a person wrote the lesson.
    Answered,
    /// The agent was asked and wrote nothing.
    Unanswered,
    /// No reply carried the request to the agent in time.
    Undelivered,
    /// Reflection found nothing reusable.
    Declined,
    /// The error already had a lesson.
    Known,
    /// The conversation had used up its requests.
    RequestLimit,
    /// The same step led to a request about another error.
    OtherRequest,
    /// The setting `hooks.ask` is off.
    AskingOff,
    /// The agent has no way to answer a request.
    Unattended,
    /// Earlier requests about the error brought no lesson, so the next one is delayed.
    BackingOff,
    /// The fix took an edit or many steps, and no other conversation had the error.
    FirstOccurrence,
    /// The agent got past it, but no decision is on record.
    Unrecorded,
    /// No later step showed that the agent got past it.
    Unresolved,
    /// It went away on a retry, with nothing changed.
    BareRetry,
    /// An edit cured a compiler's or a program's complaint about the code.
    OwnBug,
    /// A test found a wrong result.
    FailedCheck,
    /// A typing error, a wrong path or a misused tool of the client.
    Slip,
    /// The output names no cause.
    NoCause,
}
