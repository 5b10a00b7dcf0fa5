//! What an import is told about a team's past cases.

use folklore_formats::table::Mapping;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The project of a gateway's requests that name none, and of imported cases.
pub const DEFAULT_PROJECT: &str = "gateway";

/// How an import reads past cases. If a column is named, every file is read as a table.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct CaseOptions {
    /// The columns with the task.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub input: Vec<String>,
    /// The column with the right answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expected: Option<String>,
    /// The column with the date, optionally followed by `:dmy` or `:mdy`. `none` ignores dates.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub date: Option<String>,
    /// The text of the agent's system prompt. It takes the place of any in the files.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub system_prompt: Option<String>,
}

impl CaseOptions {
    pub fn is_default(&self) -> bool {
        *self == Self::default()
    }

    pub fn mapping(&self) -> Mapping {
        Mapping::new(self.input.clone(), self.expected.clone(), self.date.clone())
    }
}
