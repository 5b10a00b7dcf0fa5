//! A release's cases for precedents, its pool and its overruled rules.

use folklore_tests::{Node, PATIENCE, files, model::Model, node::text, until};
use serde_json::{Value, json};

use super::{
    RELEASES_WITH_PRECEDENTS, assert_same_answers, dial, fixtures, fleet::start_with_model, now_ms, recorded,
    refresh_grades_in, rules::finish_jobs, unpack,
};

const SYSTEM_PROMPT: &str = "Book each invoice to one account: Tipping, Diesel, Printing, Catering, Timber or Fees.";
const CLAIMS_PROMPT: &str = "You decide the warranty claims of a shop for kitchen goods. Answer with one word.";
/// Cases expire after a year.
const CASES_LAST_MS: u64 = 364 * 24 * 3600 * 1000;

fn fact(release: &str, name: &str) -> Value {
    recorded(release, "precedents.jsonl")[0][name].take()
}

/// The stopped home of the `owner` or the `member`.
fn site(release: &str, name: &str) -> Node {
    let node = Node::unmade(name);
    unpack(release, "precedents.tar.gz", node.scratch());
    node
}

fn restored_owner(release: &str) -> Node {
    let node = Node::unmade("restored");
    node.json(["restore", fixtures().join(release).join("precedents.backup").to_str().unwrap()]);
    node
}

/// The releases whose cases have not expired. A test cannot move the signed dates of pooled cases and rollbacks.
fn releases_with_unexpired_cases() -> impl Iterator<Item = &'static str> {
    let age_ms = |release| now_ms().saturating_sub(fact(release, "began_ms").as_u64().unwrap());
    RELEASES_WITH_PRECEDENTS.into_iter().filter(move |release| age_ms(release) < CASES_LAST_MS)
}

/// Begins a run, and returns its handle and the text that it is given.
fn begin(node: &Node, project: &str, system_prompt: &str, task: &str) -> (String, String) {
    let body = json!({"task": task, "tags": [format!("project:{project}")], "system_prompt": system_prompt});
    let run = text(&node.http().post("begin", &body).1["run"]);
    let (status, reply) = node.http().post("context", &json!({"run": run, "query": task, "project": project}));
    assert_eq!(status, 200, "{reply}");
    (run, reply["text"].as_str().unwrap_or_default().to_owned())
}

fn precedents(node: &Node, project: &str, supplier: &str) -> String {
    begin(node, project, SYSTEM_PROMPT, &format!("Invoice from {supplier}")).1
}

fn wait_for_precedent(node: &Node, supplier: &str, count: &str) {
    let is_given = || precedents(node, "ledger", supplier).contains(count);
    until(&format!("the precedent {supplier}: {count}"), PATIENCE, || is_given().then_some(()));
}

#[test]
fn the_site_and_its_backup_open_whole_and_count_their_own_cases() {
    for release in RELEASES_WITH_PRECEDENTS {
        for mut node in [site(release, "owner"), restored_owner(release)] {
            refresh_grades_in(&node, &["episodes/precedents"]);
            // The second start reads what this build wrote when it closed the home.
            for _ in 0..2 {
                node.up();
                assert_same_answers(release, "precedents-owner.jsonl", &node, |_| true);
                wait_for_precedent(&node, "Larkspur Holdings", "Tipping 10");
                wait_for_precedent(&node, "Bramble Fuels", "Diesel 1\n");
                wait_for_precedent(&node, "Marigold Kitchens", "Catering 2");
                assert!(!precedents(&node, "ledger", "Foxglove Notaries").contains("Fees"), "that case was erased");
                node.stop();
            }
        }
    }
}

