//! Attempts at one task, at every node that shares its bank.

use std::{ffi::OsString, fs, time::Duration};

use folklore_tests::{
    Node,
    inputs::{hotel_file, hotel_run, write},
    node::{join, same_root, text},
    until,
};
use serde_json::{Value, json};

use crate::import_cases::fixture;

const PATIENCE: Duration = Duration::from_secs(60);

/// The words of a hotel's task.
fn words(n: u64) -> String {
    text(&hotel_run(n)["info"]["task"]["instruction"])
}

/// The first hotel's task as somebody solved it: with the room that the guest wanted.
fn hotel_solved() -> Value {
    let solved = hotel_run(1).to_string().replace("garden-101", "garden-102").replace("0.0", "1.0");
    let mut solved: Value = serde_json::from_str(&solved).expect("it is JSON still");
    solved["trial"] = json!(1);
    solved
}

/// Imports runs without drawing a lesson from any.
fn import(node: &Node, runs: &[Value], more: &[&str]) {
    let file = write(node.scratch(), "desk.json", json!(runs).to_string().as_bytes());
    let args = ["import".into(), file.into_os_string(), "--induce".into(), "none".into()];
    let args = args.into_iter().chain(more.iter().map(OsString::from));
    assert_eq!(node.json(args)["runs"], runs.len());
}

/// Only such a bank shares all its imported runs.
fn join_without_customers(owner: &Node, member: &Node) -> String {
    let bank = join(owner, member);
    owner.json(["bank", "policy", &bank, "--customer-data", "no"]);
    same_root(owner, member, &bank);
    bank
}

/// The run and the step of a prompt in which a guest was moved to this room.
fn moved_to(prompt: &str, room: &str) -> (usize, usize) {
    let (mut run, mut step) = (0, 0);
    for line in prompt.lines() {
        let number = |word| line.strip_prefix(word).and_then(|number| number.parse().ok());
        // What the judge expected stands before the steps, in the same form.
        (run, step) = number("RUN ").map_or((run, step), |run| (run, 0));
        step = number("step ").unwrap_or(step);
        if step > 0 && line.starts_with("> update_booking_room") && line.contains(room) {
            return (run, step);
        }
    }
    panic!("nobody was moved to {room}: {prompt}")
}

/// Of the one task that fits: how each run ended and at which other node it is, whether both outcomes are there, and who was silent.
fn seen(node: &Node, task: &str) -> (Vec<(String, Value)>, Value, Value) {
    let attempts = node.json(["attempts", task]);
    assert_eq!(attempts["tasks"].as_array().map(Vec::len), Some(1), "{attempts}");
    let task = &attempts["tasks"][0];
    let runs = task["runs"].as_array().expect("a list");
    let runs = runs.iter().map(|run| (text(&run["outcome"]), run["node"].clone())).collect();
    (runs, task["mixed"].clone(), attempts["peers"]["silent"].clone())
}

