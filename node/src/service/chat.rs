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
//! No temperature is sent: some models reject it, reasoning models do worse with a low one, and servers have suitable
//! defaults. The output limit parameter that a service accepts is learned from its errors ([`Manner`]).
//!
//! Personal data and credentials are redacted here, immediately before sending, so that no caller can skip redaction.

use std::sync::Arc;

use folklore_store::{
    redact::{Classes, redact},
    run,
};
use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{CallError, Patience, Secret, Service, call::Auth};

/// Longest answer that is read, bytes: a few lessons have some thousand, reasoning before them some hundred thousand.
const MAX_ANSWER_BYTES: usize = 4 * 1024 * 1024;
/// Tokens that an answer may have: three lessons with room for reasoning, which many models count as part of it.
pub const MAX_ANSWER_TOKENS: u32 = 8_192;
/// The same for a model that was cut off there, as one that thinks long is.
const MAX_LONG_ANSWER_TOKENS: u32 = 4 * MAX_ANSWER_TOKENS;
/// Most tokens that a service is believed to have used for one call: more than any model's window holds.
const MAX_USED_TOKENS: u64 = 4_000_000;
/// The version of the Messages API that is spoken.
const ANTHROPIC_VERSION: &str = "2023-06-01";

/// The interface that a chat model's service speaks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum ChatProvider {
    /// `POST /v1/chat/completions`: OpenAI, vLLM, Ollama, llama.cpp and others.
    #[value(name = "openai")]
    OpenAi,
    /// `models/…:generateContent` of the Gemini API.
    Gemini,
    /// `POST /v1/messages` of the Anthropic API.
    Anthropic,
}

impl ChatProvider {
    /// All of them.
    pub const ALL: [Self; 3] = [Self::OpenAi, Self::Gemini, Self::Anthropic];

    /// Its name in flags and JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::OpenAi => "openai",
            Self::Gemini => "gemini",
            Self::Anthropic => "anthropic",
        }
    }

    /// The provider of this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|provider| provider.as_str() == name)
    }

    /// Where the service of the interface's author answers.
    pub fn default_url(self) -> &'static str {
        match self {
            Self::OpenAi => "https://api.openai.com",
            Self::Gemini => "https://generativelanguage.googleapis.com",
            Self::Anthropic => "https://api.anthropic.com",
        }
    }

    /// The environment variables that may hold its key; the first one set counts.
    pub fn key_variables(self) -> [&'static str; 2] {
        match self {
            Self::OpenAi => ["FOLKLORE_LLM_KEY", "OPENAI_API_KEY"],
            Self::Gemini => ["FOLKLORE_LLM_KEY", "GEMINI_API_KEY"],
            Self::Anthropic => ["FOLKLORE_LLM_KEY", "ANTHROPIC_API_KEY"],
        }
    }
}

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

    /// Tokens, about: four bytes each, as is usual for English and code; more for other scripts, whose letters have more
    /// bytes.
    pub fn tokens(&self) -> u64 {
        ((self.system.len() + self.user.len()) as u64).div_ceil(4)
    }
}

/// A text as it may leave the node. What shows nothing goes first: it could hide a secret from the rules.
fn outgoing(text: &str) -> String {
    redact(&run::clean(text), Classes::ALL).text.into_owned()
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
    /// Tokens of the prompt and the answer as the service counts them, its thinking and what was cut off too; none where it does
    /// not say.
    pub tokens: Option<u64>,
}

/// How one service wants to be told how long an answer may be. Learned from its refusals, and shared by all that ask it.
#[derive(Debug, Default)]
pub struct Manner(Mutex<Told>);

/// What a service was told last.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
struct Told {
    /// Which of the names that a provider's services take, see [`ChatModel::names`].
    name: usize,
    /// An answer was cut off at the usual limit.
    long: bool,
    /// It refuses more than the usual limit.
    never_long: bool,
}

impl Told {
    fn tokens(self) -> u32 {
        if self.long { MAX_LONG_ANSWER_TOKENS } else { MAX_ANSWER_TOKENS }
    }
}

// Keeps the public API unwind safe: parking_lot's mutex lacks this marker.
impl std::panic::RefUnwindSafe for Manner {}

impl Manner {
    fn told(&self) -> MutexGuard<'_, Told> {
        self.0.lock()
    }

    /// A service that was told `so` refused it: what it is told from now on. False when nothing else can be tried.
    fn refused(&self, so: Told, names: &[Option<&str>]) -> bool {
        let mut told = self.told();
        if *told != so {
            // Somebody else met the same refusal.
            return true;
        }
        if so.long {
            (told.long, told.never_long) = (false, true);
            return true;
        }
        told.name = (so.name + 1).min(names.len() - 1);
        *told != so
    }

    /// An answer was cut off: there is more room for the next one, if the service has it.
    fn cut_off(&self) {
        let mut told = self.told();
        told.long = !told.never_long;
    }
}

