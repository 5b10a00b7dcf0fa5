//! The streamable HTTP transport. It has no sessions, so every request is authorised on its own.

use std::sync::Arc;

use axum::{
    Extension, Router,
    extract::{Query, Request},
    response::{IntoResponse, Response},
    routing::any,
};
use folklore_api::{ApiError, ApiResult};
use folklore_scope::Environment;
use rmcp::transport::streamable_http_server::{
    StreamableHttpServerConfig, StreamableHttpService, session::never::NeverSessionManager,
};
use serde::Deserialize;

use super::{McpBackend, McpServer, Operation};
use crate::{access::Caller, http};

/// The caller of one MCP request.
#[derive(Clone)]
struct McpCaller {
    caller: Caller,
    environment: Option<Environment>,
}

/// A tool has exactly the rights of the routes that it calls.
impl McpBackend for McpCaller {
    async fn execute<Q: Operation>(&self, request: Q) -> ApiResult<Q::Response> {
        let failed = |error| ApiError::failed(format!("cannot convert the JSON of {}: {error}", Q::PATH));
        let body = serde_json::to_vec(&request).map_err(failed)?;
        serde_json::from_str(&http::call(self.caller.clone(), self.environment, Q::PATH, body).await?).map_err(failed)
    }
}

// A misspelt parameter must not send lessons to the default bank.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Options {
    bank: Option<String>,
    environment: Option<String>,
}

/// The `/mcp` route. A middleware must check Host, Origin and token, and add the [`Caller`] to the request.
pub fn router() -> Router {
    Router::new().route("/mcp", any(handle))
}

async fn handle(
    Extension(caller): Extension<Caller>,
    Query(Options { bank, environment }): Query<Options>,
    request: Request,
) -> Response {
    let config = StreamableHttpServerConfig::default()
        .with_legacy_session_mode(false)
        .with_json_response(true)
        .disable_allowed_hosts();
    let environment =
        environment.as_deref().map(Environment::named).or_else(|| http::environment_in(request.headers()));
    let caller = McpCaller { caller, environment };
    let server = move || Ok(McpServer::new(caller.clone(), bank.clone()));
    let service = StreamableHttpService::new(server, Arc::new(NeverSessionManager::default()), config);
    service.handle(request).await.into_response()
}
