//! Reads a response with HTTP 200, which may still be a refusal, a loop or the answer to a truncated prompt.

use std::collections::BTreeSet;

use folklore_formats::usage::{TokenUsage, UsageByModel, reasoning_bytes};
use folklore_protocol::canonical::{Lines, normalise, shorten};
use serde_json::{Value, json};

use super::{ChatModel, ChatProvider, dialect::Dialect, estimate_tokens, request::Ordered};
use crate::{
    call::{CallError, Patience, excerpt},
    diagnosis::{CUT_OFF, EMPTY, FILTERED, GREEDY_LOOP, LOOPING, OVERFLOW, SUSPENDED},
};

/// Reported usage above this is implausible.
const MAX_USED_TOKENS: u64 = 4_000_000;
/// Stop reasons of safety systems.
const FILTER_REASONS: [&str; 10] = [
    "content_filter",
    "refusal",
    "SAFETY",
    "RECITATION",
    "BLOCKLIST",
    "PROHIBITED_CONTENT",
    "SPII",
    "LANGUAGE",
    "MODEL_ARMOR",
    "ESCALATION",
];
/// Further requests for one answer. An answer that is still unfinished then counts as cut off.
const MAX_CONTINUATIONS: usize = 3;

/// The first answer in a response.
struct Choice<'a> {
    /// What the API calls its answers.
    list: &'static str,
    choice: &'a Value,
    text: String,
    stop: &'a str,
}

impl<'a> Choice<'a> {
    fn of(provider: ChatProvider, response: &'a Value) -> Self {
        let (list, choice, parts, stop_field) = match provider {
            ChatProvider::OpenAi => ("choices", &response["choices"][0], "/message/content", "finish_reason"),
            ChatProvider::Gemini => ("candidates", &response["candidates"][0], "/content/parts", "finishReason"),
            ChatProvider::Anthropic => ("answer", response, "/content", "stop_reason"),
        };
        Self {
            list,
            choice,
            text: content(choice.pointer(parts)),
            stop: choice[stop_field].as_str().unwrap_or_default(),
        }
    }
}

impl ChatModel {
    /// Fetches the rest of an answer that Gemini paused, and returns one response with all its text. Adds to `usage`.
    pub(super) async fn continued(
        &self,
        mut response: Value,
        (path, mut body): (&str, Value),
        patience: Patience,
        usage: &mut UsageByModel,
    ) -> Result<Value, CallError> {
        for _ in 0..MAX_CONTINUATIONS {
            let paused = &response["candidates"][0];
            if paused["finishReason"] != "CONTINUATION" || !paused["continuationToken"].is_string() {
                break;
            }
            body["continuationToken"] = paused["continuationToken"].clone();
            let next: Value = self.recipient().post(path, &Ordered(&body), Patience { tries: 1, ..patience }).await?;
            let rest = &next["candidates"][0];
            let text = [paused, rest].map(|candidate| content(candidate.pointer("/content/parts"))).concat();
            *usage += &self.used(&next, usage.sum.input_tokens);
            let candidate = json!({
                "content": {"parts": [{"text": text}]},
                "finishReason": rest["finishReason"],
                "continuationToken": rest["continuationToken"],
            });
            response = json!({"candidates": [candidate]});
        }
        Ok(response)
    }

    /// The answer. `estimate` is the estimated size of the prompt in tokens.
    pub(super) async fn read(
        &self,
        response: &Value,
        path: &str,
        dialect: Dialect,
        estimate: u64,
    ) -> Result<String, CallError> {
        let url = self.service.endpoint.join(path);
        if self.was_truncated(response, estimate).await {
            Err(CallError::Refused { url, status: 200, words: OVERFLOW.into() })
        } else {
            self.text(response, &url, dialect)
        }
    }

