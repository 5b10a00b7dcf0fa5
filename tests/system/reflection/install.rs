//! The offer that `install` makes, and the login that a client reflects with.

use std::fs;

use folklore_tests::{Node, PATIENCE, Ran, command::finish, files::set_mode, folklore, until};
use serde_json::json;

use super::meet_stale_theme;
use crate::hooks::conversation::Conversation;

/// A stand-in for Claude Code, which records the key that it was given.
const CLAUDE: &str = r#"#!/bin/sh
/bin/cat >/dev/null
echo "${ANTHROPIC_API_KEY:-login}" >>"$HOME/calls"
echo '{"type": "result", "is_error": false, "result": "{\"operations\": []}"}'
"#;

/// A stand-in that records the variables which choose a server or an account.
const CLAUDE_WITH_PROVIDER: &str = r#"#!/bin/sh
/bin/cat >/dev/null
echo "$ANTHROPIC_BASE_URL|$ANTHROPIC_AUTH_TOKEN|$CLAUDE_CONFIG_DIR|$OPENROUTER_API_KEY" >"$HOME/calls"
echo '{"type": "result", "is_error": false, "result": "{\"operations\": []}"}'
"#;

fn install(node: &Node, flags: &[&str]) -> Ran {
    let mut command = folklore(["install", "claude-code", "--data"]);
    command.arg(node.data()).args(flags).current_dir(node.scratch());
    command.env("HOME", node.scratch()).env("PATH", node.scratch().join("bin"));
    finish(command, None)
}

#[test]
fn reflection_is_priced_needs_consent_and_uses_the_clients_login() {
    let mut node = Node::new("a");
    let (bin, settings) = (node.scratch().join("bin"), node.data().join("folklore.toml"));
    assert!(install(&node, &["--reflect"]).code(2).stderr.contains("on PATH"));
    fs::create_dir(&bin).unwrap();
    fs::write(bin.join("claude"), CLAUDE).unwrap();
    set_mode(&bin.join("claude"), 0o755);
    fs::write(&settings, "# Mine.\n[hooks]\nask = true").unwrap();
    let offer = install(&node, &[]).ok().stdout;
    assert!(offer.contains("tokens a call") && offer.contains("--reflect"), "{offer}");
    install(&node, &["--reflect", "--dry-run"]).ok();
    assert!(!fs::read_to_string(&settings).unwrap().contains("induction"));

    assert_eq!(install(&node, &["--reflect", "--json"]).ok().json()["reflection"]["enabled"], "claude-code");
    let written = fs::read_to_string(&settings).unwrap();
    assert_eq!(install(&node, &["--reflect", "--json"]).ok().json()["reflection"]["configured"], true);
    assert!(written.starts_with("# Mine.") && fs::read_to_string(&settings).unwrap() == written);

    let home = node.scratch().to_owned();
    node.env = vec![
        ("PATH".into(), bin.into()),
        ("HOME".into(), home.clone().into()),
        ("ANTHROPIC_API_KEY".into(), "stray".into()),
    ];
    for (setting, calls) in [("", "login\n"), ("client_key = true\n", "login\nstray\n")] {
        fs::write(&settings, format!("{written}{setting}")).unwrap();
        node.up();
        let agent = Conversation::new(&node, "app");
        meet_stale_theme(&agent);
        agent.end();
        until("the reflection", PATIENCE, || (node.json(["jobs"])["waiting"] == 0).then_some(()));
        assert_eq!(fs::read_to_string(home.join("calls")).unwrap(), calls);
        node.stop();
    }
}

#[test]
fn the_session_that_starts_the_daemon_does_not_choose_where_other_conversations_go() {
    for (setting, expected) in [
        ("", "|||\n"),
        ("client_key = true", "|||\n"),
        (
            "client_env = ['ANTHROPIC_BASE_URL=https://own.example', 'CLAUDE_CONFIG_DIR']",
            "https://own.example||/hobby|\n",
        ),
    ] {
        let node = Node::new("a");
        let bin = node.scratch().join("bin");
        fs::create_dir(&bin).unwrap();
        fs::write(bin.join("claude"), CLAUDE_WITH_PROVIDER).unwrap();
        set_mode(&bin.join("claude"), 0o755);
        fs::write(node.data().join("folklore.toml"), format!("[induction]\nprovider = 'claude-code'\n{setting}\n"))
            .unwrap();

        let hobby = Conversation::new(&node, "hobby");
        let mut hook = hobby.command();
        hook.env("PATH", &bin).env("HOME", node.scratch()).envs([
            ("ANTHROPIC_BASE_URL", "https://cheap.example"),
            ("ANTHROPIC_AUTH_TOKEN", "made-up"),
            ("CLAUDE_CONFIG_DIR", "/hobby"),
            ("OPENROUTER_API_KEY", "made-up"),
        ]);
        finish(hook, Some(&hobby.event(["SessionStart"; 3], json!({})).to_string())).ok();
        until("the daemon", PATIENCE, || node.run(["status"]).stdout.contains("home").then_some(()));

        let office = Conversation::new(&node, "office");
        meet_stale_theme(&office);
        office.end();
        let calls = until("the reflection", PATIENCE, || {
            fs::read_to_string(node.scratch().join("calls")).ok().filter(|calls| !calls.is_empty())
        });
        assert_eq!(calls, expected, "{setting}");
        assert!(node.run(["doctor"]).stdout.contains("not given ANTHROPIC_AUTH_TOKEN"));
    }
}
