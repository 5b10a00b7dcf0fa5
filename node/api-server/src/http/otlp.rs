//! The routes of OTLP over HTTP, at the paths that exporters append to their endpoint.

use axum::{
    body::Bytes,
    http::{HeaderMap, StatusCode, header},
};
use folklore_api::{ApiError, ApiResult, DEFAULT_PROJECT};
use folklore_banks::short_bank_id;
use folklore_config::HookSettings;
use folklore_events::Origin;
use folklore_formats::otlp::{self, Encoding, Export, Signal};
use folklore_listener::{
    DecompressError, HttpReply, LimitedBody, RequestError, decompress::decompress, reply_error, with_type,
};
use folklore_privacy::{GATEWAY_AGENT, redact_name};
use futures::FutureExt;
use tokio::sync::{Semaphore, SemaphorePermit};

use super::{
    MAX_BODY_BYTES, budget,
    environments::{self, Treatment},
    operation::{Call, Content, Route, streamed},
};
use crate::access::{Action::RecordRuns, Authorized};

pub(super) const TRACES_PATH: &str = "/v1/traces";
pub(super) const LOGS_PATH: &str = "/v1/logs";
pub(super) const PROTOBUF: &str = "application/x-protobuf";
const JSON: &str = "application/json";
/// The most that a request takes of the [`budget`]. That leaves room for other routes, but not for a second such request.
const MAX_RESERVED_BYTES: usize = 32 * 1024 * 1024;
const PROJECT_HEADER: &str = "Folklore-Project";
const MAX_PROJECT_BYTES: usize = 200;
const PASS_MARK_HEADER: &str = "Folklore-Pass-Mark";

/// A small request can expand to `hooks.otlp_request_bytes`, so only this many are decoded at once.
static DECODING: Semaphore = Semaphore::const_new(2);

pub(super) fn routes() -> Vec<Route> {
    let message = Content { media_type: JSON, schema: |_| schemars::json_schema!({"type": "object"}) };
    let spans = "Learn from OpenTelemetry spans: OTLP in JSON or protobuf";
    let logs = "Learn from OpenTelemetry log records: OTLP in JSON or protobuf";
    let routes = [
        streamed(TRACES_PATH, RecordRuns, spans, message, |s, call| receive(s, call, Signal::Traces).boxed()),
        streamed(LOGS_PATH, RecordRuns, logs, message, |s, call| receive(s, call, Signal::Logs).boxed()),
    ];
    let project = "The project that the lessons belong to. The default is `gateway`.";
    let pass_mark = "The lowest score that is a success, for evaluations whose label does not say.";
    let default_limit = HookSettings::default().otlp_request_bytes as usize;
    let routes = routes.map(|route| route.request(message).body_limit(default_limit));
    let routes = routes.map(|route| route.header(PROJECT_HEADER, project).environments(Treatment::Within));
    routes.map(|route| route.header(PASS_MARK_HEADER, pass_mark)).into()
}

async fn receive(s: Authorized, call: Call, signal: Signal) -> HttpReply {
    match store_export(s, call, signal).await {
        Err(RequestError::TooLarge(limit)) => Ok(reply_error(StatusCode::PAYLOAD_TOO_LARGE, &too_large(limit, signal))),
        reply => reply,
    }
}

fn too_large(limit: usize, signal: Signal) -> ApiError {
    let batch_size = match signal {
        Signal::Traces => "OTEL_BSP_MAX_EXPORT_BATCH_SIZE",
        Signal::Logs => "OTEL_BLRP_MAX_EXPORT_BATCH_SIZE",
    };
    ApiError::bad_request(format!(
        "the request is longer than {limit} bytes: lower the exporter's {batch_size}, or raise hooks.otlp_request_bytes"
    ))
}

