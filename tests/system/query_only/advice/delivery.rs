//! Lessons for a team, a path or a tool reach a query-only member's agents as they reach a holder's.

use folklore_tests::{PATIENCE, node::text, until};
use serde_json::{Value, json};

use super::{owner, reader_of};
use crate::{
    history::member::{Member, PROJECT},
    hooks::conversation::Conversation,
    query_only::{recall, searches_seen},
};

/// A conversation in [`PROJECT`] whose briefing was answered in time, and so has filled the cache.
fn briefed(member: &Member) -> Conversation<'_> {
    until("a complete briefing", PATIENCE, || {
        let mut agent = Conversation::new(&member.node, "depot").bank(&member.bank);
        if !agent.folder.join(".git").exists() {
            agent = agent.remote("git@example.com:acme/depot");
        }
        let is_complete = !agent.prompt("Add a page").notices().contains("Folklore got");
        is_complete.then_some(agent)
    })
}

/// What an agent is given after a call of `tool` that is not marked as failed.
fn after_call(agent: &Conversation<'_>, tool: &str, input: &Value, result: &str) -> String {
    let call = json!({"tool_name": tool, "tool_input": input, "tool_response": result});
    agent.send(&agent.event(["PostToolUse", "", ""], call)).context().to_owned()
}

#[test]
fn a_briefing_has_the_teams_lessons_and_those_under_other_names() {
    const FORMER_NAME: &str = "example.com/acme/warehouse";
    let owner = owner();
    let for_team = json!({"project": "example.com/acme/blog", "team": true});
    owner.teach("branch has no ticket", "Name branches after their ticket.", for_team);
    owner.teach("keyword in lower case", "Write SQL keywords in capitals.", json!({"project": FORMER_NAME}));
    owner.teach("draft is unsigned", "Ask the editor first.", json!({"project": "example.com/acme/blog"}));
    let request =
        json!({"bank": owner.bank, "project": PROJECT, "project_aliases": [FORMER_NAME], "query": "Add a page"});
    let expected = text(&owner.call("context", &request)["text"]);
    assert!(expected.contains("Name branches") && expected.contains("SQL keywords"), "{expected}");
    assert!(!expected.contains("editor"), "{expected}");

    let reader = reader_of(&owner, &[]);
    let reply =
        until("an answer", PATIENCE, || Some(reader.call("context", &request)).filter(|it| it["note"].is_null()));
    assert_eq!(text(&reply["text"]), expected);
}

#[test]
fn a_path_rule_comes_with_the_first_of_its_files() {
    let owner = owner();
    let rule = "Declare variables with var.";
    owner.call("teach", &json!({"bank": owner.bank, "project": PROJECT, "paths": "legacy/**", "content": rule}));
    let reader = reader_of(&owner, &[]);
    for member in [&owner, &reader] {
        let agent = briefed(member);
        let opens = |file: &str| after_call(&agent, "Read", &json!({"file_path": agent.folder.join(file)}), "…");
        assert!(!opens("web/cart.js").contains(rule));
        assert!(opens("legacy/cart.js").contains(rule));
    }
}

#[test]
fn a_tools_fix_answers_an_unmarked_or_hidden_error_that_is_never_sent() {
    const MIST: &str = r#"start_mister {"zone":3}"#;
    const SEALED: &str = "Greenhouse vents are sealed";
    let owner = owner();
    let run = text(&owner.node.json(["begin", "--bank", &owner.bank, "Mist the seedlings"])["run"]);
    let failure = format!("<returncode>1</returncode>\n{SEALED}");
    let steps = [(MIST, failure.as_str()), (r#"unseal_vents {"zone":3}"#, "ok"), (MIST, "started")];
    for (n, (action, observation)) in (1..).zip(steps) {
        let step = json!({"n": n, "action": action, "observation": observation});
        owner.node.run_with(["step", &run], &step.to_string()).ok();
    }
    owner.node.run(["end", &run, "--outcome", "unknown"]).ok();
    until("the fix", PATIENCE, || owner.node.run(["export"]).stdout.contains("unseal_vents").then_some(()));
    let reader = reader_of(&owner, &[]);
    for member in [&owner, &reader] {
        for result in [SEALED, "<returncode>1</returncode>\n"] {
            let agent = briefed(member);
            let searches = searches_seen(&owner.node);
            let given = after_call(&agent, "start_mister", &json!({"zone": 8}), result);
            assert!(given.contains("unseal_vents"), "{result}: {given}");
            assert_eq!(searches_seen(&owner.node), searches);
        }
    }
}

#[test]
fn the_error_for_an_uncached_id_names_a_remedy_that_works() {
    let owner = owner();
    let content = "Squash commits before merging.";
    let id = owner.note("history is cluttered", content, &[]);
    let reader = reader_of(&owner, &[]);
    let refusal = reader.node.run(["show", &id]).stderr;
    assert!(refusal.contains("'folklore recall'"), "{refusal}");
    recall(&reader.node, content);
    assert!(reader.node.run(["show", &id]).ok().stdout.contains(content));
}

#[test]
fn a_later_prompt_is_not_sent_even_if_the_member_has_a_fact_of_its_own() {
    let owner = owner();
    let reader = reader_of(&owner, &[]);
    reader.note("amount has decimals", "Money is stored in cents.", &[]);
    let agent = briefed(&reader);
    let searches = searches_seen(&owner.node);
    agent.prompt("Now make the invoice export retry");
    assert_eq!(searches_seen(&owner.node), searches);
}
