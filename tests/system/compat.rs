//! Opens the data that each release has stored, and compares it with what that release said about it.

mod advice;
mod clients;
mod corrections;
mod environments;
mod examples;
mod fleet;
mod jobs;
mod library;
mod modes;
mod owners;
mod playbooks;
mod precedents;
mod rules;
mod shards;
mod stored;
mod team;

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::{SystemTime, UNIX_EPOCH},
};

use folklore_tests::{Node, PATIENCE, command::finish, files, node::text, program::workspace, until};
use serde_json::{Value, json};

const HOOKS_RELEASE: &str = "e15f5ba";
const ADVICE_RELEASE: &str = "657bd4d";
const FLEET_RELEASE: &str = "1c6277c";
const EXAMPLES_RELEASE: &str = "afba5ee";
/// The releases' commits, oldest first. The lists below are its ends.
const RELEASES: [&str; 12] = [
    "7ebee13",
    HOOKS_RELEASE,
    "624cd1d",
    "054bd1e",
    ADVICE_RELEASE,
    FLEET_RELEASE,
    EXAMPLES_RELEASE,
    "a364124",
    "8ea12d7",
    "25a9932",
    "04cef0c",
    "84972d6",
];
/// They have hooks, tokens, invitations, bundles, backups and an MCP server.
const RELEASES_WITH_HOOKS: [&str; 11] = latest_releases();
/// They have teams, episodes, pins and compressed homes.
const RELEASES_WITH_TEAMS: [&str; 10] = latest_releases();
/// They have phrases, further owners and receipts.
const RELEASES_WITH_OWNERS: [&str; 9] = latest_releases();
/// They have scopes, reports, rivals, curators' decisions, corrected runs and lesson files.
const RELEASES_WITH_ADVICE: [&str; 8] = latest_releases();
/// They have fleets, results, waiting lessons and shards.
const RELEASES_WITH_FLEETS: [&str; 7] = latest_releases();
/// They have examples, checksums in plain files and shard histories.
const RELEASES_WITH_EXAMPLES: [&str; 6] = latest_releases();
/// They have scores, package scopes and the redaction rule `identifiers`.
const RELEASES_WITH_SCORES: [&str; 5] = latest_releases();
/// They have rules, verdicts and approvals.
const RELEASES_WITH_RULES: [&str; 4] = latest_releases();
/// They have precedents, pooled cases, imported cases and sites' exceptions.
const RELEASES_WITH_PRECEDENTS: [&str; 3] = latest_releases();
/// They have playbooks, and the usage of runs.
const RELEASES_WITH_PLAYBOOKS: [&str; 2] = latest_releases();
/// They have revisions, run logs, places, environments and routines.
const RELEASES_WITH_ENVIRONMENTS: [&str; 1] = latest_releases();

const fn latest_releases<const COUNT: usize>() -> [&'static str; COUNT] {
    *RELEASES.last_chunk().unwrap()
}

