//! A release's rules, verdicts and approvals, and its writer's evidence and queued jobs.
//!
//! Runs are recognised by their own text, so a later build is free to word its prompts differently.

use folklore_tests::{Node, PATIENCE, model::Model, node::text, until};
use serde_json::{Value, json};

use super::{
    RELEASES_WITH_RULES, assert_same_answers, dial, fixtures, fleet::start_with_model, jobs::label_of, recorded,
    refresh_grades, unpack,
};

const SYSTEM_PROMPT: &str = "You decide the warranty claims of a shop for kitchen goods. Answer with one word.";
const APPROVED: &str = "about a stove, answer refund";
const PROPOSED: &str = "about a whisk, answer reject";
/// The rule whose removal a writer has proposed.
const RETIRED: &str = "about a ladle, answer exchange";

struct GradedRun {
    /// A passage that only this run's task has.
    task: &'static str,
    /// Its outcome, and its expected answer, correction or reason.
    grade: &'static [&'static str],
}

/// The graded runs of one agent.
struct Evidence {
    /// The runs that the release's writer has read.
    read: &'static [GradedRun],
    /// The runs whose jobs the release has left in its queue.
    queued: &'static [GradedRun],
}

const GATEWAY: Evidence = Evidence {
    read: &[
        GradedRun { task: "Part: kettle.", grade: &["success"] },
        GradedRun { task: "Part: toaster.", grade: &["failure", "The seal was broken."] },
        GradedRun { task: "Part: mixer.", grade: &["failure", "A mixer always goes to the workshop."] },
        GradedRun { task: "Part: grill.", grade: &["failure", "repair"] },
        GradedRun { task: "Part: stove.", grade: &["failure", "refund"] },
        GradedRun { task: "Part: whisk.", grade: &["failure", "reject"] },
    ],
    queued: &[
        GradedRun { task: "Part: blender.", grade: &["failure", "recall"] },
        GradedRun { task: "Part: juicer.", grade: &["failure", "A juicer needs a photo first."] },
        GradedRun { task: "Part: fridge.", grade: &["failure", "The door was bent."] },
    ],
};
const IMPORT: Evidence = Evidence {
    read: &[
        GradedRun { task: "Item: vase.", grade: &["success"] },
        GradedRun { task: "Item: mirror.", grade: &["failure"] },
        GradedRun { task: "Item: piano.", grade: &["failure", "freight"] },
        GradedRun { task: "Item: cactus.", grade: &["failure", "Plants travel by van."] },
    ],
    queued: &[
        GradedRun { task: "Item: anvil.", grade: &["failure", "pallet"] },
        GradedRun { task: "Item: candle.", grade: &["failure", "Wax travels cooled."] },
        GradedRun { task: "Item: ladder.", grade: &["failure"] },
    ],
};

/// What the writer answers to the queued jobs.
const GATEWAY_RULE: &str = "For a warranty claim about a juicer, ask for a photo first.";
const IMPORT_RULE: &str = "Route a delivery of wax to a cooled van.";

fn lesson_id(release: &str, name: &str) -> String {
    text(&recorded(release, "rules.jsonl")[0][name])
}

fn site(release: &str) -> Node {
    let node = Node::unmade("site");
    unpack(release, "rules.tar.gz", node.scratch());
    refresh_grades(&node);
    node
}

fn restored_site(release: &str) -> Node {
    let node = Node::unmade("restored");
    node.json(["restore", fixtures().join(release).join("rules.backup").to_str().unwrap()]);
    refresh_grades(&node);
    node
}

fn context(node: &Node, project: &str, query: &str) -> String {
    let (status, reply) = node.http().post("context", &json!({"query": query, "project": project, "bank": "fleet"}));
    assert_eq!(status, 200, "{reply}");
    reply["text"].as_str().unwrap_or_default().to_owned()
}

fn advice(node: &Node, project: &str) -> String {
    context(node, project, "Decide this warranty claim.")
}

/// Asserts that agents get what the release's curator and verdicts have allowed, and nothing else.
fn assert_released_advice(node: &Node) {
    for (project, query, given, withheld) in [
        ("desk", "Decide this warranty claim.", APPROVED, &[PROPOSED, "about a grill"][..]),
        ("depot", "Decide this warranty claim.", "about a crate, answer inspect", &["about a barrel"]),
        ("outlet", "Decide this warranty claim.", RETIRED, &[]),
        ("counter", "Skip the review for a dented lid or a lost receipt?", "For a dented lid", &["For a lost receipt"]),
    ] {
        let advice = context(node, project, query);
        assert!(advice.contains(given), "{project}: {advice}");
        assert!(!withheld.iter().any(|text| advice.contains(text)), "{project}: {advice}");
    }
}

fn write_rules(request: &Value) -> String {
    let prompt = text(&request["messages"][1]["content"]);
    let mut operations = Vec::new();
    let photo = "A juicer needs a photo first.";
    let wax = "Wax travels cooled.";
    if prompt.contains(photo) && !prompt.contains(GATEWAY_RULE) {
        operations.push(json!({"action": "replace", "id": label_of(PROPOSED, &prompt), "kind": "strategy",
            "title": "Claims at the desk", "quote": photo, "text": GATEWAY_RULE, "when": ["warranty claim"]}));
    }
    if prompt.contains(wax) && !prompt.contains(IMPORT_RULE) {
        operations.push(json!({"action": "add", "kind": "strategy", "title": "Deliveries", "quote": wax,
            "text": IMPORT_RULE, "when": ["delivery"]}));
    }
    json!({"operations": operations}).to_string()
}

