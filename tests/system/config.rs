//! `folklore.toml`, its variables, and unattended set-up.

mod migrations;

use std::fs;

use folklore_tests::{
    Node, PATIENCE, Ran,
    command::finish,
    folklore,
    http_client::HttpClient,
    inputs::{lesson, write},
    node::{same_root, text},
    until,
};
use serde_json::{Value, json};

const TOKEN: &str = "0123456789abcdefghijklmnopqrstuvwxyz";

fn configured(toml: &str) -> Node {
    let node = Node::unmade("node");
    fs::create_dir(node.data()).unwrap();
    write(node.data(), "folklore.toml", toml.as_bytes());
    node
}

/// `config show` with the environment and flags of the node's daemon.
fn show(node: &Node) -> Ran {
    let mut command = folklore(["config", "show", "--json", "--data"]);
    command.arg(node.data()).args(&node.up_args).envs(node.env.clone());
    finish(command, None)
}

fn setting(node: &Node, key: &str) -> (Value, String) {
    let shown = show(node).ok().json();
    let row = shown["settings"].as_array().unwrap().iter().find(|row| row["key"] == key).unwrap();
    (row["value"].clone(), text(&row["source"]).rsplit('/').next().unwrap().into())
}

#[test]
fn each_source_overrides_the_previous_in_the_listing_and_in_the_daemon() {
    let check = |node: &mut Node, port: u16, source: &str| {
        assert_eq!(setting(node, "network.announce"), (json!([format!("127.0.0.1:{port}")]), source.into()));
        node.up();
        let network = &node.status()["network"];
        assert!(text(&network["announced"][0]).ends_with(&port.to_string()), "{network}");
        assert_eq!(network["quic"], false, "other keys of the file still apply");
        node.kill();
    };
    let mut node = Node::new("node");
    assert_eq!(setting(&node, "network.quic"), (json!(true), "default".into()));
    write(node.data(), "folklore.toml", b"\xef\xbb\xbf[network]\r\nannounce = ['127.0.0.1:12']\r\nquic = false");
    check(&mut node, 12, "folklore.toml:2");
    node.env.push(("FOLKLORE_NETWORK_ANNOUNCE".into(), "127.0.0.1:13".into()));
    check(&mut node, 13, "$FOLKLORE_NETWORK_ANNOUNCE");
    node.up_args = vec!["--announce=127.0.0.1:14".into()];
    check(&mut node, 14, "flag");
}

#[test]
fn a_key_file_does_not_follow_a_changed_url() {
    let mut node = configured("[induction]\nprovider = 'openai'\nmodel = 'm'\nkey_file = 'key'");
    assert_eq!(setting(&node, "induction.key_file").0, json!(node.data().join("key")));
    node.env.push(("FOLKLORE_INDUCTION_URL".into(), "http://127.0.0.1:1/?sig=private".into()));
    assert_eq!(setting(&node, "induction.key_file").0, Value::Null);
    assert_eq!(setting(&node, "induction.model").0, "m");
    assert!(!show(&node).stdout.contains("private"));
}

#[test]
fn a_flag_keeps_the_key_file_only_for_the_same_address() {
    let mut node =
        configured("[induction]\nprovider = 'openai'\nurl = 'http://127.0.0.1:1'\nmodel = 'm'\nkey_file = 'key'");
    for (url, key_file) in
        [("http://127.0.0.1:1/", json!(node.data().join("key"))), ("http://127.0.0.1:2", Value::Null)]
    {
        node.up_args = vec![format!("--induce-url={url}").into()];
        assert_eq!(setting(&node, "induction.key_file").0, key_file, "{url}");
    }
}

