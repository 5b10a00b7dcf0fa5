//! `install` and `uninstall`, with a temporary `HOME` and no other environment.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use folklore_tests::{
    Node, PATIENCE, Ran,
    command::{bare, finish},
    files::{assert_mode, set_mode, symlink},
    folklore,
    node::{join, same_root, text},
    program::workspace,
    until,
};
use serde_json::{Value, json};

const CLAUDE: &str = ".claude/settings.json";

/// Runs a command with the node's scratch folder as `HOME`, from the folder `project` in it.
fn run(node: &Node, args: &[&str]) -> Ran {
    let project = node.scratch().join("project");
    fs::create_dir_all(&project).unwrap();
    let mut command = folklore(args);
    command.arg("--data").arg(node.data()).env("HOME", node.scratch()).current_dir(project);
    finish(command, None)
}

fn write(node: &Node, name: &str, contents: impl AsRef<[u8]>) -> PathBuf {
    let path = node.scratch().join(name);
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(&path, contents).unwrap();
    path
}

fn read(node: &Node, name: &str) -> String {
    fs::read_to_string(node.scratch().join(name)).unwrap()
}

fn settings(node: &Node, name: &str) -> Value {
    serde_json::from_str(&read(node, name)).unwrap()
}

#[test]
fn each_client_gets_entries_in_its_own_format() {
    let node = Node::unmade("data");
    for (client, file, handler, timeout, left) in [
        ("claude-code", CLAUDE, "/hooks/PostToolUseFailure/0/hooks/0", 5, json!({})),
        ("codex", ".codex/hooks.json", "/hooks/SessionEnd/0/hooks/0", 3, json!({})),
        ("gemini", ".gemini/settings.json", "/hooks/AfterTool/0/hooks/0", 5000, json!({})),
        ("cursor", ".cursor/hooks.json", "/hooks/postToolUseFailure/0", 5, json!({"version": 1})),
    ] {
        run(&node, &["uninstall", client]).ok();
        assert!(run(&node, &["install", client, "--dry-run"]).ok().stdout.contains("Only you will see"));
        run(&node, &["install", client, "--project"]).ok();
        assert!(!node.scratch().join(file).parent().unwrap().exists());

        run(&node, &["install", client]).ok();
        let installed = settings(&node, file);
        let mut in_project = settings(&node, &format!("project/{file}"));
        // Gemini CLI finds the user's policies by itself.
        in_project.as_object_mut().unwrap().remove("policyPaths");
        assert_eq!(installed, in_project);
        let handler = installed.pointer(handler).unwrap();
        assert!(text(&handler["command"]).contains(&format!(" hook {client} ")), "{handler}");
        assert_eq!(handler["timeout"], timeout);

        assert_eq!(run(&node, &["install", client, "--json"]).ok().json()["changed"], false);
        run(&node, &["uninstall", client, "--dry-run"]).ok();
        assert_eq!(settings(&node, file), installed);
        run(&node, &["uninstall", client]).ok();
        assert_eq!(settings(&node, file), left);
    }
    assert!(!node.data().exists());
}

#[test]
fn uninstalling_restores_the_users_file_byte_for_byte() {
    let with_hooks = r#"{
    // Not sorted.
    "theme": "d\u00e4rk",
    "hooks": {
        "Stop": [
            {"hooks": [{"type": "command", "command": "folklore hook claude-code && notify"}]},
            {"hooks": [{"type": "command", "command": "other-tool hook claude-code"}]} // mine
        ],
        "PreCompact": []
    },
    "big": 12345678901234567890.10
}
"#;
    let windows = format!("\u{feff}{}", with_hooks.replace('\n', "\r\n"));
    let node = Node::unmade("data");
    for original in [with_hooks, &windows, "{\n\t\"a\": 1, // one\n}", "{\n  \"a\": 1\n  // \"b\": 2\n}\n"] {
        write(&node, CLAUDE, original);
        run(&node, &["install", "claude-code"]).ok();
        assert!(read(&node, CLAUDE).contains("PostToolUseFailure"));
        run(&node, &["uninstall", "claude-code"]).ok();
        assert_eq!(read(&node, CLAUDE), original);
    }
}

