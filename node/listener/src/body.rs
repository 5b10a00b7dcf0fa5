//! Request bodies with size and time limits, and JSON responses.

use std::time::Duration;

use axum::{
    body::{Body, BodyDataStream, Bytes, HttpBody},
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use folklore_api::{ApiError, ApiResult, ErrorBody};
use folklore_formats::json::strip_bom;
use futures::StreamExt;
use serde::{Serialize, de::DeserializeOwned};
use tokio::time::{self, Instant};

const MIN_BYTES_PER_SECOND: u32 = 8 * 1024;
/// How far a client may fall behind the minimum rate. This is also the longest pause.
const MAX_LAG: Duration = Duration::from_secs(5);
const DISCARD_TIMEOUT: Duration = Duration::from_secs(2);

/// A handler's response, or the error with which the request is rejected.
pub type HttpReply = Result<Response, RequestError>;

#[derive(Debug, thiserror::Error)]
pub enum RequestError {
    #[error(transparent)]
    Api(#[from] ApiError),
    #[error("the request is longer than {0} bytes, the limit: make it shorter")]
    TooLarge(usize),
    #[error("timed out reading the request body: send at least {MIN_BYTES_PER_SECOND} bytes per second")]
    TooSlow,
    #[error("cannot read the request body: {0}")]
    Broken(#[from] axum::Error),
}

impl From<RequestError> for Response {
    fn from(error: RequestError) -> Self {
        let status = match error {
            RequestError::Api(error) => return error_response(error),
            RequestError::TooLarge(_) => StatusCode::PAYLOAD_TOO_LARGE,
            RequestError::TooSlow => StatusCode::REQUEST_TIMEOUT,
            RequestError::Broken(_) => StatusCode::BAD_REQUEST,
        };
        reply_error(status, &ApiError::bad_request(error.to_string()))
    }
}

/// A request body. Dropping it [discards](discard) the rest.
pub struct LimitedBody {
    chunks: Option<BodyDataStream>,
    limit: usize,
    /// `Content-Length`, or 0.
    declared: u64,
    is_declared: bool,
    received: usize,
    /// How long to wait for the next chunk.
    patience: Duration,
}

impl LimitedBody {
    pub fn new(body: Body, limit: usize) -> Self {
        let declared = body.size_hint().lower();
        let is_declared = body.size_hint().exact().is_some();
        let chunks = (!body.is_end_stream()).then(|| body.into_data_stream());
        Self { chunks, limit, declared, is_declared, received: 0, patience: MAX_LAG }
    }

    /// Replaces the route's limit, for a route that has a setting for it.
    pub fn set_limit(&mut self, limit: usize) {
        self.limit = limit;
    }

    /// The most that reading the body can yield.
    pub fn max_bytes(&self) -> Result<usize, RequestError> {
        self.check_size()?;
        Ok(if self.is_declared { self.declared as usize } else { self.limit })
    }

    pub async fn chunk(&mut self) -> Result<Option<Bytes>, RequestError> {
        self.check_size()?;
        let (Some(mut chunks), began) = (self.chunks.take(), Instant::now()) else { return Ok(None) };
        let next = time::timeout(self.patience, chunks.next()).await.map_err(|_| RequestError::TooSlow)?;
        let Some(chunk) = next.transpose()? else { return Ok(None) };
        let earned = Duration::from_secs(chunk.len() as u64) / MIN_BYTES_PER_SECOND;
        self.patience = MAX_LAG.min(self.patience.saturating_sub(began.elapsed()) + earned);
        self.received += chunk.len();
        self.chunks = Some(chunks);
        self.check_size().map(|()| Some(chunk))
    }

    pub async fn read_all(mut self) -> Result<Vec<u8>, RequestError> {
        let mut bytes = Vec::new();
        while let Some(chunk) = self.chunk().await? {
            bytes.extend_from_slice(&chunk);
        }
        Ok(bytes)
    }

    fn check_size(&self) -> Result<(), RequestError> {
        let fits = self.declared <= self.limit as u64 && self.received <= self.limit;
        if fits { Ok(()) } else { Err(RequestError::TooLarge(self.limit)) }
    }
}

impl Drop for LimitedBody {
    fn drop(&mut self) {
        if let Some(chunks) = self.chunks.take() {
            discard(chunks);
        }
    }
}

/// Briefly reads a refused body in the background, so that its sender gets the error instead of a connection reset.
pub fn discard(mut chunks: BodyDataStream) {
    let drain = async move { while let Some(Ok(_)) = chunks.next().await {} };
    tokio::spawn(async { time::timeout(DISCARD_TIMEOUT, drain).await });
}

/// Parses a JSON request. An empty body is `{}`.
pub fn parse_json<Q: DeserializeOwned>(bytes: &[u8]) -> ApiResult<Q> {
    folklore_formats::json::read(json_object(bytes)?)
        .map_err(|error| ApiError::bad_request(format!("invalid request: {error}")))
}

/// serde would also accept an array of field values, which would make field order part of the API.
fn json_object(bytes: &[u8]) -> ApiResult<&[u8]> {
    match strip_bom(bytes).trim_ascii() {
        [] => Ok(b"{}"),
        object @ [b'{', ..] => Ok(object),
        _ => Err(ApiError::bad_request("invalid request: it is not a JSON object")),
    }
}

pub fn to_json<R: Serialize>(response: &R) -> ApiResult<String> {
    serde_json::to_string(response).map_err(|error| ApiError::failed(format!("cannot serialise the response: {error}")))
}

/// A successful response with this JSON text.
pub fn json_response(text: impl Into<Body>) -> Response {
    with_type(StatusCode::OK, "application/json", text.into())
}

/// A successful JSON response.
pub fn reply<R: Serialize>(response: &R) -> Response {
    json(StatusCode::OK, response)
}

/// An error response with the status of the error's code.
pub fn error_response(error: ApiError) -> Response {
    reply_error(StatusCode::from_u16(error.code.http_status()).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR), &error)
}

/// An error response with an explicit status. Outer layers find the error in its extensions.
pub fn reply_error(status: StatusCode, error: &ApiError) -> Response {
    let mut response = json(status, &ErrorBody { error: error.clone() });
    response.extensions_mut().insert(error.clone());
    response
}

fn json<T: Serialize>(status: StatusCode, value: &T) -> Response {
    match to_json(value) {
        Ok(text) => with_type(status, "application/json", Body::from(text)),
        Err(error) => with_type(StatusCode::INTERNAL_SERVER_ERROR, "text/plain", Body::from(error.message)),
    }
}

/// Builds a response with caching and content sniffing disabled.
pub fn with_type(status: StatusCode, content_type: &'static str, body: Body) -> Response {
    let headers = [
        (header::CONTENT_TYPE, HeaderValue::from_static(content_type)),
        (header::CACHE_CONTROL, HeaderValue::from_static("no-store")),
        (header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff")),
    ];
    (status, headers, body).into_response()
}
