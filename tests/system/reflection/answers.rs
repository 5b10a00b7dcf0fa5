//! What is accepted of a model's answer.

use serde_json::{Value, json};

use super::{STALE, Site, add_refresh, meet_stale_theme};
use crate::hooks::conversation::Conversation;

fn changed(fields: &Value) -> Value {
    let mut operation = add_refresh();
    for (name, value) in fields.as_object().unwrap() {
        operation[name] = value.clone();
    }
    operation
}

fn converse(site: &Site) {
    let agent = Conversation::new(&site.node, "app");
    agent.prompt("Build the docs, and keep 12 old versions of them");
    meet_stale_theme(&agent);
    agent.end();
}

#[test]
fn what_the_conversation_does_not_show_gets_one_objection_and_fails_the_job() {
    let site = Site::new("a");
    let cases = [
        (json!({"quote": "Error: the theme is missing"}), "does not have the quote"),
        (json!({"quote": "the"}), "too short"),
        (json!({"text": "Run `refresh-theme --force` first."}), "does not occur"),
        (json!({"text": "Run refresh-theme with --force first."}), "does not occur"),
        (json!({"text": "Run `make docs` again. ".repeat(80)}), "120 words"),
        (json!({"action": "replace", "id": "L7"}), "no existing lesson"),
        (json!({"kind": "convention"}), "needs a quote of the user"),
        (
            json!({"kind": "decision", "quote": "keep 12 old versions", "text": "Keep 2 old versions."}),
            "2 does not occur",
        ),
    ];
    for (done, (fields, objection)) in cases.iter().enumerate() {
        site.answer(&[changed(fields)]);
        converse(&site);
        let jobs = site.settled(2 * (done + 1));
        assert!(jobs["jobs"][0]["reason"].as_str().unwrap().contains(objection), "{jobs}");
        assert!(site.model.heard().lines().last().unwrap().contains(objection));
        site.node.run(["jobs", "drop", "all"]).ok();
    }
    assert_eq!(site.lessons(), Vec::<Value>::new());
    assert_eq!(std::fs::read_dir(site.node.data().join("episodes/digests")).unwrap().count(), 0);
}

#[test]
fn valid_operations_are_kept_with_their_marks_and_without_a_second_call() {
    let site = Site::new("a");
    site.answer(&[
        changed(&json!({"when": ["theme manifest is stale", "an invented phrase"], "temporary": true, "risky": true})),
        changed(&json!({"text": "Run `rm -rf site`."})),
        json!({"quote": "keep 12 old versions", "action": "add", "kind": "decision", "always": true, "text": "Keep 12 old versions."}),
    ]);
    converse(&site);
    site.reflected(1);
    let lessons: Vec<String> = site.lessons().iter().map(Value::to_string).collect();
    let pitfall = lessons.iter().find(|lesson| lesson.contains("refresh-theme")).unwrap();
    assert!(["\"risky\"", "\"expires:", "\"triggers\""].iter().all(|tag| pitfall.contains(tag)), "{pitfall}");
    assert!(lessons.len() == 2 && !pitfall.contains("invented"), "{lessons:#?}");
    let later = Conversation::new(&site.node, "app");
    later.prompt("Rename the logo").gives("Keep 12 old versions.");
    assert!(!later.tool("make html", 2, STALE).context().contains("refresh-theme"), "a risky lesson is held");
}

#[test]
fn a_refused_decision_gets_a_second_call_although_another_operation_is_valid() {
    let site = Site::new("a");
    let text = "Keep 12 old versions, in `docs.archive`.";
    site.answer(&[
        add_refresh(),
        json!({"quote": "keep 12 old versions", "action": "add", "kind": "decision", "text": text}),
    ]);
    converse(&site);
    site.reflected(2);
    assert!(site.model.heard().lines().last().unwrap().contains("`docs.archive` does not occur"));
    assert_eq!(site.lessons().len(), 1, "the valid operation outlasts a second refusal");
}
