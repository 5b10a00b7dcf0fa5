//! Damages each kind of file in a used home. The data stays whole, or `doctor --verify` names the file and a remedy.
//!
//! `FOLKLORE_DAMAGE_SEED=7` chooses other files and positions. The home's keys and times differ in each run.

use std::{
    collections::BTreeMap,
    fs,
    io::Write,
    path::{Path, PathBuf},
};

use folklore_tests::{Node, PATIENCE, files, inputs::Dice, model::Model, node::text, until};
use serde_json::{Value, json};

use super::home_files::{CACHED_LESSON, THREAD, UsedHome, cached_or_fetched, paths, top_hit, well_used};

const EMPTY: &str = "its files are empty";
/// The rows for which the home need not have a file to damage, by their first path, and why.
const EXEMPT: &[(&str, &str)] = &[
    ("hooks/approved", EMPTY),
    ("hooks/refused", EMPTY),
    ("hooks/retried", EMPTY),
    ("hooks/taught-by-agent", EMPTY),
    ("hooks/fired-*", EMPTY),
    ("damage", EMPTY),
    ("lock", EMPTY),
    ("hooks/losses", "its files have only a length, which is a best-effort count"),
    ("imports/*.runs", "only earlier releases write it"),
    ("hooks/gateway-*", "only a gateway has one, and it checks each message as it reads it"),
    ("hooks/standby", "only a gateway writes it, and a damaged file is deleted when it is read"),
    ("scripts", "a file lasts until its step arrives, and its cipher detects damage"),
    ("daemon.json", "each start rewrites it"),
    ("*.tmp", "it exists only during a write"),
    ("replaced-*", "the node never reads it"),
];
/// The first paths of the rows whose files a start moves elsewhere. The tests of those migrations damage them.
const MIGRATED: [&str; 2] = ["network.json", "episodes/attempts"];
/// Those of the rows that need a cut link or a writer's findings. `test_waiting_grades.py` and `test_mistakes.py` damage
/// their files.
const OF_FLEETS: [&str; 2] = ["hooks/grades", "hooks/mistakes.jsonl"];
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

fn assert_each_is_present_or_exempt(rows: &[Row]) {
    for (path, reason) in EXEMPT {
        let is_unchecked = rows.iter().any(|row| row.patterns[0] == *path && row.format == "unchecked");
        assert!(is_unchecked, "{path} is exempt because {reason}, but the table has no such unchecked row");
    }
    for row in rows.iter().filter(|row| row.names.is_empty()) {
        let first = row.patterns[0].as_str();
        let is_damaged_elsewhere = MIGRATED.contains(&first) || OF_FLEETS.contains(&first);
        let is_exempt = is_damaged_elsewhere || EXEMPT.iter().any(|(path, _)| first == *path);
        assert!(is_exempt, "have `well_used` write {:?}, or give a reason in `EXEMPT`", row.patterns);
    }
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

/// What a node says from its database, its indexes, its cache and its threads.
fn answers(node: &Node, embedder: &Model) -> Value {
    let post = |route: &str, request: Value| node.http().post(route, &request).1;
    let ids = |items: &Value| {
        let mut ids: Vec<String> = items.as_array().into_iter().flatten().map(|item| text(&item["id"])).collect();
        ids.sort();
        ids
    };
    until("the embedding service's vectors", PATIENCE, || {
        let embedding = node.status()["embedding"].take();
        (embedding["answers"] == true && embedding["waiting"] == 0).then_some(())
    });
    // Each embedder has an index of its own.
    let query = json!({"task": "Deploy with make ship.", "scope": "local"});
    let by_service = top_hit(node, &query);
    embedder.away(true);
    let by_builtin = top_hit(node, &query);
    let cached = cached_or_fetched(node);
    embedder.away(false);
    json!({
        "lessons": ids(&post("list", json!({"limit": 1000}))["lessons"]),
        "runs": ids(&post("runs", json!({"all": true}))["runs"]),
        "by_service": by_service,
        "by_builtin": by_builtin,
        "cached": cached,
        "thread": post("threads/read", json!({"key": THREAD}))["checkpoints"],
    })
}

#[test]
fn each_damaged_file_is_named_with_a_remedy_or_loses_nothing() {
    let seed: u64 = std::env::var("FOLKLORE_DAMAGE_SEED").map_or(1, |seed| seed.parse().unwrap());
    println!("FOLKLORE_DAMAGE_SEED={seed}");
    let dice = &mut Dice(seed);
    let home = well_used();
    let node = &home.machine.node;
    let mut rows = rows(node);
    assert_each_is_present_or_exempt(&rows);
    rows.retain(|row| !row.names.is_empty());
    assert_no_damage(node);

    let mut intact = copy_of(node);
    intact.up();
    let expected = answers(&intact, &home.embedder);
    assert!(expected["by_service"].is_string() && expected["by_builtin"].is_string(), "{expected}");
    assert!(expected["cached"] == CACHED_LESSON && expected["thread"][0].is_object(), "{expected}");
    assert_no_damage(&intact);
    intact.kill();

    // A daemon rebuilds these files or does without them, so they are damaged all at once.
    let mut dispensable = vec!["answering.json"];
    for row in &rows {
        match row.format.as_str() {
            "settings" => is_named_until_put_back(node, row, &[Harm::BreakEncoding], dice),
            "index" | "unchecked" => dispensable.extend(row.names.iter().map(String::as_str)),
            "database" | "threads" => {
                for name in &row.names {
                    is_named_or_harmless(&home, &[name.as_str()], &expected, dice);
                }
            }
            _ => is_named_until_put_back(node, row, &[Harm::Flip, Harm::Truncate], dice),
        }
    }
    is_named_or_harmless(&home, &dispensable, &expected, dice);
    assert_no_damage(node);
    for harm in [Harm::Flip, Harm::Truncate] {
        stays_reported_until_repaired(copy_of(node), &rows, harm, dice);
    }
    torn_tails_are_no_damage(intact);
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

fn is_named_or_harmless(home: &UsedHome, names: &[&str], expected: &Value, dice: &mut Dice) {
    for harm in [Harm::Flip, Harm::Truncate] {
        println!("{harm:?} in {names:?}");
        let mut node = copy_of(&home.machine.node);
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
            assert_eq!(answers(&node, &home.embedder), *expected, "{found:#?}");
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
    let assert_all_named = |node: &Node, flags: &[&str]| {
        let found = findings(node, flags);
        for (path, intact) in &damaged {
            let is_rewritten_whole = fs::read(path).is_ok_and(|bytes| bytes == *intact);
            assert!(
                is_rewritten_whole || is_named(&found, path, "doctor --repair"),
                "{harm:?} in {path:?}, {flags:?}: {found:#?}"
            );
        }
    };
    node.up();
    assert_all_named(&node, &["--verify"]);
    node.stop();
    node.up();
    assert_all_named(&node, &[]);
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
