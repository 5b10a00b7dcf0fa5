//! A reflection reports on the lessons that its conversation was given.

use folklore_tests::node::text;
use serde_json::json;

use super::{Site, conclude, label_of};
use crate::hooks::conversation::Conversation;

#[test]
fn it_reports_only_on_given_lessons_and_only_if_the_agent_has_not() {
    let site = Site::new("a");
    let agent = || Conversation::new(&site.node, "shop");
    let author = agent().remote("https://example.com/acme/shop.git");
    let teach =
        |args: &[&str]| text(&author.teach(&[&["--json", "--bank", "hooks-local"], args].concat()).ok().json()["id"]);
    let kiln = teach(&["--when", "kiln is cold", "Warm the kiln before firing."]);
    let font = teach(&["--when", "font is missing", "Labels need the barcode font."]);
    let refund = teach(&["--decision", "--when", "refund window", "Refunds end after 14 days."]);
    site.model.follow(|prompt| {
        let [kiln, font, refund] = ["kiln", "barcode", "Refunds"].map(|words| label_of(prompt, words));
        json!({"operations": [], "helped": [kiln, "L99", 4], "irrelevant": [font], "wrong": [refund]}).to_string()
    });
    let reports = |id: &str| site.node.json(["show", id])["reports"].take();

    for (calls, command) in [(1, "ls"), (2, "folklore rate --helped bafkr4iaaaaaaaaa")] {
        let agent = agent();
        agent.prompt("Fire the next batch of mugs, and tell me how long the whole batch has taken.").gives("barcode");
        agent.tool(command, 0, "done");
        conclude(&agent, "The batch took an hour.");
        assert_eq!(site.reflected(calls).contains("(given)"), calls == 1);
        assert_eq!(reports(&kiln), json!({"helped": 1, "irrelevant": 0, "wrong": 0}));
        assert_eq!(reports(&font), json!({"helped": 0, "irrelevant": 1, "wrong": 0}));
        assert!(reports(&refund).is_null());
    }
}
