//! Nothing moves from one bank to another unless the user asks.

use std::{fs, process::Command};

use folklore_tests::{
    Node,
    command::finish,
    inputs::{hotel_file, lesson},
    node::{same_root, text},
    program::program,
};
use serde_json::json;

use super::{cli, invite, join, teach};

const TASK: &str = "Deploy the shop to the staging server";

#[test]
fn a_pinned_default_survives_joins_and_the_loss_of_the_store() {
    let [work, club, mut me] = ["work", "club", "me"].map(Node::started);
    let acme = work.default_bank();
    assert_eq!(me.json(["bank", "join", &work.ticket()])["default_change"], "moved");
    me.json(["bank", "use", &acme]);
    assert_eq!(me.json(["bank", "join", &club.ticket()])["default_change"], "pinned");

    let taught = me.run_with(["teach"], &lesson("north").to_string()).ok().json();
    let run = text(&me.json(["begin", TASK])["run"]);
    let writes = [
        me.json(["rate", &text(&taught["id"]), "hurt"]),
        me.json(["end", &run, "--outcome", "success"]),
        me.json(["import", hotel_file(me.scratch(), "runs.json", 0..2).to_str().unwrap()]),
        taught,
    ];
    for write in writes {
        assert!(write["bank"] == acme && write["bank_name"] == "home", "{write}");
    }
    same_root(&me, &work, &acme);
    same_root(&me, &club, &club.default_bank());
    assert!(club.lessons().is_empty() && !work.lessons().is_empty());

    cli(&me, "bank create world --public");
    me.run(["bank", "use", "world"]).code(5);
    me.stop();
    fs::remove_dir_all(me.data().join("store")).unwrap();
    me.up();
    assert_eq!(me.default_bank(), acme);
}

#[test]
fn the_loss_of_the_store_changes_neither_the_default_nor_a_query_only_membership() {
    let [work, club, mut me] = ["work", "club", "me"].map(Node::started);
    let lose_store = |node: &mut Node| {
        node.kill();
        fs::remove_dir_all(node.data().join("store")).unwrap();
        node.up();
    };
    let own = me.default_bank();
    let work_ticket = work.ticket();
    me.json(["bank", "join", &work_ticket, "--keep-default"]);
    me.json(["bank", "join", &club.ticket(), "--keep-default", "--query-only"]);
    lose_store(&mut me);
    assert_eq!(me.default_bank(), own);
    // A node with a full copy would refuse this.
    me.json(["bank", "join", &club.ticket(), "--keep-default", "--query-only"]);

    // A rotation adds the banks to a new store before the daemon rejoins them.
    me.stop();
    fs::remove_dir_all(me.data().join("store")).unwrap();
    me.json(["key", "rotate"]);
    me.up();
    me.json(["bank", "join", &club.ticket(), "--keep-default", "--query-only"]);

    // The first start completes the manifest of an earlier release.
    me.json(["bank", "join", &work_ticket]);
    me.stop();
    let path = me.data().join("home.json");
    let mut manifest: serde_json::Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    manifest.as_object_mut().unwrap().remove("memberships").unwrap();
    fs::write(&path, manifest.to_string()).unwrap();
    me.up();
    lose_store(&mut me);
    assert_eq!(me.default_bank(), work.default_bank());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
fn join_asks_on_a_terminal_before_it_moves_the_default() {
    let [club, mut me] = ["club", "me"].map(Node::started);
    let line = format!("'{}' --data '{}' bank join {}", program().display(), me.data().display(), club.ticket());
    for (reply, default) in [("\n", me.default_bank()), ("y\n", club.default_bank())] {
        let mut terminal = Command::new("script");
        terminal.args(["-qec", &line, "/dev/null"]);
        assert!(finish(terminal, Some(reply)).ok().stdout.contains("[y/N]"));
        me.kill();
        me.up();
        assert_eq!(me.default_bank(), default);
    }
}

#[test]
fn a_run_gets_lessons_and_sends_queries_only_in_its_bank() {
    let [work, club, me] = ["work", "club", "me"].map(Node::started);
    let own = teach(&work, "home", TASK, "Use rsync.");
    teach(&club, "home", TASK, "The club uploads by ftp.");
    let [acme, _] = [&work, &club].map(|host| join(&me, host, &invite(host, "")));
    me.json(["begin", TASK, "--name", "deploy", "--bank", &acme]);
    let refined = cli(&me, "refine deploy --lessons 5");
    let resumed = cli(&me, "resume deploy -k 5");
    let run = &resumed["run"];
    let context = me.http().post("context", &json!({"query": TASK, "run": run, "k": 5, "other_banks": "all"})).1;
    assert_eq!([&refined["lessons"], &context["lessons"]], [&json!([own]); 2]);
    assert_eq!(resumed["lessons"].as_array().unwrap().len(), 1);
    let recalled = me.recall(&json!({"task": TASK, "run": run, "scope": "network"}));
    assert_eq!((&recalled["hits"], &recalled["peers"]["asked"]), (&json!([]), &json!([work.id()])));
}

#[test]
fn a_claim_about_a_lesson_in_two_banks_goes_to_one() {
    let node = Node::started("me");
    cli(&node, "bank create world --public");
    let [id, _] = ["home", "world"].map(|bank| teach(&node, bank, TASK, "Use rsync."));
    assert_eq!(node.json(["withdraw", &id, "--reason", "a private remark"])["bank_name"], "home");
    assert_eq!(cli(&node, "list --bank world")["total"], 1);
    assert_eq!(node.http().post("withdraw", &json!({"id": id, "bnak": "world"})).0, 400);
    node.json(["withdraw", &id, "--bank", "world"]);
    assert_eq!(cli(&node, "list")["total"], 0);
}
