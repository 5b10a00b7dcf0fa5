//! Types for a project's handbook, and for the history of a rule. All text is redacted and untrusted.

use folklore_protocol::Outcome;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{
    Author, BankLabel, GradeCounts, GradedRuns, PlaceLabel, PlaceRoom, PlaceSummary, RoutineRecord, Span, TimeMs,
    TrendPoint, schema,
};

/// The runs that can be requested for each version. No version is linked to as many.
pub const MAX_SOURCE_RUNS: usize = 1_000;

/// Request body of `handbooks`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HandbooksRequest {
    /// Bank name or id. Defaults to the default bank and all private ones.
    pub bank: Option<String>,
}

/// Response of `handbooks`.
#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct HandbookList {
    /// Whether the named or default bank is a fleet's.
    pub fleet: bool,
    /// The projects that have lessons from any site, or graded runs on this node. The default bank's come first.
    pub projects: Vec<HandbookSummary>,
    /// Whether a bank has more than 2,000 current lessons, of which only the newest were counted.
    pub partial: bool,
}

/// A project in one bank, with this node's graded runs.
#[derive(Debug, Serialize, JsonSchema)]
pub struct HandbookSummary {
    /// Empty for the lessons and runs without a project.
    pub name: String,
    /// Its name in production.
    pub shared_name: String,
    /// The environment that `name` ends with. Null for production.
    pub environment: Option<String>,
    /// Bank id.
    pub bank: String,
    /// Its own lessons that agents can get.
    pub rules: usize,
    #[serde(flatten)]
    pub counts: GradeCounts,
}

/// Request body of `handbook`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HandbookRequest {
    /// The project's name or git remote. Empty for the lessons and runs without a project.
    pub project: String,
    /// Bank name or id. Defaults to the default bank.
    pub bank: Option<String>,
    /// Number of changes to skip.
    #[serde(default)]
    pub offset: usize,
    /// The id of one of the response's `places`, whose parts are wanted.
    pub place: Option<String>,
}

/// Response of `handbook`.
#[derive(Debug, Serialize, JsonSchema)]
pub struct Handbook {
    /// The project's name.
    pub project: String,
    /// The environment that its name ends with. Null for production.
    pub environment: Option<String>,
    /// Bank id.
    pub bank: String,
    /// Whether the bank is a fleet's.
    pub fleet: bool,
    /// Up to 500 current lessons: the project's, those for all projects, and then those that are left out.
    /// Of the parts for tools and hosts, only those of `place` are among them.
    pub rules: Vec<HandbookRule>,
    /// The number of all of them.
    pub total_rules: usize,
    /// The playbooks of up to 32 of the project's agents, in the order of their names.
    pub playbooks: Vec<Playbook>,
    /// The tools and then the hosts that have parts, by name. Every agent of the bank gets those when it is there.
    pub places: Vec<PlaceSummary>,
    /// The parts of the requested place. Null if it has none.
    pub place: Option<PlaceParts>,
    /// The project's graded runs on this node in the last 90 days.
    pub grades: PassRateTrend,
    /// The latest 200 steps with changes since the start of `grades`, oldest first. Unapproved ones are left out.
    pub marks: Vec<ChangeMark>,
    /// Up to 25 changes of the project's own lessons, newest first.
    pub changes: Vec<RuleChange>,
    /// The number of all of them.
    pub total_changes: usize,
    /// Whether old lessons may be missing, because the bank is very large or this node only queries it.
    pub partial: bool,
}

/// One agent's playbook at this site.
#[derive(Debug, Serialize, JsonSchema)]
pub struct Playbook {
    /// The agent's tag. Null if its runs name no system prompt and no tools.
    pub agent: Option<String>,
    /// The agent's name, given or generated.
    pub agent_name: Option<String>,
    /// The lessons that its next run begins with, in that order: its own, its tools' and its usual hosts'.
    pub sections: Vec<PlaybookSection>,
    /// Their size as they are given, with the headers and the notes of their blocks, at four bytes a token.
    pub tokens: usize,
    /// The room of its own parts.
    pub room: PlaceRoom,
    /// Ids of its other lessons among `rules`, such as lines that are held.
    pub left_out: Vec<String>,
    /// The lines that are in no bank yet. Only a caller who may approve lessons gets them.
    pub waiting: Vec<WaitingLines>,
    /// False if `induction.playbook` is off at this site, whose agents then get only what a search finds.
    pub given_whole: bool,
    /// False if the agent has not run at this site, so that `sections` lacks the parts of its tools.
    pub tools_known: bool,
}

