//! A release's queued jobs of the kinds that [`super::jobs`] and [`super::rules`] leave out, and the erasure of the
//! runs that any of those jobs would read.
//!
//! The model recognises a job by its runs' text and by the form of answer that it asks for.

use folklore_tests::{Node, PATIENCE, files, model::Model, node::text, until};
use serde_json::{Value, json};

use super::{
    RELEASES_WITH_PRECEDENTS, fleet::start_with_model, jobs::label_of, refresh_grades, rules::finish_jobs, unpack,
};

const USERS_WORDS: &str = "We settled on listing the newest changes first.";
const REFLECTED: &str = "List the newest changes first in a release.";
const FROM_FAILURE: &str = "Avoid scaler --lossy for a poster with lettering.";
const FROM_JUDGED_RUN: &str = "Mount an archive with mounter --readonly.";
const PROCEDURE: &str = "1. Run badger renew --yearly. 2. Wait for the lanyard.";
const FROM_CONTRAST: &str = "Print barcodes with labeller --sharp, because a draft smears them.";

const FROM_TABLE: &str = "Sort a walnut sack into the pantry, and a turnip sack into the cellar.";
const MERGED: &str = "For a warranty claim about an anchor or a buoy, answer refund.";
/// The other site's merge, which this site has yet to verify.
const UNVERIFIED: &str = "For a warranty claim about a winch or a pulley, answer repair.";
const VERIFIED: &str = "For a warranty claim about a winch or any other lifting gear, answer repair.";
const RELEARNED: &str = "For a warranty claim about a trolley, answer exchange.";

/// The stopped home `name` in an archive.
fn home(release: &str, archive: &str, name: &str) -> Node {
    let node = Node::unmade(name);
    unpack(release, archive, node.scratch());
    refresh_grades(&node);
    node
}

/// A home as the release left it, and one that this build has opened and closed while the model was away.
fn fresh_and_reopened(release: &str, name: &str) -> [Node; 2] {
    let mut reopened = home(release, "modes.tar.gz", name);
    reopened.up();
    reopened.stop();
    [home(release, "modes.tar.gz", name), reopened]
}

/// Whether the request's instructions ask for an answer with this field.
fn asks_for(request: &Value, field: &str) -> bool {
    text(&request["messages"][0]["content"]).contains(&format!("\"{field}\""))
}

fn induced(title: &str, content: &str, evidence: &Value) -> Value {
    json!({"lessons": [{"title": title, "applies_when": "This tool is needed.", "content": content,
        "evidence": evidence}]})
}

fn answer_laptop(request: &Value) -> String {
    let prompt = text(&request["messages"][1]["content"]);
    let first_step = |quote: &str| json!([{"quote": quote, "step": 1}]);
    let asks_for_procedures = prompt.contains("routines");
    let answer = if prompt.contains(USERS_WORDS) {
        json!({"operations": [{"action": "add", "kind": "convention", "quote": USERS_WORDS, "text": REFLECTED,
            "when": ["release"]}]})
    } else if asks_for(request, "verdict") {
        json!({"evidence": first_step("the shelf is mounted"), "reason": "It is mounted.", "verdict": "success"})
    } else if let (Some(draft), Some(sharp)) = (prompt.find("--draft"), prompt.find("--sharp")) {
        let (failed, passed) = if draft < sharp { (1, 2) } else { (2, 1) };
        let evidence = json!([{"quote": "the barcodes are smeared", "run": failed, "step": 1},
            {"quote": "the barcodes are crisp", "run": passed, "step": 1}]);
        induced("Print barcodes sharply", FROM_CONTRAST, &evidence)
    } else if prompt.contains("scaler --lossy") {
        induced("Keep lettering readable", FROM_FAILURE, &first_step("the lettering is blurred"))
    } else if prompt.contains("mounter --readonly") && !asks_for_procedures {
        induced("Protect an archive", FROM_JUDGED_RUN, &first_step("mounter --readonly archive"))
    } else if prompt.contains("badger renew") && asks_for_procedures {
        induced("How do I renew a badge?", PROCEDURE, &first_step("badger renew --yearly"))
    } else {
        json!({"lessons": []})
    };
    answer.to_string()
}

