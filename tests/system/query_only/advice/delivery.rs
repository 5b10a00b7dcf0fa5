//! Lessons for a team, a path or a tool reach a query-only member's agents as they reach a holder's.

use folklore_tests::{PATIENCE, node::text, until};
use serde_json::json;

use super::{owner, reader_of};
use crate::history::member::PROJECT;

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
