//! Estimates the model calls that reflection on scanned conversations would make.

use folklore_config::induction::DEFAULT_PROMPT_BYTES;
use folklore_privacy::{BankUse, RunPolicy};
use folklore_store::run::Run;
use serde::Serialize;

use crate::{case::transcript_of, estimated_tokens, interest::is_trivial};

/// What reflection is estimated to use.
#[derive(Clone, Copy, Default, Serialize)]
pub struct Cost {
    pub calls: u64,
    /// The tokens of the prompts.
    pub tokens: u64,
}

impl Cost {
    pub(super) fn of(run: &Run) -> Self {
        let transcript = transcript_of(run);
        if is_trivial(&transcript, RunPolicy::of(run, BankUse::General).is_unattended) {
            return Self::default();
        }
        let parts = transcript.parts(DEFAULT_PROMPT_BYTES);
        parts.iter().map(|part| Self { calls: 1, tokens: estimated_tokens(part, DEFAULT_PROMPT_BYTES) }).sum()
    }
}

impl std::iter::Sum for Cost {
    fn sum<I: Iterator<Item = Self>>(costs: I) -> Self {
        costs.fold(Self::default(), |sum, it| Self { calls: sum.calls + it.calls, tokens: sum.tokens + it.tokens })
    }
}