/// Decides every held-out row by the first rule, and rightly.
fn decide_held_out_rows(prompt: &str) -> Value {
    let mut answers = Vec::new();
    for (task, number) in prompt.split("\nTASK ").skip(1).zip(1..) {
        let answer = if task.contains("walnut") { "pantry" } else { "cellar" };
        answers.push(json!({"task": number, "rule": 1, "answer": answer}));
    }
    json!({"answers": answers})
}

fn rule(quote: &str, text: &str, phrase: &str) -> Value {
    json!({"action": "add", "kind": "strategy", "title": phrase, "quote": quote, "text": text, "when": [phrase]})
}

fn answer_site(request: &Value) -> String {
    let prompt = text(&request["messages"][1]["content"]);
    if asks_for(request, "answers") {
        return decide_held_out_rows(&prompt).to_string();
    }
    let mut operations = Vec::new();
    if prompt.contains("walnut sack") && !prompt.contains(FROM_TABLE) {
        operations.push(rule("The expected answer is: pantry", FROM_TABLE, "sack"));
    } else if let (Some(own), Some(other)) = (label_of("about a anchor", &prompt), label_of("about a buoy", &prompt)) {
        let mut merge = rule("about a buoy", MERGED, "warranty claim");
        merge["action"] = json!("replace");
        merge["id"] = json!(own);
        merge["merges"] = json!([other]);
        operations.push(merge);
    } else if let Some(label) = label_of(UNVERIFIED, &prompt) {
        let mut mended = rule("The expected answer is: repair", VERIFIED, "warranty claim");
        mended["action"] = json!("replace");
        mended["id"] = json!(label);
        operations.push(mended);
    } else if prompt.contains("Part: trolley.") && !prompt.contains(RELEARNED) {
        operations.push(rule("The expected answer is: exchange", RELEARNED, "warranty claim"));
    }
    json!({"operations": operations, "terms": ["walnut", "turnip"]}).to_string()
}

fn assert_learned(node: &Node, model: &Model, expected: &[&str]) {
    let listed = node.json(["list"])["lessons"].take();
    let content = |lesson: &Value| text(&node.show(&text(&lesson["id"]))["lesson"]["content"]);
    let lessons = Vec::from_iter(listed.as_array().unwrap().iter().map(content)).join("\n");
    for lesson in expected {
        assert!(lessons.contains(lesson), "{lesson} is not in {lessons}, after {:#?}", model.prompts());
    }
}

#[test]
fn a_queued_reflection_and_each_kind_of_induction_write_their_lessons() {
    for release in RELEASES_WITH_PRECEDENTS {
        for mut laptop in fresh_and_reopened(release, "laptop") {
            let model = Model::scripted(answer_laptop);
            start_with_model(&mut laptop, &model);
            finish_jobs(&laptop);
            assert_learned(&laptop, &model, &[REFLECTED, FROM_FAILURE, FROM_JUDGED_RUN, PROCEDURE, FROM_CONTRAST]);
            assert_eq!(model.heard().lines().filter(|request| request.contains("verdict")).count(), 1);
        }
    }
}

#[test]
fn a_queued_table_merge_verification_and_relearning_write_their_rules() {
    for release in RELEASES_WITH_PRECEDENTS {
        for mut site in fresh_and_reopened(release, "site") {
            let model = Model::scripted(answer_site);
            start_with_model(&mut site, &model);
            finish_jobs(&site);
            assert_learned(&site, &model, &[FROM_TABLE, MERGED, VERIFIED, RELEARNED]);
            assert_eq!(site.json(["list"])["total"], 4, "the replaced rules are withdrawn");
            let imports = site.json(["import", "--list"]);
            assert_eq!(
                imports["imports"][0]["held_out"],
                json!({"cases": 30, "counted": 30, "passed": 30}),
                "{imports}"
            );
        }
    }
}

/// A run that a queued job would read.
struct QueuedRun {
    /// `None` for an imported case, which only its words select.
    name: Option<&'static str>,
    /// Passages that no other run and no lesson has. The first is the one to erase by.
    passages: &'static [&'static str],
}

