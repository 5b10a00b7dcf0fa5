//! Types for what a run has cost: its turns, its time and its tokens.

pub(crate) use folklore_formats::usage::UsageByModel;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::TimeMs;

/// What a run has cost so far, with its subagents.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunCost {
    /// The calls of its model. If none was reported, they are inferred from its prompts and steps.
    pub turns: u32,
    /// The calls of its tools. A script's calls count, and the script does not. 0 if an earlier release measured it.
    #[serde(default)]
    pub tool_calls: u32,
    /// From the start of its first turn to the end of its last.
    pub duration_ms: u64,
    #[serde(flatten)]
    pub tokens: UsageByModel,
    /// The steps that failed.
    pub errors: u32,
    /// Whether the provider has not answered the latest call of its model. Such a run is in no average and no
    /// comparison, but the tokens of its earlier calls count as spent. Only the gateway can tell. Absent if it is false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unanswered: bool,
}

/// One call of a run's model.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ModelTurn {
    /// The number of steps before it.
    #[serde(default)]
    pub after_step: u32,
    /// When it began, by the clock of whoever reported it.
    pub began: TimeMs,
    /// How long the model took. Null if that is not known.
    pub duration_ms: Option<u64>,
    #[serde(flatten)]
    pub tokens: UsageByModel,
}

impl ModelTurn {
    pub fn ended_ms(&self) -> u64 {
        self.began.0.saturating_add(self.duration_ms.unwrap_or(0))
    }
}
