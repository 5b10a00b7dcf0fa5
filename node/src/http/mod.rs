//! The HTTP API: JSON over loopback, authenticated by a bearer token.
//!
//! `POST /v1/<operation>` takes a JSON request (an empty body means `{}`) and returns a JSON response. Operations
//! without parameters, such as `status`, `peers`, `banks` and `jobs`, use `GET`. `import` streams one JSON event per
//! line. Errors are `{"error":{"code":…,"message":…}}` with the matching HTTP status. `GET /metrics` serves Prometheus
//! metrics. `GET /healthz` is a liveness probe and needs no token.
//!
//! Each call runs in its own task, so a client disconnect cannot interrupt a write.

mod body;
mod connections;
#[cfg(test)]
pub(crate) mod double;
mod guard;
mod hooks;
mod import;
#[cfg(test)]
mod tests;
mod token;

use std::{future::Future, io, net::SocketAddr, sync::Arc, time::Duration};

use axum::{
    Router,
    body::Body,
    extract::State,
    http::StatusCode,
    middleware,
    routing::{MethodRouter, get, post},
};
use folklore_store::runs::log::MAX_STEP_BYTES;
use serde::{Serialize, de::DeserializeOwned};
use tokio::{net::TcpListener, sync::Semaphore, time};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

pub use token::Token;

use crate::api::{
    Answer, ApiError, AttemptsRequest, BankCreateRequest, BankInviteRequest, BankJoinRequest, BeginRequest,
    BlockRequest, DoctorRequest, DropRunRequest, EndRequest, ForgetRequest, InduceAnswerRequest, InduceRequest,
    JobRequest, ListRequest, MAX_INDUCED_ANSWER_BYTES, MAX_RECALL_QUERY_BYTES, MemoryApi, RateRequest, RecallRequest,
    RefineRequest, ResumeRequest, ShowRequest, StepRequest, SupersedeRequest, SyncRequest, WithdrawRequest,
};
use crate::hooks::Hooks;
use body::{read_json, reply, reply_error, with_type};

/// Body limit of `teach`. Fits the largest lesson with every character escaped.
pub const MAX_TEACH_BYTES: usize = 64 * 1024;
/// Body limit of `step`. Fits [`MAX_STEP_BYTES`] with every character escaped.
pub const MAX_STEP_BODY_BYTES: usize = 6 * MAX_STEP_BYTES + 4 * 1024;
/// Body limit of `recall`. Fits the largest query, doubled by JSON escapes.
const MAX_RECALL_BODY_BYTES: usize = 2 * MAX_RECALL_QUERY_BYTES;
/// Default body limit. Fits an `import` with a few thousand paths.
pub const MAX_BODY_BYTES: usize = 256 * 1024;
/// Body limit of `induce/answer`, with room for JSON escapes.
pub const MAX_ANSWER_BODY_BYTES: usize = 2 * MAX_INDUCED_ANSWER_BYTES + MAX_BODY_BYTES;
/// Maximum number of concurrent calls. Further calls get status 503.
const MAX_CALLS: usize = 256;
/// How long shutdown waits for in-flight calls.
const STOP_GRACE: Duration = Duration::from_secs(10);

/// Failure to bind the HTTP listener.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// The address is not a loopback address. The token grants full control of the node, so the API is local only.
    #[error("the HTTP API listens on loopback only, not on {0}: use 127.0.0.1:PORT")]
    NotLoopback(SocketAddr),
    /// The operating system could not bind the address.
    #[error("cannot listen on {address}: {source}")]
    Io {
        /// The requested address.
        address: SocketAddr,
        /// The underlying error.
        source: io::Error,
    },
}

impl From<BindError> for ApiError {
    fn from(error: BindError) -> Self {
        match error {
            BindError::NotLoopback(_) => Self::bad_request(error.to_string()),
            BindError::Io { .. } => Self::failed(error.to_string()),
        }
    }
}

/// Binds the HTTP listener. Port 0 selects a free port.
pub async fn bind(address: SocketAddr) -> Result<TcpListener, BindError> {
    if !address.ip().is_loopback() {
        return Err(BindError::NotLoopback(address));
    }
    TcpListener::bind(address).await.map_err(|source| BindError::Io { address, source })
}

/// Serves requests until `stop` is cancelled, then gives in-flight calls a grace period to finish.
pub async fn serve<M: MemoryApi>(
    listener: TcpListener,
    memory: M,
    token: Token,
    stop: CancellationToken,
) -> io::Result<()> {
    serve_with(listener, memory, None, token, stop).await
}

