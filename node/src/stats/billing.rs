//! Weighs tokens as providers bill them: by the prices in the settings, and by the usual ratios.

use std::ops::{Add, Sub};

use crate::{
    api::{TokenUsage, UsageByModel},
    config::settings::{Price, Prices},
};

/// Stands for the model of tokens that name none, in reports and in the settings.
const UNKNOWN_MODEL: &str = "unknown";
const TOKENS_PER_PRICE: f64 = 1e6;

/// The names of the kinds of token that are billed apart.
pub(super) const KINDS: [&str; 5] = ["input", "cache_read", "cache_write", "cache_write_long", "output"];

/// The tokens of each of [`KINDS`]. No token is in two.
pub(super) type KindCounts = [u64; KINDS.len()];

pub(super) fn by_kind(tokens: &TokenUsage) -> KindCounts {
    [
        tokens.input_tokens.saturating_sub(tokens.cached_input_tokens).saturating_sub(tokens.cache_write_tokens),
        tokens.cached_input_tokens,
        tokens.cache_write_tokens.saturating_sub(tokens.long_cache_write_tokens),
        tokens.long_cache_write_tokens,
        tokens.output_tokens,
    ]
}

/// The tokens of each model, under the name by which it is priced.
pub(super) fn by_model(usage: &UsageByModel) -> impl Iterator<Item = (&str, TokenUsage)> {
    usage.parts().map(|(model, tokens)| (model.unwrap_or(UNKNOWN_MODEL), tokens))
}

/// `None` if the model has no price.
pub(super) fn dollars(prices: &Prices, model: &str, counts: KindCounts) -> Option<f64> {
    Some(weigh(counts, prices.of(model)?) / TOKENS_PER_PRICE)
}

fn weigh(counts: KindCounts, price: Price) -> f64 {
    let weights = [price.input, price.cache_read, price.cache_write, price.cache_write_long, price.output];
    counts.into_iter().zip(weights).map(|(count, weight)| count as f64 * weight).sum()
}

/// What some calls have cost, or a share of that.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Charge {
    pub tokens: f64,
    /// By [`Price::USUAL_RATIOS`], whatever the model.
    pub weighted_tokens: f64,
    /// It leaves out `unpriced_tokens`.
    pub dollars: f64,
    pub unpriced_tokens: f64,
}

impl Charge {
    pub fn of(usage: &UsageByModel, prices: &Prices) -> Self {
        let weighted_tokens = weigh(by_kind(&usage.sum), Price::USUAL_RATIOS);
        let mut charge = Self { tokens: usage.total() as f64, weighted_tokens, ..Self::default() };
        for (model, tokens) in by_model(usage) {
            match dollars(prices, model, by_kind(&tokens)) {
                Some(dollars) => charge.dollars += dollars,
                None => charge.unpriced_tokens += tokens.total() as f64,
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