/// The parts of a playbook that belong to some tools or to a host.
#[derive(Debug, Serialize, JsonSchema)]
pub struct PlaceParts {
    /// The place's id.
    pub id: String,
    /// The lessons that a run gets there, in that order.
    pub sections: Vec<PlaybookSection>,
    /// Ids of its other lessons among `rules`.
    pub left_out: Vec<String>,
    /// The lines that are in no bank yet. Only a caller who may approve lessons gets them.
    pub waiting: Vec<WaitingLines>,
}

/// One lesson of a playbook.
#[derive(Debug, Serialize, JsonSchema)]
pub struct PlaybookSection {
    /// Lesson id.
    pub id: String,
    /// Its heading.
    pub title: String,
    /// Its lines, or a routine's code.
    pub text: String,
    /// The name by which a script calls this version. Null unless it is a routine.
    pub call_name: Option<String>,
    /// What an agent reads of a routine. Null for text.
    pub description: Option<String>,
    /// Its condition, without trigger phrases.
    pub applies_when: String,
    /// Its exceptions.
    pub not_when: String,
    /// Whether it is this site's exception to a shared lesson.
    pub site_exception: bool,
    /// The followed bank that it comes from, if any.
    pub public_bank: Option<BankLabel>,
    /// The tools or the host that it belongs to. Null if it is the agent's.
    pub place: Option<PlaceLabel>,
    /// The environment that it is limited to. Null if it holds in all.
    pub environment: Option<String>,
}

/// Lines of a playbook that wait in `review`, because they have words that may be private.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub struct WaitingLines {
    /// The id that `review` gives.
    pub id: String,
    /// The heading under which they were written.
    pub title: String,
    /// The lines.
    pub text: String,
    /// The words that redaction would take.
    pub private_words: Vec<String>,
    /// Any other reason for which they wait, as in `destroys data`.
    pub concern: Option<String>,
}

/// A current lesson in full.
#[derive(Debug, Serialize, JsonSchema)]
pub struct HandbookRule {
    /// Lesson id.
    pub id: String,
    /// Its title.
    pub title: String,
    /// Its advice, or a routine's code.
    pub text: String,
    /// What an agent reads of a routine. Null for text.
    pub description: Option<String>,
    /// How a routine's calls have ended. Null for text.
    pub routine: Option<RoutineRecord>,
    /// Its condition, without trigger phrases.
    pub applies_when: String,
    /// Its exceptions.
    pub not_when: String,
    #[serde(flatten)]
    pub writing: Writing,
    /// A lower bound on the runs that support it, at all sites.
    pub runs: u32,
    /// The number of its versions, with this one.
    pub versions: usize,
    /// Up to 50 sites that wrote any of them.
    pub sites: Vec<Author>,
    /// Up to 50 sites whose runs got this version.
    pub used_at: Vec<Author>,
    /// The ended runs that got this version, at all sites that count.
    pub uses: u64,
    /// Those that were graded.
    pub results: GradedRuns,
    /// The graded runs of a rule's earlier versions. No run counts twice.
    pub earlier_results: GradedRuns,
    /// What its results say against it, with commands in backticks.
    pub warnings: Vec<String>,
    /// Whether it is pinned.
    pub pinned: bool,
    /// Whether it is also for other projects, without naming this one.
    pub general: bool,
    /// Ids of the lessons that `review` lists it in conflict with.
    pub conflicts: Vec<String>,
    /// Why this node's agents do not get it. Null if they can.
    pub left_out: Option<String>,
}

/// Who made a change.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Writing {
    /// The time, by that site's clock.
    pub at: TimeMs,
    /// The node that signed it.
    pub site: Author,
    /// What made it there, by that site's word.
    pub writer: WriterKind,
    /// The model's name, if it is on record.
    pub model: Option<String>,
}

/// What made a change. `folklore` stands for its built-in rules, the extractor.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum WriterKind {
    Person,
    Model,
    Agent,
    Import,
    Folklore,
    Grade,
    Unknown,
}

