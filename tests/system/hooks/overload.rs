//! A briefing that an agent has missed comes with its next call, and what was missed or dropped is reported.
#![cfg(target_os = "linux")]

use std::{
    fs,
    io::Write,
    process::{Command, Stdio},
};

use folklore_tests::{
    Node, PATIENCE,
    command::{LIMIT_FACTOR, finish},
    node::text,
    until,
};
use serde_json::{Value, json};

use crate::hooks::conversation::Conversation;

const ALL_CLIENTS: [&str; 6] = ["claude-code", "codex", "gemini", "cursor", "copilot", "opencode"];
const RULE: &str = "Check the ledger twice before any payout.";

fn node_with_rule() -> Node {
    let node = Node::started("a");
    Conversation::new(&node, "app").teach(&[RULE]).ok();
    node
}

fn prompt(agent: &Conversation) -> Value {
    agent.event(["UserPromptSubmit", "BeforeAgent", "beforeSubmitPrompt"], json!({"prompt": "Pay invoice 31"}))
}

fn step(agent: &Conversation, command: &str) -> Value {
    match agent.client {
        "copilot" | "opencode" => {
            let input = json!({"command": command});
            let call =
                json!({"tool_name": "Bash", "tool_input": input, "tool_response": "done", "tool_result": "done"});
            agent.event(["PostToolUse"; 3], call)
        }
        _ => agent.tool_event(command, 0, "done"),
    }
}

#[track_caller]
fn assert_briefed_once(agent: &Conversation) {
    let reply = agent.send(&step(agent, "ls invoices")).0.to_string();
    assert!(reply.contains("BEGIN FOLKLORE") && reply.contains(RULE), "{}: {reply}", agent.client);
    assert!(reply.contains("Folklore invites"), "{}: {reply}", agent.client);
    let reply = agent.send(&step(agent, "ls payouts")).0.to_string();
    assert!(!reply.contains(RULE), "{}: {reply}", agent.client);
}

/// Runs `calls` while the daemon does not answer, and no event can be spooled.
fn without_daemon_or_spool(node: &Node, calls: impl FnOnce()) {
    let spools = ["hooks/spool", "hooks/spool-newer"].map(|name| node.data().join(name));
    node.signal("STOP");
    fs::create_dir_all(node.data().join("hooks")).unwrap();
    spools.iter().for_each(|spool| fs::write(spool, "").unwrap());
    calls();
    spools.iter().for_each(|spool| fs::remove_file(spool).unwrap());
    node.signal("CONT");
}

fn load(node: &Node) -> Value {
    node.http().get("health").1["load"].clone()
}

fn metrics(node: &Node) -> String {
    node.http().request("GET", "/metrics", "").unwrap().1
}

/// The detail of a check that makes `doctor` fail.
#[track_caller]
fn trouble(node: &Node, name: &str) -> String {
    let report = node.run(["doctor", "--json"]).code(1).json();
    let checks: Vec<_> = report["checks"].as_array().unwrap().iter().filter(|check| check["name"] == name).collect();
    assert!(checks.len() == 1 && checks[0]["ok"] == false, "{report}");
    text(&checks[0]["detail"])
}

#[test]
fn every_client_gets_a_late_briefing_with_its_next_call() {
    let node = node_with_rule();
    let agents = ALL_CLIENTS.map(|client| Conversation::new(&node, "app").client(client));
    node.signal("STOP");
    for agent in &agents {
        assert!(agent.call_briefly(&prompt(agent)).stderr.contains("queued"));
    }
    // A second late reply is not a second missed briefing.
    agents[0].call_briefly(&step(&agents[0], "pwd"));
    node.signal("CONT");
    agents.iter().for_each(assert_briefed_once);

    assert_eq!(load(&node)["missed_briefings"]["count"], 6);
    assert!(metrics(&node).contains("folklore_briefings_missed_total 6\n"));
    assert!(trouble(&node, "briefings").starts_with("6 missed"));
}