/// As [`serve`], with the routes of the hook service.
pub(crate) async fn serve_with<M: MemoryApi>(
    listener: TcpListener,
    memory: M,
    hooks: Option<Arc<Hooks>>,
    token: Token,
    stop: CancellationToken,
) -> io::Result<()> {
    let app = Door {
        memory,
        token: Arc::new(token),
        port: listener.local_addr()?.port(),
        stop: stop.clone(),
        calls: TaskTracker::new(),
        slots: Arc::new(Semaphore::new(MAX_CALLS)),
    };
    let calls = app.calls.clone();
    connections::serve(listener, router(app, hooks), stop, connections::Limits::default()).await;
    calls.close();
    if time::timeout(STOP_GRACE, calls.wait()).await.is_err() {
        tracing::warn!(calls = calls.len(), "requests were still running when the HTTP server stopped");
    }
    Ok(())
}

/// State shared by all handlers.
#[derive(Clone)]
struct Door<M> {
    memory: M,
    token: Arc<Token>,
    port: u16,
    stop: CancellationToken,
    calls: TaskTracker,
    slots: Arc<Semaphore>,
}

impl<M: MemoryApi> Door<M> {
    /// Runs a call to completion even if the client disconnects. A panic becomes an error.
    async fn run<R, F>(&self, call: F) -> Answer<R>
    where
        R: Send + 'static,
        F: Future<Output = Answer<R>> + Send + 'static,
    {
        let slot = Arc::clone(&self.slots).try_acquire_owned().map_err(|_| {
            ApiError::unavailable(format!("{MAX_CALLS} requests are already in progress: try again later"))
        })?;
        let call = async move {
            let _slot = slot;
            call.await
        };
        self.calls.spawn(call).await.unwrap_or_else(|error| {
            tracing::error!(%error, "a request handler panicked or was cancelled");
            Err(ApiError::failed("internal error; see the daemon's log"))
        })
    }
}

fn router<M: MemoryApi>(door: Door<M>, hooks: Option<Arc<Hooks>>) -> Router {
    Router::new()
        .route("/healthz", get(healthz))
        .route("/metrics", get(metrics::<M>))
        .route("/v1/status", query(|m: M| async move { m.status().await }))
        .route("/v1/peers", query(|m: M| async move { m.peers().await }))
        .route("/v1/banks", query(|m: M| async move { m.bank_list().await }))
        .route(
            "/v1/teach",
            verb(MAX_TEACH_BYTES, |m: M, q: SupersedeRequest| async move { m.teach_superseding(q).await }),
        )
        .route(
            "/v1/recall",
            verb(MAX_RECALL_BODY_BYTES, |m: M, q: RecallRequest| async move { m.recall_detailed(q).await }),
        )
        .route("/v1/context", verb(MAX_RECALL_BODY_BYTES, |m: M, q| async move { m.context(q).await }))
        .route("/v1/begin", verb(MAX_BODY_BYTES, |m: M, q: BeginRequest| async move { m.begin(q).await }))
        .route("/v1/step", verb(MAX_STEP_BODY_BYTES, |m: M, q: StepRequest| async move { m.step(q).await }))
        .route("/v1/end", verb(MAX_BODY_BYTES, |m: M, q: EndRequest| async move { m.end(q).await }))
        .route("/v1/resume", verb(MAX_BODY_BYTES, |m: M, q: ResumeRequest| async move { m.resume(q).await }))
        .merge(hooks::routes(hooks))
        .route("/v1/runs/drop", verb(MAX_BODY_BYTES, |m: M, q: DropRunRequest| async move { m.drop_run(q).await }))
        .route("/v1/show", verb(MAX_BODY_BYTES, |m: M, q: ShowRequest| async move { m.show(q).await }))
        .route("/v1/list", verb(MAX_BODY_BYTES, |m: M, q: ListRequest| async move { m.list(q).await }))
        .route("/v1/rate", verb(MAX_BODY_BYTES, |m: M, q: RateRequest| async move { m.rate(q).await }))
        .route("/v1/withdraw", verb(MAX_BODY_BYTES, |m: M, q: WithdrawRequest| async move { m.withdraw(q).await }))
        .route("/v1/forget", verb(MAX_BODY_BYTES, |m: M, q: ForgetRequest| async move { m.forget(q).await }))
        .route("/v1/sync", verb(MAX_BODY_BYTES, |m: M, q: SyncRequest| async move { m.sync(q).await }))
        .route("/v1/doctor", verb(MAX_BODY_BYTES, |m: M, q: DoctorRequest| async move { m.doctor(q).await }))
        .route(
            "/v1/block",
            verb(MAX_BODY_BYTES, |m: M, q: BlockRequest| async move { m.block(q.peer, q.blocked).await }),
        )
        .route(
            "/v1/bank/create",
            verb(MAX_BODY_BYTES, |m: M, q: BankCreateRequest| async move { m.bank_create(q.name, q.public).await }),
        )
        .route(
            "/v1/bank/invite",
            verb(MAX_BODY_BYTES, |m: M, q: BankInviteRequest| async move { m.bank_invite(q.bank).await }),
        )
        .route(
            "/v1/bank/join",
            verb(MAX_BODY_BYTES, |m: M, q: BankJoinRequest| async move { m.bank_join(q.ticket).await }),
        )
        .route("/v1/jobs", query(|m: M| async move { m.jobs().await }))
        .route("/v1/jobs/retry", verb(MAX_BODY_BYTES, |m: M, q: JobRequest| async move { m.retry_jobs(q).await }))
        .route("/v1/jobs/drop", verb(MAX_BODY_BYTES, |m: M, q: JobRequest| async move { m.drop_jobs(q).await }))
        .route("/v1/induce", verb(MAX_BODY_BYTES, |m: M, q: InduceRequest| async move { m.induce(q).await }))
        .route(
            "/v1/induce/answer",
            verb(MAX_ANSWER_BODY_BYTES, |m: M, q: InduceAnswerRequest| async move { m.induce_answer(q).await }),
        )
        .route("/v1/attempts", verb(MAX_BODY_BYTES, |m: M, q: AttemptsRequest| async move { m.attempts(q).await }))
        .route("/v1/refine", verb(MAX_BODY_BYTES, |m: M, q: RefineRequest| async move { m.refine(q).await }))
        .route("/v1/import/private", verb(MAX_BODY_BYTES, import::private::<M>))
        .route("/v1/import", post(import::import::<M>))
        .fallback(unknown_route)
        .method_not_allowed_fallback(wrong_method)
        .layer(middleware::from_fn_with_state(door.clone(), guard::guard::<M>))
        .with_state(door)
}

