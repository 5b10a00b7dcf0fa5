//! Logs the errors of the OTLP routes, and gives them the body that the protocol specifies.
//!
//! This is a layer around the guard, so that it also covers a wrong token, host or method.

use std::collections::BTreeMap;

use axum::{
    extract::Request,
    http::{HeaderValue, StatusCode, header},
    middleware::Next,
    response::Response,
};
use folklore_api::ApiError;
use folklore_formats::otlp::{Encoding, protobuf_status};
use folklore_listener::is_power_of_ten;
use folklore_privacy::redact_name;
use parking_lot::Mutex;
use serde_json::json;

use super::otlp::{LOGS_PATH, PROTOBUF, TRACES_PATH, encoding};

/// Counted by status, so that many errors of one kind do not hide the first of another.
static FAILURES: Mutex<BTreeMap<StatusCode, u64>> = Mutex::new(BTreeMap::new());

/// Answers with a `google.rpc.Status` in the request's encoding. In JSON, the API's `error` stays beside its fields.
pub(super) async fn translate(request: Request, next: Next) -> Response {
    if !matches!(request.uri().path(), TRACES_PATH | LOGS_PATH) {
        return next.run(request).await;
    }
    let encoding = encoding(request.headers()).unwrap_or(Encoding::Json);
    let mut response = next.run(request).await;
    let Some(error) = response.extensions_mut().remove::<ApiError>() else { return response };
    warn(response.status(), &error);

    let code = rpc_code(response.status()) as i32;
    let body = match encoding {
        Encoding::Json => json!({"code": code, "message": error.message, "error": error}).to_string().into_bytes(),
        Encoding::Protobuf => {
            response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(PROTOBUF));
            protobuf_status(code, &error.message)
        }
    };
    response.headers_mut().insert(header::CONTENT_LENGTH, HeaderValue::from(body.len()));
    *response.body_mut() = body.into();
    response
}

/// Exporters work in the background, so their own errors are easily missed.
fn warn(status: StatusCode, error: &ApiError) {
    let count = *FAILURES.lock().entry(status).and_modify(|count| *count += 1).or_insert(1);
    if !is_power_of_ten(count) {
        return;
    }
    // A decoder's message may quote the request.
    let mut reason = error.message.clone();
    redact_name(&mut reason);
    let effect = if status == StatusCode::SERVICE_UNAVAILABLE { "may send it again" } else { "will drop it" };
    let status = status.as_u16();
    tracing::warn!(reason, "refused an OTLP batch with {status} ({count} so far), and its exporter {effect}");
}

/// The values of `google.rpc.Code` that are used here.
enum RpcCode {
    InvalidArgument = 3,
    DeadlineExceeded = 4,
    NotFound = 5,
    PermissionDenied = 7,
    ResourceExhausted = 8,
    Unimplemented = 12,
    Internal = 13,
    Unavailable = 14,
    Unauthenticated = 16,
}

fn rpc_code(status: StatusCode) -> RpcCode {
    match status {
        StatusCode::BAD_REQUEST => RpcCode::InvalidArgument,
        StatusCode::UNAUTHORIZED => RpcCode::Unauthenticated,
        StatusCode::FORBIDDEN => RpcCode::PermissionDenied,
        StatusCode::NOT_FOUND => RpcCode::NotFound,
        StatusCode::METHOD_NOT_ALLOWED => RpcCode::Unimplemented,
        StatusCode::REQUEST_TIMEOUT => RpcCode::DeadlineExceeded,
        StatusCode::PAYLOAD_TOO_LARGE => RpcCode::ResourceExhausted,
        StatusCode::SERVICE_UNAVAILABLE => RpcCode::Unavailable,
        _ => RpcCode::Internal,
    }
}