#[test]
fn every_client_gets_a_briefing_after_its_prompt_was_dropped() {
    let node = node_with_rule();
    let agents = ALL_CLIENTS.map(|client| Conversation::new(&node, "app").client(client));
    without_daemon_or_spool(&node, || {
        for agent in &agents {
            assert!(agent.call_briefly(&prompt(agent)).stderr.contains("not recorded"));
        }
    });
    agents.iter().for_each(assert_briefed_once);
    assert_eq!(load(&node)["dropped_events"]["queue"]["count"], 6);
}

#[test]
fn a_briefing_that_the_client_did_not_read_is_given_again() {
    let node = node_with_rule();
    let agent = Conversation::new(&node, "app");
    let mut hook = agent.command().stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    drop(hook.stdout.take());
    hook.stdin.take().unwrap().write_all(prompt(&agent).to_string().as_bytes()).unwrap();
    assert!(hook.wait().unwrap().success());
    assert_briefed_once(&agent);

    // One late briefing is shown, but is no trouble.
    assert!(node.run(["doctor"]).ok().stdout.contains("1 missed"));
    assert_eq!(load(&node)["problems"], json!([]));
}

#[test]
fn dropped_events_stay_reported_after_a_successful_hook_and_a_restart() {
    let mut node = Node::started("a");
    assert!(metrics(&node).contains("folklore_hook_events_dropped_total{cause=\"queue\"} 0\n"));
    let agent = Conversation::new(&node, "app");
    without_daemon_or_spool(&node, || {
        for command in ["ls a", "ls b"] {
            agent.call_briefly(&step(&agent, command));
        }
    });
    agent.tool("ls c", 0, "");
    node.stop();
    assert!(trouble(&node, "hook events").starts_with("2 dropped"));

    node.up();
    assert!(trouble(&node, "hook events").contains("check the free space"));
    assert!(text(&load(&node)["problems"][0]).starts_with("hook events: 2 dropped"));
    assert!(metrics(&node).contains("folklore_hook_events_dropped_total{cause=\"queue\"} 2\n"));
    fs::remove_dir_all(node.data().join("hooks/losses")).unwrap();
    node.run(["doctor"]).ok();
}

#[test]
fn a_hook_that_is_abandoned_at_its_deadline_counts_its_event_and_keeps_the_briefing_due() {
    let node = node_with_rule();
    let agent = Conversation::new(&node, "app");
    // Opening a pipe without a writer hangs, as a file on a dead disk does.
    let notice = node.data().join("daemon.json");
    let saved = node.scratch().join("daemon.json");
    fs::rename(&notice, &saved).unwrap();
    assert!(Command::new("mkfifo").arg(&notice).status().unwrap().success());
    let mut command = agent.command();
    command.env(LIMIT_FACTOR, "3");
    let ran = finish(command, Some(&prompt(&agent).to_string())).ok();
    fs::rename(&saved, &notice).unwrap();
    assert!(ran.stderr.contains("timed out"), "{ran:?}");

    assert_eq!(load(&node)["dropped_events"]["deadline"]["count"], 1);
    assert_briefed_once(&agent);
}

#[test]
fn the_age_of_the_oldest_job_is_reported() {
    let mut node = Node::new("a");
    let model = ["--induce", "openai", "--induce-url", "http://127.0.0.1:0", "--induce-model", "m"];
    node.up_args.extend(model.map(Into::into));
    node.up();
    assert_eq!(load(&node)["oldest_job_seconds"], Value::Null);
    let agent = Conversation::new(&node, "app");
    agent.prompt("Build the payout tool");
    agent.learn("zip");
    agent.end();
    until("a job that has waited", PATIENCE, || load(&node)["oldest_job_seconds"].as_u64().filter(|age| *age > 0));
    let gauge = "\nfolklore_induction_oldest_job_seconds ";
    assert!(metrics(&node).contains(gauge) && !metrics(&node).contains(&format!("{gauge}0\n")));
    assert!(node.run(["doctor"]).stdout.contains("the oldest job has been queued for"));
}
