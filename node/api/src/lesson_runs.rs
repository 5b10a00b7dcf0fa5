//! Types for the runs that got a lesson, and for what one site has got from another.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{Author, TimeMs};

/// The lessons that [`PeerLessons`] lists.
pub const MAX_PEER_LESSONS: usize = 200;

/// This site's ended runs that got a lesson, among its latest 50,000. A run may have passed or failed for another
/// reason, so these counts are no trial.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, JsonSchema)]
pub struct LessonRuns {
    /// The runs that got it, in its own environment.
    pub given: RunOutcomes,
    /// Those that have called it, if it is a routine.
    pub called: RunOutcomes,
    /// Those in which it has warned, or in which its last call has failed.
    pub failed_calls: u64,
    /// The runs of other environments that got it. They are in no other count.
    pub in_other_environments: u64,
}

/// Some runs, and their grades.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, JsonSchema)]
pub struct RunOutcomes {
    /// All of them.
    pub runs: u64,
    /// Those that have an outcome.
    pub graded: u64,
    /// Those that have passed.
    pub passed: u64,
}

/// What a run has done with a lesson.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum LessonUseKind {
    /// It got the lesson.
    #[default]
    Given,
    /// It has called the routine.
    Called,
    /// The routine has warned, or its last call has failed.
    Failed,
}

/// A step whose script names one of the run's routines.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RoutineStep {
    /// The routine's id.
    pub routine: String,
    /// The number of the step.
    pub step: usize,
    /// The routine's warning, or why the script has stopped, or the calls that have failed in it. Untrusted.
    pub error: Option<String>,
}

/// Request body of `bank/member`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PeerLessonsRequest {
    /// Bank name or id. Defaults to the default bank.
    pub bank: Option<String>,
    /// The member's node id.
    pub node: String,
}

/// Response of `bank/member`: the lessons that a member was the first to teach, and their use at this site.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct PeerLessons {
    /// The member. Its name may be one that it chose itself.
    pub site: Author,
    /// Its lessons that are no routines, with the parts of playbooks.
    pub lessons: LessonGroup,
    /// Its routines.
    pub routines: LessonGroup,
    /// Those of both that fix a mistake.
    pub fixes: LessonGroup,
    /// Up to 200 of them, the most used first. A version that is no longer current is listed only if a run here got it.
    pub listed: Vec<PeerLesson>,
    /// Whether the counts leave out older lessons, because the member has taught more than 5,000.
    pub partial: bool,
}

/// Some lessons of one member.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct LessonGroup {
    /// How many are current.
    pub current: u64,
    /// The runs that got any of them, or a version that is no longer current. Each run counts once.
    pub runs: LessonRuns,
}

/// One lesson of a member.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct PeerLesson {
    /// Lesson id.
    pub id: String,
    /// Its title. Untrusted.
    pub title: String,
    /// Whether it is a routine.
    pub is_routine: bool,
    /// False if it was replaced or withdrawn.
    pub is_current: bool,
    /// The mistakes that it fixes.
    pub fixes: Vec<FixedMistake>,
    /// When it reached this node, if that is on record.
    pub arrived: Option<TimeMs>,
    /// The runs here that got it.
    pub runs: LessonRuns,
}

/// A mistake that a lesson fixes.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct FixedMistake {
    /// Its id in `mistakes`.
    pub id: String,
    /// What the agent does wrong. Untrusted.
    pub name: String,
    /// Null for production.
    pub environment: Option<String>,
}