#[test]
fn attempts_that_taught_nothing_are_seen_and_compared_across_nodes() {
    let (mut a, b) = (Node::started("a"), Node::started("b"));
    let bank = join_without_customers(&a, &b);
    import(&a, &[hotel_run(1)], &[]);
    import(&b, &[hotel_solved()], &[]);
    assert!(a.lesson_ids().is_empty() && b.lesson_ids().is_empty());
    let run = |node: &Node, outcome: &str| {
        let begun = node.json(["begin", "Count the boxes of shelf 7", "--bank", &bank]);
        node.run_with(["step", &text(&begun["run"])], r#"{"n": 1, "think": "They are many."}"#).ok();
        node.json(["end", &text(&begun["run"]), "--outcome", outcome]);
        text(&begun["run"])
    };
    run(&a, "failure");
    run(&b, "success");
    let (here, at_a, at_b) = (Value::Null, json!(a.id()), json!(b.id()));
    for task in ["hotel-1", &words(1), "Count the boxes of shelf 7"] {
        let (solved, failed) = ("success".to_owned(), "failure".to_owned());
        let at = |node, solved_at: &Value, failed_at: &Value| {
            let runs = vec![(solved.clone(), solved_at.clone()), (failed.clone(), failed_at.clone())];
            assert_eq!(seen(node, task), (runs, json!(true), json!([])), "{task}");
        };
        at(&a, &at_b, &here);
        at(&b, &here, &at_a);
    }
    let alone = a.json(["attempts", "hotel-1", "--scope", "local"]);
    assert_eq!(alone["tasks"][0]["runs"].as_array().map(Vec::len), Some(1), "{alone}");

    // Neither node alone has both outcomes.
    b.run(["induce", "hotel-1", "--ask", "contrast", "--scope", "local"]).code(2);
    let drawn = b.json(["induce", "hotel-1", "--ask", "contrast"]);
    let id = text(&drawn["lessons"][0]);
    let contrast = until("the contrast at a", PATIENCE, || a.lesson_ids().contains(&id).then(|| a.show(&id)));
    let content = text(&contrast["lesson"]["content"]);
    assert!(content.contains("`update_booking_room` [failed step 3]") && content.contains("[ok step 3]"), "{content}");
    assert!(contrast.to_string().contains(r#""attempts":2"#), "{contrast}");
    // The caller's own model is shown both runs, and its answer is checked against both.
    let prompt = b.json(["induce", "hotel-1", "--ask", "contrast", "--backend", "agent"])["prompts"][0].clone();
    let quote = |room: &str| {
        let (run, step) = moved_to(&text(&prompt["user"]), room);
        json!({"run": run, "step": step, "quote": format!(r#""room":"{room}""#)})
    };
    let lesson = json!({"lessons": [{
        "title": "update_booking_room takes the room that the guest named",
        "applies_when": "A guest names the one room that will do, and get_booking lists several that are free.",
        "not_when": "The guest leaves the choice to the desk.",
        "content": "Pass the named room to update_booking_room, here garden-102, not the first free one.",
        "evidence": [quote("garden-102"), quote("garden-101")],
    }]});
    let runs = prompt["runs"].as_array().expect("a list").iter().map(text);
    let args =
        ["induce".to_owned()].into_iter().chain(runs).chain(["--ask", "contrast", "--answer", "-"].map(String::from));
    let taken = b.run_with(args, &lesson.to_string()).ok().json();
    assert_eq!((&taken["problems"], &taken["objection"]), (&json!([]), &Value::Null), "{taken}");

    let id = a.id();
    a.stop();
    until("b knows that a is gone", PATIENCE, || (!b.is_connected(&id)).then_some(()));
    let (runs, mixed, silent) = seen(&b, "Count the boxes of shelf 7");
    assert_eq!((runs, mixed, silent), (vec![("success".to_owned(), Value::Null)], json!(false), json!([id])));
}

#[test]
fn imported_runs_stay_at_their_site_while_they_may_hold_customers_data() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    let bank = join(&a, &b);
    import(&a, &[hotel_run(1), hotel_solved()], &[]);
    a.run_with(["import", "-"], &fs::read_to_string(fixture("claude-code-fix.jsonl")).unwrap()).ok();
    let own = a.json(["attempts", "hotel-1"]);
    let ids: Vec<String> = own["tasks"][0]["runs"].as_array().unwrap().iter().map(|run| text(&run["run"])).collect();
    let contrast =
        |runs: &[String]| b.http().post("induce", &json!({"runs": runs, "ask": "contrast", "backend": "agent"})).0;
    let readable = || [contrast(&["hotel-1".into()]), contrast(&[words(1)]), contrast(&ids)].map(|code| code == 200);
    let is_listed = |task: &str| {
        let (code, attempts) = b.http().post("attempts", &json!({"task": task}));
        code == 200 && attempts["tasks"][0]["runs"] != json!([])
    };
    let coding_task = "The kiln timer rounds 90 seconds down to 1 minute. It should round up.";

    assert_eq!(readable(), [false; 3]);
    assert!(b.run(["attempts", "hotel-1"]).code(4).stderr.contains("customers' data"));
    assert!(is_listed(coding_task), "a coding run has no customer");

    a.json(["bank", "policy", &bank, "--customer-data", "no"]);
    assert_eq!(readable(), [true; 3]);
    a.json(["bank", "policy", &bank, "--customer-data", "identifiers"]);
    assert_eq!(readable(), [false; 3]);
    assert!(!is_listed("hotel-1") && !is_listed(coding_task));
}

#[test]
fn runs_that_are_private_or_in_a_public_bank_are_told_to_nobody() {
    let (a, b, c) = (Node::started("a"), Node::started("b"), Node::started("c"));
    join_without_customers(&a, &b);
    // Its home's bank is shared, but it was begun for nobody.
    let begun = a.json(["begin", "Write my diary"]);
    a.json(["end", &text(&begun["run"]), "--outcome", "success"]);
    import(&a, &[hotel_run(1)], &[]);
    let public = text(&a.json(["bank", "create", "town", "--public"])["id"]);
    import(&a, &[hotel_run(2)], &["--bank", &public]);
    let ticket = text(&a.json(["bank", "invite", &public])["ticket"]);
    c.json(["bank", "join", &ticket]);
    until("c and a share the public bank", PATIENCE, || {
        c.peer(&a.id()).filter(|peer| peer["complete_as_of"][&public].is_string())
    });
    // Nobody writes to a public bank without naming it.
    let banks = c.json(["bank", "list"]);
    let is_default = |bank: &&Value| bank["default"] == true;
    let default = banks["banks"].as_array().and_then(|banks| banks.iter().find(is_default)).expect("there is one");
    assert_ne!(text(&default["id"]), public, "{banks}");
    assert_eq!(seen(&b, "hotel-1").0, [("failure".to_owned(), json!(a.id()))]);
    b.run(["attempts", "Write my diary"]).code(4);
    for task in ["hotel-1", &words(1), "hotel-2", &words(2), "Write my diary"] {
        c.run(["attempts", task]).code(4);
    }
    assert_eq!(a.json(["attempts", "Write my diary"])["tasks"][0]["runs"].as_array().map(Vec::len), Some(1));
}

#[test]
fn what_other_nodes_lessons_say_of_their_attempts_is_shown_beside_the_runs() {
    let (mut a, b) = (Node::started("a"), Node::started("b"));
    // Otherwise a lesson does not carry its caller's task.
    a.declare_no_customer_data();
    join(&a, &b);
    let imported = |node: &Node| {
        let file = hotel_file(node.scratch(), "desk.json", 0..3);
        node.json(["import".into(), file.into_os_string()])
    };
    assert_eq!(imported(&a)["runs"], 3);
    b.json(["sync", "--wait"]);
    assert!(!b.lesson_ids().is_empty());
    let id = a.id();
    a.stop();
    until("b knows that a is gone", PATIENCE, || (!b.is_connected(&id)).then_some(()));
    // Without the node that has the runs the task is known by nothing but lessons, and no lesson has its key.
    assert!(b.run(["attempts", "hotel-1"]).code(4).stderr.contains(&id), "it says who may know more");
    let told = b.json(["attempts", &words(1)]);
    let task = &told["tasks"][0];
    assert_eq!((&task["runs"], &task["mixed"]), (&json!([]), &json!(false)), "{told}");
    assert_eq!((&task["elsewhere"][0]["author"], &task["elsewhere"][0]["attempts"]), (&json!(id), &json!(1)));
    a.up();
    until("a is back", PATIENCE, || b.is_connected(&id).then_some(()));
    // The same run at both nodes is one attempt.
    assert_eq!(imported(&b)["runs"], 3);
    let attempts = b.json(["attempts", "hotel-1"]);
    let task = &attempts["tasks"][0];
    assert_eq!(task["runs"].as_array().map(Vec::len), Some(1), "{attempts}");
    assert_eq!(
        (&task["runs"][0]["outcome"], &task["runs"][0]["node"]),
        (&json!("failure"), &Value::Null),
        "{attempts}"
    );
    let elsewhere = &task["elsewhere"][0];
    assert_eq!(
        (&elsewhere["author"], &elsewhere["outcome"], &elsewhere["attempts"]),
        (&json!(id), &json!("failure"), &json!(1)),
        "{attempts}"
    );
    let id = task["runs"][0]["run"].as_str().expect("an id");
    let prompt = b.json(["refine", id, "--round", "2"]);
    let text = prompt["prompt"].as_str().expect("a prompt");
    assert!(text.contains("> update_booking_room") && !text.contains("outcome: failure"), "{text}");
}

#[test]
fn an_agent_looks_over_its_run_before_that_has_ended() {
    let node = Node::started("a");
    let lease = text(&node.json(["begin", "Count the boxes of shelf 7", "--name", "shelf-7"])["run"]);
    node.run_with(["step", &lease], r#"{"n": 1, "action": "count {\"shelf\":7}", "observation": "12"}"#).ok();
    for run in [&lease, "shelf-7"] {
        let prompt = text(&node.json(["refine", run])["prompt"]);
        assert!(prompt.contains("> count {\"shelf\":7}") && prompt.contains("Count the boxes"), "{prompt}");
    }
    // Whoever lost the run to another agent is told so.
    node.json(["resume", "shelf-7"]);
    assert!(node.run(["refine", &lease]).code(5).stderr.contains("shelf-7"));
    node.run(["refine", "shelf-8"]).code(4);
    node.json(["end", "shelf-7@2", "--outcome", "success"]);
    assert!(text(&node.json(["refine", "shelf-7"])["prompt"]).contains("> count"));
}

#[test]
fn what_lessons_tell_of_a_task_is_found_though_it_was_redacted_and_then_generalised() {
    let (a, b) = (Node::started("a"), Node::started("b"));
    join(&a, &b);
    a.teach(&json!({
        "kind": "pitfall", "title": "A paid order is refunded before it is cancelled", "content": "call refund_order first",
        "task": "Cancel order for [REDACTED:email]", "evidence": {"outcome": "failure"},
    }));
    b.json(["sync", "--wait"]);
    let told = b.json(["attempts", "Cancel order #W1234567 for jane.roe@quayhotels.fr"]);
    assert_eq!(told["tasks"][0]["elsewhere"][0]["author"], json!(a.id()), "{told}");
}

#[test]
fn an_address_alone_is_no_name_for_the_tasks_of_somebody_else() {
    let node = Node::started("a");
    let begun = node.json(["begin", "Answer the letter", "--task-key", "mail/ada.lovelace@quayhotels.fr"]);
    node.json(["end", &text(&begun["run"]), "--outcome", "failure"]);
    assert_eq!(seen(&node, "Answer the letter").0.len(), 1);
    node.run(["attempts", "jane.roe@quayhotels.fr"]).code(4);
}

/// A task with words that redaction takes out of what is stored.
const NAMES_A_PERSON: &str = "Fix the login of jane.roe@quayhotels.fr on db1.internal.corp";

#[test]
fn a_task_is_found_by_its_own_words_though_redaction_changed_what_is_stored() {
    let node = Node::started("a");
    let lease = node.json(["begin", NAMES_A_PERSON, "--name", "login"])["run"].as_str().expect("a lease").to_owned();
    node.json(["end", &lease, "--outcome", "failure"]);
    let attempts = node.json(["attempts", NAMES_A_PERSON]);
    let task = &attempts["tasks"][0];
    assert_eq!(task["runs"].as_array().map(Vec::len), Some(1), "{attempts}");
    assert!(!task.to_string().contains("jane.roe"), "{attempts}");
    // By its words `induce` finds it too: what it says is not that there is no such task.
    let said = node.run(["induce", NAMES_A_PERSON]);
    assert!(!said.stderr.contains("neither a run's id nor one task"), "{}", said.stderr);
}

#[test]
fn a_lesson_of_an_excluded_task_stays_out_though_redaction_changed_its_task() {
    let node = Node::started("a");
    let teach = |title: &str, task: &str| {
        let lesson = json!({"kind": "strategy", "title": title, "content": "rotate the session cookie after the login", "task": task});
        node.teach(&lesson);
    };
    teach("The login fails after a rotation", NAMES_A_PERSON);
    teach("The login of a guest fails after a rotation", "Fix the login of a guest");
    let titles = |more: &[&str]| {
        let found = node.json([&["recall", NAMES_A_PERSON, "-k", "5"], more].concat());
        found["hits"].as_array().expect("hits").iter().map(|hit| hit["lesson"]["title"].clone()).collect::<Vec<_>>()
    };
    assert!(titles(&[]).contains(&json!("The login fails after a rotation")));
    let left = titles(&["--exclude-task"]);
    assert!(!left.contains(&json!("The login fails after a rotation")), "{left:?}");
}

#[test]
fn a_name_that_looks_like_a_secret_is_refused_and_not_stored() {
    let node = Node::started("a");
    let name = ["ghp", "_", "abcdefghijklmnopqrstuvwxyz0123456789"].concat();
    let refused = node.run(["begin", "Ship the parcel", "--name", &name]);
    assert!(refused.stderr.contains("github") && !refused.stderr.contains(&name[8..]), "{}", refused.stderr);
    assert_eq!(node.json(["runs"])["runs"].as_array().map(Vec::len), Some(0));
}
