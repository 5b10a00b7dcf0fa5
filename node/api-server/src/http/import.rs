//! The import endpoints. Progress is streamed as newline-delimited JSON.

use std::{
    collections::BTreeMap,
    convert::Infallible,
    io,
    path::{MAIN_SEPARATOR, PathBuf},
    pin::pin,
    sync::{Arc, OnceLock},
};

use axum::{
    body::{Body, Bytes},
    http::StatusCode,
};
use folklore_api::{
    ApiError, ApiResult, ImportEvent, ImportLine, ImportReport, ImportRequest, NoteOrigin, PrivateImportRequest,
};
use folklore_api_handlers::ImportOptions;
use folklore_formats::ImportNotes;
use folklore_ingest::{Upload, upload::read_manifest};
use folklore_listener::{HttpReply, RequestError, parse_json, with_type};
use futures::{FutureExt, Stream, TryStreamExt, stream};
use tokio::{io::AsyncBufRead, sync::mpsc};
use tokio_util::{io::StreamReader, sync::CancellationToken};
use tracing::Instrument;

use super::{calls::Calls, operation::Call};
use crate::access::Authorized;

type Events = mpsc::Sender<ImportEvent>;

pub(super) const NDJSON: &str = "application/x-ndjson";
/// Number of events buffered before a slow client applies backpressure to the import.
const MAX_WAITING_EVENTS: usize = 16;

/// Imports files that the daemon can read.
pub(super) async fn paths(s: Authorized, Call { body, calls, .. }: Call) -> HttpReply {
    let request = parse(&body.read_all().await?)?;
    start(calls, |events| async move { s.call(false, import(&s, request, None, events)).await }).await
}

/// Imports the files in the request body, once all of them have arrived.
pub(super) async fn upload(s: Authorized, Call { body, calls, .. }: Call) -> HttpReply {
    let mut body_error = None;
    let chunks = stream::try_unfold(body, |mut body| async { Ok(body.chunk().await?.map(|chunk| (chunk, body))) });
    let chunks = chunks.map_err(|error: RequestError| {
        body_error = Some(error);
        io::Error::from(io::ErrorKind::ConnectionAborted)
    });
    let staged = stage(&s, pin!(StreamReader::new(chunks))).await;
    let upload = staged.map_err(|error| body_error.unwrap_or(error.into()))?;
    start(calls, |events| import_staged(s, upload, events)).await
}

/// Runs a private import and returns its report without streaming.
pub(super) fn private(s: &Authorized, request: PrivateImportRequest) -> ApiResult<ImportReport> {
    check(&request.to_import())?;
    s.importer.import_private(&request)
}

/// Stages an upload, unless its bank is out of the caller's reach.
async fn stage(s: &Authorized, mut body: impl AsyncBufRead + Unpin) -> ApiResult<Upload> {
    let manifest = read_manifest(&mut body).await?;
    let bank = manifest.bank.clone();
    s.call(false, s.blocking(move |s| s.banks.resolve(bank.as_deref()).map(drop))).await?;
    s.uploads.stage(manifest, body).await
}

/// Imports staged files, and reports them under the caller's names.
async fn import_staged(s: Authorized, upload: Upload, events: Events) -> ApiResult<ImportReport> {
    s.recheck()?;
    let mut substitutions = s.substitutions();
    upload.directories().iter().for_each(|dir| substitutions.add(&format!("{}{MAIN_SEPARATOR}", dir.display()), ""));
    let (s, substitutions, (sender, mut received)) = (&s, &substitutions, mpsc::channel(1));
    // Ending this loop drops the receiver, which cancels the import.
    let forward = async move {
        while let Some(event) = received.recv().await {
            s.recheck()?;
            if events.send(substitutions.apply(Ok(event))?).await.is_err() {
                break;
            }
        }
        ApiResult::Ok(())
    };
    let (imported, forwarded) = tokio::join!(import(s, upload.request(), Some(upload.notes()), sender), forward);
    upload.remove().await;
    substitutions.apply(forwarded.and(imported))
}

async fn import(
    s: &Authorized,
    request: ImportRequest,
    uploaded: Option<BTreeMap<PathBuf, NoteOrigin>>,
    events: Events,
) -> ApiResult<ImportReport> {
    let ImportRequest { shard, personal, project, cases, .. } = request.clone();
    let options = ImportOptions { shard, personal, project, cases, uploaded, ..Default::default() };
    s.blocking(move |s| s.importer.import(&request, &options, Some(&events))).await
}

