//! OTLP over HTTP, with the requests that real exporters sent. `tests/integrations/telemetry` runs the exporters.

mod errors;
mod evaluations;

use std::{collections::BTreeMap, fs, path::PathBuf};

use folklore_tests::{
    Node, PATIENCE,
    command::SPEEDUP,
    files::{self, find},
    http_client::HttpClient,
    node::text,
    program::workspace,
    trace, until,
};
use serde_json::{Value, json};

const JSON: &str = "Content-Type: application/json\r\n";
const PROTOBUF: &str = "Content-Type: application/x-protobuf\r\n";
const LINK_ERROR: &str =
    "Exit code 1\npack.c:(.text+0x2a): undefined reference to `deflate'\ncollect2: error: ld returned 1 exit status";

fn fixtures() -> PathBuf {
    workspace().join("tests/fixtures/otlp")
}

/// A node whose traces settle in 1.5 s, or in 30 s without their root.
fn node() -> Node {
    let mut node = Node::new("fleet");
    node.env.push((SPEEDUP.into(), "10".into()));
    node.up();
    node
}

/// The client of a new bank's token.
fn exporter(node: &Node, bank: &str) -> HttpClient {
    assert_eq!(node.http().post("bank/create", &json!({"name": bank})).0, 200);
    HttpClient::new(node.http().address, &text(&node.json(["token", "create", bank, "--bank", bank])["token"]))
}

/// Returns the status and the whole response. Each of `headers` ends with a line break.
fn send(client: &HttpClient, signal: &str, headers: &str, body: &[u8]) -> (u16, String) {
    let head = format!(
        "POST /v1/{signal} HTTP/1.1\r\nHost: {}\r\nAuthorization: Bearer {}\r\nConnection: close\r\n\
         Content-Length: {}\r\n{headers}\r\n",
        client.address,
        client.token(),
        body.len()
    );
    let response = String::from_utf8_lossy(&client.raw(&[head.as_bytes(), body].concat()).unwrap()).into_owned();
    (response[9..12].parse().unwrap(), response)
}

fn request(spans: &[Value]) -> Value {
    json!({"resourceSpans": [{"scopeSpans": [{"spans": spans}]}]})
}

#[track_caller]
fn send_spans(client: &HttpClient, spans: &[Value]) {
    assert_eq!(client.post("traces", &request(spans)), (200, json!({})));
}

fn span(trace: &str, number: usize, attributes: &[(&str, String)]) -> Value {
    let pairs: Vec<_> =
        attributes.iter().map(|(key, text)| json!({"key": key, "value": {"stringValue": text}})).collect();
    let id = format!("{number:016x}");
    json!({"traceId": trace, "spanId": id, "parentSpanId": "ff", "startTimeUnixNano": number, "attributes": pairs})
}

fn root(trace: &str) -> Value {
    json!({"traceId": trace, "spanId": "ff", "name": "handle request"})
}

/// The spans of a run's tools, each with its name, its arguments and its result.
fn tool_spans(trace: &str, calls: &[(&str, Value, &str)]) -> Vec<Value> {
    let tool = |(number, (name, arguments, result)): (usize, &(&str, Value, &str))| {
        let attributes = [
            ("gen_ai.tool.name", name.to_string()),
            ("gen_ai.tool.call.arguments", arguments.to_string()),
            ("gen_ai.tool.call.result", result.to_string()),
        ];
        span(trace, number + 1, &attributes)
    };
    calls.iter().enumerate().map(tool).collect()
}

fn link_fix(trace: &str) -> Vec<Value> {
    let command = |command: &str| json!({"command": command});
    let calls = [("bash", command("cc pack.c -o pack"), LINK_ERROR), ("bash", command("cc pack.c -o pack -lz"), "")];
    tool_spans(trace, &calls)
}

fn waiting(node: &Node) -> Vec<PathBuf> {
    files::files(&node.data().join("hooks/traces")).unwrap_or_default()
}

fn wait_until_recorded(node: &Node) {
    until("the traces to be recorded", PATIENCE, || waiting(node).is_empty().then_some(()));
}