async fn store_export(s: Authorized, Call { headers, mut body, calls }: Call, signal: Signal) -> HttpReply {
    let limit = s.conversations.settings.otlp_request_bytes as usize;
    body.set_limit(limit);
    let encoding = encoding(&headers)?;
    let project = project(&headers)?;
    let pass_mark = pass_mark(&headers)?;
    let (body, room) = read(body).await?;
    let turn = DECODING.acquire().await;
    let store = move |s: &Authorized| -> Result<Vec<u8>, RequestError> {
        let _held = (room, turn);
        s.recheck()?;
        let origin = origin(s, project)?;
        let body = decompress(&headers, &body, limit).map_err(|error| match error {
            DecompressError::TooLong => RequestError::TooLarge(limit),
            other => ApiError::bad_request(other.to_string()).into(),
        })?;
        let mut export =
            Export::decode(&body, encoding, signal).map_err(|error| ApiError::bad_request(error.to_string()))?;
        // Without the header, each trace names its own.
        if environments::in_header(&headers).is_some() {
            for (trace, _) in export.traces.values_mut() {
                trace.environment = Some(s.environment().to_string());
            }
        }
        s.grades().receive_evaluations(&mut export, pass_mark)?;
        s.conversations.telemetry.receive_traces(&origin, &mut export)?;
        Ok(otlp::response(&export, encoding, signal))
    };
    let response = calls.run(async move { s.blocking(move |s| Ok(store(s))).await }.boxed()).await??;
    Ok(with_type(StatusCode::OK, if encoding == Encoding::Json { JSON } else { PROTOBUF }, response.into()))
}

/// Reserves memory only once the body has proved large, because JavaScript's exporter never declares its length.
async fn read(mut body: LimitedBody) -> Result<(Bytes, Option<SemaphorePermit<'static>>), RequestError> {
    let mut bytes = Vec::new();
    let mut room = None;
    while let Some(chunk) = body.chunk().await? {
        bytes.extend_from_slice(&chunk);
        if room.is_none() && bytes.len() > MAX_BODY_BYTES {
            room = budget::reserve_request(body.max_bytes()?.min(MAX_RESERVED_BYTES)).await?;
        }
    }
    Ok((bytes.into(), room))
}

pub(super) fn encoding(headers: &HeaderMap) -> ApiResult<Encoding> {
    let value = headers.get(header::CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    match value.split(';').next().unwrap_or_default().trim().to_ascii_lowercase().as_str() {
        PROTOBUF => Ok(Encoding::Protobuf),
        JSON => Ok(Encoding::Json),
        _ => Err(ApiError::bad_request(format!(
            "the Content-Type must be {PROTOBUF} or {JSON}; gRPC is not served, so set \
             OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf"
        ))),
    }
}

fn project(headers: &HeaderMap) -> ApiResult<String> {
    match headers.get(PROJECT_HEADER).filter(|value| !value.is_empty()) {
        None => Ok(DEFAULT_PROJECT.into()),
        Some(value) if value.len() <= MAX_PROJECT_BYTES => Ok(String::from_utf8_lossy(value.as_bytes()).into_owned()),
        Some(_) => Err(ApiError::bad_request(format!("{PROJECT_HEADER} may have at most {MAX_PROJECT_BYTES} bytes"))),
    }
}

fn pass_mark(headers: &HeaderMap) -> ApiResult<Option<f64>> {
    let Some(value) = headers.get(PASS_MARK_HEADER).filter(|value| !value.is_empty()) else { return Ok(None) };
    match value.to_str().ok().and_then(|text| text.parse::<f64>().ok()) {
        Some(number) if number.is_finite() => Ok(Some(number)),
        _ => Err(ApiError::bad_request(format!("{PASS_MARK_HEADER} must be a number"))),
    }
}

/// Traces go to the caller's default bank. They count as a gateway's conversations, which may hold customers' data.
fn origin(s: &Authorized, mut project: String) -> ApiResult<Origin> {
    redact_name(&mut project);
    let origin = s.banks.resolve(None).and_then(|bank| {
        if bank.is_public() {
            let remedy = "send telemetry with a token from 'folklore token create NAME --bank PRIVATE_BANK'";
            return Err(ApiError::refused(format!("bank '{}' is public: {remedy}", bank.name)));
        }
        s.ingest.check_may_write(&bank.id)?;
        Ok(Origin {
            agent: GATEWAY_AGENT.into(),
            project,
            bank: Some(short_bank_id(&bank.id)),
            confined: s.banks.view.bank.is_some(),
            unattended: true,
            ..Origin::default()
        })
    });
    origin.or_else(|error| s.substitutions().apply(Err(error)))
}
