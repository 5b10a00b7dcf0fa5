//! While the disk is full, a read gives everything or fails.

use std::{fs, io::Write, path::Path};

use folklore_tests::{
    Node,
    inside::{inside, is_inside},
    node::text,
};
use serde_json::{Value, json};

use crate::privacy::machine::unpacked;

const DISK: &str = "/mnt";

#[test]
#[ignore = "needs permission to create namespaces"]
fn no_read_is_silently_short_on_a_full_disk() {
    if !is_inside() {
        let setup = format!("mount -t tmpfs -o size=48m tmpfs {DISK}");
        return inside(&["-m"], &setup, "no_read_is_silently_short_on_a_full_disk");
    }
    // Whether sled can still read depends on where the failed write lands, which any further key in a home can move.
    let failed = (29..64).any(reads_fail);
    assert!(failed, "no read failed, so this test has shown nothing");
}

fn teach(node: &Node, name: &str, content: &str) -> Option<(String, String)> {
    let (code, answer) =
        node.http().post("teach", &json!({"kind": "strategy", "title": name, "task": name, "content": content}));
    (code == 200).then(|| (name.to_owned(), text(&answer["id"])))
}

/// Fills the disk under a node and checks each kind of read. Returns whether any of them failed.
fn reads_fail(lessons: usize) -> bool {
    let (mut node, peer) = (Node::new_on(Path::new(DISK), "a"), Node::started("peer"));
    node.up();
    let small = |n| teach(&node, &format!("pre{n}z"), &format!("Content {n} of the thirty letters in this."));
    let mut taught: Vec<_> = (0..lessons).map(|n| small(n).expect("there is room")).collect();
    let (ticket, mut filler) = (node.ticket(), fs::File::create(node.scratch().join("filler")).expect("a file"));
    while filler.write_all(&[0; 4096]).is_ok() {}
    let content = (1..=750).map(|n| n.to_string()).collect::<Vec<_>>().join(" ");
    taught.extend((lessons..2_000).map_while(|n| teach(&node, &format!("full{n}z"), &content)));
    assert!(taught.len() < 2_000, "the disk is not full");

    let mut failed = false;
    let mut check = |what: &str, found: Option<usize>, expected: usize| {
        assert!(found.is_none_or(|found| found == expected), "{what} gave {found:?} of {expected}");
        failed |= found.is_none();
    };
    let post =
        |route: &str, request: Value| Some(node.http().post(route, &request)).filter(|it| it.0 == 200).map(|it| it.1);
    let export = node.run(["export"]);
    check("export", (export.code == Some(0)).then(|| export.stdout.lines().count()), taught.len());
    let listed = post("list", json!({"limit": 1000}));
    check("list", listed.map(|page| page["lessons"].as_array().map_or(0, Vec::len)), taught.len());
    for (name, id) in &taught {
        let recalled = post("recall", json!({"task": name, "min_score": 0.0}));
        check("recall", recalled.map(|answer| usize::from(answer["hits"][0]["lesson"]["id"] == **id)), 1);
    }
    let bundle = peer.scratch().join("bundle").display().to_string();
    let written = node.run(["bundle", "write", &bundle]).code == Some(0);
    let bundled = |content: String| taught.iter().filter(|(name, _)| content.contains(name.as_str())).count();
    check("bundle", written.then(|| bundled(unpacked(&fs::read(&bundle).expect("a bundle")))), taught.len());
    peer.json(["bank", "join", &ticket]);
    let synced = peer.run(["sync", "--wait", "--timeout", "3"]).code == Some(0);
    check("sync", synced.then(|| peer.lessons().len()), taught.len());
    assert_eq!(node.status()["node"], node.id());
    assert!(peer.peer(&node.id()).is_none_or(|seen| seen["barred_until"].is_null()));
    node.kill();
    failed
}
