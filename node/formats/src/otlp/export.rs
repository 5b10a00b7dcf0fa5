//! One request of OTLP over HTTP, decoded in bounded memory, and its response.

use std::collections::BTreeMap;

use serde_json::{Map, Value, value::RawValue};

use super::{json, protobuf, resource::ResourceRecord};
use crate::{
    MAX_ITEM_VALUES,
    spans::{Evaluation, Key, Span, Trace},
    value::brief,
};

/// The values of one span or log record, with those of the JSON in its attributes. Each takes up to a kilobyte.
const MAX_RECORD_VALUES: usize = 250_000;
/// The agents' traces in one request, each of which is a file to write. The Collector's batches have this many spans.
const MAX_TRACES: usize = 8192;

/// The encoding of a request and of its response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Encoding {
    /// `application/x-protobuf`
    Protobuf,
    /// `application/json`
    Json,
}

/// What a request holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Signal {
    /// Spans.
    Traces,
    /// Log records.
    Logs,
}

/// Why a whole request is refused.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ExportError {
    /// It cannot be decoded.
    #[error("the request is not valid OTLP: {0}")]
    Invalid(String),
    /// It exceeds a limit.
    #[error("the request holds more than {limit} {what}: lower the exporter's batch size")]
    TooMany {
        /// The limit.
        limit: usize,
        /// What it limits.
        what: &'static str,
    },
}

fn invalid(error: impl ToString) -> ExportError {
    ExportError::Invalid(brief(&error.to_string()))
}

/// What a request says about agents.
#[derive(Default)]
#[non_exhaustive]
pub struct Export {
    /// By trace id, each with the number of its spans or log records. Root spans are included whatever they are about.
    pub traces: BTreeMap<String, (Trace, u64)>,
    /// The results of evaluators, whose traces may be in other requests. One that has both a trace and a response is
    /// followed by a copy that names the response.
    pub evaluations: Vec<Evaluation>,
    /// The number of spans or log records that were refused.
    pub rejected: u64,
    /// Why the latest of them was refused.
    pub reason: String,
    /// The trace id and the link of each dropped span, which may lie between an evaluator and its model call.
    links: Vec<(String, (Key, Key))>,
}

impl Export {
    /// Decodes one record at a time.
    pub fn decode(bytes: &[u8], encoding: Encoding, signal: Signal) -> Result<Self, ExportError> {
        let mut export = Self::default();
        match encoding {
            Encoding::Protobuf => export.read_protobuf(bytes, signal)?,
            Encoding::Json => export.read_json(bytes)?,
        }
        for (trace_id, link) in std::mem::take(&mut export.links) {
            if let Some((trace, _)) = export.traces.get_mut(&trace_id) {
                trace.link(link);
            }
        }
        if export.traces.values().filter(|(trace, _)| trace.is_gen_ai()).count() > MAX_TRACES {
            return Err(ExportError::TooMany { limit: MAX_TRACES, what: "traces of agents" });
        }
        Ok(export)
    }

    /// Counts records as refused.
    pub fn reject(&mut self, records: u64, reason: String) {
        self.rejected += records;
        self.reason = reason;
    }

    fn read_protobuf(&mut self, bytes: &[u8], signal: Signal) -> Result<(), ExportError> {
        if protobuf::count_fields(bytes) > MAX_ITEM_VALUES {
            return Err(ExportError::TooMany { limit: MAX_ITEM_VALUES, what: "values" });
        }
        let decode = match signal {
            Signal::Traces => protobuf::span,
            Signal::Logs => protobuf::log,
        };
        for ResourceRecord { record, environment } in protobuf::records(bytes).map_err(invalid)? {
            if self.admits(protobuf::count_fields(&record) + count_json_values(&record)) {
                self.add(decode(&record).map_err(invalid)?.in_environment(environment.as_deref()));
            }
        }
        Ok(())
    }

    fn read_json(&mut self, bytes: &[u8]) -> Result<(), ExportError> {
        let json::Records { spans, logs } = json::records(bytes).map_err(invalid)?;
        self.read_json_records(&spans, json::span)?;
        self.read_json_records(&logs, json::log)
    }

    fn read_json_records(
        &mut self,
        all: &[ResourceRecord<&RawValue>],
        read: fn(&Value) -> Span,
    ) -> Result<(), ExportError> {
        for ResourceRecord { record, environment } in all {
            let record = record.get().as_bytes();
            if self.admits(count_json_values(record)) {
                let record = crate::json::read::<Map<_, _>>(record).map_err(invalid)?;
                self.add(read(&record.into()).in_environment(environment.as_deref()));
            }
        }
        Ok(())
    }

    /// Rejects a record with too many values.
    fn admits(&mut self, values: usize) -> bool {
        if values > MAX_RECORD_VALUES {
            self.reject(1, format!("a span or log record holds more than {MAX_RECORD_VALUES} values"));
        }
        values <= MAX_RECORD_VALUES
    }

    fn add(&mut self, mut span: Span) {
        for evaluation in Evaluation::take_from(&mut span) {
            if evaluation.run.is_empty() {
                self.reject(1, "an evaluation has neither a trace id nor a gen_ai.response.id".into());
            } else {
                let copy = evaluation.by_response();
                self.evaluations.push(evaluation);
                self.evaluations.extend(copy);
            }
        }
        // A log record has no id of its own, and ends no other record's trace.
        let may_end_trace = span.is_root && !span.id.is_empty();
        if !span.is_gen_ai() && !span.is_evaluator() && !may_end_trace {
            if let Some(link) = span.link() {
                self.links.push((span.trace_id.to_ascii_lowercase(), link));
            }
            return;
        }
        if span.trace_id.is_empty() {
            self.reject(1, "a span has no trace id".into());
            return;
        }
        let (trace, records) = self.traces.entry(span.trace_id.to_ascii_lowercase()).or_default();
        trace.add(&span);
        *records += 1;
    }
}

/// An upper bound on the JSON values in some bytes, however often they are quoted.
fn count_json_values(bytes: &[u8]) -> usize {
    bytes.iter().filter(|byte| matches!(byte, b'{' | b'[' | b',')).count()
}

/// The body of the response to a request that was stored, except for what it has rejected.
pub fn response(export: &Export, encoding: Encoding, signal: Signal) -> Vec<u8> {
    let Export { rejected, reason, .. } = export;
    match encoding {
        Encoding::Protobuf if *rejected == 0 => Vec::new(),
        Encoding::Protobuf => protobuf::partial_success(*rejected, reason),
        Encoding::Json if *rejected == 0 => b"{}".into(),
        Encoding::Json => {
            let field = if signal == Signal::Traces { "rejectedSpans" } else { "rejectedLogRecords" };
            serde_json::json!({"partialSuccess": {field: rejected.to_string(), "errorMessage": reason}})
                .to_string()
                .into()
        }
    }
}
