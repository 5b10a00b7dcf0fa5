//! Types for what each model was used for in a period, and for the money.

use folklore_formats::usage::TokenUsage;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Difference;

/// The tokens of one model in one tier and one role.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ModelSpending {
    /// Its name, or `unknown` for the tokens that name no model.
    pub model: String,
    /// The tier that the provider has reported, such as `fast`, `priority` or `flex`. Absent for the standard one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tier: Option<String>,
    /// Who has called it.
    pub role: ModelRole,
    #[serde(flatten)]
    pub tokens: TokenUsage,
    /// At today's `prices` in the settings. Null if any kind of its tokens has none there.
    pub dollars: Option<f64>,
    /// The settings that `dollars` lacks, such as `prices."large".cache_read`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing_prices: Vec<String>,
}

/// What the tokens of one run have cost, at today's `prices` in the settings.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct RunPrice {
    /// US dollars. Null if any of its tokens has no price.
    pub dollars: Option<f64>,
    /// The settings that `dollars` lacks, such as `prices."large".cache_read`.
    pub missing_prices: Vec<String>,
}

/// `agent` stands for the runs that have ended on this node, and `writer` for this node's own calls.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ModelRole {
    Agent,
    Writer,
}

impl ModelRole {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Agent => "agent",
            Self::Writer => "writer",
        }
    }
}

/// US dollars in the period, at today's `prices` in the settings.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Money {
    /// Spent by the models of ended runs, with Folklore's text in their requests.
    pub agents: f64,
    /// Spent by this node's own model.
    pub writer: f64,
    /// Null until each group of the control comparison has 30 conversations, and all their models have a price.
    pub saved: Option<Saving>,
    /// The models that lack a price for some of their tokens, and are in neither sum. A tier follows in parentheses.
    pub unpriced: Vec<String>,
    /// The settings that those lack, such as `prices."large".cache_read`.
    #[serde(default)]
    pub missing_prices: Vec<String>,
}

/// What the conversations with lessons have cost less than they would have in the control group.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct Saving {
    /// After their share of the writer's cost. It is negative for a loss.
    pub dollars: Difference,
    /// Their number.
    pub conversations: u64,
}

/// An amount without its sign, in cents, or with two significant digits if that is finer: `$12.30`, `$0.0042`.
pub fn dollar_text(amount: f64) -> String {
    let amount = amount.abs();
    let digits = if amount >= 1e-7 { (1.0 - amount.log10().floor()).max(2.0) as usize } else { 2 };
    format!("${amount:.digits$}")
}

/// Tells the operator which prices to set.
pub fn missing_prices_text(missing_prices: &[String]) -> String {
    format!("Set {} in the data directory's folklore.toml, and restart the daemon.", missing_prices.join(", "))
}

/// Like [`dollar_text`], with a sign.
pub fn signed_dollar_text(amount: f64) -> String {
    format!("{}{}", if amount < 0.0 { '-' } else { '+' }, dollar_text(amount))
}
