//! The precedents that a run was given, and the cases behind their counts.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::TimeMs;

/// Some words of a task, and how often each answer was right in the earlier cases with those words.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct GivenPrecedent {
    /// The line that the agent read. Empty if its run of `begin` and `end` has ended, and only the counts are known.
    pub text: String,
    /// The answers that the line names.
    pub answers: Vec<PrecedentAnswer>,
}

/// One count of a precedent.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct PrecedentAnswer {
    /// Its field in a record or a call. Empty for a whole answer.
    pub field: String,
    /// Empty if neither the line nor any of its cases is kept.
    pub answer: String,
    /// The cases in which it was right, at the time of the run.
    pub count: usize,
    /// The latest five of those, as far as this site keeps them. Empty for a caller who may not read conversations.
    pub cases: Vec<PrecedentCase>,
}

/// What a site keeps of a graded run or an imported row.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct PrecedentCase {
    /// The id for `hook/why` and `runs/erase`.
    pub id: String,
    /// Its date in its file, or else the time of its grade or import.
    pub at: TimeMs,
    /// The name of its run. Null for an imported case, and for another site's.
    pub name: Option<String>,
    /// The node id of the site that has pooled it. Null for this site's own.
    pub site: Option<String>,
    /// When it was imported, if it was.
    pub imported: Option<TimeMs>,
    /// The id for `runs/show`, while its run is stored.
    pub run: Option<String>,
    /// The task, or the latest prompt before the answer.
    pub task: String,
    /// The short parts of the right answer, as it is now. Empty if only a wrong answer is known.
    pub answer: String,
}
