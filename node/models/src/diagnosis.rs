//! Interprets error responses. Providers share few codes, so this relies on their wording.

use std::{
    sync::LazyLock,
    time::{Duration, SystemTime},
};

use regex::Regex;
use reqwest::{StatusCode, header::HeaderMap};
use serde::Deserialize;
use serde_json::{Value, json};

/// The longest wait that a service can ask for.
const MAX_RETRY_DELAY: Duration = Duration::from_secs(3600);

// Messages for failures that arrive with HTTP 200.
pub(super) const OVERFLOW: &str = "the prompt exceeds the context window";
pub(super) const FILTERED: &str = "declined by the model or its content filter";
pub(super) const LOOPING: &str = "the model repeats itself";
pub(super) const GREEDY_LOOP: &str = "the model's reasoning loops at temperature 0, which is no longer sent";
pub(super) const SUSPENDED: &str = "the account is limited or disabled";
pub(super) const CUT_OFF: &str = "it was cut off";
pub(super) const EMPTY: &str = "no words in it";

/// OpenAI's code for an account without credit. It comes with HTTP 429, like a rate limit, but waiting does not help.
pub(super) const NO_QUOTA: &str = "insufficient_quota";
pub(super) const CHECK_API: &str = "check that it implements the configured API";

/// What a failed call means for the next one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cause {
    /// The service will never process this text.
    Filtered,
    /// The key, balance or region affects every request.
    Account,
    /// A shorter input may succeed.
    Overflow,
    /// A sampling setting affects every request.
    Setting,
    /// A simpler schema may succeed.
    Schema,
    /// The model repeated itself until the output limit.
    Looping,
    /// The answer reached the output limit.
    CutOff,
    /// The model ended its answer without a word.
    Empty,
}

/// The causes of Folklore's own messages. The released [`CallError`](crate::call::CallError) has no field for a cause, so each
/// constant serves as a code, whatever its wording.
const OWN_MESSAGES: [(&str, Cause); 7] = [
    (OVERFLOW, Cause::Overflow),
    (FILTERED, Cause::Filtered),
    (LOOPING, Cause::Looping),
    (GREEDY_LOOP, Cause::Setting),
    (SUSPENDED, Cause::Account),
    (CUT_OFF, Cause::CutOff),
    (EMPTY, Cause::Empty),
];

/// Providers' phrases, in lower case. The first match wins.
const PHRASES: &[(Cause, &[&str])] = &[
    (Cause::Filtered, &["content_filter", "content filter", "content management policy", "usage policy"]),
    (Cause::Account, &["api key", "api_key", "credit balance", "usage limits", "failed_precondition", NO_QUOTA]),
    (Cause::Overflow, &["context length", "context_length", "context size", "context window", "context limit"]),
    (Cause::Overflow, &["is too long", "too large to process", "request too large", "input token count"]),
    (Cause::Overflow, &["maximum input length", "maximum model length"]),
    (Cause::Setting, &["temperature", "effort", "thinking"]),
    (Cause::Schema, &["schema", "grammar", "response_format", "response format", "json mode", "structured output"]),
    (Cause::Schema, &["output_config", "output format"]),
];

impl Cause {
    /// Classifies an error message by its wording.
    pub fn of(message: &str) -> Option<Self> {
        if let Some((_, cause)) = OWN_MESSAGES.iter().find(|(own, _)| message.contains(own)) {
            return Some(*cause);
        }
        let message = message.to_lowercase();
        let found = PHRASES.iter().find(|(_, phrases)| phrases.iter().any(|phrase| message.contains(phrase)));
        found.map(|(cause, _)| *cause)
    }

    pub(super) fn remedy(self) -> &'static str {
        match self {
            Self::Filtered => "use another model for this text",
            Self::Account => "check the key, the account's balance, and that the model is available to it",
            Self::Overflow => "give the server a larger context window, or the account more tokens per minute",
            Self::Setting => "check induction.temperature and induction.reasoning_effort",
            Self::Schema => "check that the server supports JSON schemas",
            Self::Looping => "use a larger model, or raise induction.temperature",
            Self::CutOff => "lower induction.reasoning_effort, or give the server a larger context window",
            Self::Empty => CHECK_API,
        }
    }
}

