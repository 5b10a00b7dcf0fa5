//! The scripted model of the mistakes' scene. It plays the agent's model and the writer, and reads only its prompt.

use serde_json::{Value, json};

use super::{
    model_server::{call, reply, tool_results},
    returns_agent::{GET_ORDER, REFUND, RESTOCKING_FEE},
};

/// The only check that the agent's model can read.
pub(super) const CHECK: &str =
    "Before `refund`, read the order's `condition`. If it is damaged, never take off the restocking fee.";

/// `None` for a request of another scene.
pub(super) fn respond(request: &Value, prompt: &str) -> Option<Value> {
    if !request.to_string().contains(GET_ORDER) {
        None
    } else if request.get("tools").is_some() {
        next_turn(request, prompt)
    } else {
        write_check(prompt)
    }
}

/// Takes off the fee, as its system prompt says, unless it has the check.
fn next_turn(request: &Value, prompt: &str) -> Option<Value> {
    match tool_results(request)[..] {
        [] => {
            let (_, rest) = prompt.rsplit_once("Order ")?;
            Some(call(GET_ORDER, &json!({"order": rest.split_once(':')?.0})))
        }
        [order] => {
            let order: Value = serde_json::from_str(order).ok()?;
            let is_exempt = prompt.contains(CHECK) && order["condition"] == "damaged";
            let fee = if is_exempt { 0 } else { RESTOCKING_FEE };
            Some(call(REFUND, &json!({"amount": (order["price"].as_u64()? - fee).to_string()})))
        }
        _ => Some(reply("Your refund is on its way.")),
    }
}

/// Names the mistake of the run that has feedback, and fixes it with a check.
fn write_check(prompt: &str) -> Option<Value> {
    let (_, listed) = prompt.split_once("These runs have new feedback: ")?;
    let run: u32 = listed.split(|c: char| !c.is_ascii_digit()).next()?.parse().ok()?;
    let finding = json!({
        "runs": [run],
        "cause": "The order said that the item was damaged, and the agent took off the fee all the same.",
        "mistake": "Charges the restocking fee for a damaged item",
        "fixed_by": ["O1"],
        "line": CHECK,
    });
    let check = json!({
        "action": "add",
        "kind": "check",
        "place": "agent",
        "title": "Refunds",
        "text": CHECK,
        "quote": "damaged",
        "runs": [run],
    });
    Some(reply(&json!({"findings": [finding], "operations": [check]}).to_string()))
}
