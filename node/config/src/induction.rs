//! Model and budget settings for induction: the `induction` section, with per-request overrides.

pub(crate) mod tuning;

use std::{fmt::Display, ops::RangeInclusive, path::PathBuf};

use folklore_models::{
    Endpoint, Secret,
    chat::{ChatConfig, ChatModel, ChatProvider, MAX_ANSWER_TOKENS, check_model_name},
    headless::Client,
};
use serde::{Deserialize, Serialize};

pub(crate) use self::tuning::{InductionSettings, Tuning};

/// The names of the APIs and clients that can be asked.
pub const PROVIDERS: [&str; 6] = ["openai", "gemini", "anthropic", "claude-code", "codex", "gemini-cli"];
/// The default limit on calls in an hour.
pub const DEFAULT_CALLS_AN_HOUR: u32 = 1_000;
/// The default limit on the tokens of prompts and answers in an hour, which allows 4,000 for each call.
pub const DEFAULT_TOKENS_AN_HOUR: u64 = 4_000_000;
/// The default timeout of a call, the same as in the providers' own libraries.
pub const DEFAULT_TIMEOUT_S: u64 = 600;
/// The default for a self-hosted model, which may run on a CPU.
pub const SELF_HOSTED_TIMEOUT_S: u64 = 1_800;
/// The longest timeout that can be configured.
const MAX_TIMEOUT_S: u64 = 3_600;
/// The default size of the runs in a prompt. A small context window lowers it.
pub const DEFAULT_PROMPT_BYTES: usize = 48 * 1024;
/// The valid range of `prompt_bytes`.
pub const PROMPT_BYTES: RangeInclusive<usize> = 4 * 1024..=1024 * 1024;
pub const DEFAULT_ENDED: bool = true;
pub const DEFAULT_JUDGE: bool = true;
pub const DEFAULT_PROCEDURES: bool = false;

