//! The keys of `induction.json` that adapt calls to one model and server, or control the background author.

use std::time::Duration;

use serde::Deserialize;

use super::{InductionOptions, Target};
use crate::service::{chat::Sampling, headless::Client};

/// The most jobs that run at once, over all services.
pub(super) const MAX_CONCURRENCY: usize = 16;
/// Kept low, because hosted services limit the request rate.
const HOSTED_CONCURRENCY: usize = 4;
/// Holds the instructions, a few steps and an answer.
const MIN_CONTEXT_TOKENS: u64 = 1024;
/// An agent answers a request in its next step or not at all.
const DEFAULT_EPISODE_WAIT_S: u32 = 20;

/// Separate from [`InductionOptions`](super::InductionOptions), whose public fields are fixed.
#[derive(Debug, Clone, Default, Deserialize)]
pub(crate) struct Tuning {
    provider: Option<String>,
    temperature: Option<f64>,
    reasoning_effort: Option<String>,
    context_tokens: Option<u64>,
    concurrency: Option<usize>,
    episodes: Option<bool>,
    episode_wait_s: Option<u32>,
}

impl Tuning {
    pub(super) const KEYS: [&str; 6] =
        ["temperature", "reasoning_effort", "context_tokens", "concurrency", "episodes", "episode_wait_s"];

    pub(super) fn check(&self) -> Result<(), String> {
        if self.temperature.is_some_and(|temperature| !(0.0..=2.0).contains(&temperature)) {
            return Err("temperature must be 0 to 2".into());
        }
        if self.context_tokens.is_some_and(|tokens| tokens < MIN_CONTEXT_TOKENS) {
            return Err(format!("context_tokens must be at least {MIN_CONTEXT_TOKENS}"));
        }
        if self.concurrency.is_some_and(|jobs| !(1..=MAX_CONCURRENCY).contains(&jobs)) {
            return Err(format!("concurrency must be 1 to {MAX_CONCURRENCY}"));
        }
        Ok(())
    }

    /// How long an episode is left to its agent. `None` if the background author is off.
    pub(super) fn episode_wait(&self, options: &InductionOptions) -> Option<Duration> {
        let is_on = options.provider.is_some() && self.episodes.or(options.ended).unwrap_or(true);
        is_on.then(|| Duration::from_secs(self.episode_wait_s.unwrap_or(DEFAULT_EPISODE_WAIT_S).into()))
    }

    /// The settings apply only to the provider that the file names.
    fn of(&self, target: &Target) -> Option<&Self> {
        let name = self.provider.as_deref()?;
        let is_named = match Client::named(name) {
            Some(client) => target.client() == Some(client),
            None => name == target.provider.as_str(),
        };
        is_named.then_some(self)
    }

    pub(super) fn sampling(&self, target: &Target) -> Sampling {
        let Self { temperature, reasoning_effort, .. } = self.of(target).cloned().unwrap_or_default();
        Sampling { temperature, reasoning_effort }
    }

    pub(super) fn context_tokens(&self, target: &Target) -> Option<u64> {
        self.of(target)?.context_tokens
    }

    /// A local server queues parallel requests, which then time out. A client shares its rate limit with the user.
    pub(super) fn concurrency(&self, target: &Target) -> usize {
        let default = if target.is_self_hosted() || target.client().is_some() { 1 } else { HOSTED_CONCURRENCY };
        self.of(target).and_then(|tuning| tuning.concurrency).unwrap_or(default)
    }
}