#[test]
fn released_cases_can_be_erased_and_their_import_undone() {
    for release in RELEASES_WITH_PRECEDENTS {
        let mut node = site(release, "owner");
        refresh_grades_in(&node, &["episodes/precedents"]);
        node.up();
        node.json(["import", "--undo"]);
        wait_for_precedent(&node, "Bramble Fuels", "Diesel 1\n");
        assert!(files::contains(node.data(), "Kitchens Annex"));
        node.json(["runs", "drop", "failed"]);
        wait_for_precedent(&node, "Marigold Kitchens", "Catering 1");
        until("the pooled copy's erasure", PATIENCE, || {
            (!files::contains(node.data(), "Kitchens Annex")).then_some(())
        });
    }
}

#[test]
fn pooled_cases_count_once_at_both_sites_and_a_rollback_holds() {
    for release in releases_with_unexpired_cases() {
        let assert_counts = |node: &Node| {
            wait_for_precedent(node, "Alder Sawmills", "Timber 1");
            wait_for_precedent(node, "Larkspur Holdings", "Tipping 10");
            wait_for_precedent(node, "Marigold Kitchens", "Catering 2");
            assert!(!precedents(node, "archive", "Thistle Couriers").contains("Fees"), "that grade was set aside");
        };
        let mut owner = site(release, "owner");
        owner.reserve_peer_port();
        owner.up();
        assert_same_answers(release, "precedents-why.jsonl", &owner, |_| true);
        assert_counts(&owner);
        let mut member = site(release, "member");
        member.up();
        assert_counts(&member);
        member.stop();

        dial(&mut member, &owner);
        member.up();
        // The owner graded this case while the sites were apart.
        wait_for_precedent(&member, "Bramble Fuels", "Diesel 1\n");
        assert_counts(&owner);
        assert_counts(&member);

        let (run, _) = begin(&owner, "archive", SYSTEM_PROMPT, "Invoice from Thistle Couriers");
        owner.run_with(["step", &run], r#"{"n": 1, "action": "respond: Timber"}"#).ok();
        owner.json(["end", &run, "--outcome", "failure", "--expected", "Fees"]);
        let given = precedents(&owner, "archive", "Thistle Couriers");
        assert!(given.contains("Fees 1"), "only the new grade counts: {given}");
    }
}

#[test]
fn a_released_exception_replaces_the_shared_rule_only_at_its_site() {
    for release in RELEASES_WITH_PRECEDENTS {
        let advice = |node: &Node| begin(node, "desk", CLAIMS_PROMPT, "Decide this warranty claim. Part: grill.").1;
        let [mut owner, mut member] = ["owner", "member"].map(|name| site(release, name));
        owner.up();
        member.up();
        let own = advice(&owner);
        assert!(own.contains("answer inspect at this site") && !own.contains("answer repair"), "{own}");
        let shared = advice(&member);
        assert!(shared.contains("answer repair") && !shared.contains("answer inspect"), "{shared}");
        owner.json(["remove", &text(&fact(release, "exception"))]);
        assert!(advice(&owner).contains("answer repair"));
    }
}

#[test]
fn the_writer_is_shown_a_released_removal_with_its_reason() {
    for release in RELEASES_WITH_PRECEDENTS {
        let model = Model::scripted(|_| json!({"operations": []}).to_string());
        let mut owner = site(release, "owner");
        start_with_model(&mut owner, &model);
        let task = "Decide this warranty claim. Part: barrel.";
        let (run, advice) = begin(&owner, "depot", CLAIMS_PROMPT, task);
        assert!(!advice.contains("about a crate"), "{advice}");
        owner.run_with(["step", &run], r#"{"n": 1, "action": "respond: replace"}"#).ok();
        owner.json(["end", &run, "--outcome", "failure", "--correction", "A barrel is never replaced."]);
        finish_jobs(&owner);

        let prompts = model.prompts();
        let prompt = prompts.iter().find(|prompt| prompt.contains(task)).unwrap();
        assert!(prompt.contains("about a crate") && prompt.contains("Crates are no longer covered."), "{prompt}");
        assert!(!prompt.contains("Part: crate."), "the removed rule's grade is read again: {prompt}");
    }
}
