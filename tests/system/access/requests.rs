//! Body limits, uploads and retries.

use std::{
    io::{self, Read, Write},
    net::TcpStream,
    thread,
    time::Duration,
};

use folklore_tests::{
    Node, PATIENCE,
    files::files,
    http_client::HttpClient,
    inputs::{hotel_run, lesson},
    until,
};
use serde_json::{Value, json};

use super::{client, head, ok, post_with, upload};

const UPLOAD: &str = "/v1/import/upload";
/// One route for each way of reading a body.
const PATHS: [&str; 3] = ["/v1/teach", UPLOAD, "/mcp"];

/// Sends a request without its body.
fn open(client: &HttpClient, path: &str, headers: &str) -> TcpStream {
    let mut stream = TcpStream::connect(client.address).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    stream.write_all(head(client, path, headers).as_bytes()).unwrap();
    stream
}

fn status(mut stream: &TcpStream) -> String {
    let mut line = [0; 12];
    stream.read_exact(&mut line).unwrap();
    String::from_utf8_lossy(&line[9..]).into()
}

fn staged_files(node: &Node) -> usize {
    files(&node.data().join("uploads.tmp")).unwrap_or_default().iter().filter(|file| file.is_file()).count()
}

#[test]
fn an_oversized_body_is_refused_before_it_has_arrived() {
    let node = Node::started("fleet");
    for path in PATHS {
        assert_eq!(status(&open(node.http(), path, "Content-Length: 9000000000\r\n")), "413", "{path}");
    }
    let mut chunked = open(node.http(), "/v1/teach", "Transfer-Encoding: chunked\r\n");
    write!(chunked, "20000\r\n{}\r\n", " ".repeat(0x20000)).unwrap();
    assert_eq!(status(&chunked), "413");
}

#[test]
fn a_stalled_or_trickling_body_is_refused_within_seconds() {
    let node = Node::started("fleet");
    // A server that tolerated the trickle would have its whole body after 40 s, and answer with another status.
    let [stalled, trickling] = [(); 2].map(|()| PATHS.map(|path| open(node.http(), path, "Content-Length: 200\r\n")));
    thread::scope(|scope| {
        for mut stream in &trickling {
            scope.spawn(move || {
                while stream.write_all(b" ").is_ok() {
                    thread::sleep(Duration::from_millis(200));
                }
            });
        }
        stalled.iter().chain(&trickling).for_each(|stream| assert_eq!(status(stream), "408"));
    });
}

#[test]
fn revocation_stops_a_request_that_is_already_authenticated() {
    let node = Node::started("fleet");
    let body = lesson("north").to_string();
    let headers = format!("Content-Length: {}\r\nExpect: 100-continue\r\n", body.len());
    let mut stream = open(&client(&node, "agent"), "/v1/teach", &headers);
    assert_eq!(status(&stream), "100");
    ok(node.http(), "token/revoke", json!({"name": "agent"}));
    stream.write_all(body.as_bytes()).unwrap();
    assert!(io::read_to_string(stream).unwrap().contains("revoked"));
    assert!(node.lessons().is_empty());
}

#[test]
fn an_upload_is_imported_with_its_labels_and_under_its_own_names() {
    let node = Node::started("fleet");
    let table = r#"{"acme__parcel-11": false}"#;
    let run = include_str!("../../../node/data/demo/coding/acme__parcel-11.scout-small.traj.json");
    let hotel = json!([hotel_run(1)]).to_string();
    let entry = |name: &str, content: &str| json!({"name": name, "size": content.len()});
    let entries = [entry("runs/day/a.traj.json", run), entry("runs/b.json", &hotel), entry("bad.json", "{")];
    let manifest = json!({"outcomes": entry("labels.json", table), "files": entries});
    let body = format!("{manifest}\n{table}{run}{hotel}{{");
    let (status, events) = client(&node, "agent").request("POST", UPLOAD, &body).unwrap();
    let done: Value = serde_json::from_str(events.lines().last().unwrap()).unwrap();
    let summary = json!([status, done["runs"], done["labels"]["runs"], done["skipped"][0]["path"]]);
    assert_eq!(summary, json!([200, 2, 1, "bad.json"]), "{events}");
    assert!(events.contains("\"runs/day/a.traj.json\"") && !events.contains("uploads.tmp"), "{events}");
    assert_eq!(staged_files(&node), 0);
}

#[test]
fn an_invalid_or_interrupted_upload_leaves_nothing_behind() {
    let mut node = Node::started("fleet");
    let (agent, runs) = (client(&node, "agent"), json!([hotel_run(1)]).to_string());
    let (valid, outside) = (upload(json!({}), "a.json", &runs), node.scratch().join("outside.json"));
    let names = ["", "../a.json", "a/../../b", "a\0b", outside.to_str().unwrap(), &"n".repeat(300)];
    let manifests = [
        json!({"files": [{"name": "a", "size": u64::MAX}]}),
        json!({"files": [{"name": "a", "size": 0}, {"name": "a/b", "size": 0}]}),
        json!({"files": [{"name": "a", "size": 0}], "outcomes": {"name": outside, "size": 0}}),
        json!({"paths": [outside]}),
    ];
    let truncated = &valid[..valid.len() - 1];
    let mut bodies = vec![String::new(), truncated.into(), format!("{valid} ")];
    bodies.extend(names.map(|name| upload(json!({}), name, &runs)));
    bodies.extend(manifests.map(|manifest| format!("{manifest}\n")));
    for body in bodies {
        let (status, response) = agent.request("POST", UPLOAD, &body).unwrap();
        assert_eq!((status, staged_files(&node)), (400, 0), "{response}");
    }
    let mut stream = open(&agent, UPLOAD, &format!("Content-Length: {}\r\n", valid.len()));
    stream.write_all(truncated.as_bytes()).unwrap();
    until("the file is staged", PATIENCE, || (staged_files(&node) == 1).then_some(()));
    node.kill();
    node.up();
    assert!(staged_files(&node) == 0 && node.lessons().is_empty() && !outside.exists());
}

#[test]
fn retried_writes_take_effect_once() {
    let mut node = Node::started("fleet");
    let begin =
        |node: &Node, key, body| post_with(node.http(), "/v1/begin", &format!("Idempotency-Key: {key}\r\n"), body);
    let bodies = [r#"{"task": "t", "name": "job"}"#, r#"{"task": "t"}"#];
    let first = bodies.map(|body| begin(&node, "one", body));
    node.kill();
    node.up();
    assert_eq!(bodies.map(|body| begin(&node, "one", body)), first);
    assert_eq!(begin(&node, "two", bodies[0]).0, 409);
    assert_eq!(node.json(["runs"])["runs"].as_array().unwrap().len(), 2);

    let twice = |operation, request: Value| {
        ok(node.http(), operation, request.clone());
        ok(node.http(), operation, request)
    };
    twice("step", json!({"run": "job@1", "n": 1, "action": "ls", "started": true}));
    twice("step", json!({"run": "job@1", "n": 1, "action": "ls"}));
    assert_eq!(ok(node.http(), "resume", json!({"run": "job"}))["uncertain"], json!([]));
    assert!(begin(&node, "one", bodies[0]).1.contains("job@1"), "a late retry does not get the new lease");
    let ended = twice("end", json!({"run": "job@2", "outcome": "success"}));
    let id = &twice("teach", lesson("north"))["id"];
    twice("rate", json!({"id": id, "verdict": "helped", "run": ended["digest"]}));
    assert_eq!(json!([ended["steps"], ok(node.http(), "show", json!({"id": id}))["total"]]), json!([1, 2]));
}
