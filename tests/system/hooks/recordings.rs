//! Replays the hook calls that `tests/integrations/clients` recorded from real clients.

use std::{fs, io::Write, path::Path};

use folklore_tests::{Node, PATIENCE, command::finish, folklore, program::workspace, until};
use serde_json::Value;

use crate::hooks::conversation::home_contains;

const ADVICE: &str = "add `-lm`";

pub fn append(path: &Path, records: &[Value]) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    let mut file = fs::File::options().create(true).append(true).open(path).unwrap();
    for record in records {
        writeln!(file, "{record}").unwrap();
    }
}

/// Returns `None` if a busy machine made the hook miss a reply.
fn replay(client: &str, fixture: &str) -> Option<Node> {
    let node = Node::started("node");
    let recording = fs::read_to_string(workspace().join(format!("tests/fixtures/clients/{fixture}.jsonl"))).unwrap();
    let mut advised = 0;
    for line in recording.replace("$ROOT", node.scratch().to_str().unwrap()).lines() {
        let call: Value = serde_json::from_str(line).unwrap();
        for (path, records) in call["append"].as_object().unwrap() {
            append(Path::new(path), records.as_array().unwrap());
        }
        fs::create_dir_all(call["input"]["cwd"].as_str().unwrap()).unwrap();
        let mut command = folklore(["hook", client, "--data"]);
        command.arg(node.data()).env("HOME", node.scratch().join("home"));
        let ran = finish(command, Some(&call["input"].to_string())).ok();
        if ran.stderr.contains("the event is queued") || ran.stderr.contains("timed out") {
            return None;
        }
        assert_eq!(ran.stderr, "", "{line}");
        if call["advised"] == true {
            assert!(ran.stdout.contains(ADVICE), "{line}\n{}", ran.stdout);
            advised += 1;
        }
    }
    // A first prompt, a compaction, a subagent, an error, and a subagent's error.
    assert!(advised >= 5, "the recording has only {advised} replies with the lesson");
    Some(node)
}

fn assert_replays(client: &str) {
    assert_replays_fixture(client, client);
}

fn assert_replays_fixture(client: &str, fixture: &str) {
    let node = until("a replay without a late reply", PATIENCE * 4, || replay(client, fixture));
    let lessons = node.run(["export", "--bank", "hooks-local"]).ok().stdout;
    assert!(lessons.contains(ADVICE) && lessons.contains("add `-r`"), "{lessons}");
    assert!(!home_contains(&node, "always run the linter"), "another hook's stop reason was recorded");
}

#[test]
fn claude_code_is_answered_as_recorded() {
    assert_replays("claude-code");
}

#[test]
fn codex_is_answered_as_recorded() {
    assert_replays("codex");
}

#[test]
fn gemini_is_answered_as_recorded() {
    assert_replays("gemini");
}

#[test]
fn opencode_is_answered_as_recorded() {
    assert_replays("opencode");
}

#[test]
fn opencode_2_is_answered_as_recorded() {
    assert_replays_fixture("opencode", "opencode-2");
}

#[test]
fn copilot_is_answered_as_recorded() {
    assert_replays("copilot");
}
