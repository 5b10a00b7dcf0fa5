//! Clients for chat completion APIs.
//!
//! ```text
//! openai     POST {base}/v1/chat/completions                    {model, messages: [{role, content}], max_completion_tokens}
//!            → {choices: [{message: {content}, finish_reason}], usage}
//! gemini     POST {base}/v1beta/models/{model}:generateContent  {systemInstruction, contents, generationConfig}
//!            → {candidates: [{content: {parts: [{text}]}, finishReason}], usageMetadata}
//! anthropic  POST {base}/v1/messages                            {model, system, messages, max_tokens}
//!            → {content: [{type: "text", text}], stop_reason, usage}
//! ```
//!
//! Hosted APIs get no temperature by default: some models reject it, and reasoning models do worse with a low
//! one. A service's output limit, schema support and context window are learned from its responses ([`Manner`]).
//!
//! Personal data and credentials are redacted here, immediately before sending, so that no caller can skip redaction.
//! Only a model that stands in for the user's agent gets personal data, as that agent's model does.

mod check;
mod dialect;
mod hashes;
mod request;
mod response;

use std::{sync::Arc, time::Duration};

use folklore_formats::usage::UsageByModel;
use folklore_store::{
    redact::{Classes, redact},
    run,
};
use serde_json::Value;

pub use self::check::ModelProblem;
pub use self::dialect::Manner;
pub use self::request::{Sampling, Schemas};
use self::{
    dialect::{Dialect, Limit},
    request::Ordered,
};
pub use super::chat_provider::ChatProvider;
use super::{Cause, Endpoint, Secret, diagnosis, error::ConfigError};
use crate::call::{CallError, Patience, Service};

/// Longest answer that is read, bytes: a few lessons have some thousand, reasoning before them some hundred thousand.
const MAX_ANSWER_BYTES: usize = 4 * 1024 * 1024;
/// Tokens that an answer may have: three lessons with room for reasoning, which many models count as part of it.
pub const MAX_ANSWER_TOKENS: u32 = 8_192;
/// The version of the Messages API that is spoken.
const ANTHROPIC_VERSION: &str = "2023-06-01";

/// A chat model as the user names it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChatConfig {
    /// The interface it speaks.
    pub provider: ChatProvider,
    /// Its base address, with or without `/v1`.
    pub url: String,
    /// The model's name there.
    pub model: String,
    /// Its key, if it wants one.
    pub key: Option<Secret>,
}

/// A prompt: what the model is to do, and what it is to do it with.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Prompt {
    /// The rules.
    pub system: String,
    /// The material.
    pub user: String,
}

impl Prompt {
    /// Without credentials and without what tells who and where: as it may leave the node.
    #[must_use]
    pub fn outgoing(&self) -> Self {
        Self { system: outgoing(&self.system), user: outgoing(&self.user) }
    }

    fn without_credentials(&self) -> Self {
        let masked = |text: &str| redact(&run::clean(text), Classes::CREDENTIAL).text.into_owned();
        Self { system: masked(&self.system), user: masked(&self.user) }
    }

    /// An estimate of its tokens.
    pub fn tokens(&self) -> u64 {
        estimate_tokens(&self.system) + estimate_tokens(&self.user)
    }
}

pub use hashes::without_hashes;

/// Estimates by character class: the digits and punctuation of logs cost far more than prose.
pub fn estimate_tokens(text: &str) -> u64 {
    let eighths = |byte: u8| match byte {
        b' ' => 1,
        b'a'..=b'z' => 2,
        b'A'..=b'Z' | 0x80.. => 4,
        b'0'..=b'9' | b'\n' => 8,
        _ => 6,
    };
    text.bytes().map(eighths).sum::<u64>().div_ceil(8)
}

/// A text as it may leave the node. What shows nothing goes first: it could hide a secret from the rules.
pub(super) fn outgoing(text: &str) -> String {
    redact(&hashes::numbered(&run::clean(text)), Classes::ALL).text.into_owned()
}