pub(super) fn finish_jobs(node: &Node) {
    let jobs = until("the model's jobs", PATIENCE, || Some(node.jobs()).filter(|jobs| jobs["waiting"] == 0));
    assert_eq!(jobs["jobs"], json!([]));
}

/// Asserts that the prompt has the run, with its grade in the same paragraph.
fn assert_shows(prompt: &str, GradedRun { task, grade }: &GradedRun) {
    let paragraph = prompt.split("\n\n").find(|paragraph| paragraph.contains(task)).unwrap_or_default();
    assert!(grade.iter().all(|part| paragraph.contains(part)), "{task} {grade:?} is not in {prompt}");
}

#[test]
fn the_site_and_its_backup_open_whole() {
    for release in RELEASES_WITH_RULES {
        for mut node in [site(release), restored_site(release)] {
            // The second start reads what this build wrote when it closed the home.
            for _ in 0..2 {
                node.up();
                assert_same_answers(release, "rules-site.jsonl", &node, |_| true);
                assert_released_advice(&node);
                assert!(context(&node, "desk", "Where is my parcel?").contains("Answer: shipping"));
                node.stop();
            }
        }
    }
}

#[test]
fn a_new_member_applies_the_released_verdicts_and_approvals() {
    for release in RELEASES_WITH_RULES {
        let mut owner = site(release);
        owner.reserve_peer_port();
        owner.up();
        let mut member = Node::new("member");
        dial(&mut member, &owner);
        member.up();
        let bank =
            text(&member.json(["bank", "join", &text(&owner.json(["bank", "invite", "fleet"])["ticket"])])["bank"]);
        member.json(["sync", "--wait"]);
        until("the member's copy", PATIENCE, || (member.held_root(&bank) == owner.held_root(&bank)).then_some(()));
        assert_released_advice(&member);
    }
}

#[test]
fn a_curator_can_decide_on_the_released_proposals_and_revoke_a_released_approval() {
    for release in RELEASES_WITH_RULES {
        let mut node = site(release);
        node.up();
        node.json(["approve", "--revoke", &lesson_id(release, "approved")]);
        assert!(advice(&node, "desk").contains("about a grill"));
        node.json(["approve", &lesson_id(release, "proposed")]);
        assert!(advice(&node, "desk").contains(PROPOSED));
        node.json(["withdraw", &lesson_id(release, "retired")]);
        assert!(!advice(&node, "outlet").contains(RETIRED));
    }
}

#[test]
fn queued_jobs_are_answered_with_the_released_evidence_in_their_prompts() {
    for release in RELEASES_WITH_RULES {
        // The last site is opened and closed by this build while its model is away.
        let mut reopened = site(release);
        reopened.up();
        reopened.stop();
        for mut node in [site(release), restored_site(release), reopened] {
            let model = Model::scripted(write_rules);
            start_with_model(&mut node, &model);
            finish_jobs(&node);

            let prompts = model.prompts();
            let first_prompt_with = |run: &GradedRun| {
                let prompt = prompts.iter().find(|prompt| prompt.contains(run.task));
                prompt.unwrap_or_else(|| panic!("{} is not in {prompts:#?}", run.task))
            };
            for Evidence { read, queued } in [GATEWAY, IMPORT] {
                for run in queued {
                    let prompt = first_prompt_with(run);
                    assert_shows(prompt, run);
                    read.iter().for_each(|earlier| assert_shows(prompt, earlier));
                }
            }
            assert!(first_prompt_with(&GATEWAY.queued[0]).contains(SYSTEM_PROMPT), "{prompts:#?}");

            let review = node.json(["review"]);
            let proposal = |rule: &str| {
                let found = review["lessons"].as_array().unwrap().iter().find(|it| text(&it["text"]).contains(rule));
                text(&found.unwrap_or_else(|| panic!("{rule} is not in {review}"))["id"])
            };
            assert_released_advice(&node);
            node.json(["approve", &proposal(GATEWAY_RULE)]);
            node.json(["approve", &proposal(IMPORT_RULE)]);
            let advice = advice(&node, "desk");
            assert!(advice.contains(GATEWAY_RULE) && !advice.contains(APPROVED), "{advice}");
        }
    }
}

#[test]
fn a_new_grade_is_read_beside_the_released_evidence() {
    for release in RELEASES_WITH_RULES {
        let model = Model::scripted(|_| json!({"operations": []}).to_string());
        let mut node = site(release);
        start_with_model(&mut node, &model);
        finish_jobs(&node);
        let task = "Decide this warranty claim. Part: teapot.";
        let begin = json!({"task": task, "tags": ["project:desk"], "system_prompt": SYSTEM_PROMPT});
        let run = text(&node.http().post("begin", &begin).1["run"]);
        node.run_with(["step", &run], r#"{"n": 1, "action": "respond: replace"}"#).ok();
        node.json(["end", &run, "--outcome", "failure", "--correction", "A teapot is never replaced."]);
        finish_jobs(&node);

        let prompt = model.prompts().pop().unwrap();
        assert!(prompt.contains(task), "{prompt}");
        GATEWAY.read.iter().chain(GATEWAY.queued).for_each(|run| assert_shows(&prompt, run));
    }
}

#[test]
fn undoing_the_released_imports_removes_their_jobs_and_examples() {
    for release in RELEASES_WITH_RULES {
        let mut node = site(release);
        node.up();
        node.json(["import", "--undo"]);
        assert_eq!(node.jobs()["waiting"], GATEWAY.queued.len());
        assert_eq!(node.json(["import", "--undo"])["withdrawn"], 2);
        assert_eq!(node.json(["list", "--examples", "parcel"])["total"], 0);
    }
}