/// The size of the context window in tokens, if an overflow error states it.
pub(super) fn context_window(message: &str) -> Option<u64> {
    static SIZE: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"(?:context length is |context size \(|"n_ctx": ?|tokens > |tokens allowed \(?)([0-9]{3,})[^0-9]"#)
            .expect("the pattern is valid")
    });
    SIZE.captures(message)?[1].parse().ok()
}

/// An account's tokens per minute, if an error says that one request alone exceeds them.
pub(super) fn tokens_per_minute(message: &str) -> Option<u64> {
    static LIMIT: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"(?i)request too large.*\blimit:? ([0-9]{3,})[^0-9]").expect("the pattern is valid")
    });
    LIMIT.captures(message)?[1].parse().ok()
}

/// The wait requested by `retry-after-ms`, `Retry-After` (seconds or a date) or Google's `retryDelay`.
pub(super) fn retry_delay(headers: &HeaderMap, body: &[u8]) -> Option<Duration> {
    let header = |name: &str| headers.get(name)?.to_str().ok();
    let seconds = |text: &str| Duration::try_from_secs_f64(text.trim().parse().ok()?).ok();
    let milliseconds = || Some(seconds(header("retry-after-ms")?)? / 1000);
    let date = || httpdate::parse_http_date(header("retry-after")?).ok()?.duration_since(SystemTime::now()).ok();
    let google = || {
        let body = String::from_utf8_lossy(body);
        seconds(body.split_once("\"retryDelay\"")?.1.split('"').nth(1)?.strip_suffix('s')?)
    };
    let delay = milliseconds().or_else(|| seconds(header("retry-after")?)).or_else(date).or_else(google)?;
    Some(delay.min(MAX_RETRY_DELAY))
}

/// The status and the body that a failure would have had, if a router had not sent HTTP 200 before it happened.
pub(super) fn failure_in_body(body: &[u8]) -> Option<(StatusCode, Vec<u8>)> {
    #[derive(Default, Deserialize)]
    #[serde(default)]
    struct Response {
        error: Value,
        choices: Value,
    }
    let Response { error, choices } = serde_json::from_slice(body).ok()?;
    let choice = &choices[0];
    let error = if error.is_null() { &choice["error"] } else { &error };
    let status = match error_status(&error["code"]).or_else(|| error_status(&error["type"])) {
        Some(status) => status,
        None if choice["finish_reason"] == "error" => StatusCode::INTERNAL_SERVER_ERROR,
        None => return None,
    };
    Some((status, json!({"error": error}).to_string().into_bytes()))
}

fn error_status(code: &Value) -> Option<StatusCode> {
    let number = match code.as_str() {
        Some("server_error" | "api_error") => 500,
        Some("overloaded_error") => 503,
        Some("rate_limit_exceeded" | "rate_limit_error") => 429,
        Some(digits) => digits.parse().ok()?,
        None => code.as_u64()?.try_into().ok()?,
    };
    StatusCode::from_u16(number).ok().filter(|status| status.is_client_error() || status.is_server_error())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_request_that_can_never_pass_reveals_the_tokens_per_minute() {
        let figures = "for m on tokens per min (TPM): Limit 30000, Requested 45768.";
        assert_eq!(tokens_per_minute(&format!("Request too large {figures}")), Some(30_000));
        assert_eq!(tokens_per_minute(&format!("Rate limit reached {figures}")), None);
    }

    #[test]
    fn an_error_in_a_successful_response_has_its_own_status() {
        for (body, status) in [
            (json!({"error": {"code": 502}}), Some(502)),
            (json!({"error": {"code": "402"}, "choices": null}), Some(402)),
            (json!({"error": {"type": "overloaded_error"}}), Some(503)),
            (json!({"choices": [{"error": {"code": 429}, "message": {"content": "Half"}}]}), Some(429)),
            (json!({"choices": [{"finish_reason": "error"}]}), Some(500)),
            (json!({"error": {"code": 200}, "choices": [{"finish_reason": "stop"}]}), None),
            (json!({"error": "no such route"}), None),
        ] {
            let failure = failure_in_body(body.to_string().as_bytes());
            assert_eq!(failure.map(|(status, _)| status.as_u16()), status, "{body}");
        }
    }
}
