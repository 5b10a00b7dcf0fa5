//! Types for listing and undoing imports.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{BankLabel, TimeMs};

/// An import that added something.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct PastImport {
    /// Its number on this node.
    pub id: u64,
    /// When it began.
    pub at: TimeMs,
    #[serde(flatten)]
    pub bank: BankLabel,
    /// The names of its first files or folders.
    pub input: String,
    /// Whether it has been undone.
    pub undone: bool,
    /// The test of its rules. Absent unless it has kept cases from the writer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub held_out: Option<HeldOutCases>,
}

/// The cases that an import has kept from the writer, and how its rules have fared on them.
#[derive(Debug, Default, Clone, Copy, Serialize, Deserialize, JsonSchema)]
pub struct HeldOutCases {
    /// Their number.
    pub cases: u64,
    /// Those that one of its rules has decided. It is 0 while the test waits or has failed, and if there is no rule.
    pub counted: u64,
    /// Those of the counted ones that got the right answer.
    pub passed: u64,
}

/// Response of `imports`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ImportHistory {
    /// The latest 50 imports, newest first.
    pub imports: Vec<PastImport>,
}

/// Request body of `import/undo`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct UndoRequest {
    /// The import's number. Defaults to the latest one that is not undone.
    pub id: Option<u64>,
    /// Consider only imports into the bank of this name or id.
    pub bank: Option<String>,
}

/// Response of `import/undo`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct UndoneImport {
    /// The import.
    pub import: PastImport,
    /// Number of lessons withdrawn.
    pub withdrawn: u64,
    /// Number of lessons that stay because another member teaches them too.
    pub kept: u64,
    /// Number of lessons that the import had withdrawn as outdated, and that are taught again.
    pub restored: u64,
    /// Number of runs erased.
    pub runs: u64,
    /// Number of cases from tables erased. They never left this node.
    #[serde(default)]
    pub cases: u64,
    /// Number of cases that no longer count for precedents, whether from tables or from runs.
    #[serde(default)]
    pub precedents: u64,
    /// Number of model jobs dropped.
    pub jobs: u64,
    /// Whether other nodes may have received the lessons.
    pub shared: bool,
    /// Places that may still hold the text of the runs.
    pub warnings: Vec<String>,
}
