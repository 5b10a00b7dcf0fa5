//! A chat model on loopback that can misbehave in every way that services do.

use axum::{body::Body, http::Response};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::fake_service::{self, breaks_off, is_slow, refuses, says};

/// One way to answer a request.
#[derive(Debug, Clone)]
#[allow(dead_code, reason = "each test that shares this file needs some of them")]
pub enum Act {
    /// These words, in the form of the interface that was asked.
    Says(String),
    /// What [`good_answer`] makes of the prompt.
    Well,
    /// The same with words around it.
    Amid(&'static str, &'static str),
    /// The same, for so many tokens in all.
    Costs(u64),
    /// The same, if the request is one that models of this generation take.
    As(Generation),
    /// A status, and how many seconds to wait where one is named.
    Status(u16, Option<u32>),
    /// A good answer, once the test has cancelled this token.
    After(CancellationToken),
    /// Not within the patience of anybody here.
    Slow,
    /// A good answer that breaks off in the middle of the stream.
    CutOff,
    /// This instead of an answer of the interface.
    Raw(String),
    /// An answer of more bytes than anybody wants.
    Huge(usize),
    /// A good answer that says that it stopped at the limit, after [`LIMIT_COSTS`] tokens.
    AtLimit,
}

/// Tokens of an answer that stopped at the limit.
pub const LIMIT_COSTS: u64 = 9_999;

/// What models refuse, in the words of their services.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[allow(dead_code, reason = "one of the tests that share this file needs them")]
pub enum Generation {
    /// Those of 2024: they know no newer field.
    Older,
    /// Those of 2026: they take no temperature, and OpenAI's no `max_tokens`.
    Newer,
    /// Those with less room for an answer than is asked for.
    Small,
}

impl Generation {
    /// Why a request is refused, if it is.
    fn refuses(self, path: &str, body: &Value) -> Option<(u16, String)> {
        let has =
            |field: &str| body.get(field).is_some() || body.pointer(&format!("/generationConfig/{field}")).is_some();
        let openai = path == "/v1/chat/completions";
        let named = |status: u16, field: &str, message: &str| {
            let error = json!({"error": {"message": message, "type": "invalid_request_error", "param": field}});
            has(field).then(|| (status, format!("{error:#}")))
        };
        match self {
            Self::Older if openai => named(
                422,
                "max_completion_tokens",
                "[\"body\",\"max_completion_tokens\"]: Extra inputs are not permitted",
            ),
            Self::Older => None,
            Self::Newer if openai => {
                let temperature = "Unsupported value: 'temperature' does not support 0 with this model.";
                let limit = "Unsupported parameter: 'max_tokens' is not supported with this model. Use 'max_completion_tokens' instead.";
                named(400, "temperature", temperature).or_else(|| named(400, "max_tokens", limit))
            }
            Self::Newer => named(400, "temperature", "`temperature` is deprecated for this model."),
            Self::Small => {
                let completion = "This model's maximum context length is 4096 tokens. However, you requested 8292 tokens (100 in \
                                  the messages, 8192 in the completion).";
                named(400, "max_tokens", completion)
                    .or_else(|| named(400, "max_completion_tokens", "'max_completion_tokens' is too large: 8192."))
                    .or_else(|| named(400, "maxOutputTokens", "it has a maxOutputTokens value of 8192, out of range"))
            }
        }
    }
}

/// The model. What is not planned is answered well.
pub type Fake = fake_service::Fake<Act>;

impl Fake {
    pub async fn new(acts: impl IntoIterator<Item = Act>) -> Self {
        Self::serve(acts, Act::Well, answer).await
    }

    /// What it does next, and from then on.
    #[allow(dead_code, reason = "one of the tests that share this file plans nothing later")]
    pub fn plan(&self, acts: impl IntoIterator<Item = Act>, otherwise: Option<Act>) {
        let mut seen = self.seen.lock().expect("not poisoned");
        seen.acts = acts.into_iter().collect();
        seen.otherwise = otherwise.unwrap_or(Act::Well);
    }
}

/// The last words of the user in a request of any of the interfaces.
#[allow(dead_code, reason = "one of the tests that share this file looks at all of the body")]
pub fn asked(body: &Value) -> String {
    let messages = body.get("messages").or_else(|| body.get("contents")).and_then(Value::as_array).expect("messages");
    let last = messages.last().expect("one");
    let text = last.get("content").or_else(|| last.pointer("/parts/0/text")).and_then(Value::as_str);
    text.expect("a text").to_owned()
}

