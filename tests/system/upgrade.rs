//! Versions, and daemons that are older than the program. A daemon is made to look older by rewriting its notice.

use std::{
    fs,
    io::{BufRead, BufReader, Read, Write},
    net::TcpListener,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
        mpsc,
    },
    thread,
};

use folklore_tests::{
    Node, PATIENCE, Ran,
    command::finish,
    files::{files, set_mode},
    folklore,
    inputs::{lesson, write},
    node::text,
    until,
};
use serde_json::{Value, json};

use crate::remote_client::call_tool;

fn notice(node: &Node) -> Option<Value> {
    serde_json::from_slice(&fs::read(node.data().join("daemon.json")).ok()?).ok()
}

/// Overwrites fields of the notice, and returns the daemon's pid.
fn pretend(node: &Node, fields: Value) -> Value {
    let mut notice = notice(node).unwrap();
    notice.as_object_mut().unwrap().extend(fields.as_object().unwrap().clone());
    notice.as_object_mut().unwrap().retain(|_, value| !value.is_null());
    write(node.data(), "daemon.json", notice.to_string().as_bytes());
    notice["pid"].clone()
}

fn unversioned() -> Value {
    json!({"version": null, "commit": null, "commit_time": null})
}

fn detached(name: &str) -> Node {
    let node = Node::new(name);
    node.run(["up", "--detach"]).ok();
    node
}

fn hook(node: &Node, event: &Value) -> Ran {
    node.run_with(["hook", "claude-code"], &event.to_string()).ok()
}

fn subagent_step(command: &str) -> Value {
    json!({
        "hook_event_name": "PostToolUse", "session_id": "s", "agent_id": "helper", "tool_name": "Bash",
        "tool_input": {"command": command}, "tool_response": "done",
    })
}

fn is_recorded(node: &Node, text: &str) -> bool {
    let journals = files(&node.data().join("hooks")).unwrap().into_iter();
    let mut journals = journals.filter(|path| !path.to_string_lossy().contains("/spool"));
    journals.any(|path| fs::read_to_string(path).is_ok_and(|journal| journal.contains(text)))
}

#[test]
fn the_program_its_status_and_its_notice_name_the_same_build() {
    let node = Node::started("named");
    let (status, notice) = (node.status(), notice(&node).unwrap());
    let commit = status["commit"].as_str().unwrap_or("unknown commit");
    let expected = format!("folklore {} ({commit})\n", env!("CARGO_PKG_VERSION"));
    assert_eq!(finish(folklore(["--version"]), None).ok().stdout, expected);
    assert_eq!((&notice["version"], &notice["commit"]), (&status["version"], &status["commit"]));
}

#[test]
fn concurrent_commands_restart_an_older_daemon_once_with_its_flags_and_environment() {
    let node = Node::new("flags");
    let key = format!("/key/swarm/psk/1.0.0/\n/base16/\n{}\n", "ab".repeat(32));
    let key = write(node.scratch(), "my key", key.as_bytes());
    set_mode(&key, 0o600);
    let mut up = folklore(["up", "--detach", "--psk", "my key", "--json", "--data", "flags"]);
    up.current_dir(node.scratch()).env("PWD", node.scratch()).env("FOLKLORE_NETWORK_NO_LISTEN", "true");
    finish(up, None).ok();
    node.run_with(["teach"], &lesson("zebra").to_string()).ok();

    let old = pretend(&node, unversioned());
    let statuses = thread::scope(|scope| {
        [(); 4].map(|()| scope.spawn(|| node.run(["status"]).ok())).map(|call| call.join().unwrap())
    });
    let status = node.json(["status"]);
    assert_ne!(status["pid"], old);
    assert!(statuses.iter().all(|ran| ran.json()["pid"] == status["pid"] && ran.stderr.is_empty()), "{statuses:?}");
    assert_eq!((&status["listening"], &status["network"]["private"]), (&json!([]), &json!(true)));
    assert_eq!(node.json(["list"])["total"], 1);

    fs::remove_file(node.scratch().join("my key")).unwrap();
    let old = pretend(&node, unversioned());
    let kept = node.run(["status"]).ok();
    assert_eq!(kept.json()["pid"], old, "its successor could not have started");
    assert!(["older", "folklore down", "my key"].iter().all(|word| kept.one_line().contains(word)), "{kept:?}");
}

#[test]
fn only_a_strictly_older_build_is_replaced() {
    let node = detached("ordered");
    let own = notice(&node).unwrap();
    let time = own["commit_time"].as_u64();
    let cases = [
        (json!({"version": "1000.0.0", "commit_time": 1}), false),
        (json!({"version": own["version"], "commit": "other", "commit_time": time}), false),
        (json!({"commit_time": null}), false),
        (json!({"commit_time": u64::MAX}), false),
        (json!({"commit_time": 1}), time.is_some()),
        (json!({"version": "0.0.10", "commit_time": u64::MAX}), true),
    ];
    for (build, is_replaced) in cases {
        let old = pretend(&node, build.clone());
        assert_eq!(node.json(["status"])["pid"] != old, is_replaced, "{build}");
    }
}

