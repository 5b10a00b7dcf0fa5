//! The route table, from which both the router and the OpenAPI description are built.

use std::sync::LazyLock;

use axum::{
    body::Body,
    http::{StatusCode, header},
    response::Response,
};
use futures::FutureExt;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Map, Value};

use super::{
    MAX_ANSWER_BODY_BYTES, MAX_RECALL_BODY_BYTES, MAX_STEP_BODY_BYTES, MAX_TEACH_BYTES,
    body::{error_response, parse_json, reply, with_type},
    dashboard, import, openapi,
    operation::{Call, Content, Handler, Operation, Route},
    transfer,
};
use crate::{
    access::Action::{
        self, Approve, Endorse, InspectNode, Invite, JoinBank, ManageBank, ManageJobs, ManageNode, ReadBank,
        ReadServerPath, RecordRuns, WriteLessons,
    },
    api::{self, Answer, ApiError, MemoryApi},
    hooks::MAX_EVENT_BYTES,
    memory::Memory,
    metrics::to_prometheus_text,
};

const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";
const PROMETHEUS_TEXT: &str = "text/plain; version=0.0.4; charset=utf-8";

pub(super) fn table<M: MemoryApi>() -> Vec<Route<M>> {
    [lessons(), runs(), learning(), transfer::routes(), sharing(), membership(), dashboard::routes(), administration()]
        .into_iter()
        .flatten()
        .collect()
}

pub(super) fn operations() -> Vec<Operation> {
    table::<Memory>().into_iter().map(|route| route.operation).collect()
}

fn lessons<M: MemoryApi>() -> Vec<Route<M>> {
    vec![
        Route::new(
            "/v1/recall",
            "Find lessons for a task or an error",
            Some(Content::json::<api::RecallRequest>()),
            Content::json::<api::DetailedRecall>(),
            Handler::Buffered(ReadBank, Box::new(|call| recall(call).boxed())),
        )
        .body_limit(MAX_RECALL_BODY_BYTES),
        Route::post("/v1/context", ReadBank, "Select lessons for a prompt", |m, q| async move { m.context(q).await })
            .body_limit(MAX_RECALL_BODY_BYTES),
        Route::post("/v1/teach", WriteLessons, "Store a lesson", |m, q| async move { m.teach_superseding(q).await })
            .body_limit(MAX_TEACH_BYTES),
        Route::post(
            "/v1/show",
            ReadBank,
            "Show a lesson and its claims",
            |m, q| async move { m.show_detailed(q).await },
        ),
        Route::post("/v1/list", ReadBank, "List lessons", |m, q| async move { m.list(q).await }),
        Route::post("/v1/rate", WriteLessons, "Rate a lesson", |m, q| async move { m.rate_in_bank(q).await }),
        Route::post(
            "/v1/withdraw",
            WriteLessons,
            "Retract a lesson",
            |m, q| async move { m.withdraw_in_bank(q).await },
        ),
        Route::post(
            "/v1/forget",
            ManageNode,
            "Erase a lesson's text",
            |m, q| async move { m.forget_detailed(q).await },
        ),
    ]
}

fn runs<M: MemoryApi>() -> Vec<Route<M>> {
    vec![
        Route::new(
            "/v1/begin",
            "Begin a run",
            Some(Content::json::<api::BeginRequest>()),
            Content::json::<api::BeginResponse>(),
            Handler::Buffered(RecordRuns, Box::new(|call| begin(call).boxed())),
        )
        .header("Idempotency-Key", "Random text. Repeating a request with the same key returns the same run."),
        Route::post("/v1/step", RecordRuns, "Record a step", |m, q| async move { m.step(q).await })
            .body_limit(MAX_STEP_BODY_BYTES),
        Route::post("/v1/end", RecordRuns, "End a run and learn from it", |m, q| async move { m.end_in_bank(q).await }),
        Route::post("/v1/resume", RecordRuns, "Resume or take over a run", |m, q| async move { m.resume(q).await }),
        Route::post("/v1/runs", ReadBank, "List runs", |m, q| async move { m.runs(q).await }),
        Route::post("/v1/runs/drop", RecordRuns, "Erase a finished run, or a copy", |m, q| async move {
            m.drop_any_run(q).await
        }),
        Route::post("/v1/runs/retention", ManageNode, "Show or set the limits on runs", |m, q| async move {
            m.retention(q).await
        }),
        Route::post("/v1/attempts", ReadBank, "List the runs of a task", |m, q| async move { m.attempts(q).await }),
        Route::post("/v1/refine", RecordRuns, "Build a self-review prompt", |m, q| async move { m.refine(q).await }),
        Route::post("/v1/episodes/request", RecordRuns, "Ask a run's agent for a lesson", |m, q| async move {
            m.lesson_request(q).await
        }),
        Route::post("/v1/hook", RecordRuns, "Record a coding agent's event", |m, q| async move { m.hook(q).await })
            .body_limit(MAX_EVENT_BYTES),
        Route::get("/v1/hook/held", InspectNode, "List dangerous lessons", |m| async move { m.held_lessons().await }),
        Route::post("/v1/hook/approve", Approve, "Approve a held lesson", |m, q| async move { m.approve(q).await }),
    ]
}

