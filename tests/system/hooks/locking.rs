//! Conversations do not wait for each other.
#![cfg(unix)]

use std::{fs, process::Command};

use folklore_tests::{Node, PATIENCE, files::files, until};

use crate::hooks::conversation::Conversation;

#[test]
fn a_stalled_conversation_delays_no_other() {
    let node = Node::started("a");
    let stalled = Conversation::new(&node, "app");
    stalled.prompt("Build it");
    stalled.end();
    let journal = until("the end of the conversation", PATIENCE, || {
        let ended = files(&node.data().join("hooks/runs")).unwrap().pop();
        ended.filter(|path| path.to_string_lossy().ends_with(".ended.jsonl"))
    });
    // The daemon holds the conversation's lock while it reads this pipe.
    fs::remove_file(&journal).unwrap();
    assert!(Command::new("mkfifo").arg(&journal).status().unwrap().success());
    assert!(stalled.call_briefly(&stalled.tool_event("echo 1", 0, "1")).stderr.contains("folklore:"));
    let pipe = fs::File::options().write(true).open(&journal).unwrap();
    // The event is in the spool too, whose names every other event looks through first.
    for _ in 0..40 {
        Conversation::new(&node, "app").prompt("Rename a button");
    }
    fs::remove_file(&journal).unwrap();
    drop(pipe);
    until("the stalled step", PATIENCE, || (stalled.run()["steps"] == 1).then_some(()));
}