/// The contents of the lessons that a client can list.
fn lessons(client: &HttpClient) -> Vec<String> {
    let listed = client.post("list", &json!({})).1;
    let show = |lesson: &Value| text(&client.post("show", &json!({"id": lesson["id"]})).1["lesson"]["content"]);
    listed["lessons"].as_array().unwrap().iter().map(show).collect()
}

/// The number of steps of each conversation, in ascending order.
fn steps(node: &Node) -> Vec<u64> {
    let runs = node.http().post("runs", &json!({"all": true})).1;
    let mut steps: Vec<_> = runs["runs"].as_array().unwrap().iter().map(|run| run["steps"].as_u64().unwrap()).collect();
    steps.sort_unstable();
    steps
}

/// Sends the requests of each instrumentation to a bank of its own, and waits until they are recorded.
fn send_fixtures(node: &Node, exporters: &mut BTreeMap<String, HttpClient>) {
    for path in files::files(&fixtures()).unwrap() {
        let name = path.file_name().unwrap().to_str().unwrap();
        let [row, signal, encoding, "gz"] = name.split('.').collect::<Vec<_>>()[..] else { panic!("{name}") };
        let client = exporters.entry(row.to_owned()).or_insert_with(|| exporter(node, row));
        let media_type = if encoding == "json" { JSON } else { PROTOBUF };
        let headers = format!("{media_type}Content-Encoding: gzip\r\n");
        let (status, response) = send(client, signal, &headers, &fs::read(&path).unwrap());
        assert!(status == 200 && response.contains(&media_type.to_lowercase()), "{name}: {response}");
    }
    wait_until_recorded(node);
}

#[test]
fn every_real_instrumentation_teaches_its_lessons_in_its_tokens_bank() {
    let node = node();
    let mut exporters = BTreeMap::new();
    send_fixtures(&node, &mut exporters);
    assert_eq!(exporters.len(), 15);
    for (row, client) in &exporters {
        let lessons = lessons(client);
        for word in ["`-lz`", "`print_label`"] {
            assert!(lessons.iter().any(|lesson| lesson.contains(word)), "{row} teaches no {word}: {lessons:?}");
        }
    }
    // Two conversations each, also where every model call is a trace.
    assert_eq!(steps(&node), [[2; 15], [3; 15]].concat());
    assert_eq!(node.bank(&node.default_bank())["lessons"], 0);

    let expected = [vec![(3, vec![0, 1, 2]); 15], vec![(4, vec![0, 1, 2, 3]); 15]].concat();
    assert_eq!(reported_turns(&node), expected);
    // Every exporter repeats its requests.
    send_fixtures(&node, &mut exporters);
    assert_eq!(reported_turns(&node), expected);
}

/// Each conversation's number of turns and the steps before each turn, in ascending order.
fn reported_turns(node: &Node) -> Vec<(u64, Vec<u64>)> {
    let runs = node.http().post("runs", &json!({"all": true})).1;
    let turns_of = |run: &Value| {
        let page = node.http().post("runs/show", &json!({"id": run["id"]})).1;
        assert_eq!(page["cost"]["estimated"], false, "{page}");
        let places = page["turns"].as_array().unwrap().iter().map(|turn| turn["after_step"].as_u64().unwrap());
        (page["cost"]["turns"].as_u64().unwrap(), places.collect())
    };
    let mut turns: Vec<_> = runs["runs"].as_array().unwrap().iter().map(turns_of).collect();
    turns.sort();
    turns
}

#[test]
fn an_agents_total_that_comes_after_its_calls_were_recorded_adds_nothing() {
    let node = node();
    let timed = |number, operation: &str, tokens: u64, [start, end]: [u64; 2]| {
        let attributes =
            [("gen_ai.operation.name", operation.to_owned()), ("gen_ai.usage.input_tokens", tokens.to_string())];
        let mut span = span("a1", number, &attributes);
        span["startTimeUnixNano"] = (start * 1_000_000_000).into();
        span["endTimeUnixNano"] = (end * 1_000_000_000).into();
        span
    };
    let calls = vec![timed(7, "chat", 100, [2, 3]), timed(8, "chat", 150, [4, 6])];
    for spans in [calls, vec![timed(9, "invoke_agent", 250, [1, 7])]] {
        send_spans(node.http(), &[spans, link_fix("a1"), vec![root("a1")]].concat());
        wait_until_recorded(&node);
    }
    let id = text(&node.http().post("runs", &json!({"all": true})).1["runs"][0]["id"]);
    let cost = &node.json(["why", &id])["run"]["cost"];
    assert_eq!([&cost["turns"], &cost["input_tokens"], &cost["duration_ms"]], [2, 250, 4_000]);
}