/// Starts an import and streams its events. A failure before the first event is an ordinary error response; after that,
/// the last line carries the result. A client disconnect or daemon shutdown closes the channel, which stops the import
/// at the current file.
pub(super) async fn start<F>(calls: Calls, import: impl FnOnce(Events) -> F) -> HttpReply
where
    F: Future<Output = ApiResult<ImportReport>> + Send + 'static,
{
    let (events, mut received) = mpsc::channel(MAX_WAITING_EVENTS);
    let (import, stop, tasks) = (import(events.clone()).boxed(), calls.stop.clone(), calls.tasks.clone());
    let notes = Arc::new(OnceLock::new());
    let final_notes = notes.clone();
    let finish = async move {
        let ended = calls.run(import).await;
        let last = ended.map_or_else(ImportEvent::Error, |report| {
            final_notes.get_or_init(|| report.notes);
            ImportEvent::Done(Box::new(report.totals))
        });
        // The client may have disconnected.
        let _ = events.send(last).await;
    };
    tasks.spawn(finish.in_current_span());
    match received.recv().await {
        Some(ImportEvent::Error(error)) => Err(error.into()),
        Some(first) => Ok(with_type(StatusCode::OK, NDJSON, Body::from_stream(lines(first, received, stop, notes)))),
        None => Err(ApiError::failed("the import ended without a result; see the daemon's log").into()),
    }
}

pub(super) fn parse(body: &[u8]) -> ApiResult<ImportRequest> {
    let request: ImportRequest = parse_json(body)?;
    check(&request).map(|()| request)
}

pub(super) fn check(request: &ImportRequest) -> ApiResult<()> {
    if request.paths.is_empty() {
        return Err(ApiError::bad_request("no paths: name at least one file or directory"));
    }
    match request.paths.iter().chain(&request.outcomes).find(|path| !path.is_absolute()) {
        Some(path) => Err(ApiError::bad_request(format!(
            "{} is a relative path: the daemon needs an absolute one",
            path.display()
        ))),
        None => Ok(()),
    }
}

/// Streams `first` and the following events, until the final event or shutdown.
fn lines(
    first: ImportEvent,
    received: mpsc::Receiver<ImportEvent>,
    stop: CancellationToken,
    notes: Arc<OnceLock<ImportNotes>>,
) -> impl Stream<Item = Result<Bytes, Infallible>> {
    stream::unfold((Some(first), Some(received), stop, notes), |(waiting, received, stop, notes)| async move {
        let mut received = received?;
        let event = match waiting {
            Some(event) => event,
            None => tokio::select! {
                biased;
                event = received.recv() => event?,
                () = stop.cancelled() => ImportEvent::Error(ApiError::unavailable(
                    "the daemon is stopping: the reported files are saved; import the rest again",
                )),
            },
        };
        let last = matches!(event, ImportEvent::Done(_) | ImportEvent::Error(_));
        let event = ImportLine { notes: notes.get().filter(|_| matches!(event, ImportEvent::Done(_))).cloned(), event };
        let mut line = serde_json::to_vec(&event).unwrap_or_else(|error| {
            tracing::error!(%error, "an import event cannot be written as JSON");
            Vec::new()
        });
        line.push(b'\n');
        // Dropping the receiver cancels the import.
        Some((Ok(Bytes::from(line)), (None, (!last).then_some(received), stop, notes)))
    })
}

#[cfg(test)]
mod tests {
    use axum::{body::to_bytes, response::Response};

    use super::*;

    /// Starts an import that reports progress once, and then works until it is cancelled.
    async fn start_endless_import(calls: &Calls) -> Response {
        let import = |events: Events| async move {
            events.send(ImportEvent::Progress { path: "/a".into(), done_bytes: 5, total_bytes: 10 }).await.unwrap();
            events.closed().await;
            Err(ApiError::failed("cancelled"))
        };
        start(calls.clone(), import).await.unwrap_or_else(Response::from)
    }

    async fn assert_all_end(calls: Calls) {
        calls.tasks.close();
        tokio::time::timeout(folklore_tests::PATIENCE, calls.tasks.wait()).await.expect("the import is cancelled");
    }

    #[tokio::test]
    async fn a_client_that_leaves_cancels_its_import() {
        let calls = Calls::new(CancellationToken::new());
        let response = start_endless_import(&calls).await;
        assert_eq!(response.headers()["content-type"], NDJSON);
        drop(response);
        assert_all_end(calls).await;
    }

    #[tokio::test]
    async fn shutdown_cancels_an_import_and_says_what_is_saved() {
        let calls = Calls::new(CancellationToken::new());
        let response = start_endless_import(&calls).await;
        calls.stop.cancel();
        let body = to_bytes(response.into_body(), usize::MAX).await.unwrap();
        let last = std::str::from_utf8(&body).unwrap().lines().last().unwrap();
        let ImportEvent::Error(error) = serde_json::from_str(last).unwrap() else { panic!("{last}") };
        assert!(error.message.contains("stopping") && error.message.contains("are saved"), "{error}");
        assert_all_end(calls).await;
    }
}
