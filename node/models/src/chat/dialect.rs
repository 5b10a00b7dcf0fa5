//! What a service's responses have revealed about it.

use parking_lot::Mutex;

use super::MAX_ANSWER_TOKENS;

/// A prompt that leaves its answer fewer tokens is too long.
const MIN_ANSWER_TOKENS: u32 = 1_024;

/// The request parameters that one service accepts, and its context window. Shared by all of its callers.
#[derive(Debug, Default)]
pub struct Manner {
    dialect: Mutex<Dialect>,
    window: Mutex<Option<u64>>,
    /// The most tokens that the service allows for a prompt and the output limit together.
    request_size: Mutex<Option<u64>>,
}

/// Every field that is remembered only grows, so concurrent findings merge by taking the maximum.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Dialect {
    /// An index into the provider's names for the output limit.
    pub limit_name: usize,
    /// An index into the candidate schemas; past the end, none is sent.
    pub schema: usize,
    pub limit: Limit,
    /// The service refuses the `store` parameter.
    pub omits_store: bool,
    /// An answer has shown that the model reasons.
    pub reasons: bool,
    /// The tokens of the longest answer that was cut off.
    pub cut_off_at: u32,
    /// What one request's prompt leaves for the answer. It is not remembered.
    pub room: Option<u32>,
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Limit {
    #[default]
    Usual,
    /// An answer was cut off, typically after long reasoning.
    Raised,
    /// The service refused the raised limit.
    Capped,
}

impl Dialect {
    /// The output limit in tokens.
    pub fn limit(self) -> u32 {
        let limit = if self.limit == Limit::Raised { 4 * MAX_ANSWER_TOKENS } else { MAX_ANSWER_TOKENS };
        self.room.map_or(limit, |room| room.min(limit))
    }

    /// The tokens that an answer is expected to need: half as many again as were too few.
    pub fn needed(self) -> u32 {
        (self.cut_off_at.max(MAX_ANSWER_TOKENS) / 2).saturating_mul(3).min(self.limit())
    }

    /// With a limit that fits into `request_size` beside a prompt of `prompt_tokens`.
    pub fn fitted(self, request_size: u64, prompt_tokens: u64) -> Self {
        let room = u32::try_from(request_size.saturating_sub(prompt_tokens)).unwrap_or(u32::MAX);
        Self { room: Some(room.max(MIN_ANSWER_TOKENS)), ..self }
    }

    /// With a lower limit than the one that did not fit into `request_size`. `None` if the prompt is to blame.
    pub fn lowered(self, request_size: u64, prompt_tokens: u64) -> Option<Self> {
        let fitted = self.fitted(request_size, prompt_tokens);
        if fitted.limit() < self.limit() {
            return Some(fitted);
        }
        // The service counts more tokens in the prompt than were estimated.
        let room = self.limit() / 4 * 3;
        (room >= MIN_ANSWER_TOKENS).then_some(Self { room: Some(room), ..self })
    }

    /// The next way to state the output limit, given how many `names` it has.
    pub fn next_limit(self, names: usize) -> Option<Self> {
        if self.limit == Limit::Raised {
            return Some(Self { limit: Limit::Capped, ..self });
        }
        (self.limit_name + 1 < names).then_some(Self { limit_name: self.limit_name + 1, ..self })
    }
}

impl Manner {
    pub(super) fn dialect(&self) -> Dialect {
        *self.dialect.lock()
    }

    /// Remembers a dialect that worked.
    pub(super) fn accept(&self, accepted: Dialect) {
        let mut known = self.dialect.lock();
        known.limit_name = known.limit_name.max(accepted.limit_name);
        known.schema = known.schema.max(accepted.schema);
        known.limit = known.limit.max(accepted.limit);
        known.omits_store |= accepted.omits_store;
        known.reasons |= accepted.reasons;
        known.cut_off_at = known.cut_off_at.max(accepted.cut_off_at);
    }

    pub(super) fn raise_limit(&self, cut_off_at: u32) {
        self.accept(Dialect { limit: Limit::Raised, cut_off_at, ..Dialect::default() });
    }

    pub(super) fn request_size(&self) -> Option<u64> {
        *self.request_size.lock()
    }

    pub(super) fn set_request_size(&self, tokens: u64) {
        *self.request_size.lock() = Some(tokens);
    }

    pub(super) fn window(&self) -> Option<u64> {
        *self.window.lock()
    }

    pub(super) fn set_window(&self, tokens: u64) {
        *self.window.lock() = Some(tokens);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refused_limit_takes_the_room_that_is_left_and_then_falls_to_an_end() {
        let raised = Dialect { limit: Limit::Raised, ..Dialect::default() };
        let tries = std::iter::successors(Some(raised), |dialect| dialect.lowered(16_384, 4_384));
        let limits: Vec<u32> = tries.map(Dialect::limit).take(20).collect();
        assert_eq!(limits[..3], [32_768, 12_000, 9_000]);
        assert!(limits.len() < 20 && limits.iter().all(|limit| *limit >= MIN_ANSWER_TOKENS), "{limits:?}");
    }

    #[test]
    fn each_cut_off_answer_asks_for_more_room() {
        let manner = Manner::default();
        assert_eq!(manner.dialect().needed(), MAX_ANSWER_TOKENS);
        for (cut_off_at, needed) in [(3_000, 12_288), (12_288, 18_432), (u32::MAX, 32_768)] {
            manner.raise_limit(cut_off_at);
            assert_eq!(manner.dialect().needed(), needed);
        }
    }
}
