//! Types for agents: their names, what their runs cost, and what memory changes in that.

use folklore_formats::usage::TokenUsage;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ChangeMark, ControlComparison, Measure, RunCost, TimeMs};

/// Request body of `agents/rename`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RenameAgentRequest {
    /// The name of an agent that has run at this site.
    pub old: String,
    /// Its new name.
    pub new: String,
    /// If another agent has that name, make the two one for good. Otherwise such a request fails with `conflict`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub join: bool,
}

/// Response of `agents/rename`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct RenamedAgent {
    /// What the agent is called now.
    pub name: String,
    /// Whether another agent had that name.
    pub joined: bool,
}

/// The ended runs of one agent in one project.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct AgentStats {
    /// Its name, given or generated, or else its project. Outside production, `[env:NAME]` follows. If the response
    /// has it in several projects, the project follows in parentheses.
    pub name: String,
    /// The first of its tools, separated by commas.
    #[serde(default)]
    pub tools: String,
    /// Empty if it has none.
    pub project: String,
    /// In a fleet, the tag that its lessons carry.
    pub work: Option<String>,
    /// The sum of `trend`.
    pub totals: CostTotals,
    /// The runs whose last call the provider did not answer. They are in no other figure of the agent.
    #[serde(default)]
    pub unanswered_runs: u64,
    /// What the tokens of `totals` have cost in US dollars. Null unless all have `prices` in the settings.
    #[serde(default)]
    pub dollars: Option<f64>,
    /// The tokens of this node's own model in the period: its calls about this agent, and a part of those about
    /// no agent.
    #[serde(default)]
    pub writer_tokens: f64,
    /// Those tokens for each run that could get lessons, which leaves out the control group.
    pub writer_tokens_per_run: f64,
    /// The time between two points of `trend`, from a second to a day. 0 if there are none.
    pub step_seconds: u64,
    /// From its first run of the period to its last. It includes the control group, and shows no cause.
    pub trend: Vec<CostPoint>,
    /// The steps since the start of `trend` in which its playbook changed, oldest first.
    pub playbook_changes: Vec<ChangeMark>,
    /// Null unless one of its ended conversations was assigned to a group.
    pub control: Option<ControlComparison>,
}

/// Sums over the runs whose cost is known.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, JsonSchema)]
pub struct CostTotals {
    /// Their number.
    pub runs: u64,
    /// The calls of their model.
    pub turns: u64,
    /// The calls of their tools, with those that scripts made.
    #[serde(default)]
    pub tool_calls: u64,
    /// Their durations.
    pub duration_ms: u64,
    #[serde(flatten)]
    pub tokens: TokenUsage,
}

impl CostTotals {
    pub fn add_run(&mut self, cost: &RunCost) {
        self.add(&Self {
            runs: 1,
            turns: cost.turns.into(),
            tool_calls: cost.tool_calls.into(),
            duration_ms: cost.duration_ms,
            tokens: cost.tokens.sum,
        });
    }

    pub fn add(&mut self, other: &Self) {
        self.runs = self.runs.saturating_add(other.runs);
        self.turns = self.turns.saturating_add(other.turns);
        self.tool_calls = self.tool_calls.saturating_add(other.tool_calls);
        self.duration_ms = self.duration_ms.saturating_add(other.duration_ms);
        self.tokens += other.tokens;
    }

    /// One of the sums, divided by the runs.
    pub fn per_run(&self, sum: u64) -> f64 {
        sum as f64 / self.runs.max(1) as f64
    }
}

/// The runs that ended within one step of a trend.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct CostPoint {
    /// When the step begins.
    pub start: TimeMs,
    #[serde(flatten)]
    pub totals: CostTotals,
}

/// What a conversation costs with memory and without. Conversations of earlier releases are left out.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct CostComparison {
    /// What `net_dollars` says, or without that, `weighted_tokens`.
    pub verdict: TokenVerdict,
    /// The calls of the agent's model.
    pub turns: Measure,
    /// The calls of its tools, with those that scripts made. No verdict depends on them.
    #[serde(default)]
    pub tool_calls: Measure,
    /// The time from the start of the first turn to the end of the last.
    pub seconds: Measure,
    /// The input and output of the agent's model. Cached input counts in full.
    pub tokens: Measure,
    /// The part of `tokens` that was read from the provider's cache.
    pub cached_input_tokens: Measure,
    /// The part of `tokens` that was written to that cache.
    #[serde(default)]
    pub cache_write_tokens: Measure,
    /// The part of `tokens` that the model wrote.
    pub output_tokens: Measure,
    /// The tokens of this node's own model, for each conversation with lessons.
    pub writer_tokens: f64,
    /// `tokens`, with `writer_tokens` added to the conversations with lessons.
    pub net_tokens: Measure,
    /// `net_tokens` at the usual ratios of providers' prices: cached input counts a tenth, a cache write 1.25 times or,
    /// for an hour or longer, twice, and output five times.
    #[serde(default)]
    pub weighted_tokens: Measure,
    /// `net_tokens` in US dollars. Null unless all of them have `prices` in the settings.
    #[serde(default)]
    pub net_dollars: Option<Measure>,
    /// The conversations with estimated tokens.
    pub estimated: u64,
}

/// Whether memory saves more than it costs. It is `unknown` until each group has 30 conversations with a cost.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum TokenVerdict {
    Unknown,
    Unclear,
    Saves,
    CostsMore,
}
