//! The settings that a release's `install` wrote for each coding agent.

use std::{fs, path::PathBuf, process::Command};

use folklore_tests::{
    Node, PATIENCE,
    command::{bare, finish},
    folklore,
    node::text,
    program::program,
    until,
};
use serde_json::{Value, json};

use super::{RELEASES_WITH_HOOKS, distinct, recorded, released_home};

/// Writes a client's recorded files below a new `HOME`, and returns that folder and the files' paths.
fn write_settings(node: &Node, install: &Value) -> (PathBuf, Vec<PathBuf>) {
    let user = node.scratch().join(text(&install["client"]));
    let files = install["files"].as_object().unwrap().iter().map(|(name, content)| {
        let content = text(content).replace("$program$", program().to_str().unwrap());
        let path = user.join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, content.replace("$home$", node.data().to_str().unwrap())).unwrap();
        path
    });
    let files = files.collect();
    (user, files)
}

/// The command that a settings file or OpenCode's plugin registers for one of these events, with the event's name.
fn hook_command<'a>(files: &[PathBuf], events: &[&'a str]) -> (&'a str, String) {
    if let Some(plugin) = files.iter().find(|path| path.extension().is_some_and(|it| it == "js")) {
        let source = fs::read_to_string(plugin).unwrap();
        let words = source.lines().find_map(|line| line.strip_prefix("const COMMAND = ")?.strip_suffix(';')).unwrap();
        return ("PostToolUse", serde_json::from_str::<Vec<String>>(words).unwrap().join(" "));
    }
    let mut settings = files.iter().filter_map(|path| serde_json::from_slice::<Value>(&fs::read(path).unwrap()).ok());
    let hooks = settings.find_map(|settings| settings.get("hooks").cloned()).unwrap();
    let event = events.iter().find(|event| hooks.get(event).is_some()).unwrap();
    let entry = &hooks[event][0];
    (event, text(entry.get("command").unwrap_or(&entry["hooks"][0]["command"])))
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn installed_hook_commands_still_inject_a_fix() {
    for release in distinct(RELEASES_WITH_HOOKS) {
        let mut node = released_home(release);
        node.up();
        for install in recorded(release, "installs.jsonl") {
            let (user, files) = write_settings(&node, &install);
            let (event, line) =
                hook_command(&files, &["PostToolUseFailure", "postToolUseFailure", "PostToolUse", "AfterTool"]);
            let error = "Exit code 1\nplot.c:(.text+0x9a): undefined reference to `sqrt'";
            let mut attempts = 0;
            // A reply that misses the hook's deadline is lost, so each attempt is a new conversation.
            until(&format!("the fix from `{line}`"), PATIENCE, || {
                attempts += 1;
                let input = json!({"hook_event_name": event, "session_id": format!("s{attempts}"), "cwd": user,
                "tool_name": "Bash", "tool_input": {"command": "cc plot.c"},
                "error": error, "error_message": error, "tool_response": error});
                let mut shell = Command::new("/bin/sh");
                bare(&mut shell);
                shell.args(["-c", &line]).env("HOME", &user).current_dir(&user);
                let reply: Value = serde_json::from_str(&finish(shell, Some(&input.to_string())).ok().stdout).ok()?;
                let context = reply
                    .get("additional_context")
                    .or(reply.get("additionalContext"))
                    .unwrap_or(&reply["hookSpecificOutput"]["additionalContext"]);
                context.as_str()?.contains("`-lm`").then_some(())
            });
        }
    }
}

#[test]
fn uninstall_removes_what_the_release_installed() {
    for release in distinct(RELEASES_WITH_HOOKS) {
        let node = released_home(release);
        for install in recorded(release, "installs.jsonl") {
            let (user, files) = write_settings(&node, &install);
            let mut uninstall = folklore(["uninstall", &text(&install["client"]), "--data"]);
            uninstall.arg(node.data()).env("HOME", &user).current_dir(&user);
            finish(uninstall, None).ok();
            for path in files {
                let left = fs::read_to_string(&path).unwrap_or_default();
                assert!(!left.contains("folklore"), "{}: {left}", path.display());
            }
        }
    }
}
