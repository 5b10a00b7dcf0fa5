//! What `folklore fleet` does to a home's settings, and to a daemon that already runs.

use std::{fs, net::TcpListener};

use folklore_tests::{Node, ports::reserved_port};
use serde_json::json;

use super::{assert_has, typed};

fn settings(node: &Node) -> String {
    fs::read_to_string(node.data().join("folklore.toml")).unwrap()
}

#[test]
fn new_settings_keep_the_users_own_and_restart_a_background_daemon_or_are_undone() {
    let node = Node::new("a");
    fs::write(node.data().join("key"), "sesame").unwrap();
    let own = "# Mine.\n[network.limits]\nmax_peers = 99 # Few.\n\n[induction]\nprovider = 'openai'\nmodel = 'old'\n\
        url = 'http://127.0.0.1:1'\nkey_file = 'key'\njudge = false";
    fs::write(node.data().join("folklore.toml"), own).unwrap();
    let pid = node.json(["up", "--detach"])["pid"].take();

    let address = format!("127.0.0.1:{}", reserved_port());
    let printed = typed(&node, &["fleet", "set", "--address", &address, "--model", "new"]).ok().stdout;
    assert_has(&printed, &[&format!("address {address}"), "openai:new at http://127.0.0.1:1"]);
    assert_ne!(node.json(["status"])["pid"], pid);
    assert_has(&settings(&node), &["# Mine.", "max_peers = 99 # Few.", "key_file = 'key'", "judge = false"]);

    typed(&node, &["fleet", "set", "--model", "new", "--model-url", "http://127.0.0.1:2"]).ok();
    let saved = settings(&node);
    assert!(!saved.contains("evaluations"), "{saved}");
    assert!(!saved.contains("key_file"), "another server would get the key:\n{saved}");

    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    typed(&node, &["fleet", "set", "--address", &taken.local_addr().unwrap().to_string()]).code(1);
    assert_eq!(settings(&node), saved);
    assert_eq!(node.json(["status"])["listening"], json!([format!("/ip4/{}", address.replace(':', "/tcp/"))]));
}

#[test]
fn a_daemon_in_the_foreground_is_left_to_its_user() {
    let mut node = Node::started("a");
    let args = ["fleet", "init", "--model", "m", "--model-url", "http://127.0.0.1:1"];
    assert_has(&typed(&node, &args).code(1).stderr, &["restart it, and repeat this command"]);
    assert_has(&settings(&node), &["evaluations = true", "window = 100"]);
    node.stop();
    node.up();
    assert_has(&typed(&node, &args).ok().stderr, &["openai:m at", "'folklore gateway --upstream URL'"]);
}

#[test]
#[cfg(unix)]
fn on_a_terminal_the_first_start_asks_for_what_the_options_leave_out() {
    use folklore_tests::command::{finish, on_terminal};

    let node = Node::unmade("a");
    let at_terminal = |replies: &str| {
        let mut command = on_terminal(node.data());
        command.args(["fleet", "init"]);
        finish(command, Some(replies)).ok().stdout
    };
    let printed = at_terminal("nonsense\nhttp://127.0.0.1:1\nMixed-Case\n\ny\ny\n");
    assert_eq!(printed.matches("Which model server").count(), 2, "{printed}");
    assert_has(&printed, &["model openai:Mixed-Case at http://127.0.0.1:1", "A/B tests on", "customer data none"]);
    assert!(!at_terminal("").contains('?'));
}

#[test]
fn bad_options_leave_no_home() {
    let node = Node::unmade("a");
    for (args, says) in [
        (&["init", "--address", "a.example.com"][..], "and a port"),
        (&["init", "--address", "0.0.0.0:4001"], "by which other sites reach"),
        (&["init", "--upstream", "localhost"], "--upstream"),
        (&["init", "--upstream", "http://user:sesame@127.0.0.1:1"], "--upstream"),
        (&["init", "--model", "m"], "add --upstream or --model-url"),
        (&["init", "--model", "m", "--upstream", "http://127.0.0.1:1", "--key-file", "missing"], "--key-file"),
        (&["init", "--gateway-port", "0"], "--gateway-port"),
        (&["join", "nonsense"], "ticket"),
    ] {
        let error = typed(&node, &[&["fleet"], args].concat()).code(2).stderr;
        assert!(error.contains(says) && !error.contains("sesame"), "{args:?}: {error}");
        assert!(!node.data().exists(), "{args:?}");
    }
}
