//! The scene in which a scripted writer turns grades at one site into a rule, and an agent at another site follows it.

use serde_json::{Value, json};

use super::{
    DemoError, Step,
    clerk::{Clerk, RULE},
    invoices::{CAPITAL, Invoice},
    model_server::{ModelServer, reply},
    sites::Sites,
    until,
};

const GRADED: [Invoice; 3] = [
    Invoice { supplier: "Alder", amount: 940, expected: CAPITAL },
    Invoice { supplier: "Rowan", amount: 815, expected: CAPITAL },
    Invoice { supplier: "Finch", amount: 870, expected: CAPITAL },
];
/// Its supplier has had no large invoice, so its precedents point to another account.
const TEST: Invoice = Invoice { supplier: "Birch", amount: 910, expected: CAPITAL };

pub(super) async fn write_and_share(fleet: &mut Sites, clerk: &Clerk, say: &mut dyn FnMut(&str)) -> Step<()> {
    say("\n4. Rules: what counts cannot show, such as a limit");
    let before = clerk.test(&fleet.west, &TEST).await?;
    if before.is_right() || before.advice.is_none() {
        return Err(DemoError::new("no precedent misled west about the large invoice"));
    }
    say(&format!("\nLarge invoices begin to arrive, and at west the precedent misleads:\n\n{}", before.transcript()));

    let writer = ModelServer::start(write_rule).await?;
    fleet.north.set_writer(&writer.url).await?;
    for invoice in &GRADED {
        clerk.work(&fleet.north, invoice).await?;
    }
    say(&format!(
        "\nNorth gets {} such grades, from which its learning model works out a rule. The model is scripted again, so \
         this shows only that the rule reaches west:",
        GRADED.len()
    ));
    let west = &fleet.west;
    until("west follows the rule", || async { Ok(clerk.test(west, &TEST).await?.is_right()) }).await?;
    say(&format!("\n{}", clerk.test(west, &TEST).await?.transcript()));
    Ok(())
}

/// Stands in for the writer, and answers every call with the same rule.
fn write_rule(_request: &Value) -> Value {
    let rule = json!({
        "action": "add",
        "kind": "strategy",
        "title": "Large invoices",
        "text": RULE,
        "quote": CAPITAL,
        "when": ["invoice"],
    });
    reply(&json!({"operations": [rule]}).to_string())
}
