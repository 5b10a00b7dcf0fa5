//! The `induction` section, with the keys that adapt calls to one model and server or control reflection.

use std::time::Duration;

use serde::Deserialize;
use serde_json::{Map, Value};
use serde_path_to_error::deserialize;

use super::{DEFAULT_ENDED, InductionError, InductionOptions, Target, check_range};
use crate::{
    api::json,
    service::{chat::Sampling, headless::Client},
};

/// The most jobs that run at once, over all services.
pub(crate) const MAX_CONCURRENCY: usize = 16;
/// Kept low, because hosted services limit the request rate.
const HOSTED_CONCURRENCY: usize = 4;
/// Holds the instructions, a few steps and an answer.
const MIN_CONTEXT_TOKENS: u64 = 1024;
/// An agent answers a request in its next step or not at all.
pub(crate) const DEFAULT_EPISODE_WAIT_S: u32 = 20;

/// The `induction` section of the configuration.
#[derive(Debug, Clone, Default)]
pub(crate) struct InductionSettings {
    pub options: InductionOptions,
    pub tuning: Tuning,
}

impl InductionSettings {
    pub fn from_fields(mut fields: Map<String, Value>) -> Result<Self, InductionError> {
        let tuning: Tuning = deserialize(&fields)?;
        tuning.check()?;
        fields.retain(|key, _| key != "provider" && !Tuning::KEYS.contains(&key.as_str()));
        let options: InductionOptions = deserialize(&fields)?;
        let options = options.with_provider(tuning.provider.as_deref().unwrap_or_default())?;
        options.check().map(|()| Self { options, tuning })
    }
}

impl InductionOptions {
    /// Parses the text of `induction.json`.
    ///
    /// # Errors
    /// A message for the user, if the text is invalid.
    pub fn parse(text: &[u8]) -> Result<Self, String> {
        Ok(InductionSettings::from_fields(json::read(text).map_err(|error| error.to_string())?)?.options)
    }
}

/// Separate from [`InductionOptions`], whose public fields are fixed.
#[derive(Debug, Clone, Default, Deserialize)]
pub(crate) struct Tuning {
    provider: Option<String>,
    temperature: Option<f64>,
    reasoning_effort: Option<String>,
    context_tokens: Option<u64>,
    concurrency: Option<usize>,
    episodes: Option<bool>,
    episode_wait_s: Option<u32>,
    /// Whether a client may use an API key from the daemon's environment instead of its login.
    pub(crate) client_key: Option<bool>,
}

impl Tuning {
    const KEYS: [&str; 7] = [
        "temperature",
        "reasoning_effort",
        "context_tokens",
        "concurrency",
        "episodes",
        "episode_wait_s",
        "client_key",
    ];

    fn check(&self) -> Result<(), InductionError> {
        check_range("temperature", self.temperature, 0.0..=2.0)?;
        if self.context_tokens.is_some_and(|tokens| tokens < MIN_CONTEXT_TOKENS) {
            let allowed = format!("at least {MIN_CONTEXT_TOKENS}");
            return Err(InductionError::Range { key: "context_tokens", allowed });
        }
        check_range("concurrency", self.concurrency, 1..=MAX_CONCURRENCY)
    }

    /// How long an episode is left to its agent. `None` if reflection is off.
    pub(crate) fn episode_wait(&self, options: &InductionOptions) -> Option<Duration> {
        let is_on = options.provider.is_some() && self.episodes.or(options.ended).unwrap_or(DEFAULT_ENDED);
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

    pub(crate) fn sampling(&self, target: &Target) -> Sampling {
        let Self { temperature, reasoning_effort, .. } = self.of(target).cloned().unwrap_or_default();
        Sampling { temperature, reasoning_effort }
    }

    pub(crate) fn context_tokens(&self, target: &Target) -> Option<u64> {
        self.of(target)?.context_tokens
    }

    /// A local server queues parallel requests, which then time out. A client shares its rate limit with the user.
    pub(crate) fn concurrency(&self, target: &Target) -> usize {
        let default = if target.is_self_hosted() || target.client().is_some() { 1 } else { HOSTED_CONCURRENCY };
        self.of(target).and_then(|tuning| tuning.concurrency).unwrap_or(default)
    }
}
