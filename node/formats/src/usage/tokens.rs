//! Token counts, in one convention for all providers.

use std::ops::{AddAssign, SubAssign};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

const BYTES_PER_TOKEN: u64 = 4;

/// The tokens of one or more calls of a model.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct TokenUsage {
    /// All tokens that the model read, whether or not they came from a cache.
    pub input_tokens: u64,
    /// The part of `input_tokens` that was read from the provider's cache.
    pub cached_input_tokens: u64,
    /// The part of `input_tokens` that was written to the provider's cache. Absent if it is 0.
    #[serde(skip_serializing_if = "is_zero")]
    pub cache_write_tokens: u64,
    /// The part of `cache_write_tokens` that is kept for an hour or longer, which costs more. Absent if it is 0.
    #[serde(skip_serializing_if = "is_zero")]
    pub long_cache_write_tokens: u64,
    /// All tokens that the model wrote, with its reasoning.
    pub output_tokens: u64,
    /// Whether any of the calls had no report, so that its tokens were estimated at four bytes each.
    pub estimated: bool,
}

impl TokenUsage {
    /// Counts that a service has reported. The cached tokens are part of the input.
    pub fn reported(input_tokens: u64, cached_input_tokens: u64, output_tokens: u64) -> Self {
        let cached_input_tokens = cached_input_tokens.min(input_tokens);
        Self { input_tokens, cached_input_tokens, output_tokens, ..Self::default() }
    }

    /// Counts that are estimated from the lengths of the texts.
    pub fn estimate(input_bytes: u64, output_bytes: u64) -> Self {
        Self::estimated(input_bytes.div_ceil(BYTES_PER_TOKEN), output_bytes.div_ceil(BYTES_PER_TOKEN))
    }

    /// Counts that the caller has estimated.
    pub fn estimated(input_tokens: u64, output_tokens: u64) -> Self {
        Self { input_tokens, output_tokens, estimated: true, ..Self::default() }
    }

    /// The same counts, with `all` of the input written to a cache, and `long` of that for an hour or longer.
    #[must_use]
    pub(crate) fn with_cache_writes(self, all: u64, long: u64) -> Self {
        let cache_write_tokens = all.min(self.input_tokens.saturating_sub(self.cached_input_tokens));
        Self { cache_write_tokens, long_cache_write_tokens: long.min(cache_write_tokens), ..self }
    }

    /// Input and output together.
    pub fn total(&self) -> u64 {
        self.input_tokens.saturating_add(self.output_tokens)
    }

    fn combine(&mut self, other: Self, operation: fn(u64, u64) -> u64) {
        self.input_tokens = operation(self.input_tokens, other.input_tokens);
        self.cached_input_tokens = operation(self.cached_input_tokens, other.cached_input_tokens);
        self.cache_write_tokens = operation(self.cache_write_tokens, other.cache_write_tokens);
        self.long_cache_write_tokens = operation(self.long_cache_write_tokens, other.long_cache_write_tokens);
        self.output_tokens = operation(self.output_tokens, other.output_tokens);
    }
}

impl AddAssign for TokenUsage {
    fn add_assign(&mut self, other: Self) {
        self.combine(other, u64::saturating_add);
        self.estimated = self.estimated || other.estimated;
    }
}

impl SubAssign for TokenUsage {
    fn sub_assign(&mut self, other: Self) {
        self.combine(other, u64::saturating_sub);
    }
}

fn is_zero(count: &u64) -> bool {
    *count == 0
}
