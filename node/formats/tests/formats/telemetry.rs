//! OpenTelemetry: the requests that real exporters sent for two scripted runs, and layouts that they do not show.

use std::{collections::BTreeMap, io::Read};

use flate2::read::GzDecoder;
use folklore_formats::otlp::{Encoding, Export, ExportError, Signal, Trace};
use folklore_tests::program::workspace;
use serde_json::{Value, json};

use super::*;

const NO_LABEL: &str = "the order has no label, call print_label first";
const SHIP: &str = r#"ship_order {"order":"12"}"#;

fn fixtures() -> PathBuf {
    workspace().join("tests/fixtures/otlp")
}

fn unpacked(path: &Path) -> Vec<u8> {
    let mut bytes = Vec::new();
    GzDecoder::new(fs::File::open(path).unwrap()).read_to_end(&mut bytes).unwrap();
    bytes
}

fn merge(exports: impl IntoIterator<Item = Export>) -> Vec<Trace> {
    let mut traces: BTreeMap<String, Trace> = BTreeMap::new();
    for export in exports {
        assert_eq!(export.rejected, 0, "{}", export.reason);
        export.traces.into_iter().for_each(|(id, (trace, _))| traces.entry(id).or_default().merge(trace));
    }
    traces.into_values().collect()
}

fn request(spans: &[Value]) -> String {
    json!({"resourceSpans": [{"scopeSpans": [{"spans": spans}]}]}).to_string()
}

fn decode_json(request: &str) -> Export {
    Export::decode(request.as_bytes(), Encoding::Json, Signal::Traces).unwrap()
}

fn actions(run: &Run) -> Vec<&str> {
    run.steps.iter().map(|step| step.action.as_str()).collect()
}

/// A span that starts at `start`. An attribute that is no string is written as JSON, as instrumentations do.
fn span(start: u64, attributes: Value) -> Value {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), String::from);
    let pairs = attributes.as_object().unwrap().iter();
    let pairs: Vec<_> = pairs.map(|(key, value)| json!({"key": key, "value": {"stringValue": text(value)}})).collect();
    json!({"traceId": "7a", "spanId": start.to_string(), "startTimeUnixNano": start.to_string(), "attributes": pairs})
}

fn chat(start: u64, input: &[Value], output: &[Value]) -> Value {
    span(start, json!({"gen_ai.input.messages": input, "gen_ai.output.messages": output}))
}

fn user(text: &str) -> Value {
    json!({"role": "user", "parts": [{"type": "text", "content": text}]})
}

fn calls(calls: &[(&str, &str)]) -> Value {
    let part = |(id, command): &(&str, &str)| {
        let arguments = json!({"command": command});
        json!({"type": "tool_call", "id": id, "name": "bash", "arguments": arguments})
    };
    json!({"role": "assistant", "parts": calls.iter().map(part).collect::<Vec<_>>()})
}

fn result(id: &str, text: &str) -> Value {
    json!({"role": "tool", "parts": [{"type": "tool_call_response", "id": id, "response": text}]})
}

/// The actions and observations of a file with these spans.
fn imported(spans: &[Value]) -> Vec<[String; 2]> {
    let (_, mut runs, skips) = reading("trace.json", request(spans).as_bytes());
    assert_eq!((runs.len(), skips), (1, Vec::new()));
    runs.remove(0).steps.into_iter().map(|step| [step.action, step.observation]).collect()
}

