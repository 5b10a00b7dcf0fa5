//! Damages each kind of file in a used home. The data stays whole, or `doctor --verify` names the file and a remedy.
//!
//! `FOLKLORE_DAMAGE_SEED=7` chooses other files and positions. The home's keys and times differ in each run.

use std::{
    collections::BTreeMap,
    fs,
    io::Write,
    path::{Path, PathBuf},
};

use folklore_tests::{Node, files, inputs::Dice, model::Model, node::text};
use serde_json::{Value, json};

use super::home_files::{THREAD, paths, well_used};

/// The rows whose files take an embedding service, a model that answers, or a query-only bank.
const NOT_IN_THIS_HOME: [&str; 3] = ["answering.json", "episodes/waiting", "lesson-cache"];
const REPAIRABLE: [&str; 4] = ["document", "log", "appended-log", "journal"];

#[derive(Debug, Clone, Copy)]
enum Harm {
    /// Mostly turns a digit or a letter into another, which leaves JSON valid.
    Flip,
    Truncate,
    /// Settings have no checksum, so this is the only harm that always shows in them.
    BreakEncoding,
}

impl Harm {
    /// Returns the previous content.
    fn apply(self, path: &Path, dice: &mut Dice) -> Vec<u8> {
        let intact = fs::read(path).unwrap();
        let mut bytes = intact.clone();
        // The database ends in megabytes of zeros, and a record in its checksum.
        let blocks =
            bytes.chunks(4096).rposition(|block| block != &[0; 4096][..block.len()]).map_or(1, |last| last + 1);
        let used = bytes[..bytes.len().min(blocks * 4096)].trim_ascii_end().len().max(1);
        let start = dice.below(used as u64) as usize;
        let at = (start..used).chain(0..start).find(|at| bytes[*at].is_ascii_alphanumeric()).unwrap_or(start);
        match self {
            Self::Flip => bytes[at] ^= 1,
            Self::Truncate => bytes.truncate(at),
            Self::BreakEncoding => bytes[at] ^= 0x80,
        }
        files::set_mode(path, 0o600);
        fs::write(path, bytes).unwrap();
        intact
    }
}

/// A row of `backup --list`.
struct Row {
    patterns: Vec<String>,
    format: String,
    /// The home's files of this kind that are not empty.
    names: Vec<String>,
}

fn rows(node: &Node) -> Vec<Row> {
    let mut rest = paths(node.data());
    rest.retain(|name| node.data().join(name).metadata().unwrap().len() > 0);
    let mut rows = Vec::new();
    for row in node.json(["backup", "--list"])["files"].as_array().unwrap() {
        let patterns: Vec<String> = row["paths"].as_array().unwrap().iter().map(text).collect();
        let names = Vec::from_iter(rest.iter().filter(|name| patterns.iter().any(|it| covers(it, name))).cloned());
        rest.retain(|name| !names.contains(name));
        rows.push(Row { patterns, format: text(&row["format"]), names });
    }
    rows
}

fn covers(pattern: &str, path: &str) -> bool {
    let mut names = path.split('/');
    pattern.split('/').all(|part| match (names.next(), part.split_once('*')) {
        (Some(name), Some((start, end))) => name.starts_with(start) && name.ends_with(end),
        (name, _) => name == Some(part),
    })
}

fn choose<'a>(names: &'a [String], dice: &mut Dice) -> &'a str {
    &names[dice.below(names.len() as u64) as usize]
}

/// The details of the failed checks that name a path in the home.
fn findings(node: &Node, flags: &[&str]) -> Vec<String> {
    let report = node.run([&["doctor"], flags].concat()).json();
    let failed = report["checks"].as_array().unwrap().iter().filter(|check| check["ok"] == false);
    // A damaged event also counts as dropped, which has a remedy of its own.
    let failed = failed.filter(|check| check["name"] != "hook events");
    let home = node.data().join("").display().to_string();
    failed.map(|check| text(&check["detail"])).filter(|detail| detail.contains(&home)).collect()
}

fn is_named(findings: &[String], path: &Path, remedy: &str) -> bool {
    findings.iter().any(|detail| detail.contains(path.to_str().unwrap()) && detail.contains(remedy))
}

#[track_caller]
fn assert_no_damage(node: &Node) {
    assert_eq!(findings(node, &["--verify"]), Vec::<String>::new());
}

fn copy_of(node: &Node) -> Node {
    let mut copy = Node::unmade("copy");
    files::copy(node.data(), copy.data());
    copy.env.clone_from(&node.env);
    copy
}

/// What a node says from its database, its indexes and its threads.
fn answers(node: &Node) -> Value {
    let post = |route: &str, request: Value| node.http().post(route, &request).1;
    let ids = |items: &Value| {
        let mut ids: Vec<String> = items.as_array().into_iter().flatten().map(|item| text(&item["id"])).collect();
        ids.sort();
        ids
    };
    json!({
        "lessons": ids(&post("list", json!({"limit": 1000}))["lessons"]),
        "runs": ids(&post("runs", json!({"all": true}))["runs"]),
        "recalled": post("recall", json!({"task": "Deploy with make ship."}))["hits"][0]["lesson"]["content"],
        "thread": post("threads/read", json!({"key": THREAD}))["checkpoints"],
    })
}