/// A chat model that is a service.
#[derive(Debug)]
pub struct ChatModel {
    service: Service,
    config: ChatConfig,
    manner: Arc<Manner>,
}

impl ChatModel {
    /// The model of a configuration. Nothing is sent yet.
    ///
    /// # Errors
    /// When the configuration is not valid, in words for the user.
    pub fn new(config: ChatConfig) -> Result<Self, String> {
        // It becomes part of an address at Gemini: nothing that could lead elsewhere.
        let sound = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.' | ':' | '/' | '@');
        if config.model.is_empty() || !config.model.chars().all(sound) || config.model.contains("..") {
            return Err("the model needs a name of letters, digits and -_.:/@: --model NAME".into());
        }
        let auth = match (&config.key, config.provider) {
            (None, _) => Auth::None,
            (Some(key), ChatProvider::OpenAi) => Auth::Bearer(key.clone()),
            (Some(key), ChatProvider::Gemini) => Auth::Header("x-goog-api-key", key.clone()),
            (Some(key), ChatProvider::Anthropic) => Auth::Header("x-api-key", key.clone()),
        };
        let service = Service::new(&config.url, auth)?.reading_at_most(MAX_ANSWER_BYTES);
        let service = match config.provider {
            ChatProvider::Anthropic => service.with_header("anthropic-version", ANTHROPIC_VERSION),
            ChatProvider::OpenAi | ChatProvider::Gemini => service,
        };
        Ok(Self { service, config, manner: Arc::default() })
    }

    /// The same model, with what others learned of its service.
    #[must_use]
    pub fn sharing(self, manner: Arc<Manner>) -> Self {
        Self { manner, ..self }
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
        let prompt = prompt.outgoing();
        let mut turns: Vec<(bool, String)> = vec![(true, prompt.user)];
        for reply in then {
            turns.push((false, outgoing(reply.answered)));
            turns.push((true, outgoing(reply.objection)));
        }
        let names = self.names();
        // Each refusal takes it one name further, or once back to the usual limit.
        let mut left = names.len();
        loop {
            let told = *self.manner.told();
            let (path, body) = self.request(&prompt.system, &turns, told);
            let error = match self.service.post_while::<Value>(&path, &body, patience, again).await {
                Ok(answer) => return self.read(&answer, &path, told),
                Err(error) => error,
            };
            let about_limit = refuses_limit(&error, names.get(told.name).copied().flatten());
            if left == 0 || !about_limit || !self.manner.refused(told, names) || !again(&error) {
                return Asked { answer: Err(error), tokens: None };
            }
            left -= 1;
            tracing::debug!(%error, "retrying with different request parameters");
        }
    }

