//! Groups interleaved spans by trace id in bounded memory.

use super::{details::DetailedRun, error::Parsed, parts::Parts};
use serde_json::Value;

/// Beyond either limit, the trace that began first is taken as finished.
const MAX_OPEN_BYTES: usize = 32 * 1024 * 1024;
const MAX_OPEN_TRACES: usize = 1024;

struct Trace<S> {
    id: String,
    spans: Vec<S>,
    bytes: usize,
}

/// The unfinished traces of a file.
pub(super) struct Traces<S> {
    open: Vec<Trace<S>>,
    bytes: usize,
    to_run: fn(Vec<S>) -> Parsed<DetailedRun>,
}

impl<S> Traces<S> {
    pub(super) fn new(to_run: fn(Vec<S>) -> Parsed<DetailedRun>) -> Self {
        Self { open: Vec::new(), bytes: 0, to_run }
    }

    /// Adds a span that takes `bytes` of memory.
    pub(super) fn add(&mut self, id: &str, bytes: usize, span: S, parts: &mut Parts) {
        self.bytes += bytes;
        match self.open.iter_mut().rfind(|trace| trace.id == id) {
            Some(trace) => {
                trace.spans.push(span);
                trace.bytes += bytes;
            }
            None => self.open.push(Trace { id: id.to_owned(), spans: vec![span], bytes }),
        }
        while self.bytes > MAX_OPEN_BYTES || self.open.len() > MAX_OPEN_TRACES {
            self.close_oldest(parts);
        }
    }

    pub(super) fn end(&mut self, parts: &mut Parts) {
        while !self.open.is_empty() {
            self.close_oldest(parts);
        }
    }

    fn close_oldest(&mut self, parts: &mut Parts) {
        let Trace { id, spans, bytes } = self.open.remove(0);
        self.bytes -= bytes;
        let name = format!("trace {}", if id.is_empty() { "without id" } else { &id });
        match (self.to_run)(spans) {
            Ok(run) => parts.detailed(name, run),
            Err(reason) => parts.skip(name, reason),
        }
    }
}

/// Estimates the memory that a decoded value takes.
pub(super) fn decoded_bytes(value: &Value) -> usize {
    match value {
        Value::String(text) => text.len() + 24,
        Value::Array(list) => list.iter().map(decoded_bytes).sum::<usize>() + 24,
        Value::Object(map) => map.iter().map(|(key, value)| key.len() + 48 + decoded_bytes(value)).sum(),
        _ => 24,
    }
}
