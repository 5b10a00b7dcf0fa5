//! Types for how a routine's calls have ended.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The `finding` of a routine that `review` lists in [`RoutineState::Suspended`].
pub const SUSPENDED_FINDING: &str = "suspended";
/// The same for [`RoutineState::Retrying`].
pub const RETRYING_FINDING: &str = "retrying";

/// The record of one version of a routine. A run counts once, by its last call of the routine.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct RoutineRecord {
    /// The runs that have called it, at this site and at the others that have published their counts.
    pub uses: u64,
    /// Those in which it has failed.
    pub failures: u64,
    /// What follows from that at this site.
    pub state: RoutineState,
    /// The counts and the state in plain words.
    pub summary: String,
    /// What a person can do if it is suspended, with commands in backticks.
    pub remedy: Option<String>,
}

/// Whether a routine's calls let this site offer it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum RoutineState {
    /// No run has called it.
    Untried,
    /// It has not failed in enough runs in a row to be suspended.
    Active,
    /// It keeps failing, so new runs do not get it.
    Suspended,
    /// It was suspended, and is offered again until a run has called it.
    Retrying,
}