#[test]
fn flags_need_a_provider_and_override_the_file() {
    let mut node = Node::new("node");
    for (flag, expected) in [("--embedder-model=m", "needs a provider"), ("--induce-model=m", "no provider is named")] {
        assert!(node.run(["up", flag]).code(2).stderr.contains(expected), "{flag}");
    }
    let network = "[network]\nlisten = ['127.0.0.1:0']\nno_listen = true";
    write(node.data(), "folklore.toml", format!("{network}\n[embedder]\nprovider = 'openai'").as_bytes());
    node.up_args = vec!["--embedder=builtin".into(), "--listen=127.0.0.1:0".into()];
    node.up();
    assert_ne!(node.status()["listening"], json!([]));
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn errors_name_the_file_line_and_key_but_no_secret() {
    for (toml, expected) in [
        ("[network]\n\npeer = []", "3: network.peer: unknown setting; did you mean network.peers?"),
        ("[network]\nrelay = 'SECRET'", "2: network.relay: expected true or false"),
        ("[network]\ndht = true\nlimits.max_peers = 0", "3: network.limits.max_peers: "),
        ("[induction]\nprovider = 'openai'\nmodel = 'm'\ntemperature = 3", "4: induction.temperature: "),
        ("[embedder]\nurl = 'http://me:SECRET@127.0.0.1'", "2: embedder.url: "),
        ("[embedder]\nprovider = 'openai'", "2: embedder.provider: embedder.model must be set"),
        ("[serve]\naddress = '127.0.0.1:0'", "2: serve.address: serve.tls_cert or serve.behind_proxy must"),
        ("[bank]\nticket = folklore1SECRET", "2: ticket: "),
        ("[bank]\nticket = 'folklore1SECRET'", "2: bank.ticket: the ticket is damaged"),
        ("[bank]\nticket_file = 'folklore1SECRET'", "2: bank.ticket_file: expected the path"),
        ("[bank]\nticket_file = 'absent'", "2: bank.ticket_file: cannot read"),
        ("[tokens.ci]\nfile = '/dev/null'", "2: tokens.ci.file: expected one word"),
        ("[tokens.ci]\nscope = 'read'", "2: tokens.ci.scope: tokens.ci.file must be set"),
    ] {
        let node = configured(&toml.replace("SECRET", TOKEN));
        for ran in [show(&node).code(2), node.run(["up"]).code(2)] {
            assert!(
                ran.stderr.contains(&format!("folklore.toml:{expected}")) && !ran.stderr.contains(TOKEN),
                "{ran:?}"
            );
        }
    }
}

#[test]
fn background_daemons_use_the_file() {
    let node = configured("bank.name = 'team'\nnetwork.no_listen = true");
    let event = json!({"hook_event_name": "SessionStart", "session_id": "s", "cwd": node.scratch()});
    node.run_with(["hook", "codex"], &event.to_string()).ok();
    let status = until("the daemon", PATIENCE, || Some(node.run(["status"])).filter(|ran| ran.code == Some(0))).json();
    assert_eq!(status["listening"], json!([]));
    assert!(status["banks"].to_string().contains("team"));
    node.run(["down"]).ok();

    write(node.scratch(), "other.toml", b"tokens.ci.file = 'token'");
    write(node.scratch(), "token", TOKEN.as_bytes());
    let mut command = folklore(["up", "--detach", "--config", "other.toml", "--data", "node"]);
    command.current_dir(node.scratch());
    finish(command, None).ok();
    assert_eq!(node.json(["token", "list"])["tokens"][0]["name"], "ci");
}

#[test]
fn a_ticket_joins_once_without_the_inviter_and_never_undoes_leaving() {
    let mut owner = Node::started("owner");
    let (bank, ticket) = (owner.default_bank(), text(&owner.json(["bank", "invite", "--single-use"])["ticket"]));
    owner.stop();
    let mut node = configured("bank.ticket_file = 'ticket'\nlog = { format = 'json', level = 'debug' }");
    let file = write(node.data(), "ticket", format!("\u{feff}{ticket}\r\n").as_bytes());
    node.up();
    assert_eq!(node.default_bank(), bank);
    assert_eq!(HttpClient::new(node.http().address, "").request("GET", "/readyz", "").unwrap().0, 200);
    let taught = node.teach(&lesson("north"));
    let root = node.held_root(&bank);
    node.kill();
    owner.up();
    node.up();
    assert_eq!(same_root(&owner, &node, &bank), root, "the second start signed nothing");
    assert_eq!(owner.lesson_ids(), [taught]);

    node.json(["bank", "leave", &bank]);
    fs::remove_file(file).unwrap();
    for variable in ["", &ticket, &owner.ticket()] {
        node.kill();
        node.env = vec![("FOLKLORE_BANK_TICKET".into(), variable.into())];
        node.up();
        assert!(!node.status()["banks"].to_string().contains(&bank));
    }
    assert_eq!(setting(&node, "bank.ticket").0, "(hidden)");
    let log = node.logged();
    assert!(log.contains("joined the bank") && !log.contains("folklore1"), "{log}");
    for line in log.lines() {
        assert!(serde_json::from_str::<Value>(line).is_ok_and(|event| event["level"].is_string()), "{line}");
    }
}

#[test]
fn a_configured_token_has_its_scope_and_ends_with_its_setting() {
    let mut node = configured("[tokens.ci]\nfile = 'token'\nscope = 'read'\nbank = 'home'");
    write(node.data(), "token", format!("{TOKEN}\n").as_bytes());
    node.up();
    let client = HttpClient::new(node.http().address, TOKEN);
    assert_eq!([client.get("status").0, client.get("health").0, client.post("teach", &lesson("a")).0], [200, 403, 403]);
    node.json(["token", "create", "saved"]);
    assert!(node.run(["token", "revoke", "ci"]).stderr.contains("remove tokens.ci"));
    assert_eq!(client.get("status").0, 401);
    node.kill();
    write(node.data(), "folklore.toml", b"");
    node.up();
    assert_eq!(HttpClient::new(node.http().address, TOKEN).get("status").0, 401);
}

#[test]
fn settings_that_have_no_effect_are_reported() {
    let mut node = configured("tokens.ci = { file = 'token', bank = 'misspelt' }");
    write(node.data(), "token", TOKEN.as_bytes());
    node.up();
    write(node.data(), "folklore.toml", b"\nbad =");
    let report = node.run(["doctor"]).code(1).stdout;
    assert!(report.contains("toml:1: tokens.ci.bank") && report.contains("toml:2: bad"), "{report}");

    let owner = Node::started("owner");
    let toml = format!("bank.ticket = '{}'\ntokens.ci = {{ file = 'token', bank = 'home' }}", owner.ticket());
    write(node.data(), "folklore.toml", toml.as_bytes());
    assert!(node.run(["up", "--detach"]).code(1).stderr.contains("folklore down"));
    let logged = node.run(["up", "--log-format=json"]).code(1).stderr;
    assert_eq!(serde_json::from_str::<Value>(&logged).unwrap()["level"], "ERROR");
    node.kill();
    node.up();
    assert_eq!(HttpClient::new(node.http().address, TOKEN).get("banks").1["banks"][0]["owner"], owner.id());
}
