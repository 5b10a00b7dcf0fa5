//! The streamable HTTP transport. It has no sessions, so every request is authorised on its own.

use std::sync::Arc;

use axum::{
    Extension, Router,
    extract::{Query, Request},
    response::{IntoResponse, Response},
    routing::any,
};
use rmcp::transport::streamable_http_server::{
    StreamableHttpServerConfig, StreamableHttpService, session::never::NeverSessionManager,
};
use serde::Deserialize;

use super::Server;
use crate::api::MemoryApi;

// A misspelt parameter must not send lessons to the default bank.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Options {
    bank: Option<String>,
}

/// The `/mcp` route. A middleware must check Host, Origin and token, and add the caller's `M` to the request.
pub(crate) fn router<M: MemoryApi>() -> Router {
    Router::new().route("/mcp", any(handle::<M>))
}

async fn handle<M: MemoryApi>(
    Extension(memory): Extension<M>,
    Query(Options { bank }): Query<Options>,
    request: Request,
) -> Response {
    let config = StreamableHttpServerConfig::default()
        .with_legacy_session_mode(false)
        .with_json_response(true)
        .disable_allowed_hosts();
    let server = move || Ok(Server::new(memory.clone(), bank.clone()));
    let service = StreamableHttpService::new(server, Arc::new(NeverSessionManager::default()), config);
    service.handle(request).await.into_response()
}