fn learning<M: MemoryApi>() -> Vec<Route<M>> {
    vec![
        Route::new(
            "/v1/import",
            "Import files from the daemon's file system",
            Some(Content::json::<api::ShardedImportRequest>()),
            Content::of::<api::ImportLine>(import::NDJSON),
            Handler::Streamed(ReadServerPath, |call, calls| import::paths(call, calls).boxed()),
        ),
        Route::new(
            "/v1/import/upload",
            "Import files from the request body",
            Some(Content::of::<api::UploadManifest>("application/octet-stream")),
            Content::of::<api::ImportLine>(import::NDJSON),
            Handler::Streamed(WriteLessons, |call, calls| import::upload(call, calls).boxed()),
        )
        .body_limit(api::MAX_UPLOAD_BYTES),
        Route::post("/v1/import/private", ReadServerPath, "Import runs that no peer can fetch", import::private),
        Route::post("/v1/induce", WriteLessons, "Extract lessons from runs", |m, q| async move { m.induce(q).await }),
        Route::post(
            "/v1/induce/answer",
            WriteLessons,
            "Submit a model's answer to an induction prompt",
            |m, q| async move { m.induce_answer(q).await },
        )
        .body_limit(MAX_ANSWER_BODY_BYTES),
        Route::get("/v1/jobs", ReadBank, "List model jobs", |m| async move { m.jobs().await }),
        Route::post("/v1/jobs/retry", ManageJobs, "Retry model jobs", |m, q| async move { m.retry_jobs(q).await }),
        Route::post("/v1/jobs/drop", ManageJobs, "Drop model jobs", |m, q| async move { m.drop_jobs(q).await }),
    ]
}

fn sharing<M: MemoryApi>() -> Vec<Route<M>> {
    vec![
        Route::get("/v1/banks", ReadBank, "List banks", |m| async move { m.bank_list_detailed().await }),
        Route::post("/v1/bank/create", ManageNode, "Create a bank", |m, q: api::BankCreateRequest| async move {
            m.bank_create(q.name, q.public).await
        }),
        Route::post("/v1/bank/invite", Invite, "Create a ticket for a bank", |m, q| async move { m.invite(q).await }),
        Route::post("/v1/bank/join", JoinBank, "Join a bank", |m, q| async move { m.join(q).await }),
        Route::post("/v1/bank/use", ManageNode, "Pin the default bank", |m, q| async move { m.bank_use(q).await }),
        Route::post("/v1/bank/resolve", ReadBank, "Look up a bank", |m, q| async move { m.bank_resolve(q).await }),
        Route::get("/v1/peers", InspectNode, "List peers", |m| async move { m.peers().await }),
        Route::get("/v1/health", InspectNode, "Show each bank's peers and lag", |m| async move { m.health().await }),
        Route::post("/v1/sync", Action::Sync, "Sync with peers now", |m, q| async move { m.sync(q).await }),
        Route::post("/v1/block", ManageNode, "Block or unblock a peer", |m, q: api::BlockRequest| async move {
            m.block(q.peer, q.blocked).await
        }),
    ]
}

