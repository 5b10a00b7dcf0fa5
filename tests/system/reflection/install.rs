//! The offer that `install` makes, and the login that a client reflects with.

use std::fs;

use folklore_tests::{Node, PATIENCE, Ran, command::finish, files::set_mode, folklore, until};

use super::meet_stale_theme;
use crate::hooks::conversation::Conversation;

/// A stand-in for Claude Code, which records the key that it was given.
const CLAUDE: &str = r#"#!/bin/sh
/bin/cat >/dev/null
echo "${ANTHROPIC_API_KEY:-login}" >>"$HOME/calls"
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
