//! A query-only guest learns that the holders have declined its lesson.

use folklore_tests::{Node, PATIENCE, inputs::lesson, node::text, until};
use serde_json::{Value, json};

use super::{join, sync};

fn teach(node: &Node, wing: &str) -> Value {
    let mut request = lesson(wing);
    request["bank"] = json!("commons");
    node.run_with(["teach"], &request.to_string()).ok().json()
}

/// The detail of the failed check that `doctor` reports under a name with this start.
fn complaint(node: &Node, name: &str) -> Option<String> {
    let report = node.run(["doctor"]).json();
    let mut checks = report["checks"].as_array().unwrap().iter();
    checks.find(|check| text(&check["name"]).starts_with(name) && check["ok"] == false).map(|it| text(&it["detail"]))
}

#[test]
fn a_full_quota_is_reported_to_the_author_and_the_owner_and_the_lesson_arrives_once_there_is_room() {
    let [owner, early, late] = ["owner", "early", "late"].map(Node::started);
    owner.json(["bank", "create", "commons", "--public"]);
    owner.json(["bank", "policy", "commons", "--unvouched-quota", "1"]);
    let ticket = text(&owner.json(["bank", "invite", "commons"])["ticket"]);
    for guest in [&early, &late] {
        join(guest, &ticket, &[]);
        sync(guest);
    }
    assert_eq!(teach(&early, "kitchen")["warning"], Value::Null);
    sync(&early);

    let taught = teach(&late, "garage");
    let id = text(&taught["id"]);
    assert!(text(&taught["warning"]).contains("quota"), "{taught}");
    let problem = complaint(&late, "sync commons").unwrap();
    assert!(problem.contains("quota") && problem.contains(&id[..12]), "{problem}");
    assert!(complaint(&owner, "guests commons").unwrap().contains("--unvouched-quota"));
    assert_eq!(complaint(&early, "sync commons"), None);

    owner.json(["bank", "policy", "commons", "--unvouched-quota", "10"]);
    until("the end of the refusal", PATIENCE, || {
        sync(&late);
        complaint(&late, "sync commons").is_none().then_some(())
    });
    assert_eq!(owner.show(&id)["authors"], json!([late.id()]));
    assert_eq!(complaint(&owner, "guests commons"), None);
}