/// Leaves out the releases that have changed only what a fleet's writer stores.
///
/// Their other homes, tickets and installed settings have no file or field that the remaining releases lack. So the first
/// test of such a home opens it for every release, and those that go on to use it need not.
fn distinct<const COUNT: usize>(releases: [&'static str; COUNT]) -> impl Iterator<Item = &'static str> {
    releases.into_iter().filter(|release| !["a364124", "8ea12d7", "25a9932"].contains(release))
}

fn fixtures() -> PathBuf {
    workspace().join("tests/fixtures/compat")
}

fn recorded(release: &str, name: &str) -> Vec<Value> {
    let lines = fs::read_to_string(fixtures().join(release).join(name)).unwrap();
    assert!(!lines.is_empty(), "{name} is empty");
    lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn strings(list: &Value) -> Vec<String> {
    list.as_array().unwrap().iter().map(text).collect()
}

/// Whether `new` equals `old`, apart from added fields.
fn extends(new: &Value, old: &Value) -> bool {
    match (new, old) {
        (Value::Object(new), Value::Object(old)) => {
            old.iter().all(|(key, old)| new.get(key).is_some_and(|new| extends(new, old)))
        }
        (Value::Array(new), Value::Array(old)) => {
            new.len() == old.len() && new.iter().zip(old).all(|(new, old)| extends(new, old))
        }
        _ => new == old,
    }
}

/// The files get the current time, because episodes expire by it.
fn unpack(release: &str, archive: &str, folder: &Path) {
    fs::create_dir_all(folder).unwrap();
    let mut tar = Command::new("tar");
    tar.arg("-xmzf").arg(fixtures().join(release).join(archive)).arg("-C").arg(folder);
    finish(tar, None).ok();
}

fn now_ms() -> u64 {
    u64::try_from(SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis()).unwrap()
}

/// Moves the grades in a stopped home forward in time, so that the latest is from now.
///
/// The writer's evidence expires by the time inside its files, so a fixture would lose it 7 or 30 days after it was
/// recorded. The rewritten files lose their checksums, which a test in [`stored`] checks on the originals.
fn refresh_grades(node: &Node) {
    refresh_grades_in(node, &["episodes/attempts", "episodes/digests", "episodes/cases", "hooks/runs"]);
}

/// Like [`refresh_grades`], for the files in `folders`. Each of their lines is a record, or blank after an erasure.
fn refresh_grades_in(node: &Node, folders: &[&str]) {
    const GRADE_TIMES: [&str; 4] =
        ["/graded_ms", "/run/digest/source/graded_ms", "/source/graded_ms", "/case/stored/grade/graded_ms"];
    let grade_times = |record: &Value| GRADE_TIMES.map(|pointer| record.pointer(pointer)?.as_u64());
    let mut records_by_file = BTreeMap::<PathBuf, Vec<Value>>::new();
    for folder in folders {
        for (path, bytes) in files::contents(&node.data().join(folder)).unwrap_or_default() {
            let records = serde_json::Deserializer::from_slice(&bytes).into_iter().map(Result::unwrap);
            records_by_file.insert(path, records.collect());
        }
    }
    records_by_file.retain(|_, records| records.iter().flat_map(grade_times).any(|time| time.is_some()));
    let Some(latest_ms) = records_by_file.values().flatten().flat_map(grade_times).flatten().max() else { return };
    let now_ms = now_ms();
    for (path, records) in records_by_file {
        let mut lines = String::new();
        for mut record in records {
            for pointer in GRADE_TIMES {
                // Zero marks a run that is not kept as evidence.
                if let Some(time) = record.pointer_mut(pointer).filter(|time| **time != 0) {
                    *time = json!(time.as_u64().unwrap() + now_ms - latest_ms);
                }
            }
            lines += &format!("{record}\n");
        }
        fs::write(path, lines).unwrap();
    }
    // Without their checksums, the logs would count as cut off.
    let lengths = node.data().join("log-lengths.json");
    if lengths.exists() {
        fs::remove_file(lengths).unwrap();
    }
}

fn released_home(release: &str) -> Node {
    let node = Node::unmade("released");
    unpack(release, "home.tar.gz", node.data());
    node
}

/// Has `node` connect to `peer` when it starts. Released homes and tickets hold no address that works.
fn dial(node: &mut Node, peer: &Node) {
    let address = format!("/ip4/127.0.0.1/tcp/{}/p2p/{}", peer.peer_port(), peer.id());
    node.up_args.extend(["--peer".into(), address.into()]);
}

/// Compares a running node with the release's answers about its home.
fn assert_same_answers(release: &str, file: &str, node: &Node, is_compared: impl Fn(&Value) -> bool) {
    // Several queries may point into the answer of one command.
    let mut answers = BTreeMap::new();
    for query in recorded(release, file).into_iter().filter(is_compared) {
        let answer = answers.entry(strings(&query["args"])).or_insert_with_key(|args| node.run(args).json());
        let value = answer.pointer(&text(&query["pointer"]));
        assert!(value.is_some_and(|value| extends(value, &query["value"])), "recorded {query}\nbut got {answer}");
    }
}

#[test]
fn a_released_home_opens_whole_and_stays_usable() {
    RELEASES.into_iter().for_each(open_and_use_home);
}

fn open_and_use_home(release: &str) {
    let mut node = released_home(release);
    // The second start reads what this build wrote when it closed the home.
    for _ in 0..2 {
        node.up();
        assert_same_answers(release, "home.jsonl", &node, |_| true);
        node.stop();
    }
    node.up();
    let resumed = node.json(["resume", "open-run"]);
    assert_eq!(resumed["steps"][0]["observation"], "42");
    let run = text(&resumed["run"]);
    node.run_with(["step", &run], r#"{"n": 2, "action": "psql -f migrate.sql", "observation": "done"}"#).ok();
    assert_eq!(node.json(["end", &run, "--outcome", "success"])["steps"], 2);
    let report = node.run(["doctor", "--verify"]).json();
    let failed: Vec<_> = report["checks"].as_array().unwrap().iter().filter(|check| check["ok"] != true).collect();
    // The queued job's model is unreachable by design.
    assert!(failed.iter().all(|check| text(&check["detail"]).contains("127.0.0.1:0")), "{failed:?}");
}

fn has_compressed_packs(node: &Node) -> bool {
    files::find(&fs::read(node.data().join("store/bank/db")).unwrap(), b"FLZ\x01").is_some()
}

#[test]
fn a_released_compressed_home_opens_whole_and_stays_usable() {
    RELEASES_WITH_TEAMS.into_iter().for_each(open_and_use_compressed_home);
}

fn open_and_use_compressed_home(release: &str) {
    let mut node = Node::unmade("compressed");
    unpack(release, "compressed.tar.gz", node.data());
    assert!(has_compressed_packs(&node));
    node.up();
    assert_same_answers(release, "compressed.jsonl", &node, |_| true);
    node.teach(&json!({"kind": "strategy", "title": "Drain the boiler", "content": "Open the lowest tap."}));
    // Without a clean shutdown, the next start reads every pack.
    node.kill();
    node.up();
    assert_eq!(recorded(release, "compressed.jsonl")[0]["value"], node.lessons().len() - 1);
    assert_eq!(node.json(["doctor", "--verify"])["ok"], true);
}

#[test]
fn a_released_home_that_grows_large_moves_to_the_compressed_layout_and_loses_nothing() {
    assert_large_home_is_compressed(20);
}

#[test]
#[ignore = "takes minutes"]
fn manual_a_released_home_moves_to_the_compressed_layout_at_the_full_size() {
    assert_large_home_is_compressed(1);
}

fn assert_large_home_is_compressed(divisor: u32) {
    let large = 20_000 / divisor;
    let total = large + large / 10;
    let mut node = released_home(HOOKS_RELEASE);
    node.divide_size_limits(divisor);
    let manifest = node.data().join("home.json");
    let layout = || serde_json::from_slice::<Value>(&fs::read(&manifest).unwrap()).unwrap()["version"].clone();
    let import = |node: &Node, numbers: std::ops::Range<u32>| {
        let file = node.scratch().join("lessons.jsonl");
        let line =
            |n| format!("{}\n", json!({"kind": "strategy", "title": format!("Valve {n}"), "content": "Warm it."}));
        fs::write(&file, numbers.map(line).collect::<String>()).unwrap();
        node.json(["import", file.to_str().unwrap(), "--bank", "large"]);
    };
    node.up();
    let (before, bank) = (node.lesson_ids(), node.json(["bank", "create", "large"]));
    import(&node, 0..large / 20);
    assert_eq!((layout(), has_compressed_packs(&node)), (json!(1), false), "{bank}");
    import(&node, large / 20..large);
    until("the home moves to layout 2", PATIENCE, || (layout() == 2).then_some(()));
    node.stop();
    node.up();
    import(&node, large..total);
    node.kill();
    node.up();
    assert!(has_compressed_packs(&node));
    assert_eq!(node.json(["list", "--bank", "large"])["total"], total);
    assert!(!before.is_empty() && before.iter().all(|id| node.show(id).is_object()));
}

#[test]
fn a_newer_home_asks_for_an_upgrade_and_is_not_rewritten() {
    let node = released_home(HOOKS_RELEASE);
    let settings = node.data().join("home.json");
    fs::write(&settings, r#"{"version": 3}"#).unwrap();
    for args in [&["up"][..], &["up", "--detach"], &["init"]] {
        let ran = node.run(args).code(1);
        assert!(ran.one_line().contains("upgrade") && !ran.stderr.contains("damaged"), "{args:?}: {}", ran.stderr);
    }
    assert_eq!(fs::read_to_string(settings).unwrap(), r#"{"version": 3}"#);
}

#[test]
fn the_comparison_allows_additions_and_rejects_removals_and_retypes() {
    let old = json!({"hits": [{"n": 1}], "next": null});
    let added = json!({"hits": [{"n": 1, "bank": "b"}], "next": null, "note": ""});
    assert!(extends(&added, &old));
    for broken in [
        json!({"hits": [{"n": 1}]}),
        json!({"hits": [{}], "next": null}),
        json!({"hits": [{"n": "1"}], "next": null}),
        json!({"hits": [{"n": 1.5}], "next": null}),
        json!({"hits": [{"n": null}], "next": null}),
        json!({"hits": {"n": 1}, "next": null}),
    ] {
        assert!(!extends(&broken, &old), "{broken}");
    }
}
