//! Types for going back to earlier versions of lessons.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{BankLabel, Span, TimeMs};

/// Request body of `lessons/restore`. Give `id`, or else `project` and `at`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RestoreRequest {
    /// The version to go back to, by its id or a prefix.
    pub id: Option<String>,
    /// The name of the project whose lessons go back. If empty, the rules without a project do.
    pub project: Option<String>,
    /// The changes after this time are undone. Each is dated by its author's clock.
    pub at: Option<TimeMs>,
    /// Bank name or id, if several hold the lessons.
    pub bank: Option<String>,
    /// The `plan` of a preview. Without it, nothing is written.
    pub confirm: Option<String>,
}

/// Response of `lessons/restore`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RestoreResponse {
    /// Identifies these changes. Confirming it is a conflict once the changes would be different.
    pub plan: String,
    /// Whether anything was written.
    pub applied: bool,
    /// The bank that has the lessons.
    pub bank: BankLabel,
    /// Empty if the lessons already are as requested.
    pub changes: Vec<RestoreChange>,
    /// Present if the project's grades since that time are set aside too, at every site.
    #[serde(default)]
    pub grades: Option<RestoredGrades>,
    /// Whether the bank has examples or precedents, which going back to one version leaves as they are.
    #[serde(default)]
    pub grades_stay: bool,
    /// What cannot go back and why, and what speaks against a routine that does.
    pub warnings: Vec<String>,
    /// Once applied: restoring the project to this time undoes it.
    pub undo_at: Option<TimeMs>,
}

/// What going back does to precedents and examples, as far as this site knows them.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RestoredGrades {
    /// The cases that stop counting.
    pub cases_set_aside: u64,
    /// The cases of an earlier rollback that count again.
    pub cases_back: u64,
    /// The examples for which this site's grades are taken back, or count again.
    pub examples: u64,
}

/// What going back does to one lesson.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RestoreChange {
    /// The title of the first restored version, or else of the removed one.
    pub title: String,
    /// Empty if the lesson is removed. Several if a merge is split.
    pub restored: Vec<RestoredVersion>,
    /// The ids of the current versions, which go out of use. Empty if a removed lesson returns.
    pub ended: Vec<String>,
    /// From the current text to the restored one. A routine's text has its name, its description and its code.
    pub words: Vec<Span>,
    /// Whether it is a routine.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_routine: bool,
}

/// An earlier version that comes back.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RestoredVersion {
    /// Its id.
    pub id: String,
    /// The id of the new version that has its text.
    pub copy: String,
}