#[test]
fn every_instrumentation_gives_the_same_steps() {
    let mut rows: BTreeMap<String, Vec<Export>> = BTreeMap::new();
    for entry in fs::read_dir(fixtures()).unwrap().map(Result::unwrap) {
        let name = entry.file_name().into_string().unwrap();
        let encoding = if name.contains(".json.") { Encoding::Json } else { Encoding::Protobuf };
        let signal = if name.contains(".logs.") { Signal::Logs } else { Signal::Traces };
        let export = Export::decode(&unpacked(&entry.path()), encoding, signal).unwrap();
        rows.entry(name.split('.').next().unwrap().to_owned()).or_default().push(export);
    }
    assert_eq!(rows.len(), 15);
    for (row, exports) in rows {
        let runs: Vec<Run> = merge(exports).into_iter().map(Trace::into_run).collect();
        // Without a parent span, each model call is a trace, and the last has the whole run.
        let longest = |task: &str| runs.iter().filter(|run| run.task == task).max_by_key(|run| run.steps.len());

        let build = longest("Build the packer").unwrap_or_else(|| panic!("{row}: {runs:?}"));
        assert_eq!(actions(build), ["cc pack.c -o pack", "cc pack.c -o pack -lz", "respond: Done."], "{row}");
        assert_eq!(build.steps[0].observation.matches("undefined reference").count(), 1, "{row}");
        assert_eq!(build.steps[1].observation, "Exit code 0", "{row}");

        let ship = longest("Ship order 12").unwrap_or_else(|| panic!("{row}: {runs:?}"));
        assert_eq!(actions(ship), [SHIP, r#"print_label {"order":"12"}"#, SHIP, "respond: Done."], "{row}");
        let expected = match row.as_str() {
            "openinference-agents" => "<returncode>1</returncode>".into(),
            "otel-langchain" => NO_LABEL.into(),
            "vercel7" | "vercel7-stream" => format!("<returncode>1</returncode>\nError: {NO_LABEL}"),
            _ if row.contains("-openai") => format!("Error: {NO_LABEL}"),
            _ => format!("<returncode>1</returncode>\n{NO_LABEL}"),
        };
        assert_eq!(ship.steps[0].observation.trim(), expected, "{row}");
        assert_eq!([&ship.steps[1].observation, &ship.steps[2].observation], ["printed", "shipped"], "{row}");
    }
}

#[test]
fn spans_give_the_same_runs_in_any_order_and_however_often_they_come() {
    let whole = String::from_utf8(unpacked(&fixtures().join("vercel.traces.json.gz"))).unwrap();
    let expected: Vec<Run> = merge([decode_json(&whole)]).into_iter().map(Trace::into_run).collect();
    assert_eq!(expected.len(), 2);
    let whole: Value = serde_json::from_str(&whole).unwrap();
    let spans = whole["resourceSpans"][0]["scopeSpans"][0]["spans"].as_array().unwrap();
    // Strides without a factor in common with the number of spans visit them all, here twice.
    assert_eq!(spans.len(), 14);
    for stride in [3, 5, 9, 11, 13] {
        let order = (0..2 * spans.len()).map(|n| n * stride % spans.len());
        let traces = merge(order.map(|at| decode_json(&request(&spans[at..=at]))));
        assert_eq!(traces.into_iter().map(Trace::into_run).collect::<Vec<_>>(), expected, "{stride}");
    }
}

#[test]
fn a_result_finds_its_call_when_the_server_keeps_the_history() {
    let steps = imported(&[
        chat(1, &[user("Build")], &[calls(&[("a", "make"), ("b", "ls")])]),
        chat(2, &[result("b", "src"), result("a", "no rule")], &[calls(&[("c", "make all")])]),
    ]);
    assert_eq!(steps, [["make", "no rule"], ["ls", "src"], ["make all", "[still running]"]]);
}

#[test]
fn a_tools_message_without_content_does_not_hide_the_result_in_its_span() {
    let history = [user("Build"), calls(&[("a", "make")]), json!({"role": "tool", "id": "a"})];
    let tool = span(2, json!({"gen_ai.tool.name": "bash", "gen_ai.tool.call.result": "no rule"}));
    let spans = [chat(1, &history[..1], &history[1..2]), tool, chat(3, &history, &[])];
    assert_eq!(imported(&spans), [["make", "no rule"]]);
}

#[test]
fn a_retry_is_kept_when_every_call_has_the_same_id() {
    let make = calls(&[("0", "make")]);
    let history = [user("Build"), make.clone(), result("0", "locked"), make.clone(), result("0", "built")];
    let tool = |start, result: &str| {
        let attributes = json!({
            "gen_ai.tool.name": "bash",
            "gen_ai.tool.call.id": "0",
            "gen_ai.tool.call.arguments": {"command": "make"},
            "gen_ai.tool.call.result": result,
        });
        span(start, attributes)
    };
    let spans = [
        chat(1, &history[..1], &history[1..2]),
        tool(2, "locked"),
        chat(3, &history[..3], &history[3..4]),
        tool(4, "built"),
        chat(5, &history, &[]),
    ];
    assert_eq!(imported(&spans), [["make", "locked"], ["make", "built"]]);
}

#[test]
fn a_file_may_have_the_messages_in_log_records() {
    let mut record = chat(1, &[user("Build"), calls(&[("a", "make")]), result("a", "built")], &[]);
    record["eventName"] = json!("gen_ai.client.inference.operation.details");
    let other = json!({"traceId": "7b", "body": {"stringValue": "started"}});
    let logs = json!({"resourceLogs": [{"scopeLogs": [{"logRecords": [record, other]}]}]});
    let spans = request(&[span(1, json!({"gen_ai.request.model": "m"}))]);
    let (_, runs, skips) = reading("trace.jsonl", format!("{logs}\n{spans}").as_bytes());
    assert_eq!((runs.len(), skips), (1, Vec::new()));
    assert_eq!((runs[0].agent.as_str(), actions(&runs[0])), ("m", vec!["make"]));
}

#[test]
fn no_damage_brings_the_protobuf_decoder_down() {
    let whole = unpacked(&fixtures().join("otel-openai.traces.pb.gz"));
    let decode = |bytes: &[u8]| Export::decode(bytes, Encoding::Protobuf, Signal::Traces);
    for at in (1..whole.len()).step_by(211) {
        assert!(matches!(decode(&whole[..at]), Err(ExportError::Invalid(_))), "{at}");
        let mut changed = whole.clone();
        changed[at] ^= 0x2a;
        let traces = decode(&changed).map(|export| export.traces).unwrap_or_default();
        assert!(traces.into_values().all(|(trace, _)| trace.into_run().steps.len() <= 6), "{at}");
    }
}

#[test]
fn millions_of_empty_messages_are_refused_before_they_are_decoded() {
    let refused = Export::decode(&b"\x0a\x00".repeat(2_000_001), Encoding::Protobuf, Signal::Traces);
    assert!(matches!(refused, Err(ExportError::TooMany { what: "values", .. })));
}

#[test]
fn a_judges_model_call_is_no_part_of_the_run() {
    let exchange = |start, prompt: &str, reply: &str| {
        let output = json!([{"role": "assistant", "content": reply}]);
        span(
            start,
            json!({"gen_ai.input.messages": [user(prompt)], "gen_ai.output.messages": output, "gen_ai.response.id": reply}),
        )
    };
    for mark in [json!({"evaluator_name": "Judge"}), json!({"openinference.span.kind": "EVALUATOR"})] {
        let mut spans = [exchange(1, "Add", "4"), span(2, mark), span(3, json!({})), exchange(4, "Grade it", "pass")];
        spans[1]["name"] = json!("evaluator: Judge");
        for (parent, span) in spans.iter_mut().enumerate() {
            span["parentSpanId"] = json!(parent.to_string());
        }
        assert_eq!(imported(&spans), [["respond: 4", ""]]);
        let batches = [&spans[..1], &spans[2..], &spans[1..2]].map(|batch| decode_json(&request(batch)));
        let agents_response = batches[0].traces["7a"].0.response_name().unwrap().to_owned();
        let stored = serde_json::to_string(&merge(batches)[0]).unwrap();
        let trace: Trace = serde_json::from_str(&stored).unwrap();
        assert_eq!(trace.response_name().unwrap(), agents_response);
        assert_eq!(actions(&trace.into_run()), ["respond: 4"]);
    }
}
