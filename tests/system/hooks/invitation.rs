//! When an agent is invited to record what it finds out.

use std::fs;

use folklore_tests::Node;
use serde_json::json;

use crate::hooks::{
    conversation::{CLIENTS, Conversation, home_contains},
    episodes::as_subagent,
};

#[test]
fn the_first_prompt_carries_one_short_invitation_even_without_lessons() {
    let node = Node::started("a");
    for client in CLIENTS {
        let agent = Conversation::new(&node, "app").client(client);
        let reply = agent.prompt("Add a flag");
        assert!(reply.invitation().contains("folklore teach --when"), "{reply:?}");
        // 120 tokens of four characters.
        assert!(reply.invitation().len() <= 480, "{}", reply.invitation().len());
        assert_eq!(agent.tool("ls", 0, "main.c").invitation(), "");
        assert_eq!(agent.stop().invitation(), "");
        assert_eq!(agent.prompt("Go on").invitation(), "");
    }
}

#[test]
fn it_returns_after_compaction_but_does_not_go_to_subagents() {
    let node = Node::started("a");
    let agent = Conversation::new(&node, "app");
    let first = agent.prompt("Add a flag");
    assert_eq!(agent.send(&as_subagent("one", agent.event(["SubagentStart", "", ""], json!({})))).invitation(), "");
    let compacted = agent.send(&agent.event(["SessionStart", "", ""], json!({"source": "compact"})));
    assert_eq!(compacted.invitation(), first.invitation());
}

#[test]
fn a_long_conversation_is_reminded_ever_less_often() {
    let node = Node::started("a");
    let origin = json!({"agent": "test", "session": "long", "project": "example.com/acme/app", "bank": null});
    let send =
        |id: u32, kind| node.http().post("hook", &json!({"id": id.to_string(), "origin": origin, "kind": kind})).1;
    let invitation = send(0, json!({"type": "prompt", "text": "Add a flag"}))["context"].take();
    let mut reminded = Vec::new();
    for step in 1..=100 {
        let reply = send(step, json!({"type": "tool", "action": "ls", "observation": "main.c"}));
        if let Some(reminder) = reply["context"].as_str() {
            assert!(reminder.len() < invitation.as_str().unwrap().len() / 2, "{reminder}");
            reminded.push(step);
        }
    }
    assert_eq!(reminded, [30, 90]);
}

#[test]
fn ask_false_turns_it_off() {
    let mut node = Node::new("a");
    fs::write(node.data().join("folklore.toml"), "[hooks]\nask = false\n").unwrap();
    node.up();
    assert!(Conversation::new(&node, "app").prompt("Add a flag").0.is_null());
}

#[test]
fn an_echoed_invitation_is_not_recorded_as_the_users_words() {
    let node = Node::started("a");
    let agent = Conversation::new(&node, "app");
    let invitation = agent.prompt("Add a flag").invitation().to_owned();
    agent.prompt(&format!("Now add the marmalade page\n{invitation}"));
    agent.stop();
    assert!(home_contains(&node, "marmalade page"));
    assert!(!home_contains(&node, "Before your final answer"));
}