fn membership<M: MemoryApi>() -> Vec<Route<M>> {
    vec![
        Route::post("/v1/bank/members", ReadBank, "List members and invitations", |m, q| async move {
            m.bank_members(q).await
        }),
        Route::post("/v1/bank/policy", ReadBank, "Show a bank's policy", |m, q| async move { m.bank_policy(q).await }),
        Route::post("/v1/bank/policy/set", ManageBank, "Change a bank's policy", |m, q| async move {
            m.bank_policy_set(q).await
        }),
        Route::post("/v1/bank/remove", ManageBank, "Remove a member", |m, q| async move { m.bank_remove(q).await }),
        Route::post("/v1/bank/admit", ManageBank, "Admit a node", |m, q| async move { m.bank_admit(q).await }),
        Route::post(
            "/v1/bank/revoke",
            ManageBank,
            "Revoke an invitation",
            |m, q| async move { m.bank_revoke(q).await },
        ),
        Route::post("/v1/bank/leave", ManageNode, "Leave a bank", |m, q| async move { m.bank_leave(q).await }),
        Route::post("/v1/peers/drop", ManageNode, "Forget a peer", |m, q| async move { m.peers_drop(q).await }),
        Route::post("/v1/review", ReadBank, "List lessons to review", |m, q| async move { m.review(q).await }),
        Route::post("/v1/endorse", Endorse, "Vouch for a lesson", |m, q| async move { m.endorse(q).await }),
        Route::post("/v1/dispute", WriteLessons, "Mark a lesson as wrong", |m, q| async move { m.dispute(q).await }),
    ]
}

fn administration<M: MemoryApi>() -> Vec<Route<M>> {
    vec![
        Route::public::<Health>("/healthz", "Check that the daemon is alive", || reply(&Health { ok: true })),
        Route::new("/readyz", "Check that writes are accepted", None, Content::json::<Health>(), Handler::Probe(ready)),
        Route::public::<Map<String, Value>>("/openapi.json", "Describe this API", description),
        Route::new(
            "/metrics",
            "Export Prometheus metrics, as OpenMetrics if the Accept header asks for it",
            None,
            Content::of::<String>(PROMETHEUS_TEXT),
            Handler::Buffered(InspectNode, Box::new(|call| metrics(call).boxed())),
        ),
        Route::get("/v1/status", ReadBank, "Show the node's status", |m| async move {
            m.status().await.map(api::StatusResponse::from)
        }),
        Route::post("/v1/doctor", ManageNode, "Run health checks", |m, q| async move { m.doctor(q).await }),
        Route::get("/v1/tokens", ManageNode, "List tokens", |m| async move { m.token_list().await }),
        Route::post("/v1/token/create", ManageNode, "Create a token", |m, q| async move { m.token_create(q).await }),
        Route::post("/v1/token/revoke", ManageNode, "Revoke a token", |m, q| async move { m.token_revoke(q).await }),
    ]
}

/// Response of `/healthz` and `/readyz`.
#[derive(Serialize, JsonSchema)]
struct Health {
    /// Always true.
    ok: bool,
}

/// A request that spells out the scope `local` reaches no peer, not even for a query-only bank.
async fn recall<M: MemoryApi>(Call { caller, body, .. }: Call<M, Vec<u8>>) -> Answer<Response> {
    #[derive(serde::Deserialize)]
    struct Explicit {
        scope: Option<api::Scope>,
    }
    let request = parse_json(&body)?;
    Ok(reply(&match parse_json::<Explicit>(&body)?.scope {
        Some(_) => caller.recall_detailed(request).await?,
        None => caller.recall_unscoped(request).await?,
    }))
}

async fn begin<M: MemoryApi>(Call { caller, headers, body }: Call<M, Vec<u8>>) -> Answer<Response> {
    let request = parse_json(&body)?;
    Ok(reply(&match headers.get("idempotency-key").map(|key| key.to_str()) {
        None => caller.begin(request).await?,
        Some(Ok(key)) if !key.is_empty() => caller.begin_idempotent(request, key.into()).await?,
        Some(_) => return Err(ApiError::bad_request("the Idempotency-Key header must be non-empty ASCII text")),
    }))
}

fn description() -> Response {
    static JSON: LazyLock<String> = LazyLock::new(|| openapi::document(&operations()).to_string());
    with_type(StatusCode::OK, "application/json", Body::from(JSON.as_str()))
}

fn ready(is_ready: bool) -> Response {
    if is_ready {
        reply(&Health { ok: true })
    } else {
        error_response(ApiError::unavailable("writes are suspended: run 'folklore doctor'"))
    }
}

async fn metrics<M: MemoryApi>(Call { caller, headers, .. }: Call<M, Vec<u8>>) -> Answer<Response> {
    let text = caller.metrics().await?;
    let mut accepted = headers.get_all(header::ACCEPT).iter().filter_map(|value| value.to_str().ok());
    Ok(if accepted.any(|types| types.contains("application/openmetrics-text")) {
        with_type(StatusCode::OK, OPEN_METRICS, text.into())
    } else {
        with_type(StatusCode::OK, PROMETHEUS_TEXT, to_prometheus_text(&text).into())
    })
}