#[test]
fn an_earlier_entry_is_updated_in_place_and_its_neighbours_stay() {
    let node = Node::unmade("data");
    let stop = |handlers: Value| json!({"hooks": {"Stop": [{"hooks": handlers}]}});
    let old = json!({"command": "'/old place/folklore' --data /old hook claude-code --bank=x", "timeout": 9});
    let other = json!({"command": "notify"});
    write(&node, CLAUDE, stop(json!([old, other])).to_string());
    let command = &run(&node, &["install", "claude-code", "--json"]).ok().json()["command"];
    assert_eq!(
        settings(&node, CLAUDE)["hooks"]["Stop"],
        json!([{"hooks": [{"command": command, "timeout": 9}, other]}])
    );
    run(&node, &["uninstall", "claude-code"]).ok();
    assert_eq!(settings(&node, CLAUDE), stop(json!([other])));
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn symlinks_and_permissions_are_kept() {
    let node = Node::unmade("data");
    let real = write(&node, "dotfiles/claude.json", "");
    set_mode(&real, 0o640);
    fs::create_dir(node.scratch().join(".claude")).unwrap();
    symlink("../dotfiles/claude.json", node.scratch().join(CLAUDE)).unwrap();
    run(&node, &["install", "claude-code"]).ok();
    assert!(node.scratch().join(CLAUDE).is_symlink() && settings(&node, CLAUDE)["hooks"].is_object());
    assert_mode(&real, 0o640);

    set_mode(&real, 0o440);
    assert!(run(&node, &["uninstall", "claude-code"]).code(1).one_line().contains("read-only"));
    assert_eq!(fs::read_dir(real.parent().unwrap()).unwrap().count(), 1, "a temporary file was left behind");
}

#[test]
fn unusable_settings_are_left_unchanged_with_the_reason() {
    let node = Node::unmade("data");
    for (original, reason) in [
        ("{\n\"a\": 1\n\"b\": 2}", "line"),
        ("[]", "JSON object"),
        (r#"{"hooks": []}"#, "\"hooks\" is not an object"),
        (r#"{"hooks": {"Stop": "x"}}"#, "\"Stop\" is not an array"),
        (r#"{"hooks": {}, "hooks": {}}"#, "twice"),
        ("{\0}\0", "UTF-8"),
        (&"[".repeat(100_000), "not valid JSON"),
        (&" ".repeat(9 << 20), "8 MiB"),
    ] {
        write(&node, CLAUDE, original);
        let ran = run(&node, &["install", "claude-code"]).code(1);
        assert!(ran.one_line().contains(reason), "{}", ran.stderr);
        assert!(read(&node, CLAUDE) == original);
    }
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn the_installed_command_survives_shell_characters_in_paths() {
    let node = Node::unmade("it's a \"$home\" `x` \\ ü");
    run(&node, &["install", "claude-code"]).ok();
    let mut shell = Command::new("/bin/sh");
    bare(&mut shell);
    shell.arg("-c").arg(text(&settings(&node, CLAUDE)["hooks"]["UserPromptSubmit"][0]["hooks"][0]["command"]));
    let event =
        json!({"session_id": "s", "cwd": node.scratch(), "hook_event_name": "UserPromptSubmit", "prompt": "Hi"});
    finish(shell, Some(&event.to_string())).ok();
    assert!(node.data().join("daemon.log").exists(), "the hook started no daemon on this home");
    run(&node, &["uninstall", "claude-code"]).ok();
    assert_eq!(settings(&node, CLAUDE), json!({}));
}

#[test]
fn a_joined_bank_is_offered_but_used_only_when_chosen() {
    let (owner, node) = (Node::started("owner"), Node::unmade("member"));
    let bank = text(&node.json(["init", "--join", &owner.ticket()])["joins"]["id"]);
    assert!(run(&node, &["install", "claude-code"]).ok().stdout.contains(&bank[..16]));
    assert!(!read(&node, CLAUDE).contains("--bank"));

    assert!(run(&node, &["install", "claude-code", "--bank", &bank]).ok().stdout.contains("Every member"));
    assert!(read(&node, CLAUDE).contains(&bank[..16]) && !read(&node, CLAUDE).contains(&bank));

    run(&node, &["install", "claude-code", "--bank", "home"]).code(2);
    run(&node, &["install", "claude-code", "--bank", "missing"]).code(4);
    owner.run(["bank", "create", "open", "--public"]).ok();
    run(&owner, &["install", "claude-code", "--bank", "open"]).code(5);
}

const CODEX: &str = ".codex/config.toml";

#[test]
fn the_mcp_server_follows_the_hooks_bank_and_leaves_no_trace() {
    let node = Node::unmade("data");
    let bank = text(&node.json(["init"])["bank"]["id"]);
    let json = "{\n  // mine\n  \"mcpServers\": {\n    \"other\": {\"command\": \"x\"}\n  }\n}\n";
    let toml = "# mine\nnote = '''\n[mcp_servers.folklore]\n'''\n[mcp_servers.other]\ncommand   = 'x' # kept\n";
    for (client, file, original) in [
        ("claude-code", ".mcp.json", json),
        ("gemini", ".gemini/settings.json", json),
        ("cursor", ".cursor/mcp.json", json),
        ("codex", CODEX, toml),
        ("codex", CODEX, &format!("\u{feff}{}", toml.replace('\n', "\r\n"))),
        ("codex", CODEX, "mcp_servers.other.command = 'é'"),
        ("codex", CODEX, ""),
    ] {
        let file = &format!("project/{file}");
        write(&node, file, original);
        run(&node, &["install", client, "--project", "--bank", &bank]).ok();
        assert!(read(&node, file).contains(&format!("\"{}\"", &bank[..16])));
        assert_eq!(run(&node, &["install", client, "--project", "--json"]).ok().json()["changed"], false);
        run(&node, &["install", client, "--project", "--bank", "hooks-local"]).ok();
        assert!(read(&node, file).contains("\"hooks-local\"") && !read(&node, file).contains(&bank[..16]));
        run(&node, &["uninstall", client, "--project"]).ok();
        assert_eq!(read(&node, file), original);
    }
}

#[test]
fn a_codex_entry_is_updated_and_removed_in_any_toml_spelling() {
    let node = Node::unmade("data");
    let (before, after) = ("[mcp_servers]\n", "# Next\n[mcp_servers.other]\ncommand = 'x'\n");
    for entry in [
        "[mcp_servers.'folklore']\nargs = [\n 'mcp',\n]\ncommand = 'folklore'\n[mcp_servers.folklore.env]\nA = 'b'\n",
        "folklore = { command = 'folklore', args = ['mcp'], env = { A = 'b' } }\n",
        "folklore.command = 'folklore'\nfolklore.args = ['mcp']\nfolklore.env.A = 'b'\n",
    ] {
        write(&node, CODEX, format!("{before}{entry}{after}"));
        run(&node, &["install", "codex"]).ok();
        assert!(read(&node, CODEX).contains("hooks-local") && read(&node, CODEX).contains("A = 'b'"));
        run(&node, &["uninstall", "codex"]).ok();
        assert_eq!(read(&node, CODEX), format!("{before}{after}"));
    }
}

#[test]
fn an_unusable_mcp_file_stops_the_install_before_any_write() {
    for (client, file, original, reason) in [
        ("cursor", ".cursor/mcp.json", r#"{"mcpServers": {"folklore": {"command": "npx"}}}"#, "another MCP server"),
        ("codex", CODEX, "[mcp_servers.folklore]\ncommand = 'npx'\n", "another MCP server"),
        ("codex", CODEX, "mcp_servers = {}", "tables"),
        ("codex", CODEX, "a = 1\nb = = 2", "line 2"),
    ] {
        let node = Node::unmade("data");
        let hooks = write(&node, file, original).with_file_name("hooks.json");
        let ran = run(&node, &["install", client]).code(1);
        assert!(ran.one_line().contains(reason) && !hooks.exists(), "{}", ran.stderr);
        run(&node, &["install", client, "--no-mcp"]).ok();
        assert!(hooks.exists());
        run(&node, &["uninstall", client]);
        assert_eq!(read(&node, file), original);
    }
}

#[test]
fn three_tools_are_approved_until_uninstall() {
    let node = Node::unmade("data");
    for (client, flags, file, rule) in [
        ("claude-code", &[][..], CLAUDE, "\"mcp__folklore__TOOL\""),
        ("codex", &[], CODEX, "[mcp_servers.folklore.tools.TOOL]\napproval_mode = \"approve\""),
        ("gemini", &[], ".gemini/policies/folklore.toml", "\"TOOL\""),
        ("gemini", &["--project"], "project/.gemini/policies/folklore.toml", "\"TOOL\""),
        ("cursor", &[], ".cursor/cli-config.json", "\"Mcp(folklore:TOOL)\""),
        ("opencode", &[], ".config/opencode/opencode.json", "\"folklore_TOOL\": \"allow\""),
        ("copilot", &[], ".copilot/hooks/folklore.json", "TOOL"),
    ] {
        let run = |words: &[&str]| run(&node, &[words, &[client], flags].concat()).ok();
        let approved = || {
            let text = fs::read_to_string(node.scratch().join(file)).unwrap_or_default();
            ["recall", "teach", "feedback", "end_run"].map(|tool| text.contains(&rule.replace("TOOL", tool)))
        };
        assert!(!run(&["install", "--no-mcp"]).stdout.contains("approved"));
        run(&["install", "--dry-run"]);
        assert_eq!(approved(), [false; 4], "{client}");
        assert!(run(&["install"]).stdout.contains("without a prompt: recall, teach, feedback."));
        assert_eq!(approved(), [true, true, true, false], "{client}");
        assert_eq!(run(&["install", "--json"]).json()["changed"], false, "{client}");
        run(&["uninstall"]);
        assert_eq!(approved(), [false; 4], "{client}");
        assert_eq!(run(&["uninstall", "--json"]).json()["changed"], false, "{client}");
    }
}

#[test]
fn the_users_own_rules_and_plugin_are_kept() {
    let node = Node::unmade("data");
    for (client, file, original) in [
        ("claude-code", CLAUDE, "{\n  \"permissions\": {\n    \"allow\": [\n      \"Bash\"\n    ]\n  }\n}\n"),
        (
            "opencode",
            ".config/opencode/opencode.jsonc",
            "{\n  \"permission\": {\n    \"folklore_teach\": \"deny\"\n  }\n}\n",
        ),
        ("codex", CODEX, "[mcp_servers.other.tools.teach]\napproval_mode = 'prompt'\n"),
    ] {
        write(&node, file, original);
        run(&node, &["install", client]).ok();
        assert!(read(&node, file).contains("recall") && !read(&node, file).contains("teach\": \"allow"));
        run(&node, &["uninstall", client]).ok();
        assert_eq!(read(&node, file), original);
    }
    let plugin = write(&node, ".config/opencode/plugins/folklore.js", "// Mine\n");
    assert!(run(&node, &["install", "opencode"]).code(1).one_line().contains("not written by Folklore"));
    run(&node, &["uninstall", "opencode"]).ok();
    assert!(plugin.exists());
}

#[test]
fn doctor_names_a_plugin_that_opencode_2_refuses() {
    let node = Node::started("data");
    let file = ".config/opencode/plugins/folklore.js";
    run(&node, &["install", "opencode"]).ok();
    assert!(!hook_check(&node, "opencode").1.contains("OpenCode 2"));
    write(&node, file, read(&node, file).split_once("export default").unwrap().0);
    assert!(hook_check(&node, "opencode").1.contains("OpenCode 2 refuses"));
}

#[test]
fn an_export_of_opencode_2_teaches_its_fix() {
    let node = Node::started("data");
    let shell = |command: &str, exit: i32, output: &str| {
        let content = json!([{"type": "text", "text": output}]);
        let state = json!({"status": "completed", "input": {"command": command}, "content": content, "metadata": {"exit": exit}});
        json!({"type": "assistant", "content": [{"type": "tool", "id": command, "name": "shell", "state": state}]})
    };
    let messages = [
        json!({"type": "user", "text": "Back up the assets"}),
        shell("cp assets backup", 1, "cp: -r not specified; omitting directory 'assets'"),
        shell("cp -r assets backup", 0, "(no output)"),
        json!({"type": "idle"}),
    ];
    let export = json!({"info": {"id": "ses_1", "projectID": "p"}, "messages": messages});
    node.run(["import", write(&node, "session.json", export.to_string()).to_str().unwrap()]).ok();
    assert!(node.run(["export"]).ok().stdout.contains("add `-r`"));
}

#[test]
fn antigravity_is_refused_with_an_alternative() {
    let refusal = run(&Node::unmade("data"), &["install", "antigravity"]).code(2);
    assert!(refusal.stderr.contains("add `folklore mcp` to its MCP servers"), "{}", refusal.stderr);
}

/// The result and the detail of `doctor`'s check of one client.
fn hook_check(node: &Node, client: &str) -> (bool, String) {
    let report = run(node, &["doctor", "--json"]).json();
    let check = report["checks"].as_array().unwrap().iter().find(|check| check["name"] == format!("hooks {client}"));
    (check.unwrap()["ok"] == true, text(&check.unwrap()["detail"]))
}

#[test]
fn doctor_names_the_events_that_an_earlier_install_lacks() {
    let node = Node::started("data");
    for client in ["claude-code", "gemini", "opencode", "copilot"] {
        run(&node, &["install", client]).ok();
        assert!(hook_check(&node, client).0, "{client}");
    }
    let mut earlier = settings(&node, CLAUDE);
    earlier["hooks"].as_object_mut().unwrap().retain(|event, _| !event.starts_with("Subagent"));
    write(&node, CLAUDE, earlier.to_string());
    let (ok, detail) = hook_check(&node, "claude-code");
    assert!(ok && detail.contains("SubagentStart, SubagentStop") && detail.contains("install claude-code"), "{detail}");
    run(&node, &["install", "claude-code"]).ok();
    assert!(hook_check(&node, "claude-code").0);
}

#[test]
fn doctor_reports_the_hooks_that_codex_does_not_trust() {
    let node = Node::unmade("data");
    let hooks = |timeout| {
        let handler = json!({"type": "command", "command": "folklore hook codex", "timeout": timeout});
        write(&node, ".codex/hooks.json", json!({"hooks": {"PostToolUse": [{"hooks": [handler]}]}}).to_string())
    };
    let is_reported = || {
        // `doctor` starts the daemon of the default home, which the hooks use.
        let [report, _] = ["doctor", "down"].map(|subcommand| {
            let mut command = folklore([subcommand]);
            command.env("HOME", node.scratch()).env_remove("XDG_DATA_HOME").current_dir(node.scratch());
            finish(command, None).stdout
        });
        report.contains("untrusted hooks for PostToolUse")
    };
    let key = format!("{}:post_tool_use:0:0", hooks(5).display());
    write(&node, ".codex/sessions/rollout.jsonl", "");
    assert!(is_reported());
    let hash = "sha256:4cb7de81637814bf1c92169ebb5d37dd17fb6cda5ba763220e3e89abaee3442a";
    write(&node, CODEX, format!("[hooks.state.'{key}']\ntrusted_hash = '{hash}'\n"));
    assert!(!is_reported());
    hooks(6);
    assert!(is_reported());
}

#[test]
fn the_plugins_register_the_same_events_as_install() {
    let node = Node::unmade("data");
    for (client, plugin) in [
        ("claude-code", "folklore/hooks/claude-code.json"),
        ("codex", "folklore/hooks/codex.json"),
        ("copilot", "folklore/hooks/copilot.json"),
        ("gemini", "gemini/hooks/hooks.json"),
    ] {
        let report = run(&node, &["install", client, "--json"]).ok().json();
        let installed = read(&node, &text(&report["settings"]));
        let command = text(&report["command"]);
        let installed = installed.replace(command.trim_end_matches(" || true"), &format!("folklore hook {client}"));
        let installed: Value = serde_json::from_str(&installed).unwrap();
        let plugin = settings(&node, workspace().join("deploy/plugins").join(plugin).to_str().unwrap());
        for (event, handlers) in installed["hooks"].as_object().unwrap() {
            assert_eq!(&plugin["hooks"][event], handlers, "{client}");
        }
    }
}

#[test]
fn a_codex_script_is_imported_as_the_commands_and_patches_that_it_ran() {
    let node = Node::started("node");
    let response = |payload| json!({"type": "response_item", "payload": payload});
    let item = |item| json!({"type": "event_msg", "payload": {"type": "item_completed", "item": item}});
    let command = |id, command, code, output| {
        let argv = json!(["/bin/bash", "-lc", command]);
        item(
            json!({"type": "CommandExecution", "id": id, "command": argv, "exit_code": code, "aggregated_output": output}),
        )
    };
    let changes = json!({"/app/NOTES": {"type": "update", "unified_diff": "@@ -1 +1 @@\n-old\n+new\n"}});
    let task = json!([{"type": "input_text", "text": "Task name: /root/a\nPayload:\nBack up the assets"}]);
    let lines = [
        json!({"type": "session_meta", "payload": {"id": "s", "cwd": "/app", "source": {"subagent": {}}}}),
        response(json!({"type": "agent_message", "recipient": "/root/a", "content": task})),
        response(
            json!({"type": "custom_tool_call", "call_id": "c", "name": "exec", "input": "await Promise.all(jobs)"}),
        ),
        item(json!({"type": "FileChange", "id": "1", "changes": changes, "status": "completed", "stdout": "Success."})),
        command("2", "cp assets backup", 1, "cp: -r not specified; omitting directory 'assets'"),
        command("3", "cp -r assets backup", 0, ""),
        response(json!({"type": "custom_tool_call_output", "call_id": "c", "output": "Script completed\nOutput:\n"})),
    ];
    let rollout = write(&node, "rollout.jsonl", lines.map(|line| line.to_string()).join("\n"));
    node.run(["import", rollout.to_str().unwrap()]).ok();
    assert!(node.run(["export"]).ok().stdout.contains("add `-r`"));
    let attempts = node.json(["attempts", "Back up the assets", "--scope", "local"]);
    let run = node.run(["refine", &text(&attempts["tasks"][0]["runs"][0]["run"])]).ok().stdout;
    assert!(run.contains(r"*** Update File: NOTES") && !run.contains("Promise.all"), "{run}");
}

const TASK: &str = "Generate the quarterly report";

/// A Claude Code session that installs a missing Python module.
fn transcript(cwd: Option<&Path>, module: &str) -> String {
    let error = format!("Exit code 1\nModuleNotFoundError: No module named '{module}'");
    let install = format!("pip install {module}");
    let mut messages = vec![("user", json!(TASK))];
    for (n, (command, output)) in
        [("python report.py", &*error), (&*install, "ok"), ("python report.py", "done")].iter().enumerate()
    {
        let id = format!("call-{n}");
        messages.push((
            "assistant",
            json!([{"type": "tool_use", "id": id, "name": "Bash", "input": {"command": command}}]),
        ));
        messages
            .push(("user", json!([{"type": "tool_result", "tool_use_id": id, "is_error": n == 0, "content": output}])));
    }
    let lines = messages.iter().enumerate().map(|(n, (role, content))| {
        let parent = n.checked_sub(1).map(|parent| parent.to_string());
        let line = json!({
            "type": role, "uuid": n.to_string(), "parentUuid": parent, "sessionId": module, "cwd": cwd,
            "message": {"role": role, "content": content},
        });
        line.to_string() + "\n"
    });
    lines.collect()
}

#[test]
fn imported_transcripts_share_their_lessons_and_nothing_else() {
    let (peer, node) = (Node::started("peer"), Node::started("node"));
    let bank = join(&peer, &node);
    let excluded = write(&node, "secret/.folklore-ignore", "");
    write(&node, ".claude/projects/a/1.jsonl", transcript(Some(&node.scratch().join("project")), "tabulate"));
    write(&node, ".claude/projects/b/2.jsonl", transcript(excluded.parent(), "numpy"));
    write(&node, ".claude/projects/c/3.jsonl", transcript(None, "requests"));
    write(&node, ".claude/projects/a/empty.jsonl", "");
    write(&node, ".claude/projects/a/metadata.jsonl", r#"{"type": "summary", "summary": "A report"}"#);
    let install = |flags: &[&str]| {
        let args = [&["install", "claude-code", "--json", "--bank", &bank], flags].concat();
        run(&node, &args).ok().json()["transcripts"].take()
    };
    assert_eq!(install(&[])["found"], 2);
    assert_eq!(install(&["--project", "--import", "--dry-run"])["found"], 1);
    assert!(node.lessons().is_empty());

    let expected = json!({"found": 2, "opted_out": 1, "imported": true, "runs": 2, "lessons": 2, "skipped": []});
    assert_eq!(install(&["--import"]), expected);
    assert_eq!(install(&["--import"])["lessons"], 0);

    same_root(&peer, &node, &bank);
    let [id] = &peer.lesson_ids()[..] else { panic!("{:?}", peer.lessons()) };
    let lesson = &peer.show(id)["lesson"];
    assert!(text(&lesson["content"]).contains("pip install tabulate"), "{lesson}");
    assert!(lesson["tags"].to_string().contains("\"project:"), "{lesson}");

    let tasks = node.json(["attempts", TASK, "--bank", &bank, "--scope", "local"]);
    let (key, digest) = (text(&tasks["tasks"][0]["key"]), text(&tasks["tasks"][0]["runs"][0]["run"]));
    // An ordinary run of the same task shows that the peer does get an answer.
    let shared = text(&node.json(["begin", TASK, "--task-key", &key, "--bank", &bank])["run"]);
    node.run_with(["step", &shared], r#"{"n": 1, "action": "ls"}"#).ok();
    let shared = text(&node.json(["end", &shared, "--outcome", "success"])["digest"]);
    let listed = until("the peer lists the ordinary run", PATIENCE, || {
        Some(peer.run(["attempts", &key]).stdout).filter(|listed| listed.contains(&shared))
    });
    assert!(!listed.contains(&digest), "{listed}");
}

#[test]
fn codex_sessions_are_imported_unless_they_entered_an_excluded_folder() {
    let node = Node::unmade("data");
    write(&node, "secret/.folklore-ignore", "");
    for folder in ["project", "secret"] {
        let message =
            |role| json!({"type": "message", "role": role, "content": [{"type": "input_text", "text": TASK}]});
        let lines = [
            ("session_meta", json!({"id": folder, "cwd": node.scratch()})),
            ("turn_context", json!({"cwd": node.scratch().join(folder)})),
            ("response_item", message("user")),
            ("response_item", message("assistant")),
        ]
        .map(|(kind, payload)| {
            json!({"timestamp": "2026-01-01T00:00:00Z", "type": kind, "payload": payload}).to_string()
        });
        write(&node, &format!(".codex/sessions/2026/{folder}.jsonl"), lines.join("\n"));
    }
    let damaged = write(&node, ".codex/sessions/2026/damaged.jsonl", "{");
    let report = &run(&node, &["install", "codex", "--import", "--json"]).code(6).json()["transcripts"];
    assert_eq!([&report["runs"], &report["opted_out"]], [1, 1], "{report}");
    assert_eq!(report["skipped"][0]["path"], json!(damaged));
}

#[test]
fn gemini_sessions_are_imported_unless_their_project_opted_out() {
    let node = Node::started("node");
    let session = fs::read(crate::import_cases::fixture("gemini-cli.json")).unwrap();
    write(&node, "secret/.folklore-ignore", "");
    for name in ["project", "secret"] {
        write(&node, &format!(".gemini/tmp/{name}/.project_root"), node.scratch().join(name).to_str().unwrap());
        write(&node, &format!(".gemini/tmp/{name}/chats/session-1.json"), &session);
    }
    write(&node, ".gemini/tmp/project/logs.json", "[]");
    write(&node, ".gemini/tmp/project/chats/session-2.jsonl", r#"{"sessionId": "2", "projectHash": "0"}"#);
    let expected = json!({"found": 1, "opted_out": 1, "imported": true, "runs": 1, "lessons": 1, "skipped": []});
    assert_eq!(run(&node, &["install", "gemini", "--json", "--import"]).ok().json()["transcripts"], expected);
}