    /// The names under which a provider's services take the limit on an answer, the likeliest first; the last may be none.
    ///
    /// OpenAI's newer models refuse `max_tokens`. Others' servers know that one at least: Ollama, and llama.cpp before 2026, pass
    /// over `max_completion_tokens` without a word and would answer without end, Mistral's refuses it.
    fn names(&self) -> &'static [Option<&'static str>] {
        match self.config.provider {
            ChatProvider::OpenAi if self.service.base() == ChatProvider::OpenAi.default_url() => {
                &[Some("max_completion_tokens"), Some("max_tokens"), None]
            }
            ChatProvider::OpenAi => &[Some("max_tokens"), Some("max_completion_tokens"), None],
            ChatProvider::Gemini => &[Some("maxOutputTokens"), None],
            // Without one it answers nothing.
            ChatProvider::Anthropic => &[Some("max_tokens")],
        }
    }

    /// The words of an answer, and what it cost.
    fn read(&self, answer: &Value, path: &str, told: Told) -> Asked {
        let bad = |reason: String| CallError::BadAnswer { url: format!("{}{path}", self.service.base()), reason };
        // Where the first of its answers stands, with its words and why it ended; and what that says of one at its limit.
        let (first, words, end, at_limit) = match self.config.provider {
            ChatProvider::OpenAi => ("/choices/0", "/message/content", "finish_reason", "length"),
            ChatProvider::Gemini => ("/candidates/0", "/content/parts", "finishReason", "MAX_TOKENS"),
            ChatProvider::Anthropic => ("", "/content", "stop_reason", "max_tokens"),
        };
        let text = || {
            let list = first.split('/').nth(1).unwrap_or("answer");
            let first = answer.pointer(first).ok_or_else(|| bad(format!("no {list} in it")))?;
            // What stops at the limit is not what the model meant to say.
            if first.get(end).and_then(Value::as_str) == Some(at_limit) {
                self.manner.cut_off();
                return Err(bad(format!("it was cut off at {} tokens", told.tokens())));
            }
            let text = content(first.pointer(words));
            if text.trim().is_empty() { Err(bad("no words in it".into())) } else { Ok(text) }
        };
        Asked { answer: text(), tokens: self.used(answer) }
    }

    /// Tokens that an answer says were used. Some services leave thinking out of one of the sums.
    fn used(&self, answer: &Value) -> Option<u64> {
        let sum = |names: &[&str]| {
            let numbers = names.iter().filter_map(|name| answer.pointer(name)?.as_u64());
            numbers.fold(0, u64::saturating_add)
        };
        let used = match self.config.provider {
            ChatProvider::OpenAi => {
                sum(&["/usage/total_tokens"]).max(sum(&["/usage/prompt_tokens", "/usage/completion_tokens"]))
            }
            ChatProvider::Gemini => sum(&["/usageMetadata/totalTokenCount"]).max(sum(&[
                "/usageMetadata/promptTokenCount",
                "/usageMetadata/candidatesTokenCount",
                "/usageMetadata/thoughtsTokenCount",
            ])),
            ChatProvider::Anthropic => sum(&[
                "/usage/input_tokens",
                "/usage/cache_creation_input_tokens",
                "/usage/cache_read_input_tokens",
                "/usage/output_tokens",
            ]),
        };
        (1..=MAX_USED_TOKENS).contains(&used).then_some(used)
    }

    fn request(&self, system: &str, turns: &[(bool, String)], told: Told) -> (String, Value) {
        let model = &self.config.model;
        let messages = |assistant: &str| -> Vec<Value> {
            let role = |own: bool| if own { "user" } else { assistant };
            turns.iter().map(|(own, text)| json!({"role": role(*own), "content": text})).collect()
        };
        let limit = self.names().get(told.name).copied().flatten().map(|name| (name.to_owned(), json!(told.tokens())));
        let limited = |mut body: Value| {
            if let (Some(fields), Some((name, tokens))) = (body.as_object_mut(), limit.clone()) {
                fields.insert(name, tokens);
            }
            body
        };
        match self.config.provider {
            ChatProvider::OpenAi => {
                let mut all = vec![json!({"role": "system", "content": system})];
                all.extend(messages("assistant"));
                ("/v1/chat/completions".into(), limited(json!({"model": model, "messages": all})))
            }
            ChatProvider::Gemini => {
                let parts = |text: &str| json!([{"text": text}]);
                let role = |own: bool| if own { "user" } else { "model" };
                let contents: Vec<Value> =
                    turns.iter().map(|(own, text)| json!({"role": role(*own), "parts": parts(text)})).collect();
                let body = json!({
                    "systemInstruction": {"parts": parts(system)},
                    "contents": contents,
                    "generationConfig": limited(json!({})),
                });
                (format!("/v1beta/models/{model}:generateContent"), body)
            }
            ChatProvider::Anthropic => {
                let body = json!({"model": model, "system": system, "messages": messages("assistant")});
                ("/v1/messages".into(), limited(body))
            }
        }
    }
}

/// Whether a service refuses a request for the limit on the answer that stands in it under `name`: for the name, or because the
/// model has less room. vLLM then speaks of tokens "in the completion".
fn refuses_limit(error: &CallError, name: Option<&str>) -> bool {
    let CallError::Refused { status: 400 | 422, words, .. } = error else { return false };
    name.is_some_and(|name| words.contains(name) || words.contains("in the completion"))
}

/// The words of a text, or of a list of parts; what is marked as thinking is left out.
fn content(value: Option<&Value>) -> String {
    match value {
        Some(Value::String(text)) => text.clone(),
        Some(Value::Array(parts)) => {
            let words = parts.iter().filter(|part| part.get("thought") != Some(&Value::Bool(true)));
            words.filter_map(|part| part.get("text")?.as_str()).collect::<Vec<_>>().join("\n")
        }
        _ => String::new(),
    }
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
            let (_, body) = model.request("rules", &[(true, "material".into())], Told::default());
            assert_eq!(body.pointer(limit), Some(&json!(MAX_ANSWER_TOKENS)), "{body}");
            assert!(!body.to_string().contains("temperature"), "{body}");
        }
    }

    #[test]
    fn a_service_that_refuses_more_room_is_not_asked_for_it_again() {
        let (manner, names) = (Manner::default(), [Some("a"), None]);
        manner.cut_off();
        let long = *manner.told();
        assert_eq!(long.tokens(), MAX_LONG_ANSWER_TOKENS);
        assert!(manner.refused(long, &names));
        manner.cut_off();
        let told = *manner.told();
        assert_eq!((told.tokens(), told.name), (MAX_ANSWER_TOKENS, 0));
        assert!(manner.refused(told, &names) && manner.refused(told, &names), "others may have met the same");
        let told = *manner.told();
        assert!(told.name == 1 && !manner.refused(told, &names));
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