#[test]
fn a_daemon_that_folklore_did_not_start_is_left_running_and_explained() {
    let node = Node::started("service");
    pretend(&node, unversioned());
    let status = node.run(["status"]).ok();
    assert!(status.one_line().contains("older") && status.one_line().contains("restart it"), "{status:?}");
    assert!(node.run(["doctor"]).code(1).stdout.contains("older"));
    let start = json!({"hook_event_name": "SessionStart", "session_id": "s"});
    until("the notice", PATIENCE, || hook(&node, &start).stdout.contains("older").then_some(()));
    assert_eq!(node.json(["status"])["pid"], node.pid());
}

#[test]
fn a_hook_and_an_mcp_server_restart_an_older_daemon() {
    let node = detached("agents");
    let old = pretend(&node, unversioned());
    hook(&node, &subagent_step("make zebra"));
    until("the successor", PATIENCE, || notice(&node).filter(|notice| notice["pid"] != old));
    until("the event", PATIENCE, || is_recorded(&node, "make zebra").then_some(()));

    let old = pretend(&node, unversioned());
    let mut server = folklore(["mcp", "--data"]);
    server.arg(node.data());
    assert!(call_tool(server, &json!({"name": "recall", "arguments": {"query": "zebra"}})).contains("No lesson"));
    assert_ne!(notice(&node).unwrap()["pid"], old);
}

/// Refuses the events of subagents until `is_upgraded`, and passes on the events that it accepts.
fn older_daemon(is_upgraded: Arc<AtomicBool>) -> (String, mpsc::Receiver<Value>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let (sender, accepted) = mpsc::channel();
    thread::spawn(move || {
        for stream in listener.incoming() {
            let mut stream = BufReader::new(stream.unwrap());
            let head: Vec<_> = (&mut stream).lines().map_while(Result::ok).take_while(|it| !it.is_empty()).collect();
            let length = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok());
            let Ok(event) = serde_json::from_reader::<_, Value>((&mut stream).take(length.unwrap_or(0))) else {
                continue;
            };
            let (status, body) = if event.get("subagent").is_some() && !is_upgraded.load(Ordering::SeqCst) {
                let message = "invalid request: unknown field `subagent`";
                (400, json!({"error": {"code": "bad-request", "message": message}}))
            } else {
                let _ = sender.send(event);
                (200, json!({"context": "a lesson"}))
            };
            let _ = write!(stream.get_mut(), "HTTP/1.1 {status} -\r\nconnection: close\r\n\r\n{body}");
        }
    });
    (address, accepted)
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn an_event_that_an_older_daemon_refuses_waits_for_its_successor() {
    let (address, _accepted) = older_daemon(Arc::default());
    let mut node = Node::started("mixed");
    pretend(&node, json!({"http": address, "version": null}));
    // The running daemon is current, and would empty the spool before the test has looked.
    node.signal("STOP");
    let queued = hook(&node, &subagent_step("make zebra")).stderr;
    assert!(queued.contains("queued") && queued.contains("older"), "{queued}");
    let newer = node.data().join("hooks/spool-newer");
    assert!(files(&newer).unwrap().iter().any(|path| fs::read_to_string(path).unwrap().contains("make zebra")));

    let future = write(&newer, "0-future-0.json", br#"{"event": {"novelty": 1}, "reply_lost": false}"#);
    node.kill();
    node.up();
    until("the replay", PATIENCE, || (files(&newer).unwrap() == [future.as_path()]).then_some(()));
    assert!(is_recorded(&node, "make zebra"));
}

#[test]
fn an_event_that_an_older_remote_daemon_refuses_is_sent_after_its_upgrade() {
    let is_upgraded = Arc::new(AtomicBool::new(false));
    let (address, accepted) = older_daemon(is_upgraded.clone());
    let laptop = Node::new("laptop");
    let send = |action: &str| {
        let mut command = folklore(["hook", "claude-code", "--url", &format!("http://{address}"), "--data"]);
        command.arg(laptop.data()).env("FOLKLORE_TOKEN", "t");
        finish(command, Some(&subagent_step(action).to_string()))
    };
    let refused = send("make zebra").stderr;
    assert!(refused.contains("queued") && refused.contains("may be older"), "{refused}");

    is_upgraded.store(true, Ordering::SeqCst);
    until("a reply", PATIENCE, || send("make okapi").stdout.contains("a lesson").then_some(()));
    let first = accepted.recv().unwrap();
    assert!(text(&first["kind"]["action"]).contains("make zebra") && first["subagent"].is_string(), "{first}");
}