/// A lesson that quotes the first long line of a step of each run in the prompt; for the judge a verdict.
pub fn good_answer(body: &Value) -> String {
    let messages = body.get("messages").or_else(|| body.get("contents")).and_then(Value::as_array).expect("messages");
    let system = body.pointer("/systemInstruction/parts/0/text").or_else(|| body.get("system")).and_then(Value::as_str);
    let system = system.or_else(|| messages[0]["content"].as_str()).expect("rules").to_owned();
    let users = messages.iter().filter(|m| m["role"] == "user");
    let user = users.map(|m| m.get("content").or_else(|| m.pointer("/parts/0/text")).and_then(Value::as_str)).next();
    let user = user.flatten().expect("material");
    if user.starts_with("REPLIES\n") {
        return json!({"complaints": []}).to_string();
    }
    let mut evidence = Vec::new();
    let (mut run, mut step) = (0, 0);
    let mut quoted_of = 0;
    for line in user.lines() {
        if let Some(number) = line.strip_prefix("RUN ") {
            (run, step) = (number.parse::<usize>().expect("a number"), 0);
        } else if let Some(number) = line.strip_prefix("step ") {
            step = number.parse::<usize>().expect("a number");
        } else if let Some(text) = line.strip_prefix("> ")
            && step > 0
            && quoted_of < run
            && text.len() > 12
            && !text.contains("left out here")
        {
            quoted_of = run;
            let quote: String = text.chars().take(60).collect();
            evidence.push(json!({"run": run, "step": step, "quote": quote.trim()}));
        }
    }
    if system.contains("You judge") {
        return json!({"verdict": "failure", "reason": "The record shows that it was not done.", "evidence": evidence})
            .to_string();
    }
    let shown: Vec<String> =
        evidence.iter().map(|one| one["quote"].as_str().expect("a text").replace('"', "'")).collect();
    let title: String =
        format!("Mind what {} shows", shown.first().cloned().unwrap_or_default()).chars().take(140).collect();
    json!({"lessons": [{
        "title": title,
        "applies_when": "The same kind of record is about to be changed.",
        "not_when": "Another tool is at hand.",
        "content": format!("Before the change look at this: {}", shown.join(" / ")),
        "evidence": evidence,
    }]})
    .to_string()
}

pub async fn answer(act: Act, path: String, body: Value) -> Response<Body> {
    let form = |text: &str, cut: bool, tokens: Option<u64>| {
        let mut value = if path.ends_with(":generateContent") {
            json!({"candidates": [{"content": {"parts": [{"text": "hm", "thought": true}, {"text": text}]},
                "finishReason": if cut { "MAX_TOKENS" } else { "STOP" }}]})
        } else if path == "/v1/messages" || path.ends_with(":rawPredict") {
            json!({"content": [{"type": "text", "text": text}], "stop_reason": if cut { "max_tokens" } else { "end_turn" }})
        } else {
            json!({"choices": [{"message": {"role": "assistant", "content": text},
                "finish_reason": if cut { "length" } else { "stop" }}]})
        };
        // Half of them for thinking.
        if let Some(tokens) = tokens {
            let (half, rest) = (tokens / 2, tokens - tokens / 2);
            let (name, usage) = match path.as_str() {
                "/v1/messages" => ("usage", json!({"input_tokens": rest, "output_tokens": half})),
                "/v1/chat/completions" => {
                    let details = json!({"reasoning_tokens": half});
                    let usage =
                        json!({"prompt_tokens": rest, "completion_tokens": half, "completion_tokens_details": details});
                    ("usage", usage)
                }
                _ => ("usageMetadata", json!({"promptTokenCount": rest, "thoughtsTokenCount": half})),
            };
            value[name] = usage;
        }
        value.to_string()
    };
    match act {
        Act::Well => says(form(&good_answer(&body), false, None)),
        Act::Amid(before, after) => says(form(&format!("{before}{}{after}", good_answer(&body)), false, None)),
        Act::Costs(tokens) => says(form(&good_answer(&body), false, Some(tokens))),
        Act::As(generation) => match generation.refuses(&path, &body) {
            Some((status, words)) => refuses(status, None, words),
            None => says(form(&good_answer(&body), false, None)),
        },
        Act::Says(text) => says(form(&text, false, None)),
        Act::AtLimit => says(form(&good_answer(&body), true, Some(LIMIT_COSTS))),
        Act::Raw(text) => says(text),
        Act::Huge(bytes) => says(form(&"x".repeat(bytes), false, None)),
        Act::Status(status, wait) => refuses(status, wait, "{\"error\": {\"message\": \"no\"}}"),
        Act::After(release) => {
            release.cancelled().await;
            says(form(&good_answer(&body), false, None))
        }
        Act::Slow => is_slow().await,
        Act::CutOff => breaks_off(&form(&good_answer(&body), false, None)),
    }
}
