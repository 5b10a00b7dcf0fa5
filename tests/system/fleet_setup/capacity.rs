//! A fleet's quotas, and how long its sites keep runs.

use folklore_tests::{Node, PATIENCE, until};
use serde_json::json;

use super::{TASK, agent_model, assert_has, set_up, typed};

#[test]
fn only_a_new_home_gets_a_limit_on_its_runs() {
    let agents = agent_model();
    let new = Node::unmade("a");
    let started = set_up(&new, &agents, &["init"]).ok();
    assert_has(&started.stderr, &["runs kept for 30d"]);
    assert_eq!(new.json(["bank", "policy"])["author_quota"], 200_000_000);
    let existing = Node::started("b");
    assert_has(&set_up(&existing, &agents, &["join", started.stdout.trim()]).ok().stdout, &["runs kept for good"]);

    new.json(["runs", "retention", "--clear"]);
    new.json(["bank", "policy", "--author-quota", "500"]);
    assert!(new.json(["fleet", "init"])["retention"]["keep_seconds"].is_null());
    assert_eq!(new.json(["bank", "policy"])["author_quota"], 500);
}

#[test]
fn a_correction_is_stored_or_refused_and_doctor_names_the_remedy() {
    let [owner, site] = ["a", "b"].map(Node::started);
    let started = typed(&owner, &["fleet", "init", "--customer-data", "no", "--examples", "on"]).ok();
    typed(&site, &["fleet", "join", started.stdout.trim()]).ok();
    let set_quota = |quota: u32| {
        owner.json(["bank", "policy", "fleet", "--author-quota", &quota.to_string()]);
        until("the quota", PATIENCE, || (site.json(["bank", "policy"])["author_quota"] == quota).then_some(()));
    };
    set_quota(12);
    let run = site.http().post("begin", &json!({"task": TASK, "name": "quote"})).1["run"].clone();
    assert_eq!(site.http().post("step", &json!({"run": run, "n": 1, "action": "respond: free"})).0, 200);
    let is_accepted = |answer: &str| {
        let reply = site.json(["end", "quote", "--outcome", "failure", "--expected", answer]);
        let is_stored = site.json(["list", "--answer", answer])["total"] == 1;
        assert_ne!(is_stored, reply["no_lesson"].to_string().contains("--author-quota"), "{reply}");
        is_stored
    };
    let refused = (1..20).map(|euros| format!("{euros} euros")).find(|answer| !is_accepted(answer)).unwrap();
    assert_has(&typed(&site, &["doctor"]).code(1).stdout, &["bank policy fleet --author-quota 120"]);
    set_quota(120);
    assert!(is_accepted(&refused));
}
