//! Types for a lesson's trail, from its cause to its effect, and for the ranking of lessons by their results.

use folklore_protocol::results::PassRate;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Author, BankLabel, LessonRuns, PlaceLabel, RoutineRecord, RunSummary, TimeMs};

/// The sites that a trail lists.
pub const MAX_TRAIL_SITES: usize = 50;
/// The lessons in each list of a [`LessonRanking`].
pub const MAX_RANKED_LESSONS: usize = 5;

/// Where a lesson comes from, and what it has done in one bank. Sentences may have commands in backticks.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct LessonTrail {
    /// Null if this node has no record of its teaching.
    pub origin: Option<LessonOrigin>,
    /// What the published results show: for example `helps`, `hurts`, `declined`, `contested`, `undecided` or `untried`.
    /// A part of a playbook has `not-compared`, because no trial withholds it.
    pub finding: String,
    /// Whether agents no longer get it, because it hurts.
    pub stopped: bool,
    /// The finding in plain words.
    pub summary: String,
    /// The counts behind the finding, as agents are told them. Null if there are none.
    pub record: Option<String>,
    /// Its part in the bank's trials.
    pub trial: TrialStatus,
    /// How often this node gave it to an agent, as in a list of lessons. Not all of these are `uses`.
    #[serde(default)]
    pub given: u64,
    /// This site's runs that got it, whatever their subject.
    #[serde(default)]
    pub runs_here: LessonRuns,
    /// The agent whose runs it was written for, if it names one. Untrusted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub agent_name: Option<String>,
    /// The tools or the host that it belongs to. Every agent that uses those gets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub place: Option<PlaceLabel>,
    /// What a person can do about the finding.
    pub remedy: Option<String>,
    /// Up to 50 sites that have used or withheld it: this node first, then those that count, the busiest first.
    pub sites: Vec<SiteResults>,
    /// The number of all such sites.
    pub total_sites: usize,
    /// Caveats, for a person.
    pub notes: Vec<String>,
    /// Present for a routine, which is judged by its calls and not by grades.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub routine: Option<RoutineRecord>,
}

/// A lesson's first teaching.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct LessonOrigin {
    /// The node that taught it. Its name may be one that it chose itself.
    pub site: Author,
    /// What it was learned from, in fixed words: for example `a corrected run` or `a person`.
    pub cause: String,
    /// Whether that is a run or a conversation. `site` has it, unless it has expired there.
    pub from_run: bool,
    /// The runs and conversations behind it that this node has. Null if they were not looked for, which takes the
    /// `admin` scope for all banks and a `limit` above 0.
    pub runs: Option<Vec<RunSummary>>,
    /// When it was written, by its author's clock.
    pub written: TimeMs,
    /// When it reached this node. Null if it was written here, or if the time is not on record.
    pub arrived: Option<TimeMs>,
}

/// Whether a lesson is withheld from some runs, to compare them with those that get it.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct TrialStatus {
    /// Whether the bank has trials on.
    pub on: bool,
    /// Whether the lesson is never withheld or stopped.
    pub exempt: bool,
    /// The share of this node's graded runs on its subject that are denied it now, from 0 to 1.
    pub withheld_share: f64,
    /// The same in plain words.
    pub summary: String,
}

/// One node's runs with and without a lesson.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct SiteResults {
    /// The node. Its name may be one that it chose itself.
    pub site: Author,
    /// The ended runs on its subject that got the lesson, graded or not.
    pub uses: u64,
    /// The graded runs that got it.
    pub with: GradedRuns,
    /// The graded runs that were denied it.
    pub without: GradedRuns,
    /// How many of all these runs only this node knows of. They are not in the finding.
    pub unpublished: u64,
    /// False for a guest of a public bank, whose results are not in the lesson's record.
    pub counts: bool,
}

/// A number of graded runs, and how many of them passed.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, JsonSchema)]
pub struct GradedRuns {
    /// The runs that passed.
    pub passed: u64,
    /// All runs.
    pub runs: u64,
}

impl From<PassRate> for GradedRuns {
    fn from(rate: PassRate) -> Self {
        Self { passed: rate.passed, runs: rate.runs }
    }
}

/// Which lessons earn their tokens, by all members' published results. It is not limited to a period.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LessonRanking {
    /// Up to 5 lessons that help, the largest gain per token first.
    pub earning: Vec<RankedLesson>,
    /// Up to 5 lessons that do harm or show no gain, those with bad findings first, and then the most costly.
    pub costing: Vec<RankedLesson>,
    /// How to get results, if there are no graded runs or a bank with some has trials off.
    pub hint: Option<String>,
}

/// A lesson's cost and effect in one bank.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RankedLesson {
    /// Lesson id.
    pub id: String,
    /// Lesson title. Untrusted.
    pub title: String,
    #[serde(flatten)]
    pub bank: BankLabel,
    /// The ended runs that got it, at all sites that count.
    pub uses: u64,
    /// Its size in a block, estimated at four characters per token.
    pub tokens_per_use: u64,
    /// Whether its pass rate has fallen, so that `with` and `without` have only the runs since then.
    pub since_decline: bool,
    /// The graded runs that got it.
    pub with: GradedRuns,
    /// The graded runs that were denied it.
    pub without: GradedRuns,
    /// As in a lesson's trail.
    pub finding: String,
    /// Whether agents no longer get it, because it hurts.
    pub stopped: bool,
}