/// A `GET` endpoint.
fn query<M, R, F, Fut>(call: F) -> MethodRouter<Door<M>>
where
    M: MemoryApi,
    R: Serialize + Send + 'static,
    F: Fn(M) -> Fut + Clone + Send + Sync + 'static,
    Fut: Future<Output = Answer<R>> + Send + 'static,
{
    get(move |State(door): State<Door<M>>| async move { reply(door.run(call(door.memory.clone())).await) })
}

/// A `POST` endpoint with a JSON body of at most `limit` bytes.
fn verb<M, Q, R, F, Fut>(limit: usize, call: F) -> MethodRouter<Door<M>>
where
    M: MemoryApi,
    Q: DeserializeOwned + Send + 'static,
    R: Serialize + Send + 'static,
    F: Fn(M, Q) -> Fut + Clone + Send + Sync + 'static,
    Fut: Future<Output = Answer<R>> + Send + 'static,
{
    post(move |State(door): State<Door<M>>, body: Body| async move {
        match read_json(body, limit).await {
            Ok(request) => reply(door.run(call(door.memory.clone(), request)).await),
            Err(refusal) => refusal.into(),
        }
    })
}

/// Serves Prometheus metrics. They require the token because they reveal bank names and activity.
async fn metrics<M: MemoryApi>(State(door): State<Door<M>>) -> axum::response::Response {
    let memory = door.memory.clone();
    match door.run(async move { memory.metrics().await }).await {
        Ok(text) => {
            with_type(StatusCode::OK, "application/openmetrics-text; version=1.0.0; charset=utf-8", Body::from(text))
        }
        Err(error) => reply::<()>(Err(error)),
    }
}

async fn healthz() -> axum::response::Response {
    reply(Ok(serde_json::json!({"ok": true})))
}

async fn unknown_route(uri: axum::http::Uri) -> axum::response::Response {
    let path = folklore_protocol::canonical::shorten(uri.path(), 80);
    reply_error(
        StatusCode::NOT_FOUND,
        &ApiError::not_found(format!("no endpoint at {path}: endpoints are at /v1/<operation>")),
    )
}

async fn wrong_method(method: axum::http::Method, uri: axum::http::Uri) -> axum::response::Response {
    let message =
        format!("{} does not take {method}: status, peers, banks and jobs take GET, all others POST", uri.path());
    reply_error(StatusCode::METHOD_NOT_ALLOWED, &ApiError::bad_request(message))
}
