//! The routes that stream exports, bundles and backups.

use std::{
    io::{self, Write},
    mem::take,
    time::Duration,
};

use axum::{body::Body, http::StatusCode};
use folklore_api::{self as api, ApiResult};
use folklore_banks::is_whole_name;
use folklore_listener::{HttpReply, parse_json, reply, with_type};
use folklore_sharing::{Export, backup, bundle, cannot};
use folklore_store::storage::bank::BankInfo;
use futures::{FutureExt, StreamExt, stream};
use tokio::{io::AsyncWriteExt, runtime::Handle, sync::mpsc};
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use super::{
    calls::Calls,
    environments::Treatment,
    import::NDJSON,
    operation::{Call, Content, Route, streamed},
};
use crate::access::{
    Action::{BackUp, ReadBank, UseBundles},
    Authorized,
};

const BUNDLE: &str = "application/vnd.folklore.bundle";
const BACKUP: &str = "application/vnd.folklore.backup";
/// The number of banks or shards that a download has only in part.
const INCOMPLETE_HEADER: &str = "folklore-incomplete-banks";
const CHUNK_BYTES: usize = 64 * 1024;
const QUEUED_CHUNKS: usize = 4;
/// A client that reads nothing for this long is dropped: it holds a thread, and a backup delays compaction.
const STALL_TIMEOUT: Duration = Duration::from_secs(120);

pub(super) fn routes() -> Vec<Route> {
    let back_up = "Download a backup of the data directory, including its private key";
    let (lines, report) = (Content::of::<api::ExportLine>(NDJSON), Content::json::<api::BundleReport>());
    vec![
        streamed("/v1/export", ReadBank, "Export lessons", lines, |s, call| export(s, call).boxed())
            .request(Content::json::<api::ExportRequest>()),
        streamed("/v1/bundle/write", UseBundles, "Download a bank's signed records", binary(BUNDLE), |s, call| {
            write_bundle(s, call).boxed()
        })
        .request(Content::json::<api::BundleRequest>())
        .environments(Treatment::Unaffected),
        streamed("/v1/bundle/read", UseBundles, "Admit the records of a bundle", report, |s, call| {
            read_bundle(s, call).boxed()
        })
        .request(binary(BUNDLE))
        .body_limit(api::MAX_BUNDLE_BYTES)
        .environments(Treatment::Unaffected),
        streamed("/v1/backup", BackUp, back_up, binary(BACKUP), |s, call| {
            send(s, call.calls, BACKUP, false, |s, out| backup::write(&s.banks.home, s.ingest.store(), out)).boxed()
        }),
    ]
}

fn binary(media_type: &'static str) -> Content {
    Content { media_type, schema: |_| schemars::json_schema!({"type": "string", "format": "binary"}) }
}

async fn export(s: Authorized, Call { body, calls, .. }: Call) -> HttpReply {
    let request: api::ExportRequest = parse_json(&body.read_all().await?)?;
    let name = request.bank.clone();
    let incomplete = count_incomplete(&s, move |s| exported_banks(s, name.as_deref())).await?;
    let write = move |s: &Authorized, out: &mut dyn Write| {
        let trusted = s.banks.resolve(request.bank.as_deref())?.id;
        let banks = exported_banks(s, request.bank.as_deref())?;
        let project = request.project_tag.as_ref().map(|tag| s.conversations.routing.project_history().synonyms(tag));
        Export { ingest: &s.ingest, approvals: &s.conversations.approvals, request: &request, project, banks, trusted }
            .write(out)
    };
    with_incomplete(send(s, calls, NDJSON, true, write).await, incomplete)
}

fn exported_banks(s: &Authorized, name: Option<&str>) -> ApiResult<Vec<BankInfo>> {
    let all = s.banks.all();
    let Some(name) = name else { return Ok(all) };
    let bank = s.banks.resolve(Some(name))?;
    Ok(if is_whole_name(&all, &bank, name) { s.banks.within(Some(bank.id)) } else { vec![bank] })
}

/// The number of `banks` of which this node stores only a part.
async fn count_incomplete(
    s: &Authorized,
    banks: impl FnOnce(&Authorized) -> ApiResult<Vec<BankInfo>> + Send + 'static,
) -> ApiResult<usize> {
    let count = move |s: &Authorized| -> ApiResult<usize> {
        let mut count = 0;
        for bank in banks(s)? {
            if s.banks.catalogue.query_only(&bank.id).is_some() || s.banks.is_incomplete(&bank)? {
                count += 1;
            }
        }
        Ok(count)
    };
    s.call(false, s.blocking(count)).await
}

