//! A holder keeps from a query-only member what the member could not hold itself.

use folklore_tests::{Node, PATIENCE, node::text, until};
use serde_json::json;

use super::{join, recall, sync, top_id};

const TASK: &str = "Send the orchard invoices";

#[test]
fn the_successor_of_an_erased_lesson_leaves_the_cache_until_it_is_endorsed() {
    let (holder, member) = (Node::started("holder"), Node::started("member"));
    let old = holder.teach(&json!({"kind": "strategy", "title": TASK, "task": TASK, "content": "Wait for 10 days."}));
    let new = text(&holder.json(["edit", &old, "Wait for 14 days.", "--title", TASK])["id"]);
    join(&member, &holder.ticket(), &[]);
    let await_top = |expected: Option<&str>| {
        until("the member's answer", PATIENCE, || {
            sync(&member);
            (top_id(&recall(&member, TASK)).as_deref() == expected).then_some(())
        });
    };
    await_top(Some(&new));
    holder.json(["forget", &old, "--everywhere"]);
    await_top(None);
    holder.json(["endorse", &new]);
    await_top(Some(&new));
}
