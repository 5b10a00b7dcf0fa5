//! Passes a response on without changing a byte, and notes the model's reply in its conversation.

use std::{
    io::{self, Write},
    sync::Arc,
};

use axum::{
    body::Body,
    http::{HeaderMap, HeaderValue, header},
    response::Response,
};
use flate2::write::{MultiGzDecoder, ZlibDecoder};
use futures::{
    FutureExt, TryStreamExt,
    future::{BoxFuture, join_all},
};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::{
    api::Api,
    body::{self, Received},
    error::GatewayError,
    exchange::{self, Exchange},
    labels::Labels,
    reply_parser::{Finding, Framing, ReplyParser},
    tracker::{RECEIPT_WAIT, Tracker},
};

/// Withdraws the offer of Brotli, which the gateway cannot decode.
pub(crate) fn accept_readable_encodings(headers: &mut HeaderMap) {
    let offered = headers.get(header::ACCEPT_ENCODING).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let (brotli, others): (Vec<_>, Vec<_>) = offered.split(',').partition(|name| name.trim().starts_with("br"));
    if !brotli.is_empty()
        && let Ok(value) = HeaderValue::from_str(others.join(",").trim())
    {
        headers.insert(header::ACCEPT_ENCODING, value);
    }
}

/// Waits for all of a response that is not streamed. Returns it unchanged, and its text, which is empty if unreadable.
pub(crate) async fn with_text(response: Response) -> Result<(Response, String), GatewayError> {
    let (head, body) = response.into_parts();
    match body::receive(body).await.map_err(|_| GatewayError::IncompleteResponse)? {
        Received::Whole(bytes) => {
            let decoded = body::decompress(&head.headers, &bytes).unwrap_or_default();
            Ok((Response::from_parts(head, bytes.into()), String::from_utf8_lossy(&decoded).into_owned()))
        }
        Received::TooLong(start, rest) => Ok((Response::from_parts(head, body::rejoin(start, rest)), String::new())),
    }
}

/// What a response belongs to.
pub(crate) enum ResponseTo {
    Call(Api, Box<Exchange>),
    /// A response that was started in the background.
    Poll(Api, Labels),
}

/// Writes to the daemon that the client's next request may depend on.
type Pending = Arc<Mutex<Vec<BoxFuture<'static, ()>>>>;

/// Each chunk is read before the client gets it, and the one that completes the reply waits for its receipt. So every
/// gateway knows the reply before the client's next request arrives. If the client has asked for a stream's usage, the
/// chunk with that waits instead.
pub(crate) fn observe(response: Response, tracker: Arc<Tracker>, response_to: ResponseTo) -> Response {
    let text = |name| response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let (api, has_new_text) = match &response_to {
        ResponseTo::Call(api, exchange) => (*api, exchange.has_new_text),
        ResponseTo::Poll(api, _) => (*api, false),
    };
    let framing = Framing::of(text(header::CONTENT_TYPE));
    let pending = Pending::default();
    let recorder = tracker.recorder.clone();
    let observer = Observer { tracker, response_to, pending: pending.clone(), parser: ReplyParser::new(api, framing) };
    let mut decoder: Option<Box<dyn Write + Send>> = match text(header::CONTENT_ENCODING) {
        "gzip" => Some(Box::new(MultiGzDecoder::new(observer))),
        "deflate" => Some(Box::new(ZlibDecoder::new(observer))),
        "zstd" => zstd::stream::write::Decoder::new(observer).ok().map(|decoder| Box::new(decoder) as _),
        _ => Some(Box::new(observer)),
    };
    response.map(|body| {
        Body::from_stream(body.into_data_stream().and_then(move |chunk| {
            // After an error, the rest of the response passes unread.
            decoder.take_if(|decoder| decoder.write_all(&chunk).and_then(|()| decoder.flush()).is_err());
            let writes = std::mem::take(&mut *pending.lock());
            let deadline = if has_new_text { Instant::now() + RECEIPT_WAIT } else { recorder.deadline() };
            async move {
                if !writes.is_empty() {
                    // The writes go on after the deadline.
                    let _ = tokio::time::timeout_at(deadline, join_all(writes)).await;
                }
                Ok(chunk)
            }
        }))
    })
}

/// Takes the decompressed bytes of a response.
struct Observer {
    tracker: Arc<Tracker>,
    response_to: ResponseTo,
    pending: Pending,
    parser: ReplyParser,
}

impl Write for Observer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let findings = self.parser.push(bytes)?;
        self.note_all(findings);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        let findings = self.parser.flush();
        self.note_all(findings);
        Ok(())
    }
}

impl Observer {
    /// The usage comes first, so that one receipt has both it and the reply if they arrive together.
    fn note_all(&mut self, mut findings: Vec<Finding>) {
        if let ResponseTo::Call(_, exchange) = &mut self.response_to
            && let Some(saving) = exchange.set_usage(self.parser.usage(), self.parser.reasoning_bytes())
        {
            self.pending.lock().push(saving.map(drop).boxed());
        }
        if findings.iter().any(|finding| matches!(finding, Finding::Reply { .. })) {
            // The reply's receipt has the signature's key too.
            findings.retain(|finding| !matches!(finding, Finding::Signature(_)));
        }
        findings.into_iter().for_each(|finding| self.note(finding));
        if let ResponseTo::Call(_, exchange) = &mut self.response_to
            && !self.parser.may_report_usage()
            && let Some(saving) = exchange.release()
        {
            self.pending.lock().push(saving.map(drop).boxed());
        }
    }

    fn note(&mut self, finding: Finding) {
        match &mut self.response_to {
            ResponseTo::Call(_, exchange) => {
                let saving = match finding {
                    Finding::Signature(signature) => exchange.signed(&signature),
                    Finding::Queued { id } => Some(exchange.queued(&id)),
                    Finding::Reply { reply, id, output } => {
                        if let Some(recording) = exchange.record_hosted(&reply, &output) {
                            self.pending.lock().push(recording.map(drop).boxed());
                        }
                        exchange.answered(reply, id.as_deref(), &output)
                    }
                };
                if let Some(saving) = saving {
                    self.pending.lock().push(saving.map(drop).boxed());
                }
            }
            ResponseTo::Poll(_, labels) => {
                if let Finding::Reply { reply, id: Some(id), output } = finding {
                    let usage = self.parser.usage().cloned();
                    let noted = exchange::polled(self.tracker.clone(), labels.clone(), id, reply, output, usage);
                    self.pending.lock().push(tokio::spawn(noted).map(drop).boxed());
                }
            }
        }
    }
}
