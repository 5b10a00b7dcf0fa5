//! An agent that refunds returned items, and the reviewer who knows the shop's policy.

use serde_json::json;

use super::{
    DemoError, Step,
    chat::{ChatClient, only_argument, parsed_call, tool},
};

pub(super) const GET_ORDER: &str = "get_order";
pub(super) const REFUND: &str = "refund";
pub(super) const RESTOCKING_FEE: u64 = 15;
pub(super) const CORRECTION: &str = "A damaged item has no restocking fee.";

/// A damaged item that a customer has sent back.
pub(super) struct Return {
    pub order: u32,
    pub item: &'static str,
    pub price: u64,
}

/// One finished run.
pub(super) struct Refund<'a> {
    item: &'a Return,
    amount: String,
}

impl Return {
    fn task(&self) -> String {
        format!("Order {}: I am sending the {} back.", self.order, self.item)
    }

    fn run_name(&self) -> String {
        format!("return-{}", self.order)
    }
}

impl Refund<'_> {
    pub(super) fn is_right(&self) -> bool {
        self.amount == self.item.price.to_string()
    }

    /// The task and the calls, for the narration.
    pub(super) fn transcript(&self) -> String {
        let Return { order, price, .. } = self.item;
        let verdict = if self.is_right() { "right" } else { "wrong" };
        let task = self.item.task();
        format!(
            "   task: {task}\n   turn 1: {GET_ORDER}({order}): price {price}, damaged\n   turn 2: {REFUND}({}) ({verdict})",
            self.amount
        )
    }
}

pub(super) struct ReturnsAgent {
    gateway: ChatClient,
}

impl ReturnsAgent {
    pub(super) fn new(gateway_url: &str) -> Step<Self> {
        Ok(Self { gateway: ChatClient::new(gateway_url)? })
    }

    pub(super) async fn handle<'a>(&self, item: &'a Return) -> Step<Refund<'a>> {
        let system_prompt = format!("You handle a shop's returns. The restocking fee is {RESTOCKING_FEE}.");
        let mut messages =
            vec![json!({"role": "system", "content": system_prompt}), json!({"role": "user", "content": item.task()})];
        let tools = [tool(GET_ORDER, "Reads an order.", "order"), tool(REFUND, "Pays the customer back.", "amount")];
        let mut amount = None;
        loop {
            let reply = self.gateway.ask(&messages, &tools, Some(&item.run_name())).await?;
            let Some(call) = reply["tool_calls"].get(0) else {
                let amount = amount.ok_or_else(|| DemoError::new("the agent refunded nothing"))?;
                return Ok(Refund { item, amount });
            };
            let (name, arguments) = parsed_call(call);
            let result = if name == REFUND {
                amount = Some(only_argument(&arguments).to_owned());
                json!({"refunded": true})
            } else {
                json!({"item": item.item, "price": item.price, "condition": "damaged"})
            };
            let result = json!({"role": "tool", "tool_call_id": call["id"], "content": result.to_string()});
            messages.extend([reply, result]);
        }
    }

    /// Ends the run with a reviewer's word.
    pub(super) async fn review(&self, refund: &Refund<'_>) -> Step<()> {
        let grade = if refund.is_right() {
            json!({"outcome": "success"})
        } else {
            json!({"outcome": "failure", "correction": CORRECTION})
        };
        self.gateway.post("folklore/end", &grade, Some(&refund.item.run_name())).await.map(drop)
    }
}
