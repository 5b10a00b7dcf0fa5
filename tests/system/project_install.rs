//! `install --project` in a git repository: nothing of this machine is committed, and a clone alone does nothing.

use std::{fs, path::Path, process::Command};

use folklore_tests::{
    Node, PATIENCE, Ran,
    command::{bare, finish},
    files::symlink,
    node::text,
    program::program,
    until,
};
use serde_json::{Value, json};

use crate::remote_client::call_tool;

const CLIENTS: [&str; 6] = ["claude-code", "codex", "gemini", "cursor", "opencode", "copilot"];

/// A user with `folklore` on `PATH`, and the repository `app`, which tracks the team's settings.
fn user() -> Node {
    let node = Node::started("data");
    fs::create_dir(node.scratch().join("bin")).unwrap();
    symlink(program(), node.scratch().join("bin/folklore")).unwrap();
    let script = r#"git config --global user.name t && git config --global user.email t@example.com
        git init -q app && cd app && mkdir .claude .gemini .codex .cursor .opencode
        for file in .claude/settings .mcp .gemini/settings .codex/hooks .cursor/hooks .opencode/opencode; do
            echo '{}' > $file.json
        done
        git add . && git commit -qm start"#;
    run(&node, ".", script).ok();
    node
}

fn shell(node: &Node, folder: &str, script: &str) -> Command {
    let mut command = Command::new("/bin/sh");
    bare(&mut command);
    let path = format!("{}/bin:{}", node.scratch().display(), std::env::var("PATH").unwrap());
    command.args(["-ec", script]).current_dir(node.scratch().join(folder));
    command.env("HOME", node.scratch()).env("PATH", path).env("DATA", node.data());
    command
}

fn run(node: &Node, folder: &str, script: &str) -> Ran {
    finish(shell(node, folder, script), None)
}

fn json_at(path: impl AsRef<Path>) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

#[test]
fn no_client_puts_this_machine_into_the_repository() {
    let node = user();
    let bank = node.default_bank();
    for client in CLIENTS {
        let install = format!(r#"folklore --data "$DATA" install {client} --project --bank {bank} --json"#);
        assert_eq!([(); 2].map(|()| run(&node, "app", &install).ok().json()["changed"].take()), [true, false]);
        let changes =
            run(&node, "app", "git add . && git diff --cached && git commit -q --allow-empty -m x").ok().stdout;
        assert_eq!(changes.is_empty(), client == "claude-code", "{changes}");
        for local in [node.scratch().to_str().unwrap(), program().to_str().unwrap(), &bank[..16]] {
            assert!(!changes.contains(local), "{changes}");
        }
        let doctor = || run(&node, "app", r#"folklore --data "$DATA" doctor"#).ok().stdout;
        assert!(doctor().contains(&format!("hooks {client}")), "{client}");
        run(&node, "app", &format!("folklore uninstall {client} --project && ! git grep -qi 'hook {client}'")).ok();
        run(&node, "app", "git checkout -q .").ok();
        assert!(!doctor().contains(&format!("hooks {client}")), "{client}");
    }
}

#[test]
fn committed_commands_work_here_and_are_silent_in_a_clone() {
    let node = user();
    let bank = text(&node.json(["bank", "create", "team"])["id"]);
    let install = r#"folklore --data "$DATA" install gemini --project --bank team
        git add . && git commit -qm hooks && git clone -q . ../clone && git worktree add -q ../linked"#;
    run(&node, "app", install).ok();
    let settings = json_at(node.scratch().join("clone/.gemini/settings.json"));
    let hook = text(&settings["hooks"]["BeforeAgent"][0]["hooks"][0]["command"]);
    let event = |session| json!({"hook_event_name": "BeforeAgent", "session_id": session, "prompt": "Hi"}).to_string();
    let server = &settings["mcpServers"]["folklore"];
    let words: Vec<_> = [&server["command"]].into_iter().chain(server["args"].as_array().unwrap()).map(text).collect();
    let lesson = json!({"kind": "pitfall", "title": "Linking", "applies_when": "cc fails", "content": "Add -lm."});
    let teach = |folder| {
        let command = shell(&node, folder, &format!("exec {}", words.join(" ")));
        call_tool(command, &json!({"name": "teach", "arguments": lesson}))
    };

    for script in [hook.clone(), format!("PATH=/nowhere; {hook}")] {
        let ran = finish(shell(&node, "clone", &script), Some(&event("clone"))).ok();
        assert_eq!((ran.stdout.as_str(), ran.stderr.as_str()), ("", ""));
    }
    assert!(teach("clone").contains("error"));
    assert!(!node.scratch().join(".local").exists() && node.lessons().is_empty());

    for (count, folder) in [(1, "app/.gemini"), (2, "linked")] {
        until("the conversation", PATIENCE, || {
            finish(shell(&node, folder, &hook), Some(&event(folder))).ok();
            (node.json(["runs", "--all"])["runs"].as_array()?.len() == count).then_some(())
        });
    }
    let taught = teach("app");
    assert_eq!(node.json(["list", "--bank", &bank])["total"], 1, "{taught}");
}

#[test]
fn entries_of_an_earlier_release_are_found_and_replaced() {
    let node = user();
    // Outside a repository, `install` still writes what earlier releases wrote everywhere.
    let earlier = r#"mv .git ../away
        for client in claude-code gemini; do folklore --data "$DATA" install $client --project; done
        mv ../away .git
        sed "s|\".gemini/policies|\"$PWD/.gemini/policies|" .gemini/settings.json > new && mv new .gemini/settings.json"#;
    let local_lines = || run(&node, "app", r#"git diff | grep -cF "$HOME" || true"#).stdout;
    for verb in ["uninstall", "install"] {
        run(&node, "app", earlier).ok();
        assert_ne!(local_lines(), "0\n");
        assert!(run(&node, "app", r#"folklore --data "$DATA" doctor"#).ok().stdout.contains("hooks claude-code"));
        for client in ["claude-code", "gemini"] {
            run(&node, "app", &format!(r#"folklore --data "$DATA" {verb} {client} --project"#)).ok();
        }
        assert_eq!(local_lines(), "0\n", "{verb}");
    }
    let projects = &json_at(node.scratch().join(".claude.json"))["projects"];
    assert!(projects[node.scratch().join("app").to_str().unwrap()]["mcpServers"]["folklore"].is_object(), "{projects}");

    let tracked =
        r#"git add -f .claude && git commit -qam local && folklore --data "$DATA" install claude-code --project"#;
    run(&node, "app", &format!(r#"{tracked} && ! git grep -qF "$HOME""#)).ok();
}
