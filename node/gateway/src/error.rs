//! The gateway's own errors, in a shape that the clients of all its APIs display.

use axum::{
    Json,
    http::{HeaderValue, StatusCode, header},
    response::{IntoResponse, Response},
};
use folklore_api::ApiError;
use serde_json::json;

/// For both the response and the log, because clients show only the status of a failed handshake.
pub(crate) const NO_WEBSOCKETS: &str = "WebSockets are not proxied: use HTTP. OpenAI's libraries do not switch by \
    themselves: call responses.create() instead of responses.connect(), or set use_responses_websocket=False in the \
    Agents SDK. A realtime client must connect to its provider directly";

#[derive(Debug, thiserror::Error)]
pub(crate) enum GatewayError {
    #[error("no token: put one from 'folklore token create' into the base URL (/token/TOKEN/v1) or Folklore-Token")]
    NoToken,
    #[error("the token is unknown or revoked, or may not write to the gateway's bank")]
    InvalidToken,
    #[error("the token cannot be checked, because the daemon does not answer: try again later")]
    TokenUnchecked,
    #[error("the {0} header must be {1}")]
    Header(&'static str, &'static str),
    #[error("name the run in the Folklore-Run header")]
    NoRun,
    #[error("{0}")]
    Api(#[from] ApiError),
    #[error("no request had the run '{0}', here or at any site that could be asked, or the run has expired")]
    UnknownRun(String),
    #[error("the daemon has not stored the end of the run: see the gateway's log, and try again")]
    NotRecorded,
    #[error("the daemon cannot store the run ({0}): try again once that is mended")]
    NotStored(String),
    #[error(
        "the gateway's own routes are POST /folklore/end and /script, and GET /folklore/health, /ready and /metrics"
    )]
    UnknownRoute,
    #[error("the path is outside the upstream's base URL")]
    Path,
    #[error("the request's body is incomplete")]
    IncompleteBody,
    #[error("the upstream's response is incomplete")]
    IncompleteResponse,
    #[error(
        "an AWS signature covers the host and the body, so it is not valid behind a gateway: use a Bedrock API key \
         (AWS_BEARER_TOKEN_BEDROCK), or send unsigned requests and make --upstream a proxy that signs them. The \
         upstream said: {1}"
    )]
    Signed(StatusCode, String),
    #[error("{NO_WEBSOCKETS}")]
    Websocket,
    #[error(
        "the upstream refused the conversation, perhaps because it lacks text that only the daemon has kept, and the \
         daemon does not answer: try again later"
    )]
    AdditionsUnknown,
    #[error("no response from the upstream {0}: {1}")]
    Upstream(String, String),
}

impl IntoResponse for GatewayError {
    fn into_response(self) -> Response {
        let status = match self {
            Self::NoToken | Self::InvalidToken => StatusCode::UNAUTHORIZED,
            Self::Websocket => StatusCode::UPGRADE_REQUIRED,
            Self::TokenUnchecked | Self::NotRecorded | Self::NotStored(_) | Self::AdditionsUnknown => {
                StatusCode::SERVICE_UNAVAILABLE
            }
            Self::Header(..) | Self::NoRun | Self::Path | Self::IncompleteBody => StatusCode::BAD_REQUEST,
            Self::UnknownRun(_) | Self::UnknownRoute => StatusCode::NOT_FOUND,
            Self::Upstream(..) | Self::IncompleteResponse => StatusCode::BAD_GATEWAY,
            Self::Api(ref error) => StatusCode::from_u16(error.code.http_status()).unwrap_or(StatusCode::BAD_GATEWAY),
            Self::Signed(status, _) => status,
        };
        let message = format!("folklore gateway: {self}");
        let error = json!({"type": "gateway_error", "message": message});
        // Amazon's clients look for the message at the top.
        let mut response = (status, Json(json!({"type": "error", "error": error, "message": message}))).into_response();
        if status == StatusCode::SERVICE_UNAVAILABLE {
            response.headers_mut().insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
        }
        response
    }
}

/// The daemon did not answer in time.
pub(crate) struct NoAnswer;
