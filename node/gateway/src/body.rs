//! Receives a request's body, decompresses it, and checks its size.

use axum::{
    body::{Body, BodyDataStream, Bytes, HttpBody},
    http::{HeaderMap, header::CONTENT_LENGTH},
};
use folklore_api::{ApiError, Grade};
use folklore_listener::{DecompressError, decompress};
use folklore_protocol::Outcome;
use futures::{StreamExt, stream};
use serde_json::{Map, Value};

use super::{error::GatewayError, traffic::Unread};

/// A longer request is not followed, whether it has this length before or after decompression.
const MAX_READ_BYTES: usize = 32 * 1024 * 1024;
/// Nor is a request with more JSON values, each of which takes up to a kilobyte once it is parsed.
pub(crate) const MAX_VALUES: usize = 250_000;
/// The memory that a request gets on the word of its `Content-Length`.
const MAX_RESERVED_BYTES: u64 = 8 * 1024 * 1024;

pub(crate) enum Received {
    Whole(Bytes),
    /// The start, and the rest.
    TooLong(Bytes, BodyDataStream),
}

pub(crate) fn rejoin(start: Bytes, rest: BodyDataStream) -> Body {
    Body::from_stream(stream::iter([Ok(start)]).chain(rest))
}

pub(crate) fn of_pieces(pieces: Vec<Bytes>) -> Body {
    Body::from_stream(stream::iter(pieces.into_iter().map(Ok::<Bytes, axum::Error>)))
}

/// Raises `Content-Length`, if the request has one.
pub(crate) fn add_to_length(headers: &mut HeaderMap, bytes: usize) {
    if let Some(length) = headers.get(CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse::<u64>().ok()) {
        headers.insert(CONTENT_LENGTH, length.saturating_add(bytes as u64).into());
    }
}

/// Each request of a conversation is a little longer. Rounding up lets the allocator reuse the last one's memory.
fn buffer_for(bytes: usize) -> Vec<u8> {
    Vec::with_capacity(bytes.next_power_of_two())
}

pub(crate) async fn receive(body: Body) -> Result<Received, GatewayError> {
    let mut bytes = buffer_for(body.size_hint().lower().min(MAX_RESERVED_BYTES) as usize);
    let mut chunks = body.into_data_stream();
    while let Some(chunk) = chunks.next().await {
        bytes.extend_from_slice(&chunk.map_err(|_| GatewayError::IncompleteBody)?);
        if bytes.len() > MAX_READ_BYTES {
            return Ok(Received::TooLong(bytes.into(), chunks));
        }
    }
    Ok(Received::Whole(bytes.into()))
}

/// The grade in a request to `POST /folklore/end`, whose header may have an `outcome`. The rest of the body is ignored.
pub(crate) async fn grade(body: Body, outcome: Option<Outcome>) -> Result<Grade, GatewayError> {
    const SHAPE: &str =
        r#"the body must be JSON like {"outcome": false, "correction": "TEXT"}, with at most 16 KiB of text"#;
    let Received::Whole(bytes) = receive(body).await? else { return Err(ApiError::bad_request(SHAPE).into()) };
    let text = String::from_utf8_lossy(&bytes);
    let parsed = check_values(&bytes).ok().and_then(|()| serde_json::from_slice::<Map<String, Value>>(&bytes).ok());
    let needed: &[&str] =
        if outcome.is_some() { &["correction"] } else { &["correction", "expected", "outcome", "score"] };
    if parsed.is_none() && mentions_field(&text, needed) {
        return Err(ApiError::bad_request(SHAPE).into());
    }
    let mut fields = parsed.unwrap_or_default();
    fields.retain(|name, _| Grade::FIELDS.contains(&name.as_str()));
    if outcome.is_some() {
        // Earlier releases read only the correction, so a caller may use the other names for values of its own.
        fields.retain(|name, value| name == "correction" || is_valid_field(name, value));
    }
    if fields.is_empty() && !["", "{}"].contains(&text.trim()) {
        tracing::warn!("ignoring the body of /folklore/end: {SHAPE}");
    }
    let mut grade = Grade::from_fields(fields).map_err(|error| ApiError::bad_request(format!("{SHAPE} ({error})")))?;
    if let Some(outcome) = outcome {
        grade = grade.with_outcome(outcome)?;
    }
    Ok(grade.checked()?)
}

fn is_valid_field(name: &str, value: &Value) -> bool {
    let mut fields = Map::new();
    fields.insert(name.to_owned(), value.clone());
    Grade::from_fields(fields).is_ok()
}

/// Whether a body that is not JSON was meant to hold one of these fields, for example as a form.
fn mentions_field(text: &str, names: &[&str]) -> bool {
    let spellings = |key| [format!("\"{key}\""), format!("'{key}'"), format!("{key}="), format!("{key}:")];
    names.iter().flat_map(spellings).any(|key| text.contains(&key))
}

pub(crate) fn decompress(headers: &HeaderMap, bytes: &Bytes) -> Result<Bytes, Unread> {
    decompress::decompress(headers, bytes, MAX_READ_BYTES).map_err(|error| match error {
        DecompressError::TooLong => Unread::TooLong,
        DecompressError::Unsupported | DecompressError::Damaged(_) => Unread::Encoding,
    })
}

pub(crate) fn check_values(json: &[u8]) -> Result<(), Unread> {
    if count_values(json) > MAX_VALUES { Err(Unread::TooLong) } else { Ok(()) }
}

/// Counts the values of a JSON text without parsing it.
///
/// A string that starts like JSON counts with its contents, because the arguments and results of calls are parsed too.
pub(crate) fn count_values(json: &[u8]) -> usize {
    let count = |bytes: &[u8]| bytes.iter().filter(|byte| matches!(byte, b'{' | b'[' | b',')).count();
    let is_escaped = |at: usize| json[..at].iter().rev().take_while(|byte| **byte == b'\\').count() % 2 == 1;
    let mut quotes = memchr::memchr_iter(b'"', json).filter(|at| !is_escaped(*at));
    let mut values = 0;
    let mut counted = 0;
    while let Some(opening) = quotes.next() {
        let closing = quotes.next().unwrap_or(json.len());
        if !matches!(json[opening + 1..closing].trim_ascii_start().first(), Some(b'{' | b'[')) {
            values += count(&json[counted..opening]);
            counted = closing;
        }
    }
    values + count(&json[counted..])
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn many_small_values_are_refused_and_a_long_text_is_not() {
        let many = json!(vec![1; MAX_VALUES + 1]);
        let check = |content| check_values(json!({"messages": [{"content": content}]}).to_string().as_bytes());
        assert_eq!(check(json!(many.to_string())), Err(Unread::TooLong));
        assert_eq!(check(json!(format!("He said \"{many}\""))), Ok(()));
        assert_eq!(check(many), Err(Unread::TooLong));
    }
}
