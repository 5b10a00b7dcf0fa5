//! A daemon sleeps when it has nothing to do, and still finds work that arrives without a request.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    fs,
    time::{Duration, Instant},
};

use folklore_tests::{Node, PATIENCE, command::SPEEDUP, files::files, until};

use crate::hooks::conversation::Conversation;

/// The voluntary context switches of each of the daemon's threads.
fn switches(node: &Node) -> BTreeMap<OsString, u64> {
    let threads = fs::read_dir(format!("/proc/{}/task", node.pid())).unwrap().flatten();
    let count = |thread: fs::DirEntry| {
        let status = fs::read_to_string(thread.path().join("status")).ok()?;
        let count = status.lines().find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"))?;
        Some((thread.file_name(), count.trim().parse().unwrap()))
    };
    threads.filter_map(count).collect()
}

/// Waits for a time in which no thread wakes. A poll of up to three seconds prevents that; a slow machine does not.
fn wait_for_sleep(node: &Node) {
    let mut latest = switches(node);
    let mut since = Instant::now();
    until("the daemon to sleep", PATIENCE, || {
        let current = switches(node);
        assert!(!current.is_empty());
        if current != latest {
            latest = current;
            since = Instant::now();
        }
        (since.elapsed() > Duration::from_secs(4)).then_some(())
    });
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn a_daemon_sleeps_after_its_work_and_replays_the_spool_unasked() {
    let mut node = Node::new("a");
    // The idle daemon must still sleep for longer than `wait_for_sleep` watches it.
    node.env.push((SPEEDUP.into(), "4".into()));
    node.up();
    let agent = Conversation::new(&node, "app");
    agent.learn("zip");
    let spooled = || files(&node.data().join("hooks/spool")).unwrap_or_default();
    let wait_for_replay = || until("the replay", PATIENCE, || spooled().is_empty().then_some(()));
    wait_for_replay();

    node.signal("STOP");
    agent.call_briefly(&agent.tool_event("echo late", 0, "late"));
    let path = spooled().pop().expect("a spooled event");
    let event = fs::read(&path).unwrap();
    node.signal("CONT");
    wait_for_replay();
    wait_for_sleep(&node);

    // Like the event of a hook that cannot connect at all.
    fs::write(&path, event).unwrap();
    wait_for_replay();
}