/// Why induction settings are invalid.
#[derive(Debug, thiserror::Error)]
pub enum InductionError {
    #[error(transparent)]
    Field(#[from] serde_path_to_error::Error<serde_json::Error>),
    #[error("no provider is named: {}", PROVIDERS.join(", "))]
    NoProvider,
    #[error("provider must be one of {}", PROVIDERS.join(", "))]
    UnknownProvider,
    #[error("{0} uses its own login and settings, so it takes no URL or key file")]
    ClientAsService(&'static str),
    #[error("{key} must be {allowed}")]
    Range { key: &'static str, allowed: String },
    #[error("the hourly budget must allow at least one call and {0} tokens")]
    Budget(u64),
}

/// The public functions report errors as text.
impl From<InductionError> for String {
    fn from(error: InductionError) -> Self {
        error.to_string()
    }
}

pub(crate) fn check_range<T>(
    key: &'static str,
    value: Option<T>,
    range: RangeInclusive<T>,
) -> Result<(), InductionError>
where
    T: PartialOrd + Display,
{
    if value.is_some_and(|value| !range.contains(&value)) {
        return Err(InductionError::Range { key, allowed: format!("{} to {}", range.start(), range.end()) });
    }
    Ok(())
}

/// Whether two base URLs of `provider` name one service. `None` is the provider's own URL.
pub fn is_same_address(provider: Option<ChatProvider>, a: Option<&str>, b: Option<&str>) -> bool {
    let [a, b] = [a, b].map(|url| Some(url.or(provider.map(ChatProvider::default_url))?.trim_end_matches('/')));
    a == b
}

/// A model as the settings, the command line or a request names it.
///
/// The key is in no argument and in no request: it is read from `key_file`, else from the environment of the daemon,
/// `FOLKLORE_LLM_KEY`, then `OPENAI_API_KEY`, `GEMINI_API_KEY` or `ANTHROPIC_API_KEY`. A request may name another address
/// or model, but no key, and a key goes to no other address than that of this configuration (one of the environment also to
/// the provider's own). Otherwise any caller of the daemon could have the key sent anywhere.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct InductionOptions {
    /// The model's API. Without one, lessons are extracted by the rules.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub provider: Option<ChatProvider>,
    /// The service's base URL. Defaults to the provider's own.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub url: Option<String>,
    /// The model's name there.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub model: Option<String>,
    /// A file that holds the key and nothing else.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub key_file: Option<PathBuf>,
    /// Whether the model gets the runs that end on this node. Defaults to true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ended: Option<bool>,
    /// Whether the model judges runs that have no label. Defaults to true.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub judge: Option<bool>,
    /// Whether successes are also split into procedures. Defaults to false.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub procedures: Option<bool>,
    /// Bytes of runs in one prompt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub prompt_bytes: Option<usize>,
    /// The timeout of one call. A self-hosted model on a small machine needs a long one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timeout_s: Option<u64>,
    /// Most calls in an hour.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub calls_an_hour: Option<u32>,
    /// Most tokens in an hour, prompts and answers together, as estimated before each call.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tokens_an_hour: Option<u64>,
}

impl InductionOptions {
    /// Selects one of [`PROVIDERS`].
    pub fn with_provider(self, name: &str) -> Result<Self, InductionError> {
        if let Some(client) = Client::named(name) {
            if self.url.is_some() || self.key_file.is_some() {
                return Err(InductionError::ClientAsService(client.name()));
            }
            return Ok(Self { provider: Some(client.provider()), url: Some(client.url()), ..self });
        }
        Ok(Self { provider: Some(ChatProvider::named(name).ok_or(InductionError::UnknownProvider)?), ..self })
    }

    /// The name of the API or client, as in [`PROVIDERS`].
    pub fn provider_name(&self) -> Option<&'static str> {
        self.client().map(Client::name).or(self.provider.map(ChatProvider::as_str))
    }

    /// The client that is asked instead of an API. `gemini` names both, and the API needs a model.
    pub fn client(&self) -> Option<Client> {
        let is_bare = self.url.is_none() && self.model.is_none() && self.key_file.is_none();
        if is_bare && self.provider == Some(ChatProvider::Gemini) {
            return Some(Client::GeminiCli);
        }
        self.named_client()
    }

    fn named_client(&self) -> Option<Client> {
        self.url.as_deref().and_then(Client::at)
    }

    /// Whether `other` names the same API or client.
    pub fn has_provider_of(&self, other: &Self) -> bool {
        self.provider == other.provider && self.named_client() == other.named_client()
    }

    pub(crate) fn check(&self) -> Result<(), InductionError> {
        check_range("prompt_bytes", self.prompt_bytes, PROMPT_BYTES)?;
        check_range("timeout_s", self.timeout_s, 1..=MAX_TIMEOUT_S)?;
        if self.calls_an_hour == Some(0) || self.tokens_an_hour.is_some_and(|tokens| tokens < MIN_TOKENS) {
            return Err(InductionError::Budget(MIN_TOKENS));
        }
        Ok(())
    }

    /// Fills the unset options from `file`. Its URL and model apply only to the same provider, and its key only to the
    /// same URL.
    #[must_use]
    pub fn over(self, mut file: Self) -> Self {
        let provider = self.provider.or(file.provider);
        if self.provider.is_some() && !self.has_provider_of(&file) {
            file.url = None;
            file.model = None;
            file.key_file = None;
        }
        let url = self.url.or(file.url.clone());
        if !is_same_address(provider, url.as_deref(), file.url.as_deref()) {
            file.key_file = None;
        }
        Self {
            provider,
            url,
            model: self.model.or(file.model),
            key_file: self.key_file.or(file.key_file),
            ended: self.ended.or(file.ended),
            judge: self.judge.or(file.judge),
            procedures: self.procedures.or(file.procedures),
            prompt_bytes: self.prompt_bytes.or(file.prompt_bytes),
            timeout_s: self.timeout_s.or(file.timeout_s),
            calls_an_hour: self.calls_an_hour.or(file.calls_an_hour),
            tokens_an_hour: self.tokens_an_hour.or(file.tokens_an_hour),
        }
    }

    /// Bytes of runs in one prompt.
    #[must_use]
    pub fn prompt_bytes(&self) -> usize {
        self.prompt_bytes.unwrap_or(DEFAULT_PROMPT_BYTES)
    }

    /// The model that these options name, in the form that a queued job stores.
    ///
    /// # Errors
    /// A message for the user, if the options name no usable model.
    pub fn target(&self) -> Result<Target, String> {
        self.check()?;
        if let Some(client) = self.client() {
            self.model.as_deref().map(check_model_name).transpose()?;
            let model = self.model.clone().unwrap_or_default();
            return Ok(Target { provider: client.provider(), url: client.url(), model });
        }
        let provider = self.provider.ok_or(InductionError::NoProvider)?;
        let model = self.model.clone().ok_or_else(|| format!("{} needs a model: --model NAME", provider.as_str()))?;
        let target = Target { provider, url: self.url.clone().unwrap_or_else(|| provider.default_url().into()), model };
        target.chat(None)?;
        Ok(target)
    }
}

/// The smallest token budget, which allows one call with the longest answer.
pub const MIN_TOKENS: u64 = 2 * MAX_ANSWER_TOKENS as u64;

/// A model and its service, as a job stores them. It holds no key.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Target {
    /// The interface.
    pub provider: ChatProvider,
    /// Base address, or `client:NAME` for a coding agent that is run headless.
    pub url: String,
    /// The model's name; empty for a client's own choice.
    pub model: String,
}

