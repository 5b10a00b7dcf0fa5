//! Types for browsing, editing and removing lessons.

use folklore_protocol::{LessonKind, State as LessonState};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{BankLabel, DEFAULT_LIST_LIMIT, LessonSummary, SupersedeResponse, TimeMs, schema};

/// The lessons of each bank that one request searches, in order of arrival.
pub const LESSON_WINDOW: usize = 5_000;

/// Request body of `lessons`. Filters apply to each copy, before copies are folded.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct LessonQuery {
    /// Bank name or id. Defaults to all banks.
    pub bank: Option<String>,
    /// Filter by kind.
    #[schemars(with = "Option<schema::LessonKind>")]
    pub kind: Option<LessonKind>,
    /// Filter by domain.
    pub domain: Option<String>,
    /// A project's name or, if no lesson has that project, a part of a name. Empty for lessons without a project.
    pub project: Option<String>,
    /// The name of an agent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub agent: Option<String>,
    /// A member's name, `me`, or at least 6 characters of a node id.
    pub author: Option<String>,
    /// Only lessons that were taught at or after this time.
    pub since: Option<TimeMs>,
    /// Only lessons that were taught before this time.
    pub until: Option<TimeMs>,
    /// Words that must all occur in the lesson, in any letter case. A routine also has the call names of its versions.
    pub text: Option<String>,
    /// Filter by state.
    #[schemars(with = "Option<schema::LessonState>")]
    pub state: Option<LessonState>,
    /// Only lessons that wait for approval, or only those that do not.
    pub held: Option<bool>,
    /// Only routines.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub routines: bool,
    /// Only routines that are suspended, or only the lessons that are not.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub suspended: Option<bool>,
    /// List the current examples instead of the lessons. With `text` or `answer`, window 0 has them all.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub examples: bool,
    /// Only the examples with exactly this answer. It needs `examples`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub answer: Option<String>,
    /// The order of the lessons.
    pub sort: LessonOrder,
    /// Which 5,000 lessons of each bank to search: 0 for the latest to arrive, 1 for those before, and so on.
    pub window: usize,
    /// Page size.
    #[schemars(range(min = 1, max = super::MAX_LIST_LIMIT))]
    pub limit: usize,
    /// Number of lessons to skip.
    pub offset: usize,
}

impl Default for LessonQuery {
    fn default() -> Self {
        Self {
            bank: None,
            kind: None,
            domain: None,
            project: None,
            agent: None,
            author: None,
            since: None,
            until: None,
            text: None,
            state: None,
            held: None,
            routines: false,
            suspended: None,
            examples: false,
            answer: None,
            sort: LessonOrder::Newest,
            window: 0,
            limit: DEFAULT_LIST_LIMIT,
            offset: 0,
        }
    }
}

impl LessonQuery {
    /// Whether it has an option that `list` lacks, other than `sort`.
    pub fn needs_scan(&self) -> bool {
        let Self {
            project, agent, author, since, until, text, answer, state, held, routines, suspended, window, ..
        } = self;
        [project, agent, author, text, answer].iter().any(|it| it.is_some())
            || since.or(*until).is_some()
            || state.is_some()
            || held.or(*suspended).is_some()
            || *routines
            || *window > 0
    }
}

/// The order of a listing. Ties are broken by date, newest first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum LessonOrder {
    Newest,
    Oldest,
    /// Most often given first, at all sites together.
    Given,
    /// Most often rated `helped` first.
    Helped,
    /// Most often rated `hurt` first.
    Hurt,
    Project,
    Author,
    /// The pages of `list`: all lessons, with each copy by itself. Filters only by bank, kind and domain.
    Id,
}

/// Response of `lessons`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct LessonPage {
    /// The lessons on this page.
    pub lessons: Vec<ListedLesson>,
    /// Number of matching lessons in the window. Copies count once.
    pub total: u64,
    /// Offset of the next page. Null on the last page.
    pub next: Option<usize>,
    /// Number of older lessons that were not searched. The next `window` continues with them.
    pub unsearched: u64,
    /// Up to 200 projects of the searched lessons, to offer as filters.
    pub projects: Vec<String>,
    /// Up to 200 authors of the searched lessons.
    pub authors: Vec<Author>,
}

