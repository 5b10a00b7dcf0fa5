//! A release's scores, and its queued model jobs of each kind.
//!
//! The model recognises a job by its runs' text, so a later build is free to word its prompts differently.

use folklore_tests::{Node, PATIENCE, model::Model, node::text, until};
use serde_json::{Value, json};

use super::{RELEASES_WITH_SCORES, fixtures, fleet::start_with_model, recorded, refresh_grades, unpack};

/// The lesson that a trial has stopped.
const HARMFUL: &str = "Put a new order at the end of the list.";
const REVISION: &str = "revision";

struct QueuedJob {
    kind: &'static str,
    /// Words of the task, which become the lesson's trigger phrase.
    subject: &'static str,
    /// A passage that only this job has.
    quote: &'static str,
    /// What else the model must be shown.
    evidence: &'static [&'static str],
    lesson: &'static str,
}

const JOBS: [QueuedJob; 9] = [
    QueuedJob {
        kind: "correction of a run",
        subject: "payback period",
        quote: "We count it in months.",
        evidence: &["It takes two years."],
        lesson: "Give a payback period in months.",
    },
    QueuedJob {
        kind: "correction of a conversation",
        subject: "ferry cabin",
        quote: "Call choose_sailing first.",
        evidence: &["No sailing is chosen"],
        lesson: "For a ferry cabin, call `choose_sailing` before `reserve_cabin`.",
    },
    QueuedJob {
        kind: "guess",
        subject: "interest rate",
        quote: "It is seven percent.",
        evidence: &["Wrong scale."],
        lesson: "Give an interest rate as a decimal fraction.",
    },
    QueuedJob {
        kind: "failure without trials",
        subject: "open tickets",
        quote: "I counted only the first page.",
        evidence: &[],
        lesson: "Read every page when you count open tickets.",
    },
    QueuedJob {
        kind: "sampled pass",
        subject: "late delivery",
        quote: "I filed it under shipping.",
        evidence: &[],
        lesson: "File a late delivery under shipping.",
    },
    QueuedJob {
        kind: "comparison",
        subject: "damaged parcel",
        quote: "I booked it to the reserve account.",
        evidence: &["I booked it to returns.", "0.25", "0.75"],
        lesson: "Book a damaged parcel to the reserve account.",
    },
    QueuedJob {
        kind: "guess from tied attempts",
        subject: "total weight",
        quote: "It weighs two pounds.",
        evidence: &["It weighs thirty ounces."],
        lesson: "Give a total weight in metric units.",
    },
    QueuedJob {
        kind: "held attempts",
        subject: "monthly report",
        quote: "I sent it as a table.",
        evidence: &["I sent it as a picture.", "0.125", "0.875"],
        lesson: "Send a monthly report as a table.",
    },
    QueuedJob {
        kind: REVISION,
        subject: "new order",
        quote: "I added it to the list.",
        evidence: &[HARMFUL],
        lesson: "Put a new order at the top of the list.",
    },
];

fn fact(release: &str, name: &str) -> Value {
    recorded(release, "jobs.jsonl")[0][name].take()
}

fn site(release: &str) -> Node {
    let node = Node::unmade("site");
    unpack(release, "jobs.tar.gz", node.scratch());
    refresh_grades(&node);
    node
}

fn restored_site(release: &str) -> Node {
    let node = Node::unmade("restored");
    node.json(["restore", fixtures().join(release).join("jobs.backup").to_str().unwrap()]);
    refresh_grades(&node);
    node
}

/// The label, such as `L2`, under which a prompt lists an existing lesson.
pub(super) fn label_of<'a>(lesson: &str, prompt: &'a str) -> Option<&'a str> {
    let (before, _) = prompt.split_once(lesson)?;
    let is_label = |word: &&str| word.strip_prefix('L').is_some_and(|number| number.parse::<u32>().is_ok());
    before.rsplit(|c: char| !c.is_alphanumeric()).find(is_label)
}

fn write_lessons(request: &Value) -> String {
    let prompt = text(&request["messages"][1]["content"]);
    let mut operations = Vec::new();
    for job in JOBS.iter().filter(|job| prompt.contains(job.quote)) {
        let mut operation =
            json!({"action": "add", "kind": "strategy", "quote": job.quote, "text": job.lesson, "when": [job.subject]});
        if job.kind == REVISION {
            operation["action"] = json!("replace");
            operation["id"] = json!(label_of(HARMFUL, &prompt));
        }
        operations.push(operation);
    }
    json!({"operations": operations}).to_string()
}

fn assert_jobs_finish(release: &str, mut node: Node) {
    let model = Model::scripted(write_lessons);
    start_with_model(&mut node, &model);
    // The held task would still wait on a machine whose clock is behind the recording.
    node.json(["jobs", "retry", "attempts"]);
    let jobs = until("the model's jobs", PATIENCE, || Some(node.jobs()).filter(|jobs| jobs["waiting"] == 0));
    assert_eq!(jobs["jobs"], json!([]));

    let prompts = model.prompts();
    let lessons = node.json(["list", "--bank", "fleet"]).to_string();
    for QueuedJob { kind, quote, evidence, lesson, .. } in JOBS {
        let own: Vec<_> = prompts.iter().filter(|prompt| prompt.contains(quote)).collect();
        assert_eq!(own.len(), 1, "{release}, {kind}: expected one model call among {prompts:#?}");
        for passage in evidence {
            assert!(own[0].contains(passage), "{release}, {kind}: {passage} is not in {}", own[0]);
        }
        assert!(lessons.contains(lesson), "{release}, {kind}: its lesson is not in {lessons}");
    }
    let harmful = text(&fact(release, "harmful"));
    assert_eq!(node.show(&harmful)["standing"]["state"], "withdrawn");
}

#[test]
fn queued_jobs_of_each_kind_finish_and_write_their_lessons() {
    for release in RELEASES_WITH_SCORES {
        assert_jobs_finish(release, site(release));
    }
}

#[test]
fn queued_jobs_of_each_kind_finish_from_a_backup() {
    for release in RELEASES_WITH_SCORES {
        assert_jobs_finish(release, restored_site(release));
    }
}

#[test]
fn scores_and_queued_jobs_survive_restarts_while_the_model_is_away() {
    for release in RELEASES_WITH_SCORES {
        let mut node = site(release);
        // The second start reads what this build wrote when it closed the home.
        for _ in 0..2 {
            node.up();
            let (_, recent) = node.http().post("runs/recent", &json!({"finished": true}));
            assert_eq!(recent["scores"], fact(release, "scores"));
            node.stop();
        }
        assert_jobs_finish(release, node);
    }
}
