//! Settings that earlier releases have left in a home.

use std::{fs, thread};

use folklore_tests::{Node, inputs::write};
use serde_json::{Value, json};

use super::{configured, setting, show};

fn saved(node: &Node) -> String {
    fs::read_to_string(node.data().join("folklore.toml")).unwrap()
}

fn make_read_only(node: &Node) {
    let file = node.data().join("folklore.toml");
    let mut permissions = file.metadata().unwrap().permissions();
    permissions.set_readonly(true);
    fs::set_permissions(&file, permissions).unwrap();
}

fn write_json(node: &Node, section: &str, settings: &Value) {
    write(node.data(), &format!("{section}.json"), settings.to_string().as_bytes());
}

#[test]
fn retired_switches_are_removed_once_and_those_that_stay_get_a_warning() {
    let own = "# Mine.\n[gateway]\nimported_runs = false # Off.\n\n[induction]\nwindow = 100 # Wide.\n";
    let mut node = configured(&format!("{}sample = true\n", own.replace("Off.\n", "Off.\nrules_first = true\n")));
    node.env.push(("FOLKLORE_INDUCTION_SAMPLE".into(), "false".into()));
    node.up();
    assert_eq!(saved(&node), own);

    let warnings = show(&node).ok().stderr;
    assert_eq!(warnings.matches("it is no longer a setting, and is always on").count(), 2, "{warnings}");
    for expected in ["gateway.imported_runs in ", "folklore.toml:3", "$FOLKLORE_INDUCTION_SAMPLE"] {
        assert!(warnings.contains(expected), "{warnings}");
    }
}

#[test]
fn a_read_only_file_keeps_its_retired_switch_and_the_daemon_starts() {
    let mut node = configured("gateway.rules_first = true\n");
    make_read_only(&node);
    node.up();
    assert_eq!(saved(&node), "gateway.rules_first = true\n");
    assert!(show(&node).ok().stderr.contains("ignoring gateway.rules_first"));
}

#[test]
fn json_files_move_below_the_users_own_settings_and_a_repeated_move_changes_nothing() {
    let own = "# Mine.\n[network]\nannounce = ['127.0.0.1:12'] # Forwarded.\nlimits.max_peers = 99\n\n\
        [induction]\nurl = 'http://127.0.0.1:2'\n";
    let mut node = configured(own);
    let network = json!({
        "announce": ["127.0.0.1:11"], "peers": ["127.0.0.1:3"], "bootstrap": ["127.0.0.1:4"], "quic": false, "psk": null,
        "limits": {"pending_dials": 7}, "relay_limits": {"circuits": 5},
    });
    let files = [
        ("network", network),
        ("serve", json!({"address": "127.0.0.1:0", "behind_proxy": true})),
        ("embedder", json!({"provider": "openai", "url": "http://127.0.0.1:1", "model": "e", "query_prefix": "Q:\n"})),
        ("induction", json!({"provider": "openai", "url": "http://127.0.0.1:1", "model": "m", "key_file": "key"})),
        ("hooks", json!({"control_share": 0.25})),
    ];
    let write_files = |node: &Node| files.iter().for_each(|(section, settings)| write_json(node, section, settings));
    write_files(&node);
    node.up();
    assert_eq!(node.status()["network"]["quic"], false);
    node.stop();

    assert!(files.iter().all(|(section, _)| !node.data().join(format!("{section}.json")).exists()));
    let migrated = saved(&node);
    assert!(own.lines().all(|line| migrated.contains(line)), "{migrated}");
    assert!(migrated.contains(r#"# network.json had network.announce = ["127.0.0.1:11"]"#), "{migrated}");
    for (key, value) in [
        ("network.announce", json!(["127.0.0.1:12"])),
        ("network.peers", json!(["127.0.0.1:3", "127.0.0.1:4"])),
        ("network.limits.max_peers", json!(99)),
        ("network.limits.pending_dials", json!(7)),
        ("network.relay_limits.circuits", json!(5)),
        ("serve.behind_proxy", json!(true)),
        ("embedder.query_prefix", json!("Q:\n")),
        ("induction.model", json!("m")),
        // The key was meant for another URL.
        ("induction.key_file", Value::Null),
        ("hooks.control_share", json!(0.25)),
    ] {
        assert_eq!(setting(&node, key).0, value, "{key}\n{migrated}");
    }

    // As after a crash between the write and the deletion.
    write_files(&node);
    show(&node).ok();
    assert_eq!(saved(&node), migrated);
}

#[test]
fn concurrent_commands_lose_no_section() {
    let node = Node::new("node");
    write_json(&node, "network", &json!({"psk": "swarm.secret"}));
    write_json(&node, "induction", &json!({"provider": "codex"}));
    write_json(&node, "hooks", &json!({"ask": false}));
    thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(|| assert_eq!(setting(&node, "hooks.ask").0, false));
        }
    });
    let expected = "[network]\npsk = \"swarm.secret\"\n\n[induction]\nprovider = \"codex\"\n\n[hooks]\nask = false\n";
    assert_eq!(saved(&node), expected);
}

#[test]
fn a_json_file_that_cannot_be_moved_stays_and_stops_the_start() {
    let node = configured("# Mine.\n");
    let refusal = |args: &[&str], expected: &str| {
        let stderr = node.run(args).code(1).stderr;
        assert!(stderr.contains(expected), "{stderr}");
        assert!(node.data().join("embedder.json").exists());
        assert_eq!(saved(&node), "# Mine.\n");
    };
    write_json(&node, "embedder", &json!({"provider": "openai", "dim": "many"}));
    refusal(&["up"], "embedder.json is damaged (embedder.dim: ");

    write_json(&node, "embedder", &json!({"provider": "builtin"}));
    let shared = node.scratch().join("shared.toml");
    fs::write(&shared, "").unwrap();
    refusal(&["up", "--config", shared.to_str().unwrap()], "shared.toml): copy its keys into the [embedder] section");
    make_read_only(&node);
    refusal(&["up"], "the file is read-only): copy its keys into the [embedder] section");
}
