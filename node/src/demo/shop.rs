//! A made-up shop's API, and the questions that an agent answers from it.

use serde_json::{Value, json};

pub(super) const SEARCH_DOCS: &str = "search_docs";
pub(super) const FETCH: &str = "fetch";
/// Every customer has ordered these, and every ticket is about the second.
const ITEMS: [&str; 4] = ["lamp", "kettle", "tent", "toaster"];

/// A kind of question. A ticket lists its customer's orders, and the order of its item links to the answer.
pub(super) struct Topic {
    pub name: &'static str,
    /// A ticket's number and a question mark follow it.
    pub question: &'static str,
    /// The order's field with the id of the record that has the answer.
    pub link: &'static str,
    /// That record's field with the answer.
    pub field: &'static str,
    pub answer: &'static str,
}

pub(super) const REFUNDS: Topic = Topic {
    name: "refunds",
    question: "How much was refunded for ticket",
    link: "refund",
    field: "amount",
    answer: "12.50",
};
pub(super) const DELIVERIES: Topic = Topic {
    name: "deliveries",
    question: "On which day came the parcel of ticket",
    link: "parcel",
    field: "day",
    answer: "Monday",
};
pub(super) const TOPICS: [&Topic; 2] = [&REFUNDS, &DELIVERIES];

pub(super) fn call_tool(name: &str, argument: &str) -> String {
    let result = match name {
        SEARCH_DOCS => Some(docs()),
        FETCH => record(argument),
        _ => None,
    };
    result.map_or_else(|| "Error: not found".into(), |value| value.to_string())
}

fn docs() -> Value {
    json!({
        "tickets/ID": ["item", "orders"],
        "orders/ID": ["item", "refund", "parcel"],
        "refunds/ID": ["amount"],
        "parcels/ID": ["day"],
    })
}

fn record(path: &str) -> Option<Value> {
    let (collection, id) = path.split_once('/')?;
    let id: usize = id.parse().ok()?;
    match collection {
        "tickets" => {
            let orders = Vec::from_iter((0..ITEMS.len()).map(|index| 10 * id + index));
            Some(json!({"item": ITEMS[1], "orders": orders}))
        }
        "orders" => Some(json!({"item": ITEMS.get(id % 10)?, "refund": id, "parcel": id})),
        "refunds" => Some(json!({"amount": REFUNDS.answer})),
        "parcels" => Some(json!({"day": DELIVERIES.answer})),
        _ => None,
    }
}
