//! What the everyday commands print for people, and their exit codes.

use std::{ffi::OsStr, fs};

use folklore_tests::{
    Node, Ran,
    command::finish,
    folklore,
    inputs::{hotel_file, lesson, write},
    model::Model,
    node::{join, text},
};
use serde_json::{Value, json};

/// Calls a command without `--json`.
fn run<S: AsRef<OsStr>>(node: &Node, args: &[S], stdin: &str) -> Ran {
    let mut command = folklore(args);
    command.arg("--data").arg(node.data());
    finish(command, Some(stdin))
}

#[track_caller]
fn assert_says(node: &Node, args: &[&str], stdin: &str, says: &str) {
    let ran = run(node, args, stdin).ok();
    assert!(ran.stdout.contains(says), "{args:?}: {ran:?}");
}

#[test]
fn commands_about_lessons_answer_in_text() {
    let node = Node::started("a");
    let refund = json!({"kind": "pitfall", "title": "Do not refund an order twice", "content": "Look it up first."});
    assert_says(&node, &["teach"], &refund.to_string(), "learned ");
    let id = node.lesson_ids().remove(0);
    node.teach(&lesson("north"));
    for (args, says) in [
        (&["status"][..], "banks\n  home  2 records  2 lessons  held "),
        (&["recall", "refund an order twice"], "1. Do not refund an order twice [pitfall, score "),
        (&["show", &id], "Look it up first."),
        (&["list", "--limit", "1"], "1 of 2 lessons; the next page: --offset 1"),
        (&["rate", &id, "helped"], "is now "),
        (&["withdraw", &id], "is now withdrawn"),
        (&["forget", &id], "is forgotten: its text was erased from this node"),
        (&["doctor"], "ok  database"),
        (&["formats"], "tau-bench"),
    ] {
        assert_says(&node, args, "", says);
    }
    let nothing = run(&node, &["recall", "zebra xylophone", "--format", "prompt"], "").ok();
    assert!(nothing.stdout.is_empty() && nothing.stderr.contains("below-threshold"), "{nothing:?}");
    assert_eq!(run(&node, &["recall", "zebra xylophone", "--format", "json"], "").json()["reason"], "below-threshold");
}

#[test]
fn commands_about_banks_answer_in_text() {
    let (host, guest) = (Node::started("host"), Node::started("guest"));
    host.teach(&lesson("north"));
    assert_says(&host, &["bank", "create", "team"], "", "made bank team");
    assert_says(&host, &["bank", "list"], "", "team");
    assert_says(&host, &["bank", "invite"], "", "folklore1");
    assert_says(&guest, &["bank", "join", &host.ticket()], "", "joined bank ");
    assert_says(&guest, &["sync", "--wait"], "", "complete");
    assert_says(&guest, &["peers"], "", &host.id());
}

#[test]
fn init_gives_its_ticket_to_a_running_daemon() {
    let (host, guest) = (Node::started("host"), Node::started("guest"));
    run(&guest, &["init", "--join", &host.ticket()], "").ok();
    assert_eq!(guest.bank(&host.default_bank())["owner"], host.id());
}

#[test]
fn a_notice_that_leads_to_another_daemon_means_that_none_is_running() {
    let (node, other) = (Node::new("a"), Node::started("other"));
    let notice = json!({"pid": 1, "http": other.http().address, "token": "old"});
    fs::write(node.data().join("daemon.json"), notice.to_string()).unwrap();
    let ran = run(&node, &["status"], "").code(3);
    assert!(ran.one_line().contains("no daemon is running"), "{ran:?}");
}

#[test]
fn a_second_up_names_the_daemon_that_has_the_home() {
    let node = Node::started("a");
    let ran = run(&node, &["up"], "").code(1);
    assert!(ran.one_line().contains(&format!("pid {} at http://{}", node.pid(), node.http().address)), "{ran:?}");
}

