//! Receives a request's body, decompresses it, and checks its size.

use axum::{
    body::{Body, Bytes},
    http::HeaderMap,
};
use folklore_protocol::Outcome;
use futures::{StreamExt, stream};
use serde_json::{Map, Value};

use super::{error::GatewayError, traffic::Unread};
use crate::{
    api::{ApiError, Grade},
    interfaces::decompress::{self, DecompressError},
};

/// A longer request is not read, whether it has this length before or after decompression.
const MAX_READ_BYTES: usize = 32 * 1024 * 1024;
/// Nor is a request with more JSON values, each of which takes up to a kilobyte once it is parsed.
const MAX_VALUES: usize = 250_000;

pub(super) enum Received {
    Whole(Bytes),
    /// A stream of the same bytes.
    TooLong(Body),
}

pub(super) async fn receive(body: Body) -> Result<Received, GatewayError> {
    let mut chunks = body.into_data_stream();
    let mut bytes = Vec::new();
    while let Some(chunk) = chunks.next().await {
        bytes.extend_from_slice(&chunk.map_err(|_| GatewayError::IncompleteBody)?);
        if bytes.len() > MAX_READ_BYTES {
            return Ok(Received::TooLong(Body::from_stream(stream::iter([Ok(Bytes::from(bytes))]).chain(chunks))));
        }
    }
    Ok(Received::Whole(bytes.into()))
}

/// The grade in a request to `POST /folklore/end`, whose header may have an `outcome`. The rest of the body is ignored.
pub(super) async fn grade(body: Body, outcome: Option<Outcome>) -> Result<Grade, GatewayError> {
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

pub(super) fn decompress(headers: &HeaderMap, bytes: &Bytes) -> Result<Bytes, Unread> {
    decompress::decompress(headers, bytes, MAX_READ_BYTES).map_err(|error| match error {
        DecompressError::TooLong => Unread::TooLong,
        DecompressError::Unsupported | DecompressError::Damaged(_) => Unread::Encoding,
    })
}

/// Counts the values of a JSON text without parsing it.
///
/// A string that starts like JSON counts with its contents, because the arguments and results of calls are parsed too.
pub(super) fn check_values(json: &[u8]) -> Result<(), Unread> {
    let mut values = 0;
    let mut is_in_string = false;
    let mut is_text = false;
    let mut bytes = json.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => {
                bytes.next();
            }
            b'"' => {
                is_in_string = !is_in_string;
                is_text = is_in_string && !matches!(bytes.as_slice().trim_ascii_start().first(), Some(b'{' | b'['));
            }
            b'{' | b'[' | b',' if !is_text => values += 1,
            _ => {}
        }
    }
    if values > MAX_VALUES { Err(Unread::TooLong) } else { Ok(()) }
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