/// A model's name becomes part of a URL or a command line, so it must not be able to lead elsewhere.
pub fn check_model_name(name: &str) -> Result<(), ConfigError> {
    let sound = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | ':' | '/' | '@' | '~');
    if name.is_empty() || !name.chars().all(sound) || name.contains("..") {
        return Err(ConfigError::ModelName);
    }
    Ok(())
}

/// One more round of a talk: what the model had answered, and what is to be said to that.
#[derive(Debug, Clone, Copy)]
pub struct Reply<'a> {
    /// The model's answer.
    pub answered: &'a str,
    /// What is wrong with it.
    pub objection: &'a str,
}

/// What a call came to.
#[derive(Debug)]
pub struct Asked {
    /// The words that the model answered with, or why there are none.
    pub answer: Result<String, CallError>,
    /// The tokens that the model has served, also for an unusable answer. They are estimated if the service reports
    /// none. `None` if no answer has arrived.
    pub usage: Option<UsageByModel>,
}

impl Asked {
    /// The tokens of the prompt and the answer, if the service has counted them.
    pub fn reported_tokens(&self) -> Option<u64> {
        self.usage.as_ref().filter(|usage| !usage.sum.estimated).map(UsageByModel::total)
    }
}

/// A chat model that is a service.
#[derive(Debug)]
pub struct ChatModel {
    service: Service,
    config: ChatConfig,
    manner: Arc<Manner>,
    sampling: Sampling,
    /// What requests are sent to in place of `service`, which still decides their form.
    gateway: Option<Service>,
    keeps_personal_data: bool,
}

impl ChatModel {
    /// The model of a configuration. Nothing is sent yet.
    ///
    /// # Errors
    /// When the configuration is not valid, in words for the user.
    pub fn new(config: ChatConfig) -> Result<Self, String> {
        check_model_name(&config.model)?;
        let auth = Endpoint::parse(&config.url)?.auth(config.provider, config.key.clone());
        let service = Service::new(&config.url, auth)?.reading_at_most(MAX_ANSWER_BYTES);
        let service = match config.provider {
            ChatProvider::Anthropic => service.with_header("anthropic-version", ANTHROPIC_VERSION),
            ChatProvider::OpenAi | ChatProvider::Gemini => service,
        };
        Ok(Self {
            service,
            config,
            manner: Arc::default(),
            sampling: Sampling::default(),
            gateway: None,
            keeps_personal_data: false,
        })
    }

    /// The same model, with what others learned of its service.
    #[must_use]
    pub fn sharing(self, manner: Arc<Manner>) -> Self {
        Self { manner, ..self }
    }

    /// The same model, asked with these sampling settings.
    pub fn with_sampling(self, sampling: Sampling) -> Self {
        Self { sampling, ..self }
    }

    /// The same model in the role of the user's agent. Its prompts lose only credentials, because an address or a path
    /// may decide a task.
    pub fn for_agent(self) -> Self {
        Self { keeps_personal_data: true, ..self }
    }

    /// A model that sends the same requests through the Folklore gateway at `url`, as the run `run_name`.
    pub fn through_gateway(&self, url: &str, run_name: &str) -> Result<Self, String> {
        Ok(Self {
            service: self.service.clone(),
            config: self.config.clone(),
            manner: self.manner.clone(),
            sampling: self.sampling.clone(),
            gateway: Some(self.service.gateway(url, run_name)?),
            keeps_personal_data: self.keeps_personal_data,
        })
    }

    fn recipient(&self) -> &Service {
        self.gateway.as_ref().unwrap_or(&self.service)
    }

    /// The context window in tokens, or the account's tokens per minute if those are fewer, once the service has
    /// revealed either.
    pub fn context_window(&self) -> Option<u64> {
        self.manner.window().into_iter().chain(self.manner.request_size()).min()
    }

    /// The tokens that a prompt should leave for the next answer.
    pub fn answer_limit(&self) -> u32 {
        self.manner.dialect().needed()
    }

    /// The wait that the service asked for.
    pub fn retry_delay(&self) -> Duration {
        self.recipient().retry_delay()
    }

    /// What lessons say drew them.
    pub fn name(&self) -> String {
        format!("{}:{}", self.config.provider.as_str(), self.config.model)
    }

