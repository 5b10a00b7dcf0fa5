//! What a service's responses have revealed about it.

use parking_lot::Mutex;

use super::MAX_ANSWER_TOKENS;

/// The request parameters that one service accepts, and its context window. Shared by all of its callers.
#[derive(Debug, Default)]
pub struct Manner {
    dialect: Mutex<Dialect>,
    window: Mutex<Option<u64>>,
}

// Keeps the public API unwind safe: parking_lot's mutex lacks this marker.
impl std::panic::RefUnwindSafe for Manner {}

/// Every field only grows, so concurrent findings merge by taking the maximum.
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
        if self.limit == Limit::Raised { 4 * MAX_ANSWER_TOKENS } else { MAX_ANSWER_TOKENS }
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
    }

    pub(super) fn raise_limit(&self) {
        self.accept(Dialect { limit: Limit::Raised, ..Dialect::default() });
    }

    pub(super) fn window(&self) -> Option<u64> {
        *self.window.lock()
    }

    pub(super) fn set_window(&self, tokens: u64) {
        *self.window.lock() = Some(tokens);
    }
}
