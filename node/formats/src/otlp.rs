//! OpenTelemetry's exports of spans and log records: files of OTLP/JSON, and the requests of OTLP over HTTP.
//!
//! A file has `{resourceSpans[{scopeSpans[{spans[]}]}]}` and `{resourceLogs[...]}`, as JSON lines or concatenated
//! documents. A trace may cover several requests, so spans are buffered by trace id until the file ends or the buffer
//! is full.

mod export;
mod json;
mod protobuf;
mod resource;

pub use export::{Encoding, Export, ExportError, Signal, response};
pub use protobuf::protobuf_status;

use self::resource::ResourceRecord;
pub use super::spans::{Evaluation, Trace};
use super::{
    prelude::*,
    spans::{Span, run_of},
    traces::{Traces, decoded_bytes},
};

pub(super) const FORMAT: Format = Format {
    name: "otlp",
    shape: "OTLP/JSON {resourceSpans} and {resourceLogs} with gen_ai.*, OpenInference or Vercel attributes, one run a \
            trace; labelled by its evaluations",
    gives: Gives::Runs,
    from_description: false,
    detect: Detect::Fields(|item| item.any(&["resourceSpans", "resourceLogs"])),
    read: Read::Grouped(|| Box::new(Requests(Traces::new(run_of)))),
};

struct Requests(Traces<Span>);

impl Assembler for Requests {
    fn take(&mut self, bytes: &[u8], parts: &mut Parts) -> Parsed {
        let json::Records { spans, logs } = json::records(bytes)?;
        if spans.is_empty() && logs.is_empty() {
            return Err("it holds no spans".into());
        }
        // Nothing is added before all is decoded, because an item that fails may be repaired and read again.
        let mut decoded = Vec::new();
        for ResourceRecord { record: raw, environment } in spans {
            let record = serde_json::from_str(raw.get())?;
            decoded.push((decoded_bytes(&record), json::span(&record).in_environment(environment.as_deref())));
        }
        for ResourceRecord { record: raw, environment } in logs {
            let record = serde_json::from_str(raw.get())?;
            let span = json::log(&record).in_environment(environment.as_deref());
            // An application's own log records belong to no run.
            if span.is_gen_ai() {
                decoded.push((decoded_bytes(&record), span));
            }
        }
        for (bytes, span) in decoded {
            self.0.add(&span.trace_id.clone(), bytes, span, parts);
        }
        Ok(())
    }

    fn end(&mut self, parts: &mut Parts) {
        self.0.end(parts);
    }
}

#[cfg(test)]
mod tests {
    use super::{super::parts::Part, *};
    use serde_json::json;

    fn request(trace: &str, start: &str, attributes: Value) -> String {
        json!({"resourceSpans": [{"scopeSpans": [{"spans": [{"traceId": trace, "spanId": "1", "name": "chat m",
            "startTimeUnixNano": start, "attributes": attributes, "status": {}}]}]}]})
        .to_string()
    }

    fn text(key: &str, value: &str) -> Value {
        json!({"key": key, "value": {"stringValue": value}})
    }

    #[test]
    fn a_trace_over_two_requests_is_one_run() {
        let (mut traces, mut parts) = (Requests(Traces::new(run_of)), Parts::default());
        let parts_of_message = json!({"key": "gen_ai.output.messages", "value": {"arrayValue": {"values": [{"kvlistValue": {"values": [
            {"key": "role", "value": {"stringValue": "assistant"}},
            {"key": "content", "value": {"stringValue": "Here."}}]}}]}}});
        for one in [
            request("a", "2000", json!([parts_of_message])),
            request("b", "1", json!([text("http.method", "GET"), {"key": "n", "value": {"intValue": "7"}}])),
            request(
                "a",
                "1000",
                json!([
                    text("gen_ai.input.messages", "[{\"role\":\"user\",\"content\":\"find it\"}]"),
                    text(
                        "gen_ai.output.messages",
                        "[{\"role\":\"assistant\",\"content\":\"I look.\",\"tool_calls\":[{\"id\":\"c\",\"name\":\"search\",\"arguments\":{}}]}]"
                    )
                ]),
            ),
        ] {
            traces.take(one.as_bytes(), &mut parts).unwrap();
        }
        assert!(traces.take(b"{\"resourceSpans\":[]}", &mut parts).unwrap_err().to_string().contains("no spans"));
        traces.end(&mut parts);
        let (name, Part::Detailed(read)) = &parts.0[0] else { panic!() };
        let run = &read.run;
        assert_eq!((name.as_str(), run.task.as_str(), run.steps.len()), ("trace a", "find it", 2));
        assert_eq!(run.steps[1].action, "respond: Here.");
        assert!(matches!(&parts.0[1], (name, Part::Skipped(_)) if name == "trace b"));
    }
}