#[test]
fn batches_that_are_reordered_repeated_and_cut_by_a_crash_give_one_conversation() {
    let mut node = node();
    let spans = link_fix("a1");
    send_spans(node.http(), &spans[1..]);
    send_spans(node.http(), &spans[1..]);
    node.kill();
    node.up();
    send_spans(node.http(), &[spans[0].clone(), root("a1")]);
    wait_until_recorded(&node);
    let learned = lessons(node.http());
    assert!(learned.len() == 1 && learned[0].contains("-lz"), "{learned:?}");

    // A retry that comes after the trace was recorded.
    send_spans(node.http(), &[spans[0].clone(), root("a1")]);
    wait_until_recorded(&node);
    assert_eq!((steps(&node), lessons(node.http())), (vec![2], learned));
}

#[test]
fn a_retry_that_comes_after_its_failure_was_recorded_proves_the_fix() {
    let mut node = Node::new("fleet");
    node.env.push((SPEEDUP.into(), "100".into()));
    node.up();
    let refusal = "Error: the release is not approved, call request_approval first";
    let calls = [("deploy", refusal), ("request_approval", "approved"), ("deploy", "deployed")];
    let spans = tool_spans("a1", &calls.map(|(tool, result)| (tool, json!({"release": "12"}), result)));
    // The second round repeats both requests.
    for part in [&spans[..1], &spans[1..], &spans[..1], &spans[1..]] {
        send_spans(node.http(), part);
        wait_until_recorded(&node);
    }
    assert_eq!(steps(&node), [3]);
    let learned = lessons(node.http()).concat();
    assert!(learned.contains("request_approval"), "{learned}");
}

#[test]
fn a_trace_without_its_root_is_recorded_later_and_a_gateways_agent_gets_the_lesson() {
    let mut node = Node::new("fleet");
    node.env.push((SPEEDUP.into(), "100".into()));
    node.up();
    send_spans(node.http(), &link_fix("a1"));
    wait_until_recorded(&node);
    let origin = json!({"agent": "gateway", "session": "next", "project": "gateway", "unattended": true});
    let kind = json!({"type": "tool", "action": "cc pack.c -o pack", "observation": LINK_ERROR});
    let reply = node.http().post("hook", &json!({"id": "1", "origin": origin, "kind": kind})).1;
    assert!(reply["context"].as_str().is_some_and(|context| context.contains("-lz")), "{reply}");
}

#[test]
fn no_secret_reaches_the_disk_and_no_customer_a_lesson() {
    let node = node();
    let secret = format!("ghp_{}", "Zx81kQ7mWp4R".repeat(3));
    let order = json!({"order": "12", "token": secret});
    let refusal = "Error: the card of Ilse Vandermolen is blocked, call unblock_card first";
    let calls = [("charge", order.clone(), refusal), ("unblock_card", json!({}), "ok"), ("charge", order, "paid")];
    send_spans(node.http(), &tool_spans("a1", &calls));
    assert!(files::contains(&node.data().join("hooks/traces"), "unblock_card"));
    assert!(!files::contains(node.data(), &secret));
    send_spans(node.http(), &[root("a1")]);
    wait_until_recorded(&node);
    let learned = lessons(node.http()).concat();
    assert!(learned.contains("unblock_card") && !learned.contains("Vandermolen"), "{learned}");
}

#[test]
fn other_spans_are_dropped_and_a_trace_without_messages_is_reported() {
    let node = node();
    send_spans(node.http(), &[span("a1", 1, &[("http.route", "/cart".into())]), root("a1")]);
    assert_eq!(waiting(&node), Vec::<PathBuf>::new());
    send_spans(node.http(), &[span("a2", 1, &[("gen_ai.request.model", "m".into())]), root("a2")]);
    wait_until_recorded(&node);
    assert!(node.logged().contains("OTEL_INSTRUMENTATION_GENAI_CAPTURE_MESSAGE_CONTENT"), "{}", node.logged());
    assert_eq!(steps(&node), Vec::<u64>::new());
}

