//! Deleting works on a full disk, and frees it.

use std::{fs, io::Write, path::Path};

use folklore_tests::{
    Node,
    files::contains,
    inputs::{Dice, lesson},
    inside::{inside, is_inside},
};
use serde_json::{Value, json};

const DISK: &str = "/mnt";

fn is_accepted(node: &Node, route: &str, request: &Value) -> bool {
    node.http().post(route, request).0 == 200
}

fn fill_disk() {
    let mut filler = fs::File::options().create(true).append(true).open(Path::new(DISK).join("filler")).unwrap();
    while filler.write_all(&[1; 64 * 1024]).is_ok() {}
}

#[test]
#[ignore = "needs permission to create namespaces"]
fn a_full_disk_is_reported_and_lessons_and_runs_can_still_be_erased() {
    if !is_inside() {
        let name = "a_full_disk_is_reported_and_lessons_and_runs_can_still_be_erased";
        return inside(&["-m"], &format!("mount -t tmpfs -o size=96m tmpfs {DISK}"), name);
    }
    let mut node = Node::new_on(Path::new(DISK), "a");
    node.up();
    let kept = node.teach(&lesson("north"));
    let forgotten = node.teach(&lesson("vermilion"));
    for name in ["dropped", "expired"] {
        assert!(is_accepted(&node, "begin", &json!({"name": name, "task": format!("Call the {name} customer")})));
        assert!(is_accepted(&node, "step", &json!({"run": format!("{name}@1"), "n": 1, "action": "dial"})));
        assert!(is_accepted(&node, "end", &json!({"run": format!("{name}@1"), "outcome": "unknown"})));
    }
    let readiness = || node.http().request("GET", "/readyz", "").unwrap().0;

    fill_disk();
    assert_eq!(readiness(), 503, "before any write has failed");
    assert!(node.run(["doctor"]).code(1).stdout.contains("is full"));
    let mut dice = Dice(3);
    let is_suspended = (0..100).any(|n| {
        let mut large = lesson(&format!("word{n}"));
        large["content"] = json!(dice.text("abcdefghijklmnopqrstuvwxyz ", 6000));
        !is_accepted(&node, "teach", &large)
    });
    assert!(is_suspended);

    for (route, request, text) in [
        ("forget", json!({"id": forgotten}), "vermilion"),
        ("runs/drop", json!({"run": "dropped"}), "the dropped customer"),
        ("runs/retention", json!({"set": {"max_bytes": 1}}), "the expired customer"),
    ] {
        fill_disk();
        assert!(contains(node.data(), text));
        let (status, answer) = node.http().post(route, &request);
        assert!(status == 200 && !contains(node.data(), text), "{route}: {answer}");
    }
    fs::remove_file(Path::new(DISK).join("filler")).unwrap();
    assert_eq!(readiness(), 200);
    assert!(node.lesson_ids().contains(&kept));
    node.run(["doctor", "--verify"]).ok();
}
