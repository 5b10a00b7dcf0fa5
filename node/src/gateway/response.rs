//! Reads the model's reply from a response as it passes, without changing a byte.

use std::{
    collections::BTreeMap,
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
use serde_json::{Value, json};
use tokio::time::Instant;

use super::{
    api::Api,
    conversations::{Conversations, RECEIPT_WAIT},
    exchange::{self, Exchange},
    gemini,
    labels::Labels,
    receipts::Saving,
};
use crate::formats::turns::Reply;

/// Of a longer response, or a longer event of a stream, the reply is not read.
const MAX_BUFFERED_BYTES: usize = 16 * 1024 * 1024;
/// The decoded bytes of a response that are read.
const MAX_TOTAL_BYTES: usize = 128 * 1024 * 1024;

/// Withdraws the offer of Brotli, which the gateway cannot decode.
pub(super) fn accept_readable_encodings(headers: &mut HeaderMap) {
    let offered = headers.get(header::ACCEPT_ENCODING).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let (brotli, others): (Vec<_>, Vec<_>) = offered.split(',').partition(|name| name.trim().starts_with("br"));
    if let (false, Ok(value)) = (brotli.is_empty(), HeaderValue::from_str(others.join(",").trim())) {
        headers.insert(header::ACCEPT_ENCODING, value);
    }
}

/// What a response belongs to.
pub(super) enum Occasion {
    Exchange(Api, Box<Exchange>),
    /// A response that was started in the background.
    Poll(Labels),
}

/// Writes to the daemon that the client's next request may depend on.
type Pending = Arc<Mutex<Vec<BoxFuture<'static, ()>>>>;

/// Each chunk is read before the client gets it, and the one that completes the reply waits for its receipt. So every
/// gateway knows the reply before the client's next request arrives.
pub(super) fn observe(response: Response, conversations: Arc<Conversations>, occasion: Occasion) -> Response {
    let text = |name| response.headers().get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let (pending, recorder) = (Pending::default(), conversations.recorder.clone());
    let has_new_text = matches!(&occasion, Occasion::Exchange(_, exchange) if exchange.has_new_text);
    let reader = Reader {
        conversations,
        occasion,
        pending: pending.clone(),
        is_stream: ["event-stream", "ndjson"].iter().any(|kind| text(header::CONTENT_TYPE).contains(kind)),
        buffer: Vec::new(),
        total: 0,
        deltas: Deltas::default(),
    };
    let mut decoder: Option<Box<dyn Write + Send>> = match text(header::CONTENT_ENCODING) {
        "gzip" => Some(Box::new(MultiGzDecoder::new(reader))),
        "deflate" => Some(Box::new(ZlibDecoder::new(reader))),
        "zstd" => zstd::stream::write::Decoder::new(reader).ok().map(|decoder| Box::new(decoder) as _),
        _ => Some(Box::new(reader)),
    };
    response.map(|body| {
        Body::from_stream(body.into_data_stream().and_then(move |chunk| {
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

struct Reader {
    conversations: Arc<Conversations>,
    occasion: Occasion,
    pending: Pending,
    is_stream: bool,
    /// The whole body, or the incomplete last line of a stream.
    buffer: Vec<u8>,
    total: usize,
    deltas: Deltas,
}

/// The parts of a streamed reply.
#[derive(Default)]
struct Deltas {
    /// By content block.
    texts: BTreeMap<u64, String>,
    /// The id, name and arguments of each call, by index.
    calls: BTreeMap<u64, [String; 3]>,
    /// Finished output items, for servers whose last event does not repeat them, or Gemini's parts.
    items: Vec<Value>,
    signature: Option<String>,
}

impl Write for Reader {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.total += bytes.len();
        if self.buffer.len() + bytes.len() > MAX_BUFFERED_BYTES || self.total > MAX_TOTAL_BYTES {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        if !self.is_stream {
            self.buffer.extend_from_slice(bytes);
            return Ok(bytes.len());
        }
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.buffer.extend_from_slice(piece);
            if piece.ends_with(b"\n") {
                let line = std::mem::take(&mut self.buffer);
                if let Ok(event) = serde_json::from_slice(line.strip_prefix(b"data:").unwrap_or(&line)) {
                    self.event(event);
                }
            }
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        if !self.is_stream
            && matches!(self.buffer.trim_ascii_end().last(), Some(b'}' | b']'))
            && let Ok(response) = serde_json::from_slice(&self.buffer)
        {
            self.buffer = Vec::new();
            self.whole(&response);
        }
        Ok(())
    }
}

impl Reader {
    fn api(&self) -> Api {
        match self.occasion {
            Occasion::Exchange(api, _) => api,
            Occasion::Poll(_) => Api::Responses,
        }
    }

    fn wait_for(&self, saving: Option<Saving>) {
        self.pending.lock().extend(saving.map(|saving| saving.map(drop).boxed()));
    }

    fn answered(&mut self, reply: Reply, id: Option<&str>) {
        match (&mut self.occasion, id) {
            (Occasion::Exchange(_, exchange), _) => {
                let saving = exchange.answered(reply, id);
                self.wait_for(saving);
            }
            (Occasion::Poll(labels), Some(id)) => {
                let noted = exchange::polled(self.conversations.clone(), labels.clone(), id.to_owned(), reply);
                self.pending.lock().push(tokio::spawn(noted).map(drop).boxed());
            }
            (Occasion::Poll(_), None) => {}
        }
    }

    fn queued(&self, response: &Value) {
        if let (Occasion::Exchange(_, exchange), Some(id)) = (&self.occasion, response["id"].as_str()) {
            self.wait_for(Some(exchange.queued(id)));
        }
    }

    fn signed(&mut self, signature: &Value) {
        let Some(signature) = signature.as_str().filter(|it| !it.is_empty() && self.deltas.signature.is_none()) else {
            return;
        };
        self.deltas.signature = Some(signature.to_owned());
        if let Occasion::Exchange(_, exchange) = &self.occasion {
            self.wait_for(exchange.signed(signature));
        }
    }

    fn whole(&mut self, response: &Value) {
        let items = match self.api() {
            Api::Chat => std::slice::from_ref(&response["choices"][0]["message"]),
            Api::Ollama => std::slice::from_ref(&response["message"]),
            Api::Messages => std::slice::from_ref(response),
            Api::Responses if response["status"] == "queued" || response["status"] == "in_progress" => {
                return self.queued(response);
            }
            Api::Responses => response["output"].as_array().filter(|it| !it.is_empty()).unwrap_or(&self.deltas.items),
            // Without `alt=sse`, a stream is one list of chunks.
            Api::Gemini => {
                for chunk in response.as_array().map_or(std::slice::from_ref(response), Vec::as_slice) {
                    gemini::extend(&mut self.deltas.items, &chunk["candidates"][0]["content"]);
                }
                return self.gemini_end();
            }
        };
        let id = response["id"].as_str().filter(|_| self.api() == Api::Responses);
        self.answered(Reply::of(items), id);
    }

    fn gemini_end(&mut self) {
        let message = gemini::message(&json!({"role": "model", "parts": self.deltas.items}));
        self.answered(Reply::of(&[message]), None);
    }

    fn gemini_chunk(&mut self, candidate: &Value) {
        gemini::extend(&mut self.deltas.items, &candidate["content"]);
        if candidate["finishReason"].is_string() {
            self.gemini_end();
        }
    }

    fn ollama_chunk(&mut self, chunk: &Value) {
        self.deltas.add_text(0, &chunk["message"]["content"]);
        for call in chunk["message"]["tool_calls"].as_array().into_iter().flatten() {
            let arguments = call["function"]["arguments"].to_string().into();
            self.deltas.add_call(self.deltas.calls.len() as u64, [&call["id"], &call["function"]["name"], &arguments]);
        }
        if chunk["done"] == true {
            self.answered(self.deltas.reply(), None);
        }
    }

    fn event(&mut self, mut event: Value) {
        match self.api() {
            Api::Gemini => return self.gemini_chunk(&event["candidates"][0]),
            Api::Ollama => return self.ollama_chunk(&event),
            Api::Chat | Api::Responses | Api::Messages => {}
        }
        let (index, delta) = (event["index"].as_u64().unwrap_or(0), &event["delta"]);
        match event["type"].as_str().unwrap_or_default() {
            "response.output_item.done" => self.deltas.items.extend(event.get_mut("item").map(Value::take)),
            "response.completed" | "response.incomplete" => self.whole(&event["response"]),
            // The client may leave this stream, and fetch the reply later.
            "response.created" if event["response"]["background"] == true => self.queued(&event["response"]),
            "content_block_start" if event["content_block"]["type"] == "redacted_thinking" => {
                self.signed(&event["content_block"]["data"]);
            }
            "content_block_delta" if delta["signature"].is_string() => self.signed(&delta["signature"]),
            "content_block_start" if event["content_block"]["id"].is_string() => {
                let block = &event["content_block"];
                self.deltas.add_call(index, [&block["id"], &block["name"], &Value::Null]);
            }
            "content_block_delta" if delta["partial_json"].is_string() => {
                self.deltas.add_call(index, [&Value::Null, &Value::Null, &delta["partial_json"]]);
            }
            "content_block_delta" => self.deltas.add_text(index, &delta["text"]),
            "message_delta" => self.answered(self.deltas.reply(), None),
            _ => self.chat_chunk(&event["choices"][0]),
        }
    }

    /// Of several choices, the first is followed.
    fn chat_chunk(&mut self, choice: &Value) {
        if choice["index"].as_u64().unwrap_or(0) != 0 {
            return;
        }
        self.deltas.add_text(0, &choice["delta"]["content"]);
        for (call, position) in choice["delta"]["tool_calls"].as_array().into_iter().flatten().zip(0..) {
            let (index, function) = (call["index"].as_u64().unwrap_or(position), &call["function"]);
            self.deltas.add_call(index, [&call["id"], &function["name"], &function["arguments"]]);
        }
        if choice["finish_reason"].as_str().is_some_and(|reason| !reason.is_empty()) {
            self.answered(self.deltas.reply(), None);
        }
    }
}

impl Deltas {
    fn add_text(&mut self, index: u64, text: &Value) {
        self.texts.entry(index).or_default().extend(text.as_str());
    }

    /// Some servers repeat the id and the name in every chunk.
    fn add_call(&mut self, index: u64, [id, name, arguments]: [&Value; 3]) {
        let call = self.calls.entry(index).or_default();
        for (known, given) in call.iter_mut().zip([id, name]).filter(|(known, _)| known.is_empty()) {
            known.extend(given.as_str());
        }
        call[2].extend(arguments.as_str());
    }

    fn reply(&self) -> Reply {
        let call = |[id, name, arguments]: &[String; 3]| json!({"id": id, "name": name, "arguments": if arguments.is_empty() { "{}" } else { arguments }});
        let (content, calls) = (Vec::from_iter(self.texts.values()), Vec::from_iter(self.calls.values().map(call)));
        let mut reply = Reply::of(&[json!({"role": "assistant", "content": content, "tool_calls": calls})]);
        reply.signature.clone_from(&self.signature);
        reply
    }
}
