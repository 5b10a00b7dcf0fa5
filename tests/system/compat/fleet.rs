//! A release's fleet: its settings, results, waiting lessons and queued jobs.

use std::fs;

use folklore_tests::{Node, PATIENCE, model::Model, node::text, until};
use serde_json::{Value, json};

use super::{FLEET_RELEASE, assert_same_answers, dial, fixtures, recorded, strings, unpack};

fn fact(name: &str) -> Value {
    recorded(FLEET_RELEASE, "fleet.jsonl")[0][name].take()
}

/// The stopped home of the `owner` or the `member`.
fn site(name: &str) -> Node {
    let node = Node::unmade(name);
    unpack(FLEET_RELEASE, "fleet.tar.gz", node.scratch());
    node
}

fn connected_sites() -> (Node, Node) {
    let mut owner = site("owner");
    owner.reserve_peer_port();
    owner.up();
    let mut member = site("member");
    member.reserve_peer_port();
    dial(&mut member, &owner);
    member.up();
    until("the sites' link", PATIENCE, || member.is_connected(&owner.id()).then_some(()));
    (owner, member)
}

fn context(node: &Node, query: &str) -> String {
    let (status, reply) = node.http().post("context", &json!({"query": query, "project": "example.com/acme/desk"}));
    assert_eq!(status, 200, "{reply}");
    text(&reply["text"])
}

#[test]
fn both_sites_and_a_backup_open_whole() {
    let restored = Node::unmade("restored");
    restored.json(["restore", fixtures().join(FLEET_RELEASE).join("fleet.backup").to_str().unwrap()]);
    for (name, mut node) in [("owner", site("owner")), ("owner", restored), ("member", site("member"))] {
        node.up_args = ["--no-listen", "--announce", "127.0.0.1:0"].map(Into::into).into();
        // The second start reads what this build wrote when it closed the home.
        for _ in 0..2 {
            node.up();
            assert_same_answers(FLEET_RELEASE, &format!("fleet-{name}.jsonl"), &node, |_| true);
            if name == "owner" {
                let jobs = node.json(["jobs"]);
                assert_eq!(jobs["failed"], 0, "{jobs}");
                assert!(strings(&fact("jobs")).iter().all(|id| jobs.to_string().contains(id)), "{jobs}");
            }
            node.stop();
        }
    }
}

#[test]
fn queued_jobs_reach_the_model_with_their_runs_and_corrections() {
    let model = Model::scripted(|_| json!({"operations": [], "lessons": []}).to_string());
    let mut owner = site("owner");
    let file = owner.data().join("folklore.toml");
    let reachable = format!("url = \"http://{}\"", model.address);
    fs::write(&file, fs::read_to_string(&file).unwrap().replace(r#"url = "http://127.0.0.1:0""#, &reachable)).unwrap();
    owner.up();
    let jobs = until("the model's jobs", PATIENCE, || Some(owner.json(["jobs"])).filter(|jobs| jobs["waiting"] == 0));
    assert_eq!(jobs["failed"], 0, "{jobs}");
    let heard = model.heard();
    for queued in ["Give it in months.", "Round it up.", "choose_sailing", "open tickets", "closed tickets"] {
        assert!(heard.contains(queued), "{queued} is not in {heard}");
    }
}

#[test]
fn an_open_run_and_a_new_label_add_up_with_the_released_results() {
    let (owner, member) = connected_sites();
    let expect_results = |passed: u32, runs: u32| {
        member.json(["sync", "--wait"]);
        until(&format!("{passed} of the member's {runs} runs count at the owner"), PATIENCE, || {
            let sites = owner.show(&text(&fact("helpful")))["trail"]["sites"].take();
            let members = sites.as_array()?.iter().find(|row| row["site"]["own"] == false)?;
            (members["with"]["passed"] == passed && members["with"]["runs"] == runs).then_some(())
        });
    };
    member.json(["end", &text(&fact("open_run")), "--outcome", "success"]);
    expect_results(3, 4);
    member.json(["end", "member-0", "--outcome", "failure", "--correction", "The file was empty."]);
    expect_results(2, 4);
}

#[test]
fn a_stopped_lesson_stays_stopped_and_a_waiting_one_is_shared_once_it_is_approved() {
    let (owner, member) = connected_sites();
    member.json(["sync", "--wait"]);
    let question = "Who goes to the second group?";
    for node in [&owner, &member] {
        assert!(context(node, "Handle the next request.").contains("Send the file"));
        assert!(!context(node, "Handle the new order.").contains("end of the list"));
        assert!(!context(node, question).contains("neuropathy"));
    }
    assert_eq!(owner.json(["review"])["lessons"][0]["private_words"], json!(["neuropathy"]));
    owner.json(["approve", &text(&fact("waiting"))]);
    until("the approved lesson", PATIENCE, || context(&member, question).contains("neuropathy").then_some(()));
}
