//! A hook never stalls the agent and loses no step.
//!
//! Each fault here lasts until the hook has ended, so the hook must end by itself. Unit tests bound its time limits.

use std::{
    collections::BTreeSet,
    fs,
    io::{self, Write},
    path::Path,
    process::Stdio,
    thread,
};

use folklore_tests::{
    Node, PATIENCE, Ran,
    command::{KilledOnDrop, LIMIT_FACTOR, finish},
    files::files,
    folklore,
    inputs::Dice,
    inside::{inside, is_inside},
    until,
};
use serde_json::{Value, json};

use crate::hooks::conversation::{BUILD, Conversation, home_contains, link_error};

/// The hook told the agent nothing, and gave `reason` on stderr.
#[track_caller]
fn assert_gave_up(ran: &Ran, reason: &str) {
    assert!(ran.stdout.is_empty() && ran.one_line().contains(reason), "{ran:?}");
}

/// The number of processes that have the node's home as an argument.
fn processes(node: &Node) -> usize {
    let lines = fs::read_dir("/proc").unwrap().flatten().flat_map(|dir| fs::read_to_string(dir.path().join("cmdline")));
    lines.filter(|line| line.split('\0').any(|arg| Path::new(arg) == node.data())).count()
}

fn wait_for_daemon(node: &Node) {
    until("the daemon that a hook started", PATIENCE, || (node.run(["status"]).code == Some(0)).then_some(()));
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn a_thousand_calls_twenty_at_a_time_leave_one_daemon_and_lose_no_step() {
    const MALFORMED: [&str; 5] = ["", "{", "[1]", "\0", r#"{"hook_event_name": "PostToolUse", "session_id": 7}"#];
    let node = Node::unmade("a");
    let agent = &Conversation::new(&node, "app");
    let call = |n: usize| match n % 10 {
        9 => finish(agent.command(), Some(MALFORMED[n / 10 % MALFORMED.len()])).ok(),
        _ => agent.call_briefly(&agent.tool_event(&format!("echo {n}"), 0, "done")),
    };
    thread::scope(|scope| {
        for worker in 0..20 {
            scope.spawn(move || (worker * 50..(worker + 1) * 50).map(call).for_each(drop));
        }
    });
    wait_for_daemon(&node);
    assert_eq!(agent.run()["steps"], 900);
    assert_eq!(processes(&node), 1);
    let journal = fs::read_to_string(&files(&node.data().join("hooks/runs")).unwrap()[0]).unwrap();
    let entries = journal.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let steps: Vec<Value> = entries.filter_map(|entry| entry.get("step").cloned()).collect();
    assert!(steps.iter().map(|step| step["n"].as_u64().unwrap()).eq(1..=900));
    assert_eq!(steps.iter().map(|step| step["action"].as_str()).collect::<BTreeSet<_>>().len(), 900);
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn a_frozen_daemon_costs_no_step_no_lesson_and_no_secret() {
    let node = Node::started("a");
    Conversation::new(&node, "app").learn("zip");
    let agent = Conversation::new(&node, "app");
    let secret = format!("ghp_{}", Dice(7).text("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789", 36));
    agent.call(&agent.tool_event("env", 0, &secret));
    node.signal("STOP");
    assert_gave_up(&agent.call_briefly(&agent.tool_event("printenv", 0, &secret)), "queued");
    assert_gave_up(&agent.call_briefly(&agent.tool_event(BUILD, 1, &link_error("zip"))), "queued");
    assert!(home_contains(&node, "printenv") && !home_contains(&node, &secret));
    assert_eq!(processes(&node), 1);
    node.signal("CONT");
    assert_eq!(agent.run()["steps"], 3);
    agent.fail("zip").gives("-lzip");
}

#[test]
#[ignore = "needs permission to create namespaces"]
fn a_full_disk_does_not_stall_the_agent() {
    if !is_inside() {
        let name = "reliability::a_full_disk_does_not_stall_the_agent";
        return inside(&["-m"], "mount -t tmpfs -o size=8m tmpfs /mnt", name);
    }
    let (mut node, stopped) = (Node::new_on(Path::new("/mnt"), "a"), Node::new_on(Path::new("/mnt"), "b"));
    node.up();
    let (agent, without_daemon) = (Conversation::new(&node, "app"), Conversation::new(&stopped, "app"));
    agent.call(&agent.tool_event("ls", 0, "before"));
    assert_eq!(agent.run()["steps"], 1);
    let mut filler = fs::File::create("/mnt/filler").unwrap();
    while filler.write_all(&[1; 4096]).is_ok() {}
    for agent in [&agent, &without_daemon] {
        assert_gave_up(&agent.call_briefly(&agent.tool_event("ls", 0, &"file ".repeat(3000))), "No space left");
    }
    filler.set_len(0).unwrap();
    agent.call(&agent.tool_event("ls", 0, "after"));
    agent.end();
    assert_eq!(agent.run()["steps"], 2);
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn bad_arguments_and_an_endless_stdin_exit_with_zero() {
    let node = Node::unmade("a");
    let agent = Conversation::new(&node, "app");
    let event = agent.tool_event("ls", 0, "");
    for line in [
        "hook",
        "hook vim",
        "hook codex",
        "hook codex --bank",
        "hook codex --json --bad",
        "--bad hook codex",
        "--data hook codex",
        "--data status hook codex --bad",
        "hook codex --data /dev/null/home",
    ] {
        let ran = finish(folklore(line.split(' ')), Some(&event.to_string())).ok();
        assert!(ran.stdout.is_empty() && !ran.stderr.is_empty(), "{line}: {ran:?}");
        assert!(!ran.stderr.contains("timed out"), "{line}: {ran:?}");
    }
    for line in ["recall hook --bad", "--data hook status --bad"] {
        finish(folklore(line.split(' ')), None).code(2);
    }
    let mut command = agent.command();
    command.env_remove(LIMIT_FACTOR).stdin(Stdio::piped()).stderr(Stdio::piped());
    let mut hook = KilledOnDrop(command.spawn().unwrap());
    assert!(until("the hook's exit", PATIENCE, || hook.0.try_wait().unwrap()).success());
    let stderr = io::read_to_string(hook.0.stderr.take().unwrap()).unwrap();
    assert!(stderr.contains("timed out waiting for stdin"), "{stderr}");
}

#[test]
fn after_a_crash_the_daemon_is_restarted_and_a_repeated_call_is_recorded_once() {
    let mut node = Node::started("a");
    let agent = Conversation::new(&node, "app");
    let event = agent.tool_event("ls", 0, "");
    agent.call(&event);
    assert_eq!(agent.run()["steps"], 1);
    let session = agent.session;
    node.kill();
    let journal = files(&node.data().join("hooks/runs")).unwrap().remove(0);
    fs::File::options().append(true).open(journal).unwrap().write_all(br#"{"step":{"eve"#).unwrap();

    let mut agent = Conversation::new(&node, "app");
    agent.session = session;
    agent.call(&event);
    agent.call(&agent.tool_event("pwd", 0, ""));
    agent.end();
    assert_eq!(agent.run()["steps"], 2);
}

#[test]
fn hook_runs_and_other_runs_do_not_share_the_open_run_limit() {
    let node = Node::started("a");
    Conversation::new(&node, "app").prompt("Look around");
    for n in 0..256 {
        assert_eq!(node.http().post("begin", &json!({"task": format!("job {n}")})).0, 200);
    }
    assert!(Conversation::new(&node, "app").learn("zip").notices().contains("learned"));
}
