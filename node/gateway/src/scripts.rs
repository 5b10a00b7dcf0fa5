//! `POST /folklore/script`: passes a script's request to the daemon. Its results are not redacted, so it is never queued
//! or logged, and its calls have effects, so it is never repeated.

use axum::{
    Json,
    body::Body,
    response::{IntoResponse, Response},
};
use folklore_api::{ApiError, MAX_SCRIPT_BODY_BYTES, ScriptRequest};
use folklore_scope::Environment;

use super::{error::GatewayError, labels::Labels, recorder::Recorder};

pub(crate) async fn run(recorder: &Recorder, labels: &Labels, body: Body) -> Result<Response, GatewayError> {
    let bytes = axum::body::to_bytes(body, MAX_SCRIPT_BODY_BYTES).await.map_err(|_| {
        ApiError::bad_request(format!("the body is incomplete, or has more than {MAX_SCRIPT_BODY_BYTES} bytes"))
    })?;
    let mut request: ScriptRequest = serde_json::from_slice(&bytes)
        .map_err(|error| ApiError::bad_request(format!("the body is no request about a script: {error}")))?;
    request.bank.clone_from(&recorder.settings.bank);
    let environment = labels.environment.as_deref().map(Environment::named).unwrap_or_default();
    Ok(Json(recorder.relay.run_script(&request, environment).await?).into_response())
}
