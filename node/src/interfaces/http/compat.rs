//! Serves a library user's own [`MemoryApi`]. Frozen: every route that is not listed here answers 404.

#![allow(deprecated, reason = "this module implements the deprecated API")]

use std::{io, sync::Arc};

use axum::extract::Request;
use folklore_store::runs::log::Lease;
use futures::FutureExt;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::{
    Token,
    body::{Reply, json_response, parse_json, to_json},
    calls::Calls,
    import,
    operation::{Call, Input, Route},
    routes,
    server::{self, Endpoint},
};
use crate::api::*;

/// Serves requests until `stop` is cancelled, then gives in-flight calls a grace period to finish.
#[deprecated(note = "use `daemon::run`, which serves the whole HTTP API")]
pub async fn serve<M: MemoryApi>(
    listener: TcpListener,
    memory: M,
    token: Token,
    stop: CancellationToken,
) -> io::Result<()> {
    let authenticate = move |secret: &[u8]| token.matches(secret).then(|| memory.clone());
    Endpoint::<M>::loopback(listener, Arc::new(authenticate))?.serve(server::router(handle::<M>), stop).await;
    Ok(())
}

async fn handle<M: MemoryApi>(route: &'static Route, mut request: Request, calls: Calls) -> Reply {
    // Only the routes that need no token are reached without a memory.
    let Some(memory) = request.extensions_mut().remove::<M>() else { return route.handle(request, calls).await };
    let call = Call::new(route, request, calls);
    match route.operation.path {
        "/metrics" => routes::metrics(call, async move { memory.metrics().await }).await,
        "/v1/import" => {
            let ShardedImportRequest { request, shard, personal, project, cases } =
                import::parse(&call.body.read_all().await?)?;
            offered(shard.is_none() && !personal && project.is_none() && cases.is_default())?;
            import::start(
                call.calls,
                &call.headers,
                |events| async move { memory.import_with_notes(request, events).await },
            )
            .await
        }
        path => {
            offered(route.is_json())?;
            let input = Input { headers: call.headers, body: call.body.read_all().await? };
            Ok(json_response(call.calls.run(answer(memory, path, input).boxed()).await?))
        }
    }
}

async fn answer<M: MemoryApi>(memory: M, path: &'static str, Input { headers, body }: Input) -> Answer<String> {
    match path.trim_start_matches("/v1/") {
        "status" => to_json(&StatusResponse::from(memory.status().await?)),
        "recall" => to_json(&memory.recall_detailed(parse_json(&body)?).await?),
        "context" => to_json(&memory.context(parse_json(&body)?).await?),
        "teach" => to_json(&memory.teach_superseding(parse_json(&body)?).await?),
        "list" => to_json(&memory.list(parse_json(&body)?).await?),
        "rate" => to_json(&memory.rate(without_bank(parse_json(&body)?)?).await?),
        "withdraw" => to_json(&memory.withdraw(without_bank(parse_json(&body)?)?).await?),
        "step" => to_json(&memory.step(parse_json(&body)?).await?),
        "end" => to_json(&memory.end(parse_json(&body)?).await?),
        "resume" => to_json(&memory.resume(parse_json(&body)?).await?),
        "runs" => to_json(&memory.runs(parse_json(&body)?).await?),
        "attempts" => to_json(&memory.attempts(parse_json(&body)?).await?),
        "refine" => to_json(&memory.refine(parse_json(&body)?).await?),
        "induce" => to_json(&memory.induce(parse_json(&body)?).await?),
        "induce/answer" => to_json(&memory.induce_answer(parse_json(&body)?).await?),
        "jobs" => to_json(&memory.jobs().await?),
        "jobs/retry" => to_json(&memory.retry_jobs(parse_json(&body)?).await?),
        "jobs/drop" => to_json(&memory.drop_jobs(parse_json(&body)?).await?),
        "banks" => to_json(&memory.bank_list().await?),
        "peers" => to_json(&memory.peers().await?),
        "sync" => to_json(&memory.sync(parse_json(&body)?).await?),
        "doctor" => to_json(&memory.doctor(parse_json(&body)?).await?),
        "begin" => to_json(&match (parse_json(&body)?, routes::idempotency_key(&headers)?) {
            (request, Some(key)) => memory.begin_idempotent(request, key).await?,
            (request, None) => memory.begin(request).await?,
        }),
        "show" => {
            let DetailedShowRequest { request, bank, why } = parse_json(&body)?;
            offered(bank.is_none() && !why)?;
            to_json(&memory.show(request).await?)
        }
        "forget" => {
            let DetailedForgetRequest { id, everywhere } = parse_json(&body)?;
            offered(!everywhere)?;
            to_json(&memory.forget(ForgetRequest { id }).await?)
        }
        "runs/drop" => {
            let DropRunRequest { run } = parse_json(&body)?;
            let run = run.parse::<Lease>().map_or(run, |lease| lease.name);
            to_json(&DroppedRun { run: memory.drop_run(DropRunRequest { run }).await?, ..Default::default() })
        }
        "import/private" => {
            let request: PrivateImportRequest = parse_json(&body)?;
            import::check(&request.to_import())?;
            to_json(&memory.import_private(request).await?)
        }
        "bank/create" => {
            let BankCreateRequest { name, public } = parse_json(&body)?;
            to_json(&memory.bank_create(name, public).await?)
        }
        "bank/invite" => {
            let request: InviteRequest = parse_json(&body)?;
            offered(!request.has_terms())?;
            to_json(&Invited { ticket: memory.bank_invite(request.bank).await?, invitation: None, warnings: vec![] })
        }
        "bank/join" => {
            let JoinRequest { ticket, keep_default, query_only, shard, .. } = parse_json(&body)?;
            offered(!keep_default && !query_only && shard.is_none())?;
            let joined = memory.bank_join(ticket).await?;
            to_json(&Joined {
                joined,
                default_change: None,
                previous_default: None,
                query_only,
                notice: None,
                held_shards: None,
            })
        }
        "block" => {
            let BlockRequest { peer, blocked } = parse_json(&body)?;
            to_json(&memory.block(peer, blocked).await?)
        }
        _ => Err(not_offered()),
    }
}

fn without_bank<Q>(ForBank { request, bank }: ForBank<Q>) -> Answer<Q> {
    offered(bank.is_none()).map(|()| request)
}

fn offered(is_offered: bool) -> Answer<()> {
    is_offered.then_some(()).ok_or_else(not_offered)
}

fn not_offered() -> ApiError {
    ApiError::not_found("this server does not offer that operation")
}
