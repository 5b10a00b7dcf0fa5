//! Trigger phrases bring up a holder's lessons.

use folklore_tests::{Node, PATIENCE, node::text, until};
use serde_json::json;

use super::{join, searches_seen, sync};
use crate::hooks::triggers::in_shop;

const SHOP: &str = "example.com/acme/shop";

fn teach(holder: &Node, project: &str, phrase: &str, content: &str) -> String {
    let request = json!({"bank": holder.default_bank(), "project": project, "when": [phrase], "content": content});
    text(&holder.http().post("teach", &request).1["id"])
}

#[test]
fn a_phrase_is_found_in_any_line_of_a_failure_and_in_a_later_prompt() {
    let [holder, laptop] = ["holder", "laptop"].map(Node::started);
    let bank = holder.default_bank();
    join(&laptop, &holder.ticket(), &[]);
    sync(&laptop);
    let agent = in_shop(&laptop).bank(&bank);
    agent.prompt("Rename a button");
    teach(&holder, SHOP, "E_TILL_OPEN", "Count the float beforehand.");
    teach(&holder, "example.com/acme/blog", "E_TILL_OPEN", "Ask the editor.");
    teach(&holder, SHOP, "gift vouchers", "Finance numbers them by hand.");

    let output = "Error: closing aborted\n  code: E_TILL_OPEN";
    let prompt = "Now add gift vouchers to the basket page";
    assert_eq!(agent.prompt(prompt).context(), "", "a hook sends later prompts only after an opt-in");
    teach(&holder, SHOP, "drawer jammed", "Fetch the spare key.");
    let jam = || agent.tool("sh open.sh", 1, "Error: opening aborted\n  hint: drawer jammed");
    assert!(!jam().context().contains("spare key"));

    let request = json!({"bank": bank, "project": SHOP, "query": output, "error": true});
    let given = until("the lesson for the failure", PATIENCE, || {
        Some(laptop.http().post("context", &request).1.to_string()).filter(|it| it.contains("Count the float"))
    });
    assert!(!given.contains("editor"), "{given}");
    join(&laptop, &holder.ticket(), &["--hook-queries"]);
    until("the lesson for the hook", PATIENCE, || jam().context().contains("spare key").then_some(()));
    until("the lesson for the prompt", PATIENCE, || agent.prompt(prompt).context().contains("Finance").then_some(()));
}

#[test]
fn a_command_is_matched_against_the_cache_and_never_sent() {
    let [holder, laptop] = ["holder", "laptop"].map(Node::started);
    let bank = holder.default_bank();
    join(&laptop, &holder.ticket(), &[]);
    sync(&laptop);
    let [first, second] = [(); 2].map(|()| in_shop(&laptop).bank(&bank));
    let id = teach(&holder, SHOP, "tillctl close", "Count the float beforehand.");
    until("a briefing from the holder", PATIENCE, || {
        in_shop(&laptop).bank(&bank).prompt("Rename a button");
        laptop.run(["show", &id]).stdout.contains("Count the float").then_some(())
    });
    let searches = searches_seen(&holder);
    first.tool("tillctl close", 0, "done").gives("Count the float");
    assert_eq!(searches_seen(&holder), searches);

    holder.json(["withdraw", &id, "--reason", "The till counts it now."]);
    sync(&laptop);
    assert_eq!(second.tool("tillctl close", 0, "done").context(), "");
}
