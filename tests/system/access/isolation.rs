//! What each kind of token can do, on every route.

use std::{collections::BTreeSet, fs};

use folklore_tests::{
    Node, files,
    http_client::HttpClient,
    inputs::lesson,
    node::{join, text},
};
use serde_json::json;

use super::{
    client, ok,
    probes::{Fixture, QUERY, prompt},
    with,
};

/// Sends every probe for the other bank, and returns the paths that revealed something that was not in the request.
fn leaking_paths(fixture: &Fixture, client: &HttpClient) -> BTreeSet<String> {
    let other = &fixture.other;
    let secrets = [other.word, &other.id[..16], &other.lesson, other.run_name(), &other.finished_run, &other.job];
    let mut probes = fixture.probes(other);
    probes.retain(|probe| {
        let (status, response) = probe.send(client);
        assert!(status < 500 && !response.contains("invalid request"), "{} {}: {response}", probe.path, probe.body);
        secrets.iter().any(|secret| response.contains(secret) && !probe.body.contains(secret))
    });
    probes.into_iter().map(|probe| probe.path).collect()
}

#[test]
fn a_token_for_one_bank_neither_sees_nor_changes_another() {
    for scope in ["read", "write", "admin"] {
        let fixture = Fixture::new();
        let peer = Node::started("peer");
        join(&fixture.node, &peer);
        let before = fixture.state(&fixture.other);
        let agent = client(&fixture.node, &format!("agent --scope {scope} --bank team"));
        assert_eq!(leaking_paths(&fixture, &agent), BTreeSet::new(), "{scope}");
        assert_eq!(fixture.state(&fixture.other), before, "{scope}");
        assert_eq!(ok(&agent, "recall", json!({"task": QUERY, "scope": "network"}))["peers"]["asked"], json!([]));
    }
}

#[test]
fn the_same_probes_reach_the_other_bank_with_a_token_for_all_banks() {
    let fixture = Fixture::new();
    let before = fixture.state(&fixture.other);
    let leaking = leaking_paths(&fixture, &client(&fixture.node, "agent"));
    let paths = "attempts banks begin context hook hook/held induce jobs list list/recent recall refine runs \
                 runs/recent search show status";
    for path in paths.split(' ') {
        assert!(leaking.contains(&format!("/v1/{path}")), "{path} is not in {leaking:?}");
    }
    assert!(leaking.contains("/mcp"));
    assert_ne!(fixture.state(&fixture.other), before);
}

#[test]
fn a_tokens_bank_is_its_default() {
    let fixture = Fixture::new();
    let (agent, own) = (client(&fixture.node, "agent --bank team"), &fixture.own);
    assert_eq!(ok(&agent, "recall", json!({"task": QUERY}))["hits"][0]["lesson"]["id"], own.lesson);
    assert!(text(&ok(&agent, "hook", prompt("s", None, QUERY))["context"]).contains(own.word));
    assert_eq!(ok(&agent, "resume", json!({"task": "open"}))["name"], own.run_name());
    assert_eq!(agent.get("jobs").1["jobs"][0]["id"], own.job);
    assert_eq!(ok(&agent, "begin", json!({"task": "t"}))["bank"], own.id[..16]);

    // A lesson that both banks hold has a separate standing in each.
    let before = fixture.node.bank(&fixture.other.id);
    let taught = ok(&agent, "teach", lesson(fixture.other.word));
    assert_eq!((&taught["id"], &taught["new"]), (&json!(fixture.other.lesson), &json!(true)));
    assert_eq!(ok(&agent, "show", json!({"id": taught["id"]}))["bank"], own.id[..16]);
    assert_eq!(ok(&agent, "withdraw", json!({"id": taught["id"]}))["standing"]["state"], "withdrawn");
    assert_eq!(fixture.node.bank(&fixture.other.id), before);
}