    fn text(&self, response: &Value, url: &str, dialect: Dialect) -> Result<String, CallError> {
        let invalid = |reason: String| Err(CallError::BadAnswer { url: url.into(), reason });
        let refused = |words: &str| Err(CallError::Refused { url: url.into(), status: 200, words: words.into() });
        let Choice { list, choice, text, stop } = Choice::of(self.config.provider, response);
        let refusals = [&response["promptFeedback"]["blockReason"], &choice["message"]["refusal"]];
        if FILTER_REASONS.contains(&stop) || refusals.into_iter().filter_map(Value::as_str).any(|why| !why.is_empty()) {
            return refused(FILTERED);
        }
        let reasoning = ["reasoning_content", "reasoning"].map(|name| content(choice["message"].get(name))).concat();
        let reasons = !reasoning.trim().is_empty() || text.trim_start().starts_with("<think>");
        self.manner.accept(Dialect { reasons, ..Dialect::default() });
        match stop {
            "PUP_LIMITED_DISABLED" => refused(SUSPENDED),
            "model_context_window_exceeded" | "model_length" => refused(OVERFLOW),
            "length" | "MAX_TOKENS" | "max_tokens" | "CONTINUATION" => {
                if is_looping(&(reasoning + &text)) {
                    return invalid(if reasons && self.is_greedy(dialect) { GREEDY_LOOP } else { LOOPING }.into());
                }
                if filled_the_window(response) {
                    return refused(OVERFLOW);
                }
                // A request without a limit ends where the context window does.
                let written = response["usage"]["completion_tokens"].as_u64().and_then(|it| u32::try_from(it).ok());
                let written = written.unwrap_or(dialect.limit());
                self.manner.raise_limit(written);
                invalid(format!("{CUT_OFF} at {written} tokens"))
            }
            _ if text.trim().is_empty() && !response["error"].is_null() => {
                invalid(format!("an error in it: {}", excerpt(response["error"].to_string().as_bytes())))
            }
            _ if choice.is_null() => invalid(format!("no {list} in it")),
            _ if text.trim().is_empty() => {
                invalid(format!("{EMPTY}; stop reason '{}'", shorten(&normalise(stop, Lines::One), 120)))
            }
            _ => Ok(text),
        }
    }

    /// Whether the server silently dropped part of the prompt, as Ollama does. Learns the context window on the way.
    async fn was_truncated(&self, response: &Value, estimate: u64) -> bool {
        let Some(read) = response["usage"]["prompt_tokens"].as_u64() else { return false };
        if response["system_fingerprint"] == "fp_ollama"
            && let Some(window) = self.ollama_window().await
        {
            self.manner.set_window(window);
            // Depending on its version, Ollama keeps a whole window of the prompt or only half of one.
            let written = response["usage"]["completion_tokens"].as_u64().unwrap_or_default();
            return estimate.max(read).saturating_add(written.min(window / 4)) > window;
        }
        // Otherwise the only sign is a count that is both too low and a typical window size, give or take a few tokens.
        let is_truncated = read >= 1000 && read < estimate * 3 / 4 && ((read + 4) / 8).is_power_of_two();
        if is_truncated {
            self.manner.set_window(read);
        }
        is_truncated
    }

    /// The window that the model is loaded with, which is often far below what it supports.
    async fn ollama_window(&self) -> Option<u64> {
        let loaded = self.service.get("/api/ps", Patience::BACKGROUND.timeout).await.ok()?;
        let bare = |name: &str| name.trim_end_matches(":latest").to_lowercase();
        let is_ours = |model: &&Value| model["name"].as_str().map(bare) == Some(bare(&self.config.model));
        loaded["models"].as_array()?.iter().find(is_ours)?["context_length"].as_u64().filter(|tokens| *tokens > 0)
    }

    /// The tokens that a response reports. Otherwise they are estimated, if the model has written anything.
    pub(super) fn used(&self, response: &Value, prompt_tokens: u64) -> UsageByModel {
        let total = || UsageByModel::reports_in(response).find_map(TokenUsage::of_total).map(UsageByModel::from);
        let reported = UsageByModel::of_response(response).or_else(total);
        reported.filter(|usage| usage.total() <= MAX_USED_TOKENS).unwrap_or_else(|| {
            let answer = estimate_tokens(&Choice::of(self.config.provider, response).text);
            match answer + TokenUsage::estimate(0, reasoning_bytes(response) as u64).output_tokens {
                0 => UsageByModel::default(),
                written => TokenUsage::estimated(prompt_tokens, written).into(),
            }
        })
    }
}

/// Whether a cut-off answer is so short that the prompt must have used up the context window.
fn filled_the_window(response: &Value) -> bool {
    let count = |name: &str| response["usage"][name].as_u64();
    count("completion_tokens").zip(count("prompt_tokens")).is_some_and(|(written, read)| written < (read / 3).min(2048))
}

/// Whether most of the end of `text` is repetition.
fn is_looping(text: &str) -> bool {
    const TAIL_BYTES: usize = 8192;
    const SHINGLE_BYTES: usize = 24;
    let shingles = text.as_bytes()[text.len().saturating_sub(TAIL_BYTES)..].windows(SHINGLE_BYTES);
    shingles.len() > 3 * shingles.collect::<BTreeSet<_>>().len()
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
