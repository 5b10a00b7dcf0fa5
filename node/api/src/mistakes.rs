//! Types for `mistakes`, which says for the whole fleet what its agents got wrong, and whether that has stopped.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Author, BankLabel, Question, TimeMs, UndeliveredGrade};

/// Request body of `mistakes`. The report is about the request's environment.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct MistakesRequest {
    /// A bank's name or id. The default is the default bank.
    pub bank: Option<String>,
    /// Only the mistakes of the agent with this name.
    pub agent: Option<String>,
    /// Only the mistake with this id, or those whose name has these words.
    pub mistake: Option<String>,
}

/// Response body of `mistakes`. Each time is by the clock of the site that it is about.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct MistakesReport {
    pub bank: BankLabel,
    /// Null for production.
    pub environment: Option<String>,
    /// By their state, the most urgent first, and then in the order in which they were first seen.
    pub mistakes: Vec<MistakeInfo>,
    /// This site's open questions, oldest first. Empty for a caller who may not read runs.
    pub questions: Vec<Question>,
    /// The latest feedback on this site's runs that has changed nothing. Empty for a caller who may not read runs.
    pub unused_feedback: Vec<UnusedFeedback>,
    /// The latest grades and corrections that this site could not deliver to their runs. Empty for a caller who may not
    /// read runs.
    pub undelivered: Vec<UndeliveredGrade>,
    /// The bank's sites, this one first.
    pub sites: Vec<ReportingSite>,
    /// Why the report may be incomplete, as sentences.
    pub warnings: Vec<String>,
}

/// Whether a mistake has stopped. The most urgent state comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum MistakeState {
    /// It came back in a run that had its fix.
    CameBack,
    /// No fix is in force.
    Unfixed,
    /// Its fix waits for a person's approval at this site.
    FixHeld,
    /// It came back only in runs that lacked its fix.
    CameBackWithoutFix,
    /// No feedback has shown it since its fix. That says nothing about the runs that nobody has reviewed.
    NotSeenSince,
}

/// One mistake, with the totals of all sites.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct MistakeInfo {
    pub id: String,
    /// The ids of all its names, any of which selects it.
    pub ids: Vec<String>,
    /// What the agent does wrong, in general words. Untrusted.
    pub name: String,
    /// What other sites called it before the names were joined. Untrusted.
    pub other_names: Vec<String>,
    /// The agent's name. Untrusted.
    pub agent: Option<String>,
    /// The project's name, without the environment. Untrusted.
    pub project: Option<String>,
    pub state: MistakeState,
    /// The site that saw it first.
    pub first_site: Author,
    pub first_seen: TimeMs,
    pub last_seen: TimeMs,
    /// When a fix was first written.
    pub fixed: Option<TimeMs>,
    /// The current versions of its fixes.
    pub fixes: Vec<MistakeFix>,
    #[serde(flatten)]
    pub counts: MistakeCounts,
    /// The sites that have seen it, or have got its fix.
    pub sites: Vec<MistakeAtSite>,
    /// This site's latest runs that made it. Empty for a caller who may not read runs.
    pub runs: Vec<MistakeRun>,
}

/// How often a mistake was made, and how often its fix was given.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct MistakeCounts {
    /// The runs that made it.
    pub times: u32,
    /// Those that had its fix.
    pub came_back_with_fix: u32,
    /// Those that came after its first fix, and were not given it.
    pub came_back_without_fix: u32,
    /// The runs that were given its fix. Above 16 at a site, it may lag by an eighth.
    pub runs_with_fix: u32,
    /// Those that have a grade, or feedback that shows this mistake.
    pub reviewed_with_fix: u32,
}

/// A lesson that fixes a mistake.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct MistakeFix {
    /// Lesson id.
    pub id: String,
    /// Untrusted.
    pub title: String,
    /// Untrusted.
    pub content: String,
    /// Those lines of `content` that were written for this mistake. Empty if that is not known, as after a rewording.
    /// Untrusted.
    pub lines: Vec<String>,
    /// Whether it waits for a person's approval at this site.
    pub held: bool,
}

/// One site's part in a mistake.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct MistakeAtSite {
    pub site: Author,
    /// When its agents could first get the fix. Null if it has not said so.
    pub got_fix: Option<TimeMs>,
    /// Null if none of its runs has made the mistake.
    pub last_seen: Option<TimeMs>,
    #[serde(flatten)]
    pub counts: MistakeCounts,
}

/// A run of this site that made a mistake.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct MistakeRun {
    /// The id that `runs` lists.
    pub run: String,
    pub at: TimeMs,
    /// Whether it had been given the fix.
    pub had_fix: bool,
}

/// Feedback that has changed nothing.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct UnusedFeedback {
    /// The id that `runs` lists.
    pub run: String,
    /// The agent's name. Untrusted.
    pub agent: Option<String>,
    /// The time of the run.
    pub at: TimeMs,
    /// Why nothing was changed. Untrusted.
    pub reason: String,
}

/// A site, and the feedback there that has not led to a change.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ReportingSite {
    pub site: Author,
    /// Whether it cannot be reached, so that its counts may have changed.
    pub stale: bool,
    /// When a path last led to it, if that is known.
    pub last_contact: Option<TimeMs>,
    /// The writer's open questions, which are answered at that site.
    pub questions: u32,
    /// The points of feedback that have changed nothing.
    pub unused_feedback: u32,
    /// The corrections that have not reached their run yet.
    pub waiting_corrections: u32,
    /// The corrections that have expired or were refused, or whose run is in doubt.
    pub expired_corrections: u32,
}