/// A lesson that stands for all its copies.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ListedLesson {
    #[serde(flatten)]
    pub summary: LessonSummary,
    #[serde(flatten)]
    pub bank: BankLabel,
    /// When it was first taught, by its author's clock.
    pub date: TimeMs,
    /// The member that taught it first.
    pub author: Author,
    /// What wrote it at that member's node.
    pub writer: super::WriterKind,
    /// Null if it belongs to no project.
    pub project: Option<String>,
    /// The name of its agent. Absent if it belongs to none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent_name: Option<String>,
    /// How often this node gave it or a copy to an agent.
    pub given: u64,
    /// The runs of other nodes that got it or a copy, as far as they have published them.
    #[serde(default)]
    pub given_elsewhere: u64,
    /// The `helped` ratings of it and its copies.
    pub helped: u64,
    /// The `hurt` ratings of it and its copies.
    pub hurt: u64,
    /// The danger for which it waits for `approve`. Agents do not get it until then, whatever its state.
    pub held: Option<String>,
    /// Whether agents no longer get it, because graded runs have shown that it hurts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stopped: bool,
    /// Present if `review` lists it, or one of its copies, for a conflict.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub conflict: Option<super::Conflict>,
    /// Whether it is personal, and so stays on this node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub personal: bool,
    /// For a routine, the name by which a script calls this version. Its `task` is its description.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub call_name: Option<String>,
    /// Whether it is a routine that new runs do not get, because it keeps failing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub suspended: bool,
    /// Id of the correction that agents get in its place.
    pub replaced_by: Option<String>,
    /// Ids of the other lessons that give the same advice in its project.
    pub copies: Vec<String>,
}

/// A member of a bank.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
pub struct Author {
    /// The name under which it joined the team or was invited, if any. In `lessons` and in a trail, it may be the name
    /// that the node announces. Untrusted.
    pub name: Option<String>,
    /// Node id.
    pub node: String,
    /// Whether it is this node.
    pub own: bool,
}

/// Request body of `lessons/remove`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RemoveLessonsRequest {
    /// Lesson ids or prefixes. If one is unknown, nothing is removed.
    #[schemars(length(min = 1, max = super::MAX_LIST_LIMIT))]
    pub ids: Vec<String>,
    /// Bank name or id. If omitted, copies are removed from all private banks.
    pub bank: Option<String>,
    /// The reason, which the bank's members can read.
    pub reason: Option<String>,
    /// Leave the lessons that give the same advice.
    #[serde(default)]
    pub keep_copies: bool,
    /// Only take back what this node taught, and leave a lesson that other members teach too.
    #[serde(default)]
    pub only_own: bool,
}

/// Response of `lessons/remove`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemovedLessons {
    /// One entry for each lesson and bank.
    pub removed: Vec<RemovedLesson>,
    /// Where an erased text may remain on this node's disk, and the copies that public banks keep.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left: Vec<String>,
}

/// What became of a lesson in one bank.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RemovedLesson {
    /// The full lesson id.
    pub id: String,
    /// Its title. Empty if this node does not have its text.
    pub title: String,
    #[serde(flatten)]
    pub bank: BankLabel,
    /// What was done.
    pub effect: RemovalEffect,
    /// The other members that taught it.
    pub authors: Vec<Author>,
    /// Whether it was not named, but gives the same advice as a named lesson.
    pub copy: bool,
}

/// How a lesson was removed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RemovalEffect {
    /// Withdrawn for all members, because this node is its only author, the bank's owner or a curator.
    Withdrawn,
    /// Erased from this node alone. Other members keep it, and no vote is cast against its author.
    Forgotten,
    /// Left in place because of `only_own`.
    Kept,
    /// It had been removed before.
    AlreadyRemoved,
}

/// Request body of `lessons/edit`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EditLessonRequest {
    /// Lesson id or prefix.
    pub id: String,
    /// The new advice, or a routine's new code. The lesson's conditions, errors and project stay.
    pub content: String,
    /// Defaults to the first sentence of `content`, or to a routine's present name.
    pub title: Option<String>,
    /// Bank name or id, if several hold the lesson. Required for a public bank.
    pub bank: Option<String>,
}

impl EditLessonRequest {
    /// The invisible characters that the new wording would lose.
    pub fn dropped_characters(&self) -> Vec<String> {
        super::spelling::dropped_code_points(self.title.iter().chain([&self.content]).map(String::as_str))
    }
}

/// Response of `lessons/edit`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct EditedLesson {
    /// The new lesson.
    #[serde(flatten)]
    pub taught: SupersedeResponse,
    /// The old lesson and its copies. Empty if nothing changed, or if the new lesson cannot be recalled.
    pub removed: Vec<RemovedLesson>,
    /// Where an erased text may remain on this node's disk.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left: Vec<String>,
}