fn with_incomplete(reply: HttpReply, banks: usize) -> HttpReply {
    let mut response = reply?;
    if banks > 0 {
        response.headers_mut().insert(INCOMPLETE_HEADER, banks.into());
    }
    Ok(response)
}

async fn write_bundle(s: Authorized, Call { body, calls, .. }: Call) -> HttpReply {
    let api::BundleRequest { bank } = parse_json(&body.read_all().await?)?;
    let name = bank.clone();
    let incomplete = count_incomplete(&s, move |s| Ok(vec![s.banks.resolve(name.as_deref())?])).await?;
    let write = move |s: &Authorized, out: &mut dyn Write| {
        let resolved = s.banks.resolve(bank.as_deref())?;
        s.banks.check_one_shard(bank.as_deref(), &resolved, "a bundle")?;
        bundle::write(&s.ingest, &resolved, out)
    };
    with_incomplete(send(s, calls, BUNDLE, false, write).await, incomplete)
}

/// Streams what `write` writes on a blocking thread. A failure before the first chunk is an ordinary error response. A
/// later one aborts the response, so that no client can take a partial download for a whole one.
async fn send(
    s: Authorized,
    calls: Calls,
    media_type: &'static str,
    watch_reads: bool,
    write: impl FnOnce(&Authorized, &mut dyn Write) -> ApiResult<()> + Send + 'static,
) -> HttpReply {
    let (chunks, mut received) = mpsc::channel(QUEUED_CHUNKS);
    let mut sink =
        Sink { buffer: Vec::new(), chunks: chunks.clone(), runtime: Handle::current(), stop: calls.stop.clone() };
    let write =
        move |s: &Authorized| write(s, &mut sink).and_then(|()| sink.flush().map_err(cannot("send the response")));
    let (producer, tasks) = (s.clone(), calls.tasks.clone());
    let download = async move { producer.call(watch_reads, producer.blocking(write)).await }.boxed();
    let finish = async move {
        if let Err(error) = calls.run(download).await {
            // The client may have disconnected.
            let _ = chunks.send(Err(error)).await;
        }
    };
    tasks.spawn(finish.in_current_span());
    let first = received.recv().await.transpose()?.map(Ok);
    let chunks = stream::iter(first).chain(stream::poll_fn(move |cx| received.poll_recv(cx)));
    let chunks = chunks
        .map(move |chunk| s.recheck().and(chunk).inspect_err(|error| tracing::warn!(%error, "a download failed")));
    Ok(with_type(StatusCode::OK, media_type, Body::from_stream(chunks)))
}

/// Feeds a response from a blocking thread, with backpressure.
struct Sink {
    buffer: Vec<u8>,
    chunks: mpsc::Sender<ApiResult<Vec<u8>>>,
    runtime: Handle,
    stop: CancellationToken,
}

impl Write for Sink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.buffer.len() >= CHUNK_BYTES {
            self.flush()?;
        }
        Write::write(&mut self.buffer, bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        let send = self.chunks.send_timeout(Ok(take(&mut self.buffer)), STALL_TIMEOUT);
        match self.runtime.block_on(self.stop.run_until_cancelled(send)) {
            Some(sent) => sent.map_err(|_| io::Error::other("the client stopped reading")),
            None => Err(io::Error::other("the daemon is stopping")),
        }
    }
}

/// The bundle is spooled to disk, so that its checksum is verified before any record is admitted.
async fn read_bundle(s: Authorized, Call { mut body, calls, .. }: Call) -> HttpReply {
    let failed = cannot("receive the bundle");
    let mut file = tokio::fs::File::from_std(tempfile::tempfile_in(s.banks.home.dir()).map_err(&failed)?);
    while let Some(chunk) = body.chunk().await? {
        file.write_all(&chunk).await.map_err(&failed)?;
    }
    file.flush().await.map_err(&failed)?;
    let file = file.into_std().await;
    let read = move |s: &Authorized| bundle::read(&s.ingest, &file, |id| s.banks.resolve(Some(id)));
    Ok(reply(&calls.run(async move { s.call(false, s.blocking(read)).await }.boxed()).await?))
}
