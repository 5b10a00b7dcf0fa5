//! An injection waits for no sync, and the end of a turn acknowledges the steps.
#![cfg(unix)]

use std::{fs, process::Command};

use folklore_tests::{Node, PATIENCE, command::WAIT_FACTOR, trace, until};
use serde_json::json;

use crate::hooks::{
    conversation::{BUILD, Conversation, home_contains, lesson_for},
    episodes::episode,
};

/// Once the file `$0` exists, every sync of the daemon hangs. Tracing needs no privilege if the tracer is the parent.
const SYNC_BLOCKER: &str = r#""$@" & echo $! $$ > "$0.pids"; until [ -e "$0" ]; do sleep 0.05; done
    exec strace -f -p $! -o /dev/null -e trace=fsync,fdatasync -e inject=fsync,fdatasync:delay_enter=900s"#;

/// The ids of a daemon and its tracer. Both are killed with this value, because neither ends with the other.
struct Traced(String);

impl Drop for Traced {
    fn drop(&mut self) {
        let _ = Command::new("sh").arg("-c").arg(format!("kill -s KILL {}", self.0)).status();
    }
}

/// Starts a node that knows how to link with `libraries`, and whose syncs hang after `prepare`.
fn up_with_hanging_syncs(node: &mut Node, libraries: &[&str], prepare: impl FnOnce(&Node)) -> Traced {
    let switch = node.scratch().join("hang");
    node.wrapper = vec!["sh".into(), "-c".into(), SYNC_BLOCKER.into(), switch.clone().into()];
    // Every wait for a commit will expire.
    node.env.push((WAIT_FACTOR.into(), "1".into()));
    node.up();
    node.wrapper.clear();
    let pids = || fs::read_to_string(switch.with_extension("pids")).ok().filter(|pids| pids.ends_with('\n'));
    let traced = Traced(until("the process ids", PATIENCE, pids));
    for library in libraries {
        node.teach(&lesson_for(library, &format!("Run `{BUILD} -l{library}`.")));
    }
    prepare(node);
    fs::write(switch, "").unwrap();
    until("the tracer", PATIENCE, || node.logged().contains("attached").then_some(()));
    traced
}

#[test]
#[ignore = "needs strace"]
fn lessons_are_injected_while_syncs_hang_and_a_kill_loses_no_step() {
    let prepare = |node: &Node| drop(Conversation::new(node, "app").learn("yaml"));
    let mut node = Node::new("a");
    let traced = up_with_hanging_syncs(&mut node, &["zip", "png"], prepare);
    let agent = Conversation::new(&node, "app");
    agent.prompt("Rename a button").gives("-lyaml");
    agent.fail("zip").gives("-lzip");
    // This rates a lesson, and the next two are an episode.
    agent.fix("zip");
    agent.fail("gmp");
    assert!(episode(&agent.fix("gmp")).is_some());
    let stop = agent.call_briefly(&agent.event(["Stop", "", ""], json!({})));
    assert!(stop.stderr.contains("folklore:"), "the turn was acknowledged without a sync");
    // The end of the turn is still in progress, and in the spool too.
    agent.fail("png").gives("-lpng");
    Conversation::new(&node, "app").fail("zip").gives("-lzip");
    agent.tool("echo marmalade", 0, "");
    let session = agent.session;

    let status = format!("/proc/{}/status", node.pid());
    drop(traced);
    node.ended();
    let is_running = |status: String| !(status.contains("(zombie)") && status.contains("Threads:\t1\n"));
    until("the end of the daemon", PATIENCE, || (!fs::read_to_string(&status).is_ok_and(is_running)).then_some(()));
    node.up();
    let mut agent = Conversation::new(&node, "app");
    agent.session = session;
    assert!(agent.run()["steps"].as_u64() >= Some(6) && home_contains(&node, "marmalade"));
    until("the turn's lesson", PATIENCE, || json!(node.lessons()).to_string().contains("gmp").then_some(()));
}

#[test]
#[ignore = "needs strace"]
fn the_first_conversations_of_a_home_wait_for_no_sync() {
    let mut node = Node::new("a");
    fs::write(node.data().join("folklore.toml"), "[hooks]\ncontrol_share = 0.000001\n").unwrap();
    let _traced = up_with_hanging_syncs(&mut node, &["zip"], |_| ());
    for _ in 0..3 {
        Conversation::new(&node, "app").fail("zip").gives("-lzip");
    }
}

#[test]
#[ignore = "needs strace"]
fn an_agents_lesson_waits_for_no_sync_of_a_spooled_step() {
    let mut node = Node::new("a");
    let _traced = up_with_hanging_syncs(&mut node, &["zip"], |_| ());
    let origin = json!({"agent": "claude-code", "session": "one", "project": "app", "bank": null});
    let event = json!({"id": "1", "origin": origin, "kind": {"type": "tool", "action": "ls", "observation": "src"}});
    let staged = node.scratch().join("event.json");
    fs::write(&staged, json!({"event": event, "reply_lost": false}).to_string()).unwrap();
    let spool = node.data().join("hooks/spool");
    fs::create_dir_all(&spool).unwrap();
    fs::rename(staged, spool.join("1.json")).unwrap();

    // The unknown bank ends the call before the lesson's own commit, which would hang.
    let mut lesson = json!({"kind": "pitfall", "title": "A fix", "content": "Add -lm.", "evidence": {"agent": "mcp"}});
    lesson["bank"] = json!("nowhere");
    let (_, refusal) = node.http().post("teach", &lesson);
    assert!(refusal.to_string().contains("nowhere"), "{refusal}");
    assert_eq!(fs::read_dir(node.data().join("hooks/runs")).unwrap().count(), 1, "the step is recorded");
    assert!(spool.join("1.json").exists(), "the event stays until its journal is synced");
}

#[test]
#[ignore = "needs strace"]
fn a_step_is_synced_without_a_further_event() {
    let mut node = Node::new("a");
    let trace = node.scratch().join("trace");
    node.wrapper = trace::wrapper(&trace).expect("strace is installed and may trace");
    node.up();
    Conversation::new(&node, "app").tool("echo marmalade", 0, "");
    until("the syncs of the step and of its file's name", PATIENCE, || {
        let calls = trace::calls(&trace);
        let written = calls.iter().find(|call| call.on.ends_with(".open.jsonl") && call.shown.contains("marmalade"))?;
        let is_synced = |on: &str| {
            calls.iter().any(|call| call.is_durable_sync() && call.on.ends_with(on) && call.began > written.ended)
        };
        (is_synced(&written.on) && is_synced("/hooks/runs")).then_some(())
    });
    node.stop();
}
