//! The dashboard's login links and sessions.

use std::fs;

use folklore_tests::{
    Node, PATIENCE, command::finish, files::set_mode, folklore, http_client::HttpClient, inputs::lesson, node::text,
    until,
};
use serde_json::{Value, json};

use super::{
    client, exchange, ok, post_with,
    probes::{Fixture, prompt},
};

fn link(token: &HttpClient, request: Value) -> HttpClient {
    HttpClient::new(token.address, &text(&ok(token, "ui/link", request)["code"]))
}

fn redeem(link: &HttpClient) -> HttpClient {
    HttpClient::new(link.address, &text(&ok(link, "ui/login", json!({}))["token"]))
}

pub fn session(token: &HttpClient) -> HttpClient {
    redeem(&link(token, json!({})))
}

#[test]
fn a_code_is_good_for_one_login_and_nothing_else() {
    let fixture = Fixture::new();
    let code = link(fixture.node.http(), json!({}));
    for probe in fixture.probes(&fixture.own).iter().filter(|probe| probe.path != "/v1/ui/login") {
        let (status, response) = probe.send(&code);
        assert!(status == 403 || probe.path == "/mcp" && response.contains("dashboard login"), "{response}");
    }
    let statuses = std::thread::scope(|scope| {
        [(); 8].map(|()| scope.spawn(|| code.post("ui/login", &json!({})).0)).map(|racer| racer.join().unwrap())
    });
    assert_eq!(statuses.iter().filter(|status| **status == 200).count(), 1, "{statuses:?}");
}

#[test]
fn a_session_has_at_most_its_tokens_rights_and_obtains_nothing_lasting() {
    let fixture = Fixture::new();
    let owner = session(fixture.node.http());
    for route in
        ["ui/link", "ui/login", "token/create", "bank/invite", "bank/admit", "bank/owner", "bundle/write", "forget"]
    {
        assert_eq!(owner.post(route, &json!({})).0, 403, "{route}");
    }
    assert_eq!(owner.get("backup").0, 403);
    assert!(!owner.get("status").1.to_string().contains(&fixture.own.id));

    let [reader, writer] =
        ["reader --scope read --bank team", "writer"].map(|args| session(&client(&fixture.node, args)));
    assert_eq!([&reader, &writer].map(|it| it.post("teach", &lesson("north")).0), [403, 200]);
    assert_eq!([&reader, &writer].map(|it| it.post("show", &json!({"id": fixture.other.lesson})).0), [404, 200]);
    let runs = ok(&reader, "runs/recent", json!({}));
    let statuses = |run: usize| {
        [&reader, &writer, &owner].map(|it| it.post("runs/show", &json!({"id": runs["runs"][run]["id"]})).0)
    };
    assert_eq!((statuses(0), statuses(1)), ([403, 403, 200], [403, 200, 200]), "a conversation and a run: {runs}");
}

#[test]
fn error_lines_need_the_permission_of_their_steps() {
    let fixture = Fixture::new();
    let mut event = prompt("private", Some("team"), "");
    event["kind"] = json!({"type": "tool", "action": "python pay.py", "observation": "KeyError: 'salary'"});
    ok(fixture.node.http(), "hook", event);
    let seen = ["read", "write", "admin"].map(|scope| {
        let stats = ok(&client(&fixture.node, &format!("{scope} --scope {scope}")), "stats", json!({})).to_string();
        [fixture.own.word, "salary"].map(|word| stats.contains(word))
    });
    assert_eq!(seen, [[false, false], [true, false], [true, true]]);
}

#[test]
fn logins_end_with_logout_revocation_and_time_and_are_bounded_per_token() {
    let node = Node::started("fleet");
    let agent = client(&node, "agent");
    let [kept, ended] = [(); 2].map(|()| session(node.http()));
    ok(&ended, "ui/logout", json!({}));
    let many: Vec<_> = (0..40).map(|_| session(&agent)).collect();
    let valid = || many.iter().filter(|it| it.get("banks").0 == 200).count();
    assert_eq!(valid(), 32);
    node.json(["token", "revoke", "agent"]);
    assert_eq!((valid(), kept.get("banks").0, ended.get("banks").0), (0, 200, 401));

    let [unused, used] = [(); 2].map(|()| link(node.http(), json!({"expires_in_seconds": 5})));
    let short = redeem(&used);
    until("the session to expire", PATIENCE, || (short.get("banks").0 == 401).then_some(()));
    assert_eq!(unused.post("ui/login", &json!({})).0, 401);
    node.run(["ui", "--expires", "5w"]).code(2);
}

#[test]
fn other_hosts_and_origins_get_neither_the_page_nor_a_session() {
    let node = Node::started("fleet");
    let code = link(node.http(), json!({}));
    let page = |host: &str| {
        let port = code.address.port();
        exchange(&code, &format!("GET /ui/ HTTP/1.1\r\nHost: {host}:{port}\r\nConnection: close\r\n\r\n")).0
    };
    assert_eq!([page("localhost"), page("rebound.test")], [200, 403]);
    assert_eq!(post_with(&code, "/v1/ui/login", "Origin: http://127.0.0.1:1\r\n", "{}").0, 403);
    assert_eq!(redeem(&code).get("banks").0, 200);
}

#[test]
#[cfg_attr(not(unix), ignore = "needs Unix")]
fn the_command_opens_the_browser_or_explains_the_tunnel() {
    let node = Node::started("fleet");
    let browser = node.scratch().join("browser");
    fs::write(&browser, "#!/bin/sh\necho \"$1\" > \"$0.url\"\n").unwrap();
    set_mode(&browser, 0o700);
    let [opened, printed] = [&browser, &node.scratch().join("missing")].map(|browser| {
        let mut command = folklore(["ui", "--data"]);
        command.arg(node.data()).env("BROWSER", browser);
        finish(command, None).ok()
    });
    let url = || fs::read_to_string(browser.with_extension("url")).ok().filter(|url| url.ends_with('\n'));
    assert_eq!(until("the browser to start", PATIENCE, url), opened.stdout);
    let address = node.http().address;
    assert!(printed.stdout.starts_with(&format!("http://{address}/ui/#login=")));
    assert!(printed.stderr.contains(&format!("ssh -N -L {}:{address}", address.port())), "{}", printed.stderr);
}