impl WriterKind {
    /// A member's name, with what wrote at its node unless that is the person or unknown: `ann (model)`.
    pub fn qualify(self, member: &str) -> String {
        let writer = match self {
            Self::Person | Self::Unknown => return member.to_owned(),
            Self::Model => "model",
            Self::Agent => "agent",
            Self::Import => "import",
            Self::Folklore => "extractor",
            Self::Grade => "grade",
        };
        format!("{member} ({writer})")
    }
}

/// Graded runs over time.
#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct PassRateTrend {
    #[serde(flatten)]
    pub counts: GradeCounts,
    /// The time between two points, from a second to a day. 0 if there are none.
    pub step_seconds: u64,
    /// From the first graded run to the last.
    pub trend: Vec<TrendPoint>,
}

/// The changes within one step of a trend.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ChangeMark {
    /// When the step begins.
    pub at: TimeMs,
    /// Their number.
    pub changes: usize,
}

/// The writing or the removal of one version.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RuleChange {
    /// The version's lesson id.
    pub id: String,
    /// Its title. Empty if it is `erased`.
    pub title: String,
    /// Whether it is a routine, so that its text is code.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_routine: bool,
    /// What happened.
    pub kind: RuleChangeKind,
    #[serde(flatten)]
    pub writing: Writing,
    /// Ids of the versions that it directly replaces, or is proposed to. The most similar comes first.
    pub replaces: Vec<String>,
    /// Id of the earlier version whose text it brings back.
    pub restores: Option<String>,
    /// The reason for a removal.
    pub reason: Option<String>,
    /// The version's status now.
    pub status: VersionStatus,
    /// Whether it lacks the approval that its bank requires, so that agents never got it.
    pub unapproved: bool,
    /// Whether its text cannot be shown: it was erased, has a secret, or was replaced before it reached this node.
    pub erased: bool,
    /// A lower bound on the runs that support it, at all sites.
    pub runs: u32,
    /// Its text against that of `compared_with`.
    pub diff: Vec<Span>,
    /// Id of the nearest earlier version whose text this node has.
    pub compared_with: Option<String>,
}

/// What a change did to a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RuleChangeKind {
    Added,
    Rewritten,
    Merged,
    Restored,
    Removed,
}

/// Whether this node's agents get a version, will once a person agrees, or no longer do.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum VersionStatus {
    Current,
    Waiting,
    Past,
}

/// Request body of `show/history`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RuleHistoryRequest {
    /// Id or prefix of any version.
    pub id: String,
    /// Bank name or id, if several hold the lesson.
    pub bank: Option<String>,
    /// Id or prefix of the version to begin with. Defaults to the newest change.
    pub from: Option<String>,
    /// The number of versions, from 1 to 100. Defaults to 20.
    pub limit: Option<usize>,
    /// The number of runs for each, up to 1,000. Defaults to 5.
    pub runs: Option<usize>,
}

/// Response of `show/history`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RuleHistory {
    /// The rule's stable id, which is that of its first version. A merge continues the first rule that it names.
    pub rule: String,
    /// Empty if the rule has no project.
    pub project: String,
    /// Newest first. A version comes before those that it replaces, whatever the sites' clocks say.
    pub changes: Vec<SourcedChange>,
    /// The number of changes on all pages.
    pub total: usize,
    /// The `from` of the next page.
    pub next: Option<String>,
}

/// A change with the runs behind it.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct SourcedChange {
    #[serde(flatten)]
    pub change: RuleChange,
    /// This node's runs that support the version. The latest failures that its writer read come first. Null without
    /// the `admin` scope for all banks.
    pub sources: Option<Vec<SourceRun>>,
    /// The number of all that are still stored.
    pub total_sources: usize,
}

/// A run behind a version. Long texts are cut, and `runs/show` has them whole.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SourceRun {
    /// The id for `runs/show`.
    pub id: String,
    /// The start of its task.
    pub task: String,
    /// Its outcome now.
    #[schemars(with = "schema::Outcome")]
    pub outcome: Outcome,
    /// The agent's answer.
    pub answer: Option<String>,
    /// The right answer.
    pub expected: Option<String>,
    /// The corrections that are still kept, oldest first.
    pub corrections: Vec<String>,
    /// The judge's explanation.
    pub reason: Option<String>,
}
