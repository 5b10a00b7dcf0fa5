//! `up --detach`, `down`, and `up` on a missing home.

use std::{collections::BTreeSet, fs, process::Command, thread};

use folklore_tests::{
    Node,
    command::{KilledOnDrop, bare, finish},
    folklore,
    program::program,
};
use serde_json::json;

#[test]
fn up_creates_a_missing_home_and_other_commands_do_not() {
    let mut node = Node::unmade("new");
    node.run(["status"]).code(3);
    assert_eq!(node.json(["down"])["stopped"], false);
    assert!(!node.data().exists());
    node.up();
    assert_eq!(node.json(["up", "--detach"])["pid"], node.pid());
    assert_eq!(node.json(["down"]), json!({"stopped": true, "pid": node.pid()}));
    assert!(node.ended().success());
}

#[test]
fn concurrent_starts_share_one_daemon() {
    let node = Node::unmade("raced");
    // Each call reads its output to the end, so it returns only if the daemon inherited no pipe.
    let pids: BTreeSet<_> = thread::scope(|scope| {
        let calls: Vec<_> = (0..20).map(|_| scope.spawn(|| node.json(["up", "--detach"])["pid"].as_u64())).collect();
        calls.into_iter().map(|call| call.join().unwrap().unwrap()).collect()
    });
    assert_eq!(pids.len(), 1);
    let log = fs::read_to_string(node.data().join("daemon.log")).unwrap();
    assert!(!log.contains("folklore: "), "a second daemon was started and failed: {log}");
    assert_eq!(node.json(["down"])["pid"].as_u64().as_ref(), pids.first());
    node.run(["status"]).code(3);
    node.run(["up", "--detach"]).ok();
}

#[test]
fn options_reach_the_daemon_and_are_never_ignored() {
    let node = Node::unmade("up");
    let mut start = folklore(["--data", "up", "up", "--no-listen", "--detach"]);
    start.current_dir(node.scratch());
    finish(start, None).ok();
    let status = node.json(["status"]);
    assert_eq!(status["listening"], json!([]));
    if cfg!(target_os = "linux") {
        let pid = status["pid"].to_string();
        let stat = fs::read_to_string(format!("/proc/{pid}/stat")).unwrap();
        assert_eq!(stat.split(' ').nth(5), Some(pid.as_str()), "the daemon leads its own session");
    }
    assert!(node.run(["up", "--detach", "--no-quic"]).code(1).one_line().contains("folklore down"));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn the_daemon_keeps_none_of_its_callers_files() {
    let node = Node::new("job");
    let lock = node.scratch().join("job.lock");
    let mut job = Command::new("/bin/sh");
    bare(&mut job);
    job.args(["-c", r#"exec "$0" --data "$1" up --detach 3>"$2" 9>"$2""#]).arg(program()).arg(node.data()).arg(&lock);
    finish(job, None).ok();
    let open = fs::read_dir(format!("/proc/{}/fd", node.json(["status"])["pid"])).unwrap();
    let open: Vec<_> = open.filter_map(|entry| fs::read_link(entry.unwrap().path()).ok()).collect();
    assert!(open.contains(&node.data().join("daemon.log")) && !open.contains(&lock), "{open:?}");
}

#[test]
fn a_failed_start_is_reported_with_its_cause() {
    let node = Node::new("failing");
    assert!(node.run(["up", "--detach", "--psk", "missing.key"]).code(2).one_line().contains("missing.key"));
}

#[test]
fn down_does_not_signal_a_process_that_reuses_a_dead_daemons_pid() {
    let mut node = Node::started("crashed");
    node.kill();
    let mut bystander = KilledOnDrop(Command::new("sleep").arg("600").spawn().unwrap());
    let (http, token) = node.notice().unwrap();
    let notice = json!({"pid": bystander.0.id(), "http": http, "token": token});
    fs::write(node.data().join("daemon.json"), notice.to_string()).unwrap();
    assert_eq!(node.json(["down"])["stopped"], false);
    node.run(["up", "--detach"]).ok();
    assert_eq!(bystander.0.try_wait().unwrap(), None);
}
