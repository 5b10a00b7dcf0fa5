//! What `peers`, `doctor` and the metrics say about members that are no neighbours, and about a split.

use std::fs;

use folklore_tests::{
    Node, PATIENCE,
    command::SPEEDUP,
    files::files,
    node::{join, text},
    until,
};
use serde_json::{Value, json};

fn start(name: &str, always_on: bool, listens: bool) -> Node {
    let mut node = Node::new("node");
    node.env.push(("FOLKLORE_NODE_NAME".into(), name.into()));
    node.env.push(("FOLKLORE_NODE_ALWAYS_ON".into(), always_on.to_string().into()));
    node.env.push((SPEEDUP.into(), "10".into()));
    if !listens {
        node.up_args.push("--no-listen".into());
    }
    node.up();
    node
}

fn health(node: &Node, bank: &str) -> Value {
    let health = node.http().get("health").1;
    health["banks"].as_array().unwrap().iter().find(|it| it["id"] == bank).unwrap().clone()
}

#[track_caller]
fn wait_for_member(node: &Node, bank: &str, host: &str, state: &str) -> Value {
    let is_it = |member: &&Value| member["host"] == host && member["state"] == state;
    let find = || health(node, bank)["members"].as_array()?.iter().find(is_it).cloned();
    until(&format!("{host} is {state}"), PATIENCE, find)
}

#[test]
fn a_split_is_named_and_dated_and_outlasts_a_restart() {
    let hub = start("hub", true, true);
    // Without listeners, these reach each other only through the hub.
    let names = ["near", "east", "we\"st"];
    let [mut near, mut east, mut west] = names.map(|name| start(name, true, false));
    let [bank, ..] = [&near, &east, &west].map(|node| join(&hub, node));
    for name in &names[1..] {
        assert_eq!(wait_for_member(&near, &bank, name, "reachable")["version"], hub.status()["version"]);
    }
    near.run(["sync", "--wait"]).ok();
    near.run(["doctor"]).ok();

    east.kill();
    west.kill();
    for name in &names[1..] {
        wait_for_member(&near, &bank, name, "cut-off");
    }
    let since = text(&health(&near, &bank)["split_since"]);
    near.stop();
    near.up();
    wait_for_member(&near, &bank, "hub", "connected");
    let report = near.run(["doctor"]).code(1).stdout;
    assert!(report.contains(&format!("split since {since}: no path to 2 of 3")) && report.contains("east"), "{report}");
    assert_eq!(near.json(["peers"])["banks"][0]["split_since"], since);
    assert!(near.run(["sync", "--wait"]).ok().stderr.contains("is split since"));
    let metrics = near.http().request("GET", "/metrics", "").unwrap().1;
    for series in [r#"state="behind"} 1"#, r#"state="cut-off"} 2"#, r#"we\"st",version="#] {
        assert!(metrics.contains(series), "{series} in {metrics}");
    }

    east.up();
    let missing = wait_for_member(&near, &bank, names[2], "missing");
    assert!(near.run(["doctor"]).ok().stdout.contains("no contact with"));
    near.json(["peers", "drop", &text(&missing["id"])]);
    near.kill();
    near.up();
    wait_for_member(&near, &bank, "east", "reachable");
    assert_eq!(health(&near, &bank)["known_peers"], 2);
}

#[test]
fn stopped_servers_and_sleeping_laptops_raise_no_alarm() {
    let mut hub = start("hub", true, true);
    let mut server = start("server", true, true);
    let mut laptop = start("laptop", false, true);
    let [bank, _] = [&server, &laptop].map(|node| join(&hub, node));
    wait_for_member(&hub, &bank, "laptop", "connected");
    server.stop();
    laptop.kill();
    wait_for_member(&hub, &bank, "server", "stopped");
    wait_for_member(&hub, &bank, "laptop", "away");
    hub.run(["doctor"]).ok();
    hub.stop();
    hub.up();
    hub.run(["doctor"]).ok();

    hub.stop();
    fs::write(&files(&hub.data().join("members")).unwrap()[0], "damaged").unwrap();
    hub.up();
    server.up();
    wait_for_member(&hub, &bank, "server", "connected");
}

#[test]
fn a_public_bank_does_not_learn_a_members_name() {
    let mut owner = start("owner", true, true);
    let mut guest = start("private-host-name", true, true);
    let bank = text(&owner.json(["bank", "create", "tips", "--public"])["id"]);
    guest.json(["bank", "join", &text(&owner.json(["bank", "invite", "tips"])["ticket"])]);
    guest.run(["sync", "--wait"]).ok();
    guest.stop();
    until("the guest's entry", PATIENCE, || {
        (health(&owner, &bank)["members"][0]["state"] == json!("stopped")).then_some(())
    });
    owner.stop();
    let saved = fs::read(&files(&owner.data().join("members")).unwrap()[0]).unwrap();
    assert!(!String::from_utf8_lossy(&saved).contains("private-host-name"));
}
