//! A release's fleet: its settings, results, waiting lessons and queued jobs.

use std::fs;

use folklore_tests::{Node, PATIENCE, model::Model, node::text, until};
use serde_json::{Value, json};

use super::{
    EXAMPLES_RELEASE, FLEET_RELEASE, RELEASES_WITH_FLEETS, assert_same_answers, dial, fixtures, recorded, strings,
    unpack,
};

fn fact(release: &str, name: &str) -> Value {
    recorded(release, "fleet.jsonl")[0][name].take()
}

/// The stopped home of the `owner` or the `member`.
fn site(release: &str, name: &str) -> Node {
    let node = Node::unmade(name);
    unpack(release, "fleet.tar.gz", node.scratch());
    node
}

fn connected_sites(release: &str) -> (Node, Node) {
    let mut owner = site(release, "owner");
    owner.reserve_peer_port();
    owner.up();
    let mut member = site(release, "member");
    member.reserve_peer_port();
    dial(&mut member, &owner);
    member.up();
    until("the sites' link", PATIENCE, || member.is_connected(&owner.id()).then_some(()));
    (owner, member)
}

fn owner_with_model(release: &str, model: &Model) -> Node {
    let mut owner = site(release, "owner");
    start_with_model(&mut owner, model);
    owner
}

/// Starts a site with `model` in place of the unreachable one in its settings.
pub(super) fn start_with_model(site: &mut Node, model: &Model) {
    let file = site.data().join("folklore.toml");
    let reachable = format!("url = \"http://{}\"", model.address);
    fs::write(&file, fs::read_to_string(&file).unwrap().replace(r#"url = "http://127.0.0.1:0""#, &reachable)).unwrap();
    site.up();
}

fn context(node: &Node, query: &str) -> String {
    let (status, reply) = node.http().post("context", &json!({"query": query, "project": "example.com/acme/desk"}));
    assert_eq!(status, 200, "{reply}");
    text(&reply["text"])
}

#[test]
fn both_sites_and_a_backup_open_whole() {
    for release in RELEASES_WITH_FLEETS {
        let restored = Node::unmade("restored");
        restored.json(["restore", fixtures().join(release).join("fleet.backup").to_str().unwrap()]);
        for (name, mut node) in
            [("owner", site(release, "owner")), ("owner", restored), ("member", site(release, "member"))]
        {
            node.up_args = ["--no-listen", "--announce", "127.0.0.1:0"].map(Into::into).into();
            // The second start reads what this build wrote when it closed the home.
            for _ in 0..2 {
                node.up();
                assert_same_answers(release, &format!("fleet-{name}.jsonl"), &node, |_| true);
                if name == "owner" {
                    let jobs = node.json(["jobs"]);
                    assert_eq!(jobs["failed"], 0, "{jobs}");
                    assert!(strings(&fact(release, "jobs")).iter().all(|id| jobs.to_string().contains(id)), "{jobs}");
                }
                node.stop();
            }
        }
    }
}

#[test]
fn queued_jobs_reach_the_model_with_their_runs_and_corrections() {
    for release in RELEASES_WITH_FLEETS {
        let model = Model::scripted(|_| json!({"operations": [], "lessons": []}).to_string());
        let owner = owner_with_model(release, &model);
        let jobs = until("the model's jobs", PATIENCE, || Some(owner.jobs()).filter(|jobs| jobs["waiting"] == 0));
        assert_eq!(jobs["failed"], 0, "{jobs}");
        let heard = model.heard();
        for queued in ["Give it in months.", "Round it up.", "choose_sailing", "open tickets"] {
            assert!(heard.contains(queued), "{queued} is not in {heard}");
        }
        // Later fleets queue only a sample of routine passes.
        if release == FLEET_RELEASE {
            assert!(heard.contains("closed tickets"), "{heard}");
        }
    }
}

#[test]
fn an_open_run_and_a_new_label_add_up_with_the_released_results() {
    for release in RELEASES_WITH_FLEETS {
        let (owner, member) = connected_sites(release);
        let expect_results = |passed: u32, runs: u32| {
            member.json(["sync", "--wait"]);
            until(&format!("{passed} of the member's {runs} runs count at the owner"), PATIENCE, || {
                let sites = owner.show(&text(&fact(release, "helpful")))["trail"]["sites"].take();
                let members = sites.as_array()?.iter().find(|row| row["site"]["own"] == false)?;
                (members["with"]["passed"] == passed && members["with"]["runs"] == runs).then_some(())
            });
        };
        member.json(["end", &text(&fact(release, "open_run")), "--outcome", "success"]);
        expect_results(3, 4);
        member.json(["end", "member-0", "--outcome", "failure", "--correction", "The file was empty."]);
        expect_results(2, 4);
    }
}

#[test]
fn a_stopped_lesson_stays_stopped_and_a_waiting_one_is_shared_once_it_is_approved() {
    for release in RELEASES_WITH_FLEETS {
        let (owner, member) = connected_sites(release);
        member.json(["sync", "--wait"]);
        let question = "Who goes to the second group?";
        for node in [&owner, &member] {
            assert!(context(node, "Handle the next request.").contains("Send the file"));
            assert!(!context(node, "Handle the new order.").contains("end of the list"));
            assert!(!context(node, question).contains("neuropathy"));
        }
        assert_eq!(owner.json(["review"])["lessons"][0]["private_words"], json!(["neuropathy"]));
        owner.json(["approve", &text(&fact(release, "waiting"))]);
        until("the approved lesson", PATIENCE, || context(&member, question).contains("neuropathy").then_some(()));
    }
}

#[test]
fn a_new_lesson_that_repeats_a_customers_uncommon_word_follows_the_released_rule() {
    const CORRECTION: &str = "Send such an order to the third group.";
    let model = Model::scripted(|request| {
        let mut operations = Vec::new();
        if request.to_string().contains(CORRECTION) {
            operations.push(json!({"action": "add", "kind": "strategy", "quote": CORRECTION,
                "text": "Send an order for a blanket to the third group.", "when": ["third group"]}));
        }
        json!({"operations": operations, "lessons": []}).to_string()
    });
    for release in RELEASES_WITH_FLEETS {
        let owner = owner_with_model(release, &model);
        // Inviting another site must not give the fleet the policy of a new one.
        owner.json(["fleet", "init"]);
        let task = "I need a blanket. Does my order go to the third group?";
        let run = text(&owner.json(["begin", task])["run"]);
        owner.run_with(["step", &run], r#"{"n": 1, "action": "respond: No.", "observation": "Are you sure?"}"#).ok();
        owner.json(["end", &run, "--outcome", "failure", "--correction", CORRECTION]);
        until("the model's jobs", PATIENCE, || (owner.jobs()["waiting"] == 0).then_some(()));

        let review = owner.json(["review"]);
        let waiting = review["lessons"].as_array().unwrap();
        let is_waiting = waiting.iter().any(|lesson| lesson["private_words"] == json!(["blanket"]));
        // Later fleets remove only what identifies a customer.
        let is_strict = [FLEET_RELEASE, EXAMPLES_RELEASE].contains(&release);
        assert_eq!(is_waiting, is_strict, "{release}: {review}");
        assert_eq!(context(&owner, task).contains("blanket"), !is_strict, "{release}");
    }
}