#[test]
fn a_run_is_recorded_and_taken_over_in_text() {
    let node = Node::started("a");
    assert_says(&node, &["begin", "refund", "an", "order", "--name", "shop-1", "--agent", "clerk"], "", "shop-1@1\n");
    run(&node, &["step", "shop-1@1"], r#"{"n": 1, "action": "look up the order"}"#).ok();
    let started = r#"{"n": 2, "action": "pay", "started": true}"#;
    assert_says(&node, &["step", "shop-1@1"], started, "step 2 is marked as started; next 2, state ");
    let resumed = run(&node, &["resume", "shop-1"], "").ok().stdout;
    for part in ["shop-1@2\n", "next   2\n", "step 1\n  action\n    look up the order", "uncertain: step 2 was started"]
    {
        assert!(resumed.contains(part), "{part}: {resumed}");
    }
    assert_says(&node, &["runs"], "", "shop-1@2");
    let resumed = node.json(["resume", "--task", "refund an order", "-k", "0"]);
    assert_eq!((&resumed["lease"], &resumed["agent"]), (&json!(3), &json!("clerk")));
    let end = ["end", "shop-1@3", "--outcome", "failure", "--reward-milli", "-5"];
    assert_says(&node, &end, "", "shop-1 ended: failure, ");
}

#[test]
fn exit_codes_tell_what_went_wrong() {
    let (host, node) = (Node::started("host"), Node::started("a"));
    let foreign = host.teach(&lesson("north"));
    join(&host, &node);
    node.json(["sync", "--wait"]);
    node.json(["begin", "refund", "--name", "shop-1"]);
    run(&node, &["step", "shop-1@1"], r#"{"n": 1, "action": "a"}"#).ok();
    let file = hotel_file(node.scratch(), "a.json", 0..1).display().to_string();
    for (args, input, code, says) in [
        (&["show", "bafkr4izzzzzzzz"][..], "", 4, "no lesson"),
        (&["attempts", "nothing"], "", 4, "task"),
        (&["withdraw", &foreign], "", 5, ""),
        (&["teach"], r#"{"kind":"pitfall","title":"t"}"#, 2, "missing field `content`"),
        (&["teach"], "not json", 2, "expected a lesson as a JSON object"),
        (&["teach"], "", 2, "it is empty"),
        (&["teach"], &"x".repeat(70_000), 2, "longer than 65536 bytes"),
        (&["recall", " "], "", 2, "the task is empty"),
        (&["step", "shop-1@1"], r#"{"n": 1, "action": "b"}"#, 1, "different content"),
        (&["step", "shop-1@1"], r#"{"n": 1, "acton": "a"}"#, 2, "acton"),
        (&["step", "shop-1@1"], "[]", 2, "expected a step as a JSON object"),
        (&["import", &file, "--format", "unknown"], "", 2, "format"),
    ] {
        let ran = run(&node, args, input).code(code);
        assert!(ran.one_line().contains(says), "{args:?}: {ran:?}");
    }
}

#[test]
fn an_import_names_each_file_and_exits_with_6_when_something_was_skipped() {
    let node = Node::started("a");
    let file = |name, runs| hotel_file(node.scratch(), name, runs).display().to_string();
    let summary = "imported a.json: 1 run, 1 lesson, 0 duplicates\n1 file: 1 run, 1 lesson, 0 duplicates, 0 skipped\n";
    assert_says(&node, &["import", &file("a.json", 0..1)], "", summary);

    let empty = write(node.scratch(), "empty.json", b"").display().to_string();
    let ran = run(&node, &["import", &empty, &file("b.json", 1..2)], "").code(6);
    assert!(ran.stdout.contains("imported b.json: 1 run") && ran.stderr.contains("skipped: empty.json"), "{ran:?}");

    let events = run(&node, &["import", &file("c.json", 2..3), "--events"], "").ok().stdout;
    let kinds = events.lines().map(|line| text(&serde_json::from_str::<Value>(line).unwrap()["event"]));
    assert_eq!(Vec::from_iter(kinds.filter(|kind| kind != "progress")), ["file", "done"]);
}

#[cfg(target_os = "linux")]
#[test]
fn a_path_that_is_not_utf_8_is_skipped_and_the_others_are_imported() {
    use std::os::unix::ffi::OsStrExt;
    let node = Node::started("a");
    let good = hotel_file(node.scratch(), "ok.json", 0..1);
    let bad = node.scratch().join(OsStr::from_bytes(b"\xff\x1b[2J.json"));
    let ran = run(&node, &[OsStr::new("import"), bad.as_os_str(), good.as_os_str()], "").code(6);
    assert!(ran.stdout.contains("imported ok.json") && ran.stdout.contains("1 skipped"), "{ran:?}");
    assert!(ran.stderr.contains("not UTF-8") && !ran.stderr.contains('\u{1b}'), "{ran:?}");
}

#[test]
fn a_prompt_says_where_its_answer_goes_and_an_unusable_answer_fails() {
    let node = Node::started("a");
    node.json([OsStr::new("import"), hotel_file(node.scratch(), "a.json", 0..1).as_os_str()]);
    let digest = text(&node.json(["attempts", "hotel-0"])["tasks"][0]["runs"][0]["run"]);
    assert_says(&node, &["induce", &digest, "--backend", "agent"], "", "--ask lessons --answer -");
    let ran = run(&node, &["induce", &digest, "--answer", "-", "--by", "m"], "no idea").code(1);
    assert!(ran.stdout.contains("JSON"), "{ran:?}");
}

#[test]
fn jobs_are_listed_retried_and_dropped_in_text() {
    let model = Model::new(true);
    let mut node = Node::new("a");
    let url = format!("http://{}", model.address);
    node.up_args = ["--induce", "openai", "--induce-model", "m", "--induce-url", &url].map(Into::into).to_vec();
    node.up();
    let file = hotel_file(node.scratch(), "a.json", 0..1).display().to_string();
    node.json(["import", &file, "--induce", "openai"]);
    let id = text(&node.json(["jobs"])["jobs"][0]["id"]);
    assert_says(&node, &["jobs"], "", "1 job waiting, 0 failed");
    assert_says(&node, &["jobs", "retry", &id], "", " is queued again");
    assert_says(&node, &["jobs", "drop", &id], "", " is dropped");
}
