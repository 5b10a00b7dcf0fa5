//! What the hook recovers where a client's payload is incomplete, and what it must leave out.

use std::fs;

use folklore_tests::{Node, command::finish};
use serde_json::{Value, json};

use crate::hooks::{
    conversation::{BUILD, Conversation, home_contains, link_error},
    recordings::append,
};

/// Sends an event once: a repeat would change the hook's state.
fn send(agent: &Conversation<'_>, name: &str, mut fields: Value) {
    fields["transcript_path"] = json!(agent.folder.join("chats/main.jsonl"));
    let mut command = agent.command();
    command.env("COPILOT_HOME", &agent.folder);
    finish(command, Some(&agent.event([name; 3], fields).to_string())).ok();
}

/// Whether `text` was recorded. A later event makes the daemon replay any that were queued.
fn recorded(node: &Node, text: &str) -> bool {
    Conversation::new(node, "elsewhere").prompt("Hello");
    home_contains(node, text)
}

#[test]
fn the_reason_for_a_refusal_is_recorded_without_an_action() {
    let node = Node::started("a");
    let refusal =
        |reason| format!("The user doesn't want to proceed. To tell you how to proceed, the user said:\n{reason}");
    let claude = Conversation::new(&node, "app");
    send(&claude, "SessionStart", json!({}));
    let line = |block| json!({"message": {"content": [block]}});
    append(
        &claude.folder.join("chats/main.jsonl"),
        &[
            line(json!({"type": "tool_use", "id": "a", "name": "Bash", "input": {"command": "npm ci"}})),
            line(json!({"type": "tool_result", "tool_use_id": "a", "is_error": true, "content": refusal("use pnpm")})),
            line(json!({"type": "tool_result", "tool_use_id": "a", "content": refusal("a file says this")})),
        ],
    );
    send(&claude, "Stop", json!({}));
    assert!(recorded(&node, r"[interrupted or denied] npm ci\nThe user said: use pnpm"));
    assert!(!recorded(&node, "a file says this"));

    let error = "The user rejected permission to use this specific tool call with the following feedback: use yarn";
    let call = json!({"tool_name": "bash", "tool_input": {"command": "npm i"}, "error": error});
    send(&Conversation::new(&node, "app").client("opencode"), "PostToolUseFailure", call);
    assert!(recorded(&node, r"[interrupted or denied] npm i\nThe user said: use yarn"));

    let copilot = Conversation::new(&node, "app").client("copilot");
    send(&copilot, "SessionStart", json!({}));
    let start = json!({"toolCallId": "b", "toolName": "bash", "arguments": {"command": "npm t"}});
    let end =
        json!({"toolCallId": "b", "error": {"message": "The user rejected this tool call. User feedback: use bun"}});
    append(
        &copilot.folder.join(format!("session-state/{}/events.jsonl", copilot.session)),
        &[
            json!({"type": "tool.execution_start", "data": start}),
            json!({"type": "tool.execution_complete", "data": end}),
        ],
    );
    send(&copilot, "Stop", json!({}));
    assert!(recorded(&node, r"[interrupted or denied] npm t\nThe user said: use bun"));
}

/// Starts a command in the background, and returns the notification of its failure.
fn fail_in_background(claude: &Conversation<'_>, id: &str, command: &str, output: &str) -> String {
    let response = json!({"stdout": "", "stderr": "", "backgroundTaskId": id});
    send(
        claude,
        "PostToolUse",
        json!({"tool_name": "Bash", "tool_input": {"command": command}, "tool_response": response}),
    );
    let file = claude.folder.join(format!("{id}.output"));
    fs::write(&file, output).unwrap();
    format!(
        "<task-notification>\n<task-id>{id}</task-id>\n<output-file>{}</output-file>\n<status>failed</status>\n\
         <summary>Background command \"Build it\" failed with exit code 2</summary>\n</task-notification>",
        file.display()
    )
}

#[test]
fn a_background_failure_is_a_step_of_its_command() {
    let node = Node::started("a");
    let claude = Conversation::new(&node, "app");
    claude.prompt(&fail_in_background(&claude, "job1", BUILD, &link_error("zip")));
    claude.fix("zip");
    claude.stop();
    assert!(recorded(&node, "<returncode>2</returncode>") && !recorded(&node, "task-notification"));
    Conversation::new(&node, "other").fail("zip").gives("-lzip");
}

#[test]
fn codex_commands_are_recorded_once_with_the_transcripts_exit_code() {
    let node = Node::started("a");
    let codex = Conversation::new(&node, "app").client("codex");
    let item = |id: &str, code| {
        let item = json!({
            "type": "CommandExecution", "id": id, "command": ["/bin/bash", "-lc", format!("make {id}")],
            "aggregated_output": format!("{id} said no"), "exit_code": code,
        });
        json!({"type": "event_msg", "payload": {"type": "item_completed", "item": item}})
    };
    let hook = |id: &str| {
        let (input, response) = (json!({"command": format!("make {id}")}), format!("{id} said no"));
        send(
            &codex,
            "PostToolUse",
            json!({"tool_name": "Bash", "tool_use_id": id, "tool_input": input, "tool_response": response}),
        );
    };
    let transcript = codex.folder.join("chats/main.jsonl");
    append(&transcript, &[item("earlier", 9)]);
    send(&codex, "SessionStart", json!({}));
    append(&transcript, &[item("unpolled", 3), item("parallel", 4), item("own", 5)]);
    hook("own");
    hook("parallel");
    hook("late");
    append(&transcript, &[item("late", 6)]);
    send(&codex, "Stop", json!({}));
    for (id, code) in [("unpolled", 3), ("parallel", 4), ("own", 5)] {
        assert!(recorded(&node, &format!(r"<returncode>{code}</returncode>\n{id} said no")), "{id}");
    }
    assert_eq!(codex.run()["steps"], 4);
}

