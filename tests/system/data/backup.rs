//! Backups, restores and copies of a home.

use std::{fs, path::Path, sync::mpsc, thread};

use folklore_tests::{
    Node,
    command::{call, finish},
    files, folklore,
    node::text,
};
use serde_json::json;

use super::{contains, converse, damaged, edited, finish_run, path, post, run_names, teach};
use crate::import_cases::fixture;

#[test]
fn a_backup_under_writes_restores_everything_acknowledged_before_it_began() {
    let (mut live, mut restored) = (Node::started("live"), Node::unmade("restored"));
    let file = path(&live, "backup");
    let finished = text(&finish_run(&live, "done", "Customer A")["digest"]);
    converse(&live, json!({"type": "prompt", "text": "Tidy the shop"}));
    live.json(["token", "create", "agent"]);
    post(&live, "begin", json!({"task": "Count", "name": "open"}));
    let acknowledged: Vec<String> = thread::scope(|scope| {
        let (live, (sender, written)) = (&live, mpsc::channel());
        scope.spawn(move || {
            (1..2000).try_for_each(|n| {
                post(live, "step", json!({"run": "open@1", "n": n, "action": format!("count {n}")}));
                sender.send(teach(live, &format!("Queue {n}"), &format!("Drain queue {n} first.")))
            })
        });
        let acknowledged = written.iter().take(30).chain(written.try_iter()).collect();
        live.json(["backup", &file]);
        acknowledged
    });
    files::assert_mode(Path::new(&file), 0o600);
    assert_eq!(restored.json(["restore", &file])["node"], live.id());
    live.stop();
    restored.up();

    let ids = restored.lesson_ids();
    assert!(acknowledged.iter().all(|id| ids.contains(id)));
    let steps = restored.json(["resume", "open"])["steps"].as_array().unwrap().len();
    let queues = restored.lessons().iter().filter(|lesson| text(&lesson["title"]).starts_with("Queue")).count();
    assert!(steps == queues || steps == queues + 1, "not one point in time: {steps} steps, {queues} lessons");
    assert_eq!(run_names(&restored), ["done", "hook:codex:chat", "open"]);
    restored.json(["refine", &finished]);
    assert_eq!(restored.json(["token", "list"])["tokens"][0]["name"], "agent");
    assert!(restored.run(["doctor", "--verify"]).stdout.contains("all hashes and signatures are valid"));
    let seq = restored.show(&teach(&restored, "Later", "Numbers are not reused."))["claims"][0]["seq"].take();
    assert!(seq.as_u64().unwrap() > 1 << 40);
}

#[test]
fn a_damaged_backup_is_refused_and_changes_nothing() {
    let mut node = Node::started("node");
    let (file, id) = (path(&node, "backup"), teach(&node, "Zebra plan", "Feed the zebra daily."));
    node.stop();
    node.json(["backup", &file]);
    let (intact, before) = (fs::read(&file).unwrap(), files::files(node.data()).unwrap());
    let mut versions = damaged(&intact);
    versions.push((edited(&intact, "home.json", "../a.json"), "does not belong in a data directory"));
    for (bytes, error) in versions {
        fs::write(&file, bytes).unwrap();
        assert!(node.run(["restore", "--force", &file]).code(2).one_line().contains(error), "{error}");
        assert_eq!(files::files(node.data()).unwrap(), before);
    }
    fs::write(&file, edited(&intact, "zebra daily", "zebra never")).unwrap();
    assert!(node.run(["restore", "--force", &file]).code(2).stderr.contains("database is damaged"));
    node.up();
    assert_eq!((node.lesson_ids(), node.status()["recovery"].is_null()), (vec![id], true));
}

#[test]
fn a_backup_with_a_temporary_thread_file_is_restored_without_it() {
    let mut node = Node::started("node");
    let id = teach(&node, "Zebra plan", "Feed the zebra daily.");
    node.stop();
    fs::write(node.data().join("certificate1.pem"), "half a rewrite").unwrap();
    let file = path(&node, "backup");
    node.json(["backup", &file]);
    fs::write(&file, edited(&fs::read(&file).unwrap(), "certificate1.pem", "threads/ab/c.tmp")).unwrap();

    let mut restored = Node::unmade("restored");
    restored.json(["restore", &file]);
    assert!(!contains(restored.data(), "half a rewrite"));
    restored.up();
    assert_eq!(restored.lesson_ids(), vec![id]);
}

#[test]
fn restoring_over_a_home_needs_force_and_keeps_its_erasures() {
    let mut node = Node::started("node");
    let (file, secret) = (path(&node, "backup"), teach(&node, "Zebra plan", "The merger closes Friday."));
    finish_run(&node, "dropped", "Customer A");
    node.json(["backup", &file]);
    node.json(["forget", &secret]);
    node.json(["runs", "drop", "dropped"]);
    teach(&node, "Later", "Taught after the backup.");
    assert!(node.run(["restore", "--force", &file]).code(1).one_line().contains("already being served"));
    node.stop();
    assert!(node.run(["restore", &file]).code(5).one_line().contains("--force"));
    let replaced = text(&node.json(["restore", "--force", &file])["replaced"]);
    assert!(contains(Path::new(&replaced), "Taught after the backup") && !contains(node.data(), "merger closes"));
    node.up();
    assert!(!node.lesson_ids().contains(&secret) && run_names(&node).is_empty());
}

#[test]
fn a_restore_keeps_a_transcript_that_grew_later_and_reports_dropped_runs() {
    let mut node = Node::started("node");
    let (file, session) = (path(&node, "backup"), fs::read_to_string(fixture("claude-code-fix.jsonl")).unwrap());
    node.run_with(["import", "-"], &session.split_inclusive('\n').take(3).collect::<String>()).ok();
    finish_run(&node, "dropped", "Customer A");
    node.json(["backup", &file]);
    assert_eq!(node.run_with(["import", "-"], &session).ok().json()["notes"][0]["kind"], "continued");
    node.json(["runs", "drop", "dropped"]);
    node.stop();
    let said = finish(folklore(["restore", "--force", &file, "--data", &path(&node, "node")]), None).ok().stdout;
    for line in ["and 1 finished run", "left out 1 run", "repeats the erasures since the backup"] {
        assert!(said.contains(line), "{said}");
    }
}

#[test]
fn a_copy_of_a_live_home_never_reaches_its_daemon_and_warns_about_forgetting() {
    let (mut live, mut copy) = (Node::started("live"), Node::unmade("copy"));
    let id = teach(&live, "Zebra plan", "Feed the zebra daily.");
    files::copy(live.data(), copy.data());
    copy.run(["forget", &id]).code(3);
    assert_eq!(copy.json(["down"])["stopped"], false);

    let alias = live.scratch().join("alias");
    files::symlink(live.data(), &alias).unwrap();
    assert_eq!(call(&alias, ["forget", &id], None).ok().json()["erased"], true);
    live.stop();
    copy.up();
    assert!(copy.status()["recovery"].to_string().contains("forgotten"));
}