#[test]
fn a_read_token_writes_nothing_and_learns_no_full_bank_id() {
    let fixture = Fixture::new();
    let (node, own) = (&fixture.node, &fixture.own);
    let readers = ["agent --scope read", "member --scope read --bank team"].map(|args| client(node, args));
    let state = || {
        let lists = ["banks", "tokens", "hook/held", "peers"].map(|operation| node.http().get(operation).1);
        json!([fixture.state(own), fixture.state(&fixture.other), lists])
    };
    let before = state();
    let queries = [
        "attempts",
        "bank/member",
        "bank/members",
        "bank/policy",
        "bank/resolve",
        "briefing",
        "context",
        "context/fill",
        "cure",
        "export",
        "handbook",
        "handbooks",
        "lessons",
        "lessons/export",
        "list",
        "list/recent",
        "mistakes",
        "recall",
        "review",
        "runs",
        "runs/recent",
        "search",
        "show",
        "show/history",
        "stats",
        "team/status",
        "ui/link",
    ]
    .map(|name| format!("/v1/{name}"));
    for reader in &readers {
        for probe in fixture.probes(own) {
            let (status, response) = probe.send(reader);
            let is_query =
                probe.body.is_empty() || queries.contains(&probe.path) && !probe.body.contains(&own.open_run);
            assert!(status == 403 || is_query || probe.path == "/mcp", "{}: {response}", probe.path);
            assert!(!response.contains(&own.id[..17]) && !response.contains(&fixture.other.id[..17]), "{response}");
        }
        let statuses = [16, 17, 64].map(|digits| reader.post("list", &json!({"bank": own.id[..digits]})).0);
        assert_eq!(statuses, [200, 404, 200], "an id cannot be guessed digit by digit");
    }
    assert_eq!(state(), before);
}

#[test]
fn a_revoked_token_fails_at_once_on_every_route() {
    let fixture = Fixture::new();
    let (agent, probes) = (client(&fixture.node, "agent --scope admin"), fixture.probes(&fixture.own));
    assert_eq!(agent.get("status").0, 200);
    fixture.node.json(["token", "revoke", "agent"]);
    for probe in probes {
        assert_eq!(probe.send(&agent).0, 401, "{}", probe.path);
    }
}

#[test]
fn an_admin_token_names_no_server_path_url_or_address() {
    let fixture = Fixture::new();
    let admin = client(&fixture.node, "agent --scope admin");
    let probes = fixture.probes(&fixture.own);
    for path in ["/v1/import", "/v1/import/private", "/v1/bank/join"] {
        let probe = probes.iter().find(|probe| probe.path == path).unwrap();
        assert_eq!([&admin, fixture.node.http()].map(|client| probe.send(client).0), [403, 200], "{path}");
    }
    for (field, value) in [("base_url", format!("http://{}", fixture.model.address)), ("model", "m".into())] {
        let request = json!({"runs": [fixture.own.finished_run], "model": with(json!({}), field, &value)});
        assert_eq!(admin.post("induce", &request).0, 403, "{field}");
    }
}

#[test]
fn tokens_and_revocations_survive_a_crash_and_no_file_holds_a_secret() {
    let mut node = Node::started("fleet");
    let clients = ["kept --scope read", "revoked"].map(|args| client(&node, args));
    node.json(["token", "revoke", "revoked"]);
    node.run(["token", "revoke", "revoked"]).code(4);
    node.run(["token", "create", "kept"]).code(1);
    node.run(["token", "create", "two words"]).code(2);
    node.run(["token", "create", "lost", "--bank", "missing"]).code(4);
    node.kill();
    for file in files::files(node.data()).unwrap() {
        assert_eq!(files::find(&fs::read(&file).unwrap(), &clients[0].token().as_bytes()[4..]), None, "{file:?}");
    }
    node.up();
    assert_eq!(clients.map(|old| HttpClient::new(node.http().address, old.token()).get("status").0), [200, 401]);
    let listed = &node.json(["token", "list"])["tokens"];
    assert_eq!(listed, &json!([{"name": "kept", "scope": "read", "bank": null, "created": listed[0]["created"]}]));
}

#[test]
fn a_token_answers_only_the_episodes_of_its_bank() {
    let node = Node::started("fleet");
    node.json(["bank", "create", "team"]);
    let run = text(&ok(node.http(), "begin", json!({"task": "Publish"}))["run"]);
    let failure = "<returncode>1</returncode>\nThe tariff table is older than its source.";
    ok(node.http(), "step", json!({"run": run, "n": 1, "action": "shopctl publish", "observation": failure}));
    ok(node.http(), "step", json!({"run": run, "n": 2, "action": "shopctl publish --sync", "observation": "done"}));
    let episode = &ok(node.http(), "episodes/request", json!({"run": run}))["episode"];
    let answer = json!({"episode": episode, "content": "Publish with --sync."});
    let (status, body) =
        client(&node, "team --scope write --bank team").request("POST", "/v1/teach", &answer.to_string()).unwrap();
    assert!(status == 404 && body.contains("no episode"), "{body}");
    assert_eq!(ok(node.http(), "teach", answer)["new"], true);
}
