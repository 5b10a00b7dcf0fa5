//! OTLP/JSON trace exports with GenAI attributes: `{resourceSpans[{scopeSpans[{spans[]}]}]}`, as JSON lines or
//! concatenated documents. Attributes are lists of `{key, value{stringValue | intValue | ...}}`.
//!
//! A trace may cover several requests, so spans are buffered by trace id until the file ends or the buffer is full.

use super::{
    prelude::*,
    spans::{Span, run_of},
    traces::{Traces, decoded_bytes},
};
use serde_json::Map;

pub(super) const FORMAT: Format = Format {
    name: "otlp",
    shape: "OTLP/JSON {resourceSpans[{scopeSpans[{spans}]}]} with gen_ai.* attributes, one run a trace; no label",
    gives: Gives::Runs,
    from_description: true,
    detect: Detect::Fields(|item| item.all(&["resourceSpans"])),
    read: Read::Grouped(|| Box::new(Requests(Traces::new(run_of)))),
};

/// Nesting of attribute values that is followed.
const MAX_DEPTH: usize = 16;

struct Requests(Traces<Span>);

impl Assembler for Requests {
    fn take(&mut self, bytes: &[u8], parts: &mut Parts) -> Parsed {
        let request: Value = decode(bytes)?;
        let mut any = false;
        for resource in list(request.get("resourceSpans")) {
            let scopes = ["scopeSpans", "instrumentationLibrarySpans"].iter().find_map(|name| resource.get(*name));
            for span in list(scopes).flat_map(|scope| list(scope.get("spans"))) {
                any = true;
                self.0.add(span["traceId"].as_str().unwrap_or_default(), decoded_bytes(span), read(span), parts);
            }
        }
        if any { Ok(()) } else { Err("it holds no spans".into()) }
    }

    fn end(&mut self, parts: &mut Parts) {
        self.0.end(parts);
    }
}

fn list(value: Option<&Value>) -> impl Iterator<Item = &Value> {
    value.and_then(Value::as_array).into_iter().flatten()
}

fn read(span: &Value) -> Span {
    let text = |name: &str| span.get(name).and_then(Value::as_str).unwrap_or_default();
    let events = list(span.get("events")).map(|event| {
        let name = event.get("name").and_then(Value::as_str).unwrap_or_default();
        (name.to_owned(), attributes(event.get("attributes"), 0))
    });
    let start = span.get("startTimeUnixNano").map(text_of).unwrap_or_default();
    // The code is a number in OTLP/JSON, and its name in files of some exporters.
    let failed = span["status"]["code"] == 2 || span["status"]["code"] == "STATUS_CODE_ERROR";
    let message = span["status"]["message"].as_str().unwrap_or("no message");
    Span {
        name: text("name").to_owned(),
        start: start.parse().unwrap_or_default(),
        attributes: attributes(span.get("attributes"), 0),
        events: events.collect(),
        error: failed.then(|| message.to_owned()),
        is_root: text("parentSpanId").is_empty(),
    }
}

fn attributes(pairs: Option<&Value>, depth: usize) -> Map<String, Value> {
    list(pairs)
        .filter_map(|pair| Some((pair.get("key")?.as_str()?.to_owned(), plain(pair.get("value")?, depth))))
        .collect()
}

/// A typed value of OTLP as plain JSON.
fn plain(value: &Value, depth: usize) -> Value {
    let Some((kind, inner)) = value.as_object().and_then(|fields| fields.iter().next()) else { return Value::Null };
    match kind.as_str() {
        // 64-bit numbers are texts.
        "intValue" => {
            inner.as_str().and_then(|text| text.parse::<i64>().ok()).map_or_else(|| inner.clone(), Value::from)
        }
        "arrayValue" if depth < MAX_DEPTH => list(inner.get("values")).map(|value| plain(value, depth + 1)).collect(),
        "kvlistValue" if depth < MAX_DEPTH => attributes(inner.get("values"), depth + 1).into(),
        _ => inner.clone(),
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
        let (name, Part::Run(run)) = &parts.0[0] else { panic!() };
        assert_eq!((name.as_str(), run.task.as_str(), run.steps.len()), ("trace a", "find it", 2));
        assert_eq!(run.steps[1].action, "respond: Here.");
        assert!(matches!(&parts.0[1], (name, Part::Skipped(_)) if name == "trace b"));
    }
}
