//! An import names its bank, asks before it floods a shared one, and can be taken back.

use folklore_tests::{
    Node,
    command::finish,
    folklore,
    inputs::{hotel_file, lesson, write},
    model::Model,
    node::{join, same_root},
};
use serde_json::json;

use super::{import, many};
use crate::import_cases::fixture;

fn lessons_file(node: &Node, topics: impl IntoIterator<Item = impl ToString>) -> std::path::PathBuf {
    let lines: String = topics.into_iter().map(|topic| format!("{}\n", lesson(&topic.to_string()))).collect();
    write(node.scratch(), "lessons.jsonl", lines.as_bytes())
}

#[test]
fn an_undo_takes_back_one_import_which_can_then_be_repeated() {
    let mut node = Node::started("a");
    node.declare_no_customer_data();
    import(&node, &hotel_file(node.scratch(), "old.json", 0..1), &[]);
    let mut before = [node.lesson_ids(), vec![node.teach(&lesson("east"))]].concat();
    let (hotel, session) = (hotel_file(node.scratch(), "new.json", 0..3), fixture("claude-code-fix.jsonl"));
    let all = [session.to_str().expect("text"), hotel.to_str().expect("text")];
    let file = lessons_file(&node, ["east", "west"]);
    let first = import(&node, &file, &all);
    assert_eq!(first["runs"], 3, "{first}");
    before.push(node.teach(&lesson("north")));
    import(&node, &file, &all);
    node.kill();
    node.up();

    let undone = node.json(["import", "--undo"]);
    assert_eq!((&undone["withdrawn"], &undone["runs"]), (&first["lessons"], &json!(3)), "{undone}");
    let mut left = node.lesson_ids();
    before.sort();
    left.sort();
    assert_eq!(left, before);
    assert!(node.run(["import", "--undo", "2"]).code(4).one_line().contains("already undone"));
    let listed = node.json(["import", "--list"]);
    assert_eq!((&listed["imports"][0]["undone"], &listed["imports"][1]["input"]), (&json!(true), &json!("old.json")));

    let again = import(&node, &file, &all);
    assert_eq!((&again["lessons"], &again["runs"]), (&first["lessons"], &first["runs"]), "{again}");
}

#[test]
fn an_import_that_was_killed_is_undone_as_far_as_it_came() {
    let mut node = Node::started("a");
    let file = many(&node, 500);
    let mut events = node.http().import(&json!({"paths": [file]}));
    assert!(events.any(|event| event["event"] == "progress" && event["done_bytes"] != 0));
    node.kill();
    drop(events);
    node.up();
    assert!(!node.lesson_ids().is_empty());
    assert!(node.json(["import", "--undo"])["runs"].as_u64() > Some(0));
    assert_eq!(node.lesson_ids(), [""; 0]);
    let all = std::fs::read_to_string(file).expect("the runs");
    let first = write(node.scratch(), "first.jsonl", all.lines().next().expect("a run").as_bytes());
    assert_eq!(import(&node, &first, &[])["runs"], 1, "the run was erased");
}

#[test]
fn an_undo_drops_the_jobs_of_its_runs() {
    let (node, model) = (Node::started("a"), Model::new(true));
    let url = format!("http://{}", model.address);
    let file = hotel_file(node.scratch(), "runs.json", 0..2);
    assert_eq!(import(&node, &file, &["--induce", "openai", "--model", "m", "--base-url", &url])["queued"], 2);
    assert_eq!(node.json(["import", "--undo"])["jobs"], 2);
    assert_eq!(node.json(["jobs"])["jobs"], json!([]));
}

#[test]
fn an_owners_undo_spares_what_a_member_teaches_and_says_what_members_have() {
    let (owner, member) = (Node::started("a"), Node::started("b"));
    let bank = join(&owner, &member);
    let theirs = member.teach(&lesson("east"));
    same_root(&owner, &member, &bank);
    let file = lessons_file(&owner, ["east", "west"]);
    let in_words = |arg: &std::ffi::OsStr| {
        finish(folklore(["import".as_ref(), arg, "--data".as_ref(), owner.data().as_os_str()]), None).ok().stdout
    };
    let said = in_words(file.as_os_str());
    assert!(
        said.lines().next().is_some_and(|line| line.contains("into bank home") && line.contains("share")),
        "{said}"
    );
    let said = in_words("--undo".as_ref());
    assert!(said.contains("1 lesson withdrawn") && said.contains("1 lesson kept"), "{said}");
    assert!(said.contains("stays on their disks"), "{said}");
    same_root(&owner, &member, &bank);
    assert_eq!(member.lesson_ids(), [theirs]);
}

#[test]
#[cfg(unix)]
fn only_a_large_import_into_a_shared_bank_asks_and_only_at_a_terminal() {
    let node = Node::started("a");
    node.json(["bank", "create", "team"]);
    node.json(["bank", "invite", "team", "--name", "laptop"]);
    let at_terminal = |count: usize, args: &[&str], reply: &str| {
        let mut command = folklore_tests::command::on_terminal(node.data());
        command.arg("import").arg(lessons_file(&node, 0..count)).args(args);
        let ran = finish(command, Some(reply));
        (ran.stdout.contains("[y/N]"), ran.code, node.json(["list", "--bank", "team"])["total"].as_u64())
    };
    assert_eq!(at_terminal(60, &[], "n\n"), (false, Some(0), Some(0)));
    assert_eq!(at_terminal(5, &["--bank", "team"], "n\n"), (false, Some(0), Some(5)));
    assert_eq!(at_terminal(60, &["--bank", "team"], "n\n"), (true, Some(2), Some(5)));
    assert_eq!(at_terminal(60, &["--bank", "team"], "y\n"), (true, Some(0), Some(60)));
    assert_eq!(at_terminal(120, &["--bank", "team", "--yes"], "n\n"), (false, Some(0), Some(120)));
    assert_eq!(import(&node, &lessons_file(&node, 0..180), &["--bank", "team"])["lessons"], 60);
}
