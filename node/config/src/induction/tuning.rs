//! The `induction` section. The public [`InductionOptions`] is a fixed subset of its keys.

use std::{path::PathBuf, time::Duration};

use folklore_models::{
    chat::Sampling,
    headless::{Client, ClientModel},
};
use serde::Deserialize;
use serde_json::{Map, Value};
use serde_path_to_error::deserialize;

use super::{
    DEFAULT_CALLS_AN_HOUR, DEFAULT_ENDED, DEFAULT_JUDGE, DEFAULT_PROCEDURES, DEFAULT_PROMPT_BYTES,
    DEFAULT_TOKENS_AN_HOUR, InductionError, InductionOptions, PROVIDERS, Target, check_range,
};
use crate::{declare::section, environment, kind::Kind};

/// The most jobs that run at once at one service.
pub const MAX_CONCURRENCY: usize = 16;
/// The window that the `fleet` commands set.
pub const FLEET_WINDOW: u32 = 100;
const MAX_WINDOW: usize = 200;
/// Kept low, because hosted services limit the request rate.
const HOSTED_CONCURRENCY: usize = 4;
/// Holds the instructions, a few steps and an answer.
const MIN_CONTEXT_TOKENS: u64 = 1024;
/// An agent answers a request in its next step or not at all.
const DEFAULT_EPISODE_WAIT_S: u32 = 20;

/// The `induction` section of the configuration.
#[derive(Debug, Clone, Default)]
pub struct InductionSettings {
    pub options: InductionOptions,
    pub tuning: Tuning,
}

impl InductionSettings {
    pub(crate) fn from_fields(fields: Map<String, Value>) -> Result<Self, InductionError> {
        let tuning: Tuning = deserialize(&fields)?;
        tuning.check()?;
        // The `fleet` commands save these keys also where only the daemon's environment names the model.
        if !fields.is_empty() && fields.keys().all(|key| ["playbook", "window"].contains(&key.as_str())) {
            return Ok(Self { options: InductionOptions::default(), tuning });
        }
        let options = tuning.options()?;
        options.check()?;
        Ok(Self { options, tuning })
    }
}

section! {
    /// The learning model, which [writes lessons from conversations and
    /// runs](../concepts/learning.md#lessons-from-a-model). A server counts as *self-hosted* if its URL is `http://` or
    /// on loopback.
    #[derive(Debug, Clone, Deserialize)]
    #[serde(default)]
    pub struct Tuning {
        /// The client or API that writes lessons. Without one, the daemon calls no model by itself.
        #[setting(kind = Kind::Choice(&PROVIDERS), needs = &["model"], when = &["openai", "anthropic"])]
        provider: Option<String>,
        /// The base URL of the [server](../guides/models.md#servers). The default is the provider's.
        #[setting(kind = Kind::Url, tied_to = &["provider"])]
        url: Option<String>,
        /// The model's name. `openai` and `anthropic` need it, and a client does not.
        #[setting(tied_to = &["provider"])]
        model: Option<String>,
        /// A file with the API key or access token, which is read for each request. Without it, the key comes from the
        /// daemon's environment.
        #[setting(tied_to = &["provider", "url"])]
        key_file: Option<PathBuf>,
        /// Learn from runs that are finished with `end`.
        #[setting(shown_default = DEFAULT_ENDED)]
        ended: Option<bool>,
        /// Learn from this node's conversations and runs. The default is the value of `ended`.
        episodes: Option<bool>,
        /// The batch size: how many graded runs of an agent the model reads together, up to 200. A [rare
        /// call](../concepts/rules.md#when-it-is-called) reads more. Above 1, it works out
        /// [rules](../concepts/rules.md), gets the system prompt's fixed text, and merges other sites' rules. The first
        /// `fleet init` or `fleet join` sets 100, and so does the `fleet` command that adds a site's first model.
        #[setting(shown_default = 1)]
        pub window: Option<usize>,
        /// Keep a [playbook](../concepts/playbook.md) for each of a fleet's agents with tools, and add it to the prompt
        /// of every run. The site then keeps such runs even without a grade, and the model is sent them with the tools'
        /// definitions. It needs a `window` above 1. The first `fleet init` or `fleet join` sets it.
        #[setting(shown_default = false)]
        pub playbook: Option<bool>,
        /// After an unanswered request for a lesson, a conversation that is idle for this many seconds goes to the
        /// learning model at once.
        #[setting(shown_default = DEFAULT_EPISODE_WAIT_S)]
        episode_wait_s: Option<u32>,
        /// Let a client use the API key in the daemon's environment instead of its own login.
        #[setting(shown_default = false)]
        client_key: Option<bool>,
        /// Variables that choose the client's [server or account](../guides/models.md#its-server-and-account),
        /// which it does not inherit otherwise. `NAME=VALUE` sets one, and `NAME` passes the daemon's on.
        #[setting(tied_to = &["provider"])]
        client_env: Vec<String>,
        /// Let the model label runs that have no outcome. While `episodes` is on, and for a client that reads imported
        /// runs, you must set this key yourself.
        #[setting(shown_default = DEFAULT_JUDGE)]
        judge: Option<bool>,
        /// Let the model make a safety check of other nodes' lessons, so that [dangerous
        /// ones](../concepts/security.md#dangerous-lessons) are pending review.
        #[setting(shown_default = true)]
        pub screen: Option<bool>,
        /// Also extract procedures.
        #[setting(shown_default = DEFAULT_PROCEDURES)]
        procedures: Option<bool>,
        /// The most bytes of runs in one prompt.
        #[setting(shown_default = DEFAULT_PROMPT_BYTES)]
        prompt_bytes: Option<usize>,
        /// The seconds allowed for one call. The default is 1800 for a self-hosted server. For others it is 600, and
        /// doubles once an answer was cut off.
        timeout_s: Option<u64>,
        /// The hourly budget of calls.
        #[setting(shown_default = DEFAULT_CALLS_AN_HOUR)]
        calls_an_hour: Option<u32>,
        /// The hourly budget of tokens, thinking included.
        #[setting(shown_default = DEFAULT_TOKENS_AN_HOUR)]
        tokens_an_hour: Option<u64>,
        /// The sampling temperature. By default none is sent, except that a self-hosted `openai` model that does not
        /// reason gets 0.
        #[setting(tied_to = &["provider"])]
        temperature: Option<f64>,
        /// The effort to ask for. By default none is sent. For Gemini, a value such as `"512"` is a thinking budget.
        #[setting(tied_to = &["provider"])]
        reasoning_effort: Option<String>,
        /// The model's context window. By default it is learned from the first overflow.
        #[setting(tied_to = &["provider"])]
        context_tokens: Option<u64>,
        /// The number of jobs at once, up to 16. The default is 1 for clients and self-hosted servers, and otherwise 4.
        #[setting(tied_to = &["provider"])]
        concurrency: Option<usize>,
    }
}