#[test]
fn each_damaged_file_is_named_with_a_remedy_or_loses_nothing() {
    let seed: u64 = std::env::var("FOLKLORE_DAMAGE_SEED").map_or(1, |seed| seed.parse().unwrap());
    println!("FOLKLORE_DAMAGE_SEED={seed}");
    let dice = &mut Dice(seed);
    let model = Model::new(true);
    let machine = well_used(&model);
    let node = &machine.node;
    let (absent, rows): (Vec<Row>, Vec<Row>) = rows(node).into_iter().partition(|row| row.names.is_empty());
    let absent = absent.iter().filter(|row| row.format != "unchecked");
    let absent: Vec<&str> = absent.map(|row| row.patterns[0].as_str()).collect();
    println!("no file of {absent:?}");
    assert_no_damage(node);

    let mut intact = copy_of(node);
    intact.up();
    let expected = answers(&intact);
    assert!(expected["recalled"].is_string() && expected["thread"][0].is_object(), "{expected}");
    assert_no_damage(&intact);
    intact.kill();

    let mut unchecked = Vec::new();
    for row in &rows {
        match row.format.as_str() {
            "settings" => is_named_until_put_back(node, row, &[Harm::BreakEncoding], dice),
            "unchecked" => unchecked.push(choose(&row.names, dice)),
            // All at once, because each is rebuilt.
            "index" => {
                let names: Vec<&str> = row.names.iter().map(String::as_str).collect();
                is_named_or_harmless(node, &names, &expected, dice);
            }
            "database" | "threads" => {
                for name in &row.names {
                    is_named_or_harmless(node, &[name.as_str()], &expected, dice);
                }
            }
            _ => is_named_until_put_back(node, row, &[Harm::Flip, Harm::Truncate], dice),
        }
    }
    is_named_or_harmless(node, &unchecked, &expected, dice);
    assert_no_damage(node);
    for harm in [Harm::Flip, Harm::Truncate] {
        stays_reported_until_repaired(copy_of(node), &rows, harm, dice);
    }
    torn_tails_are_no_damage(intact);
    assert!(absent.iter().all(|row| NOT_IN_THIS_HOME.contains(row)), "have `well_used` write {absent:?}");
}

/// Without a daemon. That each report has one damaged file shows that the previous one has cleared.
fn is_named_until_put_back(node: &Node, row: &Row, harms: &[Harm], dice: &mut Dice) {
    for harm in harms {
        let path = node.data().join(choose(&row.names, dice));
        let intact = harm.apply(&path, dice);
        let found = findings(node, &["--verify"]);
        let is_alone = found.iter().all(|detail| detail.contains(path.to_str().unwrap()));
        assert!(is_named(&found, &path, "backup") && is_alone, "{harm:?} in {path:?}: {found:#?}");
        fs::write(&path, intact).unwrap();
    }
}

fn is_named_or_harmless(original: &Node, names: &[&str], expected: &Value, dice: &mut Dice) {
    for harm in [Harm::Flip, Harm::Truncate] {
        println!("{harm:?} in {names:?}");
        let mut node = copy_of(original);
        let paths: Vec<PathBuf> = names.iter().map(|name| node.data().join(name)).collect();
        for path in &paths {
            harm.apply(path, dice);
        }
        node.up();
        let found = findings(&node, &["--verify"]);
        let is_reported = |path: &PathBuf| ["backup", "restart", "delete"].iter().any(|it| is_named(&found, path, it));
        // Salvage may bring back an older setting. Its report says so, and names the place of the damaged database.
        let is_salvaged =
            names == ["store/bank/db"] && is_named(&found, &node.data().join("store/bank.damaged"), "backup");
        if !is_salvaged && !paths.iter().all(is_reported) {
            assert_eq!(answers(&node), *expected, "{found:#?}");
        }
        node.kill();
    }
}

/// With a daemon, which reads, resets and rewrites some of the files.
fn stays_reported_until_repaired(mut node: Node, rows: &[Row], harm: Harm, dice: &mut Dice) {
    let mut damaged = BTreeMap::new();
    for row in rows.iter().filter(|row| REPAIRABLE.contains(&row.format.as_str())) {
        let path = node.data().join(choose(&row.names, dice));
        let intact = harm.apply(&path, dice);
        damaged.insert(path, intact);
    }
    for flags in [&["--verify"][..], &[]] {
        node.up();
        let found = findings(&node, flags);
        for (path, intact) in &damaged {
            let is_rewritten_whole = fs::read(path).is_ok_and(|bytes| bytes == *intact);
            assert!(
                is_rewritten_whole || is_named(&found, path, "doctor --repair"),
                "{harm:?} in {path:?}, {flags:?}: {found:#?}"
            );
        }
        node.stop();
    }
    node.up();
    let has_no_damage = || node.http().request("GET", "/metrics", "").unwrap().1.contains("folklore_damaged_files 0\n");
    assert!(!has_no_damage());
    assert_eq!(findings(&node, &["--repair", "--verify"]), Vec::<String>::new());
    assert!(has_no_damage());
    if matches!(harm, Harm::Flip) {
        let log = node.data().join("hooks/aliases.jsonl");
        let repaired = fs::read_to_string(&log).unwrap();
        let lost = str::from_utf8(&damaged[&log]).unwrap().lines().filter(|line| !repaired.contains(line)).count();
        assert_eq!(lost, 1, "a repair keeps the intact lines");
    }
    node.stop();
    node.up();
    assert_no_damage(&node);
    node.kill();
}

fn torn_tails_are_no_damage(mut killed: Node) {
    let rows = rows(&killed);
    let logs = rows.iter().filter(|row| row.format.ends_with("log") || row.format == "journal");
    for name in logs.flat_map(|row| &row.names) {
        let mut log = fs::File::options().append(true).open(killed.data().join(name)).unwrap();
        log.write_all(br#"{"step":{"eve"#).unwrap();
    }
    assert_no_damage(&killed);
    killed.up();
    assert_no_damage(&killed);
    killed.stop();
    assert_no_damage(&killed);
}
