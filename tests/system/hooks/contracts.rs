//! Each client's input and output.

use folklore_tests::{Node, command::finish};
use serde_json::{Value, json};

use crate::hooks::conversation::{BUILD, CLIENTS, Conversation, home_contains, link_error};

#[test]
fn every_client_learns_and_is_answered_in_its_own_dialect() {
    let prompts = ["UserPromptSubmit", "UserPromptSubmit", "BeforeAgent", "beforeSubmitPrompt"];
    let failures = ["PostToolUseFailure", "PostToolUse", "AfterTool", "postToolUseFailure"];
    for (at, client) in CLIENTS.into_iter().enumerate() {
        let node = Node::started("a");
        let new = || Conversation::new(&node, "app").client(client);
        let first = new();
        let start = first.event(["SessionStart", "SessionStart", "sessionStart"], json!({"source": "startup"}));
        assert_eq!(first.send(&start).0, Value::Null);
        assert_eq!(first.prompt("Build the program").context(), "");
        let stop = first.learn("zip");
        assert!(stop.notices().starts_with("Folklore learned") && stop.notices().lines().count() == 1, "{stop:?}");
        assert_eq!(stop.context(), "", "context would continue the turn");
        assert_eq!(first.stop().0, Value::Null);
        assert_eq!(first.end().0, Value::Null);
        assert_eq!((&first.run()["task"], &first.run()["outcome"]), (&json!("Build the program"), &json!("unknown")));

        for (name, reply) in [(prompts[at], new().prompt("Add a flag")), (failures[at], new().fail("zip"))] {
            let (context, notice) = (reply.gives("-lzip").gives("BEGIN FOLKLORE").full_context(), reply.notices());
            assert!(notice.starts_with("Folklore recalled") && notice.lines().count() == 1, "{reply:?}");
            let specific = json!({"hookEventName": name, "additionalContext": context});
            let expected = match name {
                "beforeSubmitPrompt" => {
                    json!({"additional_context": context, "user_message": notice, "continue": true})
                }
                "postToolUseFailure" => json!({"additional_context": context, "user_message": notice}),
                _ => json!({"hookSpecificOutput": specific, "systemMessage": notice}),
            };
            assert_eq!(reply.0, expected);
        }
        assert!(!home_contains(&node, "someone@example.com"));
    }
}

#[test]
fn a_failure_without_an_exit_code_is_recognised_and_an_interruption_is_not_one() {
    let node = Node::started("a");
    let claude = Conversation::new(&node, "app");
    claude.learn("zip");
    let mut interrupted = claude.tool_event(BUILD, 1, &link_error("zip"));
    interrupted["is_interrupt"] = json!(true);
    assert_eq!(claude.send(&interrupted).context(), "");
    assert_eq!(claude.tool("cat build.log", 0, &link_error("zip")).context(), "");

    let codex = Conversation::new(&node, "app").client("codex");
    let mut event = codex.tool_event(BUILD, 1, "");
    event["tool_response"] = json!(link_error("zip"));
    codex.send(&event).gives("-lzip");
}

#[test]
fn long_and_badly_cut_output_is_recorded() {
    let node = Node::started("a");
    let agent = Conversation::new(&node, "app");
    let cut = agent.tool_event("ls", 0, "CUT").to_string().replace("CUT", r"\ud83d");
    finish(agent.command(), Some(&cut)).ok();
    assert_eq!(agent.run()["steps"], 1);
    agent.learn("zip");
    let noise = "compiling one more file\n".repeat(10_000);
    agent.tool(BUILD, 1, &format!("{noise}{}\n{noise}", link_error("zip"))).gives("-lzip");
}

#[test]
fn a_project_that_opted_out_leaves_no_trace_and_starts_no_daemon() {
    let node = Node::unmade("a");
    let top = Conversation::new(&node, "app");
    top.set_up("touch .folklore-ignore");
    for client in CLIENTS {
        assert_eq!(Conversation::new(&node, "app/src").client(client).learn("zip").0, Value::Null);
    }
    let moved = Conversation::new(&node, "elsewhere");
    let mut command = moved.command();
    command.env("CLAUDE_PROJECT_DIR", &top.folder);
    finish(command, Some(&moved.tool_event("ls", 0, "").to_string())).ok();
    assert!(!node.data().exists());
}