impl Tuning {
    fn options(&self) -> Result<InductionOptions, InductionError> {
        let options = InductionOptions {
            provider: None,
            url: self.url.clone(),
            model: self.model.clone(),
            key_file: self.key_file.clone(),
            ended: self.ended,
            judge: self.judge,
            procedures: self.procedures,
            prompt_bytes: self.prompt_bytes,
            timeout_s: self.timeout_s,
            calls_an_hour: self.calls_an_hour,
            tokens_an_hour: self.tokens_an_hour,
        };
        options.with_provider(self.provider.as_deref().unwrap_or_default())
    }

    fn check(&self) -> Result<(), InductionError> {
        check_range("temperature", self.temperature, 0.0..=2.0)?;
        if self.context_tokens.is_some_and(|tokens| tokens < MIN_CONTEXT_TOKENS) {
            let allowed = format!("at least {MIN_CONTEXT_TOKENS}");
            return Err(InductionError::Range { key: "context_tokens", allowed });
        }
        if self.client_env.iter().any(|entry| entry.is_empty() || entry.starts_with('=') || entry.contains('\0')) {
            return Err(InductionError::Range { key: "client_env", allowed: "a list of NAME or NAME=VALUE".into() });
        }
        check_range("window", self.window, 1..=MAX_WINDOW)?;
        check_range("concurrency", self.concurrency, 1..=MAX_CONCURRENCY)
    }

    /// Whether the writer may read different tasks together.
    pub fn has_wide_window(&self) -> bool {
        self.window > Some(1)
    }

    pub fn has_playbooks(&self) -> bool {
        self.playbook == Some(true) && self.has_wide_window()
    }

    /// How long an episode is left to its agent. `None` if reflection is off.
    pub fn episode_wait(&self, options: &InductionOptions) -> Option<Duration> {
        let is_on = options.provider.is_some() && self.episodes.or(options.ended).unwrap_or(DEFAULT_ENDED);
        if !is_on {
            return None;
        }
        Some(Duration::from_secs(self.episode_wait_s.unwrap_or(DEFAULT_EPISODE_WAIT_S).into()))
    }

    /// The settings apply only to the provider that the file names.
    fn of(&self, target: &Target) -> Option<&Self> {
        let name = self.provider.as_deref()?;
        let is_named = match Client::named(name) {
            Some(client) => target.client() == Some(client),
            None => name == target.provider.as_str(),
        };
        if is_named { Some(self) } else { None }
    }

    /// The client that `target` names, if it names one. It gets its temporary folders in `scratch`.
    pub fn client(&self, target: &Target, scratch: PathBuf) -> Option<ClientModel> {
        let model = ClientModel::new(target.client()?, target.model.clone(), scratch)
            .with_inherited_key(self.client_key.unwrap_or_default())
            .with_inherited_folder(!environment::is_from_session())
            .with_variables(self.of(target).map(|tuning| tuning.client_env.clone()).unwrap_or_default());
        Some(model)
    }

    pub fn sampling(&self, target: &Target) -> Sampling {
        let Self { temperature, reasoning_effort, .. } = self.of(target).cloned().unwrap_or_default();
        Sampling { temperature, reasoning_effort }
    }

    pub fn context_tokens(&self, target: &Target) -> Option<u64> {
        self.of(target)?.context_tokens
    }

    /// A local server queues parallel requests, which then time out. A client shares its rate limit with the user.
    pub fn concurrency(&self, target: &Target) -> usize {
        let default = if target.is_self_hosted() || target.client().is_some() { 1 } else { HOSTED_CONCURRENCY };
        self.configured_concurrency(target).unwrap_or(default)
    }

    pub fn configured_concurrency(&self, target: &Target) -> Option<usize> {
        self.of(target)?.concurrency
    }
}