#[test]
fn a_bad_request_is_refused_with_its_reason() {
    let node = node();
    let expanding = zstd::encode_all(&vec![0; 64 * 1024 * 1024 + 1][..], 1).unwrap();
    let cases: [(String, &[u8], u16, &str); 9] = [
        ("Content-Type: application/grpc\r\n".into(), b"", 400, "gRPC is not served"),
        (PROTOBUF.into(), b"\x0a\x05ab", 400, "not valid OTLP"),
        (JSON.into(), b"[]", 400, "not a JSON object"),
        (JSON.into(), br#"{"resourceSpans": 7}"#, 400, "not valid OTLP"),
        (JSON.into(), br#"{"resource_spans": []}"#, 400, "without underscores"),
        (format!("{JSON}Content-Encoding: br\r\n"), b"{}", 400, "use gzip"),
        (format!("{JSON}Content-Encoding: gzip\r\n"), b"{}", 400, "cannot decompress"),
        (format!("{PROTOBUF}Content-Encoding: zstd\r\n"), &expanding, 413, "67108864 bytes"),
        (format!("{JSON}Folklore-Project: {}\r\n", "p".repeat(201)), b"{}", 400, "at most 200 bytes"),
    ];
    for (headers, body, expected, reason) in cases {
        let (status, response) = send(node.http(), "traces", &headers, body);
        assert!(status == expected && response.contains(reason), "{headers}: {response}");
    }
    assert_eq!(send(&HttpClient::new(node.http().address, "wrong"), "traces", PROTOBUF, b"").0, 401);
    assert_eq!(send(node.http(), "logs", PROTOBUF, b"").0, 200);
}

#[test]
fn an_oversized_span_is_rejected_and_the_rest_is_kept() {
    let node = node();
    let mut spans = link_fix("a1");
    spans.push(span("a2", 1, &[("gen_ai.input.messages", format!("[{}0]", "0,".repeat(250_000)))]));
    let (status, response) = node.http().post("traces", &request(&spans));
    assert_eq!((status, &response["partialSuccess"]["rejectedSpans"]), (200, &json!("1")), "{response}");
    assert_eq!(waiting(&node).len(), 1);
}

#[test]
fn a_full_buffer_asks_the_exporter_to_retry() {
    let mut node = Node::new("fleet");
    fs::write(node.data().join("folklore.toml"), "[hooks]\nmax_bytes = 4096\n").unwrap();
    node.up();
    send_spans(node.http(), &link_fix("a1"));
    let (status, response) = node.http().post("traces", &request(&link_fix("a2")));
    assert!(status == 503 && response.to_string().contains("hooks.max_bytes"), "{response}");
}

#[test]
#[ignore = "needs strace"]
fn a_trace_and_its_name_are_synced_before_the_acknowledgement() {
    let mut node = Node::new("traced");
    let output = node.scratch().join("trace");
    node.wrapper = trace::wrapper(&output).expect("strace is installed and may trace");
    node.up();
    send_spans(node.http(), &link_fix("a1"));
    node.stop();

    let calls = trace::calls(&output);
    let shows = |call: &trace::Call, text: &str| find(call.shown.as_bytes(), text.as_bytes()).is_some();
    let written = calls.iter().find(|call| call.writes() && call.on.contains("/hooks/traces/") && shows(call, "-lz"));
    let written = written.expect("a write of the trace");
    let asked = calls.iter().find(|call| call.reads() && shows(call, "POST /v1/traces")).expect("the request");
    let answer = calls.iter().find(|call| call.writes() && call.on == asked.on).expect("the response");
    let is_between = |call: &&trace::Call| call.began > written.ended && call.ended < answer.began;
    let synced: Vec<_> = calls.iter().filter(is_between).filter(|call| call.is_durable_sync()).collect();
    assert!(synced.iter().any(|call| call.on == written.on), "{synced:?}");
    assert!(synced.iter().any(|call| call.on.ends_with("/hooks/traces")), "{synced:?}");
}
