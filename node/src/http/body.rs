//! Size-limited JSON request bodies and JSON responses.

use std::time::Duration;

use axum::{
    body::{Body, Bytes},
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use futures::StreamExt;
use serde::{Serialize, de::DeserializeOwned};
use tokio::time;

use crate::{
    api::{Answer, ApiError, ErrorBody},
    json::{self, strip_bom},
};

/// Bytes of an oversized body to drain, so that the client receives the error instead of a connection reset.
const MAX_DRAINED_BYTES: usize = 4 * 1024 * 1024;
/// Timeout for receiving a request body.
const BODY_DEADLINE: Duration = Duration::from_secs(30);

/// A request rejected before it reached its handler.
pub(super) struct Refusal(StatusCode, ApiError);

impl From<Refusal> for Response {
    fn from(Refusal(status, error): Refusal) -> Self {
        reply_error(status, &error)
    }
}

/// Reads a body of at most `limit` bytes as JSON; an empty one is `{}`.
pub(super) async fn read_json<Q: DeserializeOwned>(body: Body, limit: usize) -> Result<Q, Refusal> {
    let bytes = time::timeout(BODY_DEADLINE, read(body, limit)).await.unwrap_or_else(|_| {
        Err(Refusal(StatusCode::REQUEST_TIMEOUT, ApiError::bad_request("timed out reading the request body")))
    })?;
    let json = strip_bom(&bytes).trim_ascii();
    let json: &[u8] = if json.is_empty() { b"{}" } else { json };
    let unreadable =
        |why: String| Refusal(StatusCode::BAD_REQUEST, ApiError::bad_request(format!("invalid request: {why}")));
    // serde would also accept an array of field values, which would make field order part of the API.
    if !json.starts_with(b"{") {
        return Err(unreadable("it is not a JSON object".into()));
    }
    json::read(json).map_err(|error| unreadable(error.to_string()))
}

async fn read(body: Body, limit: usize) -> Result<Vec<u8>, Refusal> {
    let (mut kept, mut total) = (Vec::new(), 0usize);
    let mut chunks = body.into_data_stream();
    while let Some(chunk) = chunks.next().await {
        let chunk: Bytes = chunk.map_err(|error| {
            Refusal(StatusCode::BAD_REQUEST, ApiError::bad_request(format!("cannot read the request body: {error}")))
        })?;
        total = total.saturating_add(chunk.len());
        if total <= limit {
            kept.extend_from_slice(&chunk);
        } else if total - limit > MAX_DRAINED_BYTES {
            break;
        }
    }
    if total > limit {
        let message = format!("the request is longer than {limit} bytes, the limit: make it shorter");
        return Err(Refusal(StatusCode::PAYLOAD_TOO_LARGE, ApiError::bad_request(message)));
    }
    Ok(kept)
}

/// Converts a handler's result to a response.
pub(super) fn reply<R: Serialize>(answer: Answer<R>) -> Response {
    match answer {
        Ok(response) => json(StatusCode::OK, &response),
        Err(error) => {
            let status = StatusCode::from_u16(error.code.http_status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
            reply_error(status, &error)
        }
    }
}

/// An error response with an explicit status.
pub(super) fn reply_error(status: StatusCode, error: &ApiError) -> Response {
    json(status, &ErrorBody { error: error.clone() })
}

fn json<T: Serialize>(status: StatusCode, value: &T) -> Response {
    match serde_json::to_vec(value) {
        Ok(bytes) => with_type(status, "application/json", Body::from(bytes)),
        Err(error) => {
            tracing::error!(%error, "cannot serialise a response as JSON");
            with_type(StatusCode::INTERNAL_SERVER_ERROR, "text/plain", Body::from("cannot serialise the response"))
        }
    }
}

/// Builds a response with caching and content sniffing disabled.
pub(super) fn with_type(status: StatusCode, content_type: &'static str, body: Body) -> Response {
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static(content_type)),
        (header::CACHE_CONTROL, HeaderValue::from_static("no-store")),
        (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
    ];
    (status, headers, body).into_response()
}