const fn named(name: &'static str, passages: &'static [&'static str]) -> QueuedRun {
    QueuedRun { name: Some(name), passages }
}

const fn imported(passages: &'static [&'static str]) -> QueuedRun {
    QueuedRun { name: None, passages }
}

struct QueuedHome {
    archive: &'static str,
    name: &'static str,
    runs: &'static [QueuedRun],
}

const QUEUED_HOMES: [QueuedHome; 4] = [
    QueuedHome {
        archive: "modes.tar.gz",
        name: "laptop",
        runs: &[
            named("hook:claude-code:changelog", &["newest changes first", "faster exports"]),
            named("failed", &["Shrink the poster", "lettering is blurred"]),
            named("unlabelled", &["Mount the archive", "shelf is mounted"]),
            named("routine", &["Renew the badge", "lanyard"]),
            named("worse", &["barcodes are smeared", "labeller --draft"]),
        ],
    },
    QueuedHome {
        archive: "modes.tar.gz",
        name: "site",
        runs: &[
            imported(&["rhubarb bundle"]),
            named("trolley", &["Part: trolley"]),
            named("anchor", &["Part: anchor"]),
        ],
    },
    QueuedHome {
        archive: "jobs.tar.gz",
        name: "site",
        runs: &[
            named("corrected", &["payback period", "It takes two years", "We count it in months"]),
            named("hook:gateway:ferry", &["ferry cabin", "No sailing is chosen", "choose_sailing"]),
            named("guessed", &["interest rate", "seven percent", "Wrong scale"]),
            named("sampled", &["late delivery", "filed it under shipping"]),
            named("worse", &["booked it to returns"]),
            named("held-1", &["sent it as a picture"]),
        ],
    },
    QueuedHome {
        archive: "rules.tar.gz",
        name: "site",
        runs: &[
            named("juicer", &["Part: juicer", "needs a photo first"]),
            named("toaster", &["Part: toaster", "The seal was broken"]),
            imported(&["Item: candle", "Wax travels cooled"]),
        ],
    },
];

/// Erases each run of each home, and then lets the remaining jobs run.
fn assert_erasure_leaves_no_copy(erase: impl Fn(&Node, &QueuedRun)) {
    for release in RELEASES_WITH_PRECEDENTS {
        for QueuedHome { archive, name, runs } in QUEUED_HOMES {
            let mut node = home(release, archive, name);
            let passages = || runs.iter().flat_map(|run| run.passages);
            for passage in passages() {
                assert!(files::contains(node.data(), passage), "{release}/{archive}: {name} never had {passage}");
            }
            node.up();
            for run in runs {
                erase(&node, run);
            }
            let assert_no_copy = |node: &Node| {
                for (path, bytes) in files::contents(node.data()).unwrap() {
                    let left = passages().find(|passage| files::find(&bytes, passage.as_bytes()).is_some());
                    assert_eq!(left, None, "{release}/{archive}: {}", path.display());
                }
            };
            assert_no_copy(&node);
            node.stop();

            let model = Model::scripted(|_| json!({"operations": [], "lessons": [], "answers": []}).to_string());
            start_with_model(&mut node, &model);
            node.json(["jobs", "retry", "attempts"]);
            // An induction names its runs, and goes on looking for an erased one at other nodes.
            let is_settled = |job: &Value| job["state"] == "failed" || job["runs"] != json!([]);
            until("the remaining reflections", PATIENCE, || {
                node.jobs()["jobs"].as_array().unwrap().iter().all(is_settled).then_some(())
            });
            let heard = model.heard();
            assert_eq!(passages().find(|passage| heard.contains(**passage)), None, "{release}/{archive}: {heard}");
            assert_no_copy(&node);
        }
    }
}

fn erase_by_words(node: &Node, run: &QueuedRun) {
    node.json(["runs", "drop", "--words", run.passages[0], "--yes"]);
}

#[test]
fn erasing_a_queued_run_by_its_words_leaves_no_copy() {
    assert_erasure_leaves_no_copy(erase_by_words);
}

#[test]
fn erasing_a_queued_run_by_its_name_leaves_no_copy() {
    assert_erasure_leaves_no_copy(|node, run| match run.name {
        Some(name) => drop(node.json(["runs", "drop", name])),
        None => erase_by_words(node, run),
    });
}
