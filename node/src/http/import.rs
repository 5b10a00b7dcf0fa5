//! The import endpoints. Progress is streamed as newline-delimited JSON.

use axum::{
    body::{Body, Bytes},
    extract::State,
    http::StatusCode,
    response::Response,
};
use futures::{Stream, stream};
use std::convert::Infallible;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::{
    Door, MAX_BODY_BYTES,
    body::{read_json, reply, with_type},
};
use crate::api::{Answer, ApiError, ImportEvent, ImportRequest, ImportResponse, MemoryApi, PrivateImportRequest};

/// Number of events buffered before a slow client applies backpressure to the import.
const MAX_WAITING_EVENTS: usize = 16;

/// Starts an import and streams its events. A failure before the first event is an ordinary error response; after that,
/// the last line carries the result. A client disconnect or daemon shutdown closes the channel, which stops the import
/// at the current file.
pub(super) async fn import<M: MemoryApi>(State(door): State<Door<M>>, body: Body) -> Response {
    let request: ImportRequest = match read_json(body, MAX_BODY_BYTES).await {
        Ok(request) => request,
        Err(refusal) => return refusal.into(),
    };
    if let Err(error) = check(&request) {
        return reply::<()>(Err(error));
    }
    let (events, mut received) = mpsc::channel(MAX_WAITING_EVENTS);
    let calls = door.calls.clone();
    let stop = door.stop.clone();
    calls.spawn(async move {
        let (memory, reports) = (door.memory.clone(), events.clone());
        let ended = door.run(async move { memory.import(request, reports).await }).await;
        let last = ended.map_or_else(ImportEvent::Error, |done| ImportEvent::Done(Box::new(done)));
        // The client may have disconnected.
        let _ = events.send(last).await;
    });
    match received.recv().await {
        Some(ImportEvent::Error(error)) => reply::<()>(Err(error)),
        Some(first) => {
            with_type(StatusCode::OK, "application/x-ndjson", Body::from_stream(lines(first, received, stop)))
        }
        None => reply::<()>(Err(ApiError::failed("the import ended without a result; see the daemon's log"))),
    }
}

/// Runs a private import and returns its report without streaming.
pub(super) async fn private<M: MemoryApi>(memory: M, request: PrivateImportRequest) -> Answer<ImportResponse> {
    check(&request.to_import())?;
    memory.import_private(request).await
}

fn check(request: &ImportRequest) -> Result<(), ApiError> {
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
) -> impl Stream<Item = Result<Bytes, Infallible>> {
    stream::unfold((Some(first), Some(received), stop), |(waiting, received, stop)| async move {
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
        let mut line = serde_json::to_vec(&event).unwrap_or_else(|error| {
            tracing::error!(%error, "an import event cannot be written as JSON");
            Vec::new()
        });
        line.push(b'\n');
        // Dropping the receiver cancels the import.
        Some((Ok(Bytes::from(line)), (None, (!last).then_some(received), stop)))
    })
}
