//! The routes that involve the hook service.

use std::{cmp::Reverse, sync::Arc};

use axum::Router;

use super::{Door, MAX_BODY_BYTES, query, verb};
use crate::{
    api::{Answer, MemoryApi, RunsRequest, RunsResponse},
    hooks::{ApproveRequest, Event, Hooks, MAX_EVENT_BYTES},
};

pub(super) fn routes<M: MemoryApi>(hooks: Option<Arc<Hooks>>) -> Router<Door<M>> {
    let listed = hooks.clone();
    let router = Router::new().route("/v1/runs", verb(MAX_BODY_BYTES, move |m: M, q| runs(m, listed.clone(), q)));
    let Some(hooks) = hooks else { return router };
    let (for_events, for_held) = (hooks.clone(), hooks.clone());
    let event = move |_: M, event: Event| for_events.clone().blocking(move |hooks| hooks.handle(event));
    let held = move |_: M| for_held.clone().blocking(|hooks| hooks.approvals().list());
    let approve = move |_: M, q: ApproveRequest| hooks.clone().blocking(move |hooks| hooks.approvals().set(&q));
    router
        .route("/v1/hook", verb(MAX_EVENT_BYTES, event))
        .route("/v1/hook/held", query(held))
        .route("/v1/hook/approve", verb(MAX_BODY_BYTES, approve))
}

/// Lists the runs in the store together with the hook runs.
async fn runs(memory: impl MemoryApi, hooks: Option<Arc<Hooks>>, request: RunsRequest) -> Answer<RunsResponse> {
    let mut response = memory.runs(request.clone()).await?;
    if let Some(hooks) = hooks {
        response.runs.extend(hooks.blocking(move |hooks| hooks.runs(request.all)).await?);
        response.runs.sort_by_key(|run| (run.outcome.is_some(), run.copy_of.is_some(), Reverse(run.touched.0)));
    }
    Ok(response)
}