    /// Where it is and what it is called, for people.
    pub fn describe(&self) -> String {
        format!("{} {} at {}", self.config.provider.as_str(), self.config.model, self.service.base())
    }

    /// The words that the model answers with. `then` are earlier rounds of the same talk.
    ///
    /// # Errors
    /// When there is no answer with words in it after all tries.
    pub async fn ask(&self, prompt: &Prompt, then: &[Reply<'_>], patience: Patience) -> Result<String, CallError> {
        self.ask_while(prompt, then, patience, &|_| true).await.answer
    }

    /// As [`ChatModel::ask`], where `again` decides before each request but the first whether it may be made, given how
    /// the last one failed.
    pub async fn ask_while(
        &self,
        prompt: &Prompt,
        then: &[Reply<'_>],
        patience: Patience,
        again: &(dyn Fn(&CallError) -> bool + Sync),
    ) -> Asked {
        self.ask_for(None, prompt, then, patience, again).await
    }

    /// Like [`ChatModel::ask_while`], with the strictest of `schemas` that the service accepts.
    pub async fn ask_for(
        &self,
        schemas: Option<&Schemas>,
        prompt: &Prompt,
        then: &[Reply<'_>],
        patience: Patience,
        again: &(dyn Fn(&CallError) -> bool + Sync),
    ) -> Asked {
        let prompt = if self.keeps_personal_data { prompt.without_credentials() } else { prompt.outgoing() };
        let mut turns: Vec<(bool, String)> = vec![(true, prompt.user)];
        for reply in then {
            turns.push((false, outgoing(reply.answered)));
            turns.push((true, outgoing(reply.objection)));
        }
        let estimate = estimate_tokens(&prompt.system) + turns.iter().map(|turn| estimate_tokens(&turn.1)).sum::<u64>();
        let schemas = schemas.map(|schemas| self.candidate_schemas(schemas)).unwrap_or_default();
        // Terminates because every relaxation uses up one of a few alternatives, or lowers the limit.
        let mut dialect = self.manner.dialect();
        if let Some(size) = self.manner.request_size() {
            dialect = dialect.fitted(size, estimate);
        }
        loop {
            let schema = schemas.get(dialect.schema).copied();
            let (path, body) = self.request(&prompt.system, &turns, schema, dialect);
            let error = match self.recipient().post_while::<Value>(&path, &Ordered(&body), patience, again).await {
                Ok(response) => {
                    self.manner.accept(dialect);
                    let mut usage = self.used(&response, estimate);
                    let answer = match self.continued(response, (&path, body), patience, &mut usage).await {
                        Ok(response) => self.read(&response, &path, dialect, estimate).await,
                        Err(error) => Err(error),
                    };
                    let usage = (usage.total() > 0).then(|| usage.or_model(&self.config.model));
                    return Asked { answer, usage };
                }
                Err(error) => error,
            };
            if let CallError::Refused { words, .. } = &error
                && let Some(window) = diagnosis::context_window(words)
            {
                self.manner.set_window(window);
            }
            let relaxed = match self.exceeded_size(dialect, &error) {
                Some(size) => {
                    self.manner.set_request_size(size);
                    dialect.lowered(size, estimate)
                }
                None => self.relax(dialect, &error, schema.is_some()),
            };
            let is_too_long = self.context_window().is_some_and(|window| estimate >= window);
            match relaxed {
                Some(relaxed) if !is_too_long && again(&error) => dialect = relaxed,
                _ => return Asked { answer: Err(error), usage: None },
            }
            tracing::debug!(%error, "retrying with different request parameters");
        }
    }

    /// The tokens that the prompt and the output limit may have together, if `error` says that they had more.
    fn exceeded_size(&self, dialect: Dialect, error: &CallError) -> Option<u64> {
        let CallError::Refused { words, .. } = error else { return None };
        let name = (*self.limit_names().get(dialect.limit_name)?)?;
        if let Some(tokens) = diagnosis::tokens_per_minute(words) {
            return Some(tokens);
        }
        // Where even the usual limit does not fit the window, `relax` leaves the limit to the server.
        if dialect.limit == Limit::Raised && is_about_limit(words, name) {
            diagnosis::context_window(words)
        } else {
            None
        }
    }

    /// The dialect to try after `error`, if it is about `store`, the output limit or the schema.
    fn relax(&self, dialect: Dialect, error: &CallError, sent_schema: bool) -> Option<Dialect> {
        if let CallError::Refused { status: 400 | 422, words, .. } = error
            && self.may_omit_store(dialect)
            && words.split(|c: char| !c.is_alphanumeric()).any(|word| word == "store")
        {
            return Some(Dialect { omits_store: true, ..dialect });
        }
        let refuses_greedy = self.is_greedy(dialect) && error.cause() == Some(Cause::Setting);
        if sent_schema && (refuses_greedy || error.cause() == Some(Cause::Schema)) {
            return Some(Dialect { schema: dialect.schema + 1, ..dialect });
        }
        // Without a stated size, the raised limit is the first suspect.
        if dialect.limit == Limit::Raised
            && matches!(error, CallError::Refused { status: 429, .. })
            && error.cause() == Some(Cause::Overflow)
        {
            return Some(Dialect { limit: Limit::Capped, ..dialect });
        }
        let CallError::Refused { status: 400 | 422, words, .. } = error else { return None };
        let names = self.limit_names();
        let name = (*names.get(dialect.limit_name)?)?;
        dialect.next_limit(names.len()).filter(|_| is_about_limit(words, name))
    }
}

/// Whether a refusal is about the output limit. vLLM refuses one that does not fit the window without its `name`.
fn is_about_limit(words: &str, name: &str) -> bool {
    [name, "in the completion", "output tokens"].iter().any(|phrase| words.contains(phrase))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_provider_is_asked_first_as_its_newest_models_want_it() {
        for (provider, limit) in [
            (ChatProvider::OpenAi, "/max_completion_tokens"),
            (ChatProvider::Gemini, "/generationConfig/maxOutputTokens"),
            (ChatProvider::Anthropic, "/max_tokens"),
        ] {
            let url = format!("{}/v1/", provider.default_url());
            let model = ChatModel::new(ChatConfig { provider, url, model: "m".into(), key: None }).unwrap();
            let (_, body) = model.request("rules", &[(true, "material".into())], None, Dialect::default());
            assert_eq!(body.pointer(limit), Some(&MAX_ANSWER_TOKENS.into()), "{body}");
            assert!(!body.to_string().contains("temperature"), "{body}");
        }
    }

    #[test]
    fn a_routers_alias_is_a_model_name() {
        assert!(check_model_name("~vendor/model-latest").is_ok());
        assert!(check_model_name("~/../model").is_err());
    }

    #[test]
    fn a_service_that_refuses_more_room_is_not_asked_for_it_again() {
        let manner = Manner::default();
        manner.raise_limit(MAX_ANSWER_TOKENS);
        assert_eq!(manner.dialect().limit(), 4 * MAX_ANSWER_TOKENS);
        manner.accept(manner.dialect().next_limit(2).unwrap());
        manner.raise_limit(MAX_ANSWER_TOKENS);
        let dialect = manner.dialect();
        assert_eq!((dialect.limit(), dialect.limit_name), (MAX_ANSWER_TOKENS, 0));
        let last = dialect.next_limit(2).unwrap();
        assert!(last.limit_name == 1 && last.next_limit(2).is_none());
    }

    #[test]
    fn what_shows_nothing_hides_no_secret_on_its_way_out() {
        let key = format!("AKIA{}", "Q3Y7ABCDEFGH2345");
        for hidden in ['\u{200b}', '\u{2060}', '\u{ad}', '\u{1bca0}', '\u{e0041}'] {
            let split = format!("use {}{hidden}{} for it", &key[..9], &key[9..]);
            let prompt = Prompt { system: split.clone(), user: split }.outgoing();
            assert_eq!(prompt.system, "use [REDACTED:aws-access-key-id] for it", "{hidden:?}");
            assert_eq!(prompt.user, prompt.system);
        }
    }
}
