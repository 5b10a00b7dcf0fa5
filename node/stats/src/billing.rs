//! Weighs tokens as providers bill them: by the prices in the settings, and by the usual ratios.

use std::ops::{Add, Sub};

use folklore_api::RunPrice;
use folklore_config::{Prices, TOKEN_KINDS, priced_name};
use folklore_formats::usage::{TokenUsage, UsageByModel};

/// Stands for the model of tokens that name none, in reports and in the settings.
const UNKNOWN_MODEL: &str = "unknown";
const TOKENS_PER_PRICE: f64 = 1e6;

/// The weight of each of [`TOKEN_KINDS`] in a comparison without prices. No amount of money is derived from these.
pub(crate) const USUAL_RATIOS: [f64; TOKEN_KINDS.len()] = [1.0, 0.1, 1.25, 2.0, 5.0];

/// The tokens of each of [`TOKEN_KINDS`]. No token is in two.
pub(crate) type KindCounts = [u64; TOKEN_KINDS.len()];

pub(crate) fn by_kind(tokens: &TokenUsage) -> KindCounts {
    [
        tokens.input_tokens.saturating_sub(tokens.cached_input_tokens).saturating_sub(tokens.cache_write_tokens),
        tokens.cached_input_tokens,
        tokens.cache_write_tokens.saturating_sub(tokens.long_cache_write_tokens),
        tokens.long_cache_write_tokens,
        tokens.output_tokens,
    ]
}

/// A model in one of its provider's tiers, which has one set of prices.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct BilledModel {
    pub model: String,
    pub tier: Option<String>,
}

impl BilledModel {
    pub fn name(&self) -> String {
        priced_name(&self.model, self.tier.as_deref())
    }

    /// Fails with the settings that are missing to price these tokens.
    pub fn dollars(&self, prices: &Prices, counts: KindCounts) -> Result<f64, Vec<String>> {
        let table = prices.of(&self.model, self.tier.as_deref());
        let mut sum = 0.0;
        let mut missing = Vec::new();
        for (at, (kind, count)) in TOKEN_KINDS.into_iter().zip(counts).enumerate() {
            match table.and_then(|table| table.prices[at]) {
                Some(price) => sum += count as f64 * price,
                None if count > 0 || ["input", "output"].contains(&kind) => {
                    let name = table.map_or_else(|| self.name(), |table| table.name.clone());
                    missing.push(format!("prices.\"{name}\".{kind}"));
                }
                None => {}
            }
        }
        if missing.is_empty() { Ok(sum / TOKENS_PER_PRICE) } else { Err(missing) }
    }
}

pub(crate) fn by_model(usage: &UsageByModel) -> impl Iterator<Item = (BilledModel, TokenUsage)> {
    usage.parts().map(|(served_by, tokens)| {
        let model = served_by.model.unwrap_or(UNKNOWN_MODEL).to_owned();
        (BilledModel { model, tier: served_by.tier.map(String::from) }, tokens)
    })
}

/// What one run's tokens have cost. `None` if the settings have no price at all.
pub(crate) fn run_price(usage: &UsageByModel, prices: &Prices) -> Option<RunPrice> {
    if prices.is_empty() {
        return None;
    }
    let mut sum = 0.0;
    let mut missing_prices = Vec::new();
    for (model, tokens) in by_model(usage) {
        match model.dollars(prices, by_kind(&tokens)) {
            Ok(dollars) => sum += dollars,
            Err(missing) => missing_prices.extend(missing),
        }
    }
    missing_prices.sort();
    missing_prices.dedup();
    Some(RunPrice { dollars: missing_prices.is_empty().then_some(sum), missing_prices })
}

/// What some calls have cost, or a share of that.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Charge {
    pub tokens: f64,
    /// By [`USUAL_RATIOS`], whatever the model.
    pub weighted_tokens: f64,
    /// It leaves out `unpriced_tokens`.
    pub dollars: f64,
    pub unpriced_tokens: f64,
}

impl Charge {
    pub fn of(usage: &UsageByModel, prices: &Prices) -> Self {
        let weighted_tokens =
            by_kind(&usage.sum).into_iter().zip(USUAL_RATIOS).map(|(count, weight)| count as f64 * weight).sum();
        let mut charge = Self { tokens: usage.total() as f64, weighted_tokens, ..Self::default() };
        for (model, tokens) in by_model(usage) {
            match model.dollars(prices, by_kind(&tokens)) {
                Ok(dollars) => charge.dollars += dollars,
                Err(_) => charge.unpriced_tokens += tokens.total() as f64,
            }
        }
        charge
    }

    pub fn is_priced(&self) -> bool {
        self.unpriced_tokens <= 0.0
    }

    /// One of `parts` equal shares, and nothing if there are none.
    pub fn share(self, parts: usize) -> Self {
        if parts == 0 { Self::default() } else { self.combine(self, |amount, _| amount / parts as f64) }
    }

    fn combine(self, other: Self, operation: impl Fn(f64, f64) -> f64) -> Self {
        Self {
            tokens: operation(self.tokens, other.tokens),
            weighted_tokens: operation(self.weighted_tokens, other.weighted_tokens),
            dollars: operation(self.dollars, other.dollars),
            unpriced_tokens: operation(self.unpriced_tokens, other.unpriced_tokens),
        }
    }
}

impl Add for Charge {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        self.combine(other, f64::add)
    }
}

/// No amount falls below zero.
impl Sub for Charge {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        self.combine(other, |own, other| (own - other).max(0.0))
    }
}