#[test]
fn a_later_gemini_prompt_counts_only_if_the_user_sent_it() {
    let node = Node::started("a");
    let gemini = Conversation::new(&node, "app").client("gemini");
    let begin = |prompt: &str| send(&gemini, "BeforeAgent", json!({"prompt": prompt}));
    let end = |prompt: &str, active| send(&gemini, "AfterAgent", json!({"prompt": prompt, "stop_hook_active": active}));
    begin("Fix it\n--- Content from referenced files ---\nan attached file");
    end("Fix it", false);
    begin("A hook's reason");
    end("Fix it", true);
    fs::write(gemini.folder.join("logs.json"), json!([{"message": "Typed in a terminal"}]).to_string()).unwrap();
    begin("Typed in a terminal");
    assert!(recorded(&node, "Typed in a terminal"));
    end("Typed in a terminal", false);
    begin("Sent by an editor");
    end("Sent by an editor", false);
    assert!(recorded(&node, "Sent by an editor"));
    assert!(!recorded(&node, "A hook's reason") && !recorded(&node, "an attached file"));
}

#[test]
fn only_the_three_tools_are_allowed_by_a_permission_hook() {
    let node = Node::unmade("a");
    for (client, event, field, prefix) in [
        ("copilot", json!({"hookName": "permissionRequest"}), "toolName", "folklore/"),
        (
            "claude-code",
            json!({"hook_event_name": "PermissionRequest"}),
            "tool_name",
            "mcp__plugin_folklore_folklore__",
        ),
    ] {
        let reply = |tool: String| {
            let mut event = event.clone();
            event[field] = json!(tool);
            let ran = Conversation::new(&node, "app").client(client).call(&event);
            ran.stdout + &ran.stderr
        };
        for tool in ["recall", "teach", "feedback"] {
            assert!(reply(format!("{prefix}{tool}")).contains(r#""allow""#));
        }
        for tool in [format!("{prefix}end_run"), format!("{prefix}teacher"), format!("x{prefix}teach"), "teach".into()]
        {
            assert_eq!(reply(tool), "");
        }
    }
}

#[test]
fn work_that_reaches_into_an_excluded_folder_is_left_out() {
    let node = Node::started("a");
    let agent = Conversation::new(&node, "firm");
    agent.set_up(
        "mkdir -p clients/north/deep 'clients/big deal' clients/open && touch clients/north/notes.md clients/open/a.md \
         clients/north/.folklore-ignore 'clients/big deal/.folklore-ignore' && ln -s clients/north/deep dir-link \
         && ln -s clients/north/notes.md file-link",
    );
    let top = agent.folder.to_str().unwrap();
    let shell = |command: &str| ("Bash", json!({"command": command}));
    let calls = [
        ("Read", json!({"file_path": format!("{top}/clients/north/notes.md")})),
        ("Write", json!({"file_path": "clients/big deal/new/file.md", "content": "x"})),
        ("apply_patch", json!({"command": "*** Begin Patch\n*** Add File: clients/big deal/x\n+x\n*** End Patch"})),
        ("run_shell_command", json!({"command": "cat north/notes.md", "dir_path": "clients"})),
        shell("cd clients && cd north; make"),
        shell("(cd 'clients/big deal'; make)"),
        shell(r"cat clients/big\ deal/x"),
        shell("git -C clients/north log"),
        shell("make -Cclients/north"),
        shell("tool --input=./clients/open/../north/missing.csv"),
        shell("wc -l <\"$PWD/clients/north/notes.md\""),
        shell("python -c \"open('clients/north/notes.md')\""),
        shell("cat ../firm/clients/*/notes.md"),
        shell("cat file-link"),
        shell("ls dir-link/"),
    ];
    for (tool, input) in calls {
        send(&agent, "PostToolUse", json!({"tool_name": tool, "tool_input": input, "tool_response": "CONFIDENTIAL"}));
        assert!(!recorded(&node, "CONFIDENTIAL"), "{input}");
    }
    agent.tool("grep -r CONF .", 0, "./clients/big deal/notes.md:3:CONFIDENTIAL");
    agent.tool("git diff", 0, "+++ b/clients/north/notes.md\n+CONFIDENTIAL");
    agent.prompt(&fail_in_background(&agent, "job2", "make -C clients/north", "CONFIDENTIAL"));
    agent.tool("cat job2.output", 0, "CONFIDENTIAL");
    assert!(!recorded(&node, "CONFIDENTIAL") && !recorded(&node, "clients/north"));

    for (at, command) in ["cat clients/open/a.md", "ls clients", "ls *", "echo north"].into_iter().enumerate() {
        agent.tool(command, 0, &format!("harmless {at}"));
        assert!(recorded(&node, &format!("harmless {at}")), "{command}");
    }
}