impl Target {
    /// The model's name in the evidence of its lessons.
    #[must_use]
    pub fn name(&self) -> String {
        match self.client() {
            Some(client) if self.model.is_empty() => client.name().to_owned(),
            Some(client) => format!("{}:{}", client.name(), self.model),
            None => format!("{}:{}", self.provider.as_str(), self.model),
        }
    }

    pub fn client(&self) -> Option<Client> {
        Client::at(&self.url)
    }

    /// The model and its URL, for display.
    pub fn describe(&self) -> String {
        if self.client().is_some() { self.name() } else { format!("{} at {}", self.name(), self.url) }
    }

    pub fn is_self_hosted(&self) -> bool {
        Endpoint::parse(&self.url).is_ok_and(|endpoint| endpoint.is_self_hosted())
    }

    /// The variables that may hold the key, in order of precedence.
    pub fn key_variables(&self) -> Vec<&'static str> {
        match Endpoint::parse(&self.url) {
            Ok(endpoint) => endpoint.key_variables(self.provider),
            Err(_) => self.provider.key_variables().to_vec(),
        }
    }

    fn chat(&self, key: Option<Secret>) -> Result<ChatModel, String> {
        ChatModel::new(ChatConfig { provider: self.provider, url: self.url.clone(), model: self.model.clone(), key })
    }

    /// The model, with its key. `configured` is what the home's own configuration says, `variable` reads the environment.
    ///
    /// # Errors
    /// A message for the user, if the key file cannot be read.
    pub fn open(
        &self,
        configured: &InductionOptions,
        variable: impl Fn(&str) -> Option<String>,
    ) -> Result<ChatModel, String> {
        let named = configured.provider == Some(self.provider)
            && configured.url.as_deref().unwrap_or(self.provider.default_url()) == self.url;
        let of_environment = || {
            let held = |name: &&str| variable(name).filter(|key| !key.trim().is_empty());
            self.key_variables().iter().find_map(held).map(Secret::new)
        };
        let key = match &configured.key_file {
            Some(file) if named => Some(Secret::from_file(file)?),
            _ if named || self.url == self.provider.default_url() => of_environment(),
            _ => None,
        };
        self.chat(key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(json: &str) -> Result<InductionOptions, String> {
        Ok(InductionSettings::from_fields(serde_json::from_str(json).unwrap())?.options)
    }

    #[test]
    fn a_file_that_cannot_be_meant_says_why() {
        for (json, says) in [
            (r#"{"model":"m"}"#, "provider"),
            (r#"{"provider":"openai","temperature":3}"#, "temperature must"),
            (r#"{"provider":"openai","context_tokens":10}"#, "context_tokens must"),
            (r#"{"provider":"openai","concurrency":0}"#, "concurrency must"),
            (r#"{"provider":"openai","model":"m","prompt_bytes":1}"#, "prompt_bytes"),
            (r#"{"provider":"openai","model":"m","calls_an_hour":0}"#, "must allow at least one call"),
        ] {
            let error = options(json).unwrap_err();
            assert!(error.contains(says), "{json}: {error}");
        }
        assert!(options(r#"{"provider":"anthropic"}"#).unwrap().target().unwrap_err().contains("--model"));
    }

    #[test]
    fn what_the_file_says_of_one_service_is_not_taken_for_another() {
        let file = options(
            r#"{"provider":"openai","url":"http://127.0.0.1:1","model":"m","key_file":"/key","timeout_s":7,"judge":false}"#,
        )
        .unwrap();
        let named = |provider, url: Option<&str>| InductionOptions {
            provider,
            url: url.map(str::to_owned),
            ..InductionOptions::default()
        };
        let other = named(Some(ChatProvider::Anthropic), None).over(file.clone());
        assert_eq!((&other.url, &other.model, &other.key_file), (&None, &None, &None));
        assert_eq!((other.timeout_s, other.judge), (Some(7), Some(false)), "what is no service's stays");
        let with_model = InductionOptions { model: Some("x".into()), ..other };
        assert_eq!(with_model.target().unwrap().url, ChatProvider::Anthropic.default_url());
        let key = |options: &InductionOptions| options.key_file.clone();
        for same in [
            named(None, None),
            named(Some(ChatProvider::OpenAi), None),
            named(None, Some("http://127.0.0.1:1/")),
            named(Some(ChatProvider::OpenAi), Some("http://127.0.0.1:1")),
        ] {
            let over = same.over(file.clone());
            assert_eq!((over.model.as_deref(), key(&over)), (Some("m"), key(&file)), "{over:?}");
        }
        for elsewhere in [named(None, Some("https://other")), named(Some(ChatProvider::OpenAi), Some("https://other"))]
        {
            let over = elsewhere.over(file.clone());
            assert_eq!((over.url.as_deref(), key(&over)), (Some("https://other"), None), "{over:?}");
        }
        // A file that names no address is for the provider's own.
        let own = InductionOptions { url: None, ..file.clone() };
        assert_eq!(key(&named(None, None).over(own.clone())), key(&file));
        assert_eq!(key(&named(None, Some("https://other")).over(own)), None);
        assert_eq!(key(&named(None, Some("https://other")).over(InductionOptions::default())), None);
    }

    #[test]
    fn a_key_of_the_environment_goes_to_no_address_that_only_a_request_names() {
        let variable = |name: &str| (name == "OPENAI_API_KEY").then(|| "sesame".to_owned());
        let has_key = |target: &Target, configured: &InductionOptions| {
            format!("{:?}", target.open(configured, variable).unwrap()).contains("Bearer")
        };
        let configured = options(r#"{"provider":"openai","model":"m","url":"http://127.0.0.1:1"}"#).unwrap();
        let other = InductionOptions { url: Some("http://192.0.2.7".into()), ..configured.clone() };
        let none = InductionOptions::default();
        assert!(has_key(&configured.target().unwrap(), &configured));
        assert!(!has_key(&configured.target().unwrap(), &none));
        assert!(!has_key(&other.target().unwrap(), &configured));
        let usual = InductionOptions { url: None, ..configured.clone() };
        assert!(has_key(&usual.target().unwrap(), &none));
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("key");
        std::fs::write(&file, "own\n").unwrap();
        let filed = InductionOptions { key_file: Some(file.clone()), ..configured.clone() };
        assert!(!has_key(&other.target().unwrap(), &filed));
        let model = filed.target().unwrap().open(&filed, |_| None).unwrap();
        assert!(format!("{model:?}").contains("Bearer") && !format!("{model:?}").contains("own"));
        std::fs::write(&file, "two words").unwrap();
        assert!(filed.target().unwrap().open(&filed, variable).unwrap_err().contains("on one line"));
    }
}
