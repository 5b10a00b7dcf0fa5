//! An agent that answers questions about orders with three database tools. It knows only its model's base URL.

use serde_json::{Value, json};

use super::{DemoError, Step};

const SYSTEM_PROMPT: &str = "You answer questions about a shop's orders from its database.";
const MAX_TURNS: usize = 12;

/// A kind of question, and the place of its answer in the database.
pub(super) struct Topic {
    pub name: &'static str,
    pub column: &'static str,
    table: &'static str,
    /// `{}` stands for the number of an order.
    question: &'static str,
    value: &'static str,
}

pub(super) const REFUNDS: Topic = Topic {
    name: "refunds",
    column: "refunded",
    table: "ledger",
    question: "How much was refunded for order {}?",
    value: "12.50",
};
pub(super) const DELIVERIES: Topic = Topic {
    name: "deliveries",
    column: "delivered",
    table: "parcels",
    question: "When was order {} delivered?",
    value: "Monday",
};
pub(super) const TOPICS: [&Topic; 2] = [&REFUNDS, &DELIVERIES];
const TABLES: [&str; 3] = ["customers", REFUNDS.table, DELIVERIES.table];

/// One finished run.
pub(super) struct Run {
    task: String,
    /// What the model did in each turn.
    turns: Vec<String>,
}

impl Run {
    pub(super) fn turns(&self) -> usize {
        self.turns.len()
    }

    /// The task and each turn, for the narration.
    pub(super) fn transcript(&self) -> String {
        let mut lines = vec![format!("   task: {}", self.task)];
        lines.extend(self.turns.iter().zip(1..).map(|(turn, number)| format!("   turn {number}: {turn}")));
        lines.join("\n")
    }
}

pub(super) struct OrdersAgent {
    http: reqwest::Client,
    endpoint: String,
}

impl OrdersAgent {
    /// `base_url` is that of a model server or a gateway, without `/v1`.
    pub(super) fn new(base_url: &str) -> Step<Self> {
        let http = reqwest::Client::builder().no_proxy().tls_certs_only([]).build().map_err(failure)?;
        Ok(Self { http, endpoint: format!("{base_url}/v1/chat/completions") })
    }

    /// Fails unless the agent ends with the right answer.
    pub(super) async fn answer(&self, topic: &Topic, order: usize) -> Step<Run> {
        let task = topic.question.replace("{}", &order.to_string());
        let mut messages =
            vec![json!({"role": "system", "content": SYSTEM_PROMPT}), json!({"role": "user", "content": task})];
        let mut run = Run { task, turns: Vec::new() };
        while run.turns() < MAX_TURNS {
            let reply = self.ask_model(&messages).await.map_err(failure)?;
            let Some(call) = reply["tool_calls"].get(0) else {
                if reply["content"] != topic.value {
                    return Err(DemoError::new(format!("the agent answered {}", reply["content"])));
                }
                run.turns.push(format!("answers {}", topic.value));
                return Ok(run);
            };
            let name = call["function"]["name"].as_str().unwrap_or_default();
            let argument = argument_of(call);
            let result = call_tool(name, &argument);
            run.turns.push(format!("{name}({argument})"));
            let result = json!({"role": "tool", "tool_call_id": call["id"], "content": result.to_string()});
            messages.extend([reply, result]);
        }
        Err(DemoError::new(format!("the agent had no answer after {MAX_TURNS} turns")))
    }

    async fn ask_model(&self, messages: &[Value]) -> reqwest::Result<Value> {
        let request = json!({"model": "scripted", "messages": messages, "tools": tools()});
        let response = self.http.post(&self.endpoint).json(&request).send().await?.error_for_status()?;
        Ok(response.json::<Value>().await?["choices"][0]["message"].take())
    }
}

fn tools() -> Value {
    let tool = |name: &str, properties: Value| {
        let parameters = json!({"type": "object", "properties": properties});
        json!({"type": "function", "function": {"name": name, "parameters": parameters}})
    };
    json!([
        tool("list_tables", json!({})),
        tool("describe_table", json!({"table": {"type": "string"}})),
        tool("run_query", json!({"sql": {"type": "string"}})),
    ])
}

/// No tool has more than one argument.
fn argument_of(call: &Value) -> String {
    let arguments = call["function"]["arguments"].as_str().unwrap_or_default();
    let arguments: Value = serde_json::from_str(arguments).unwrap_or_default();
    let first = arguments.as_object().and_then(|fields| fields.values().next());
    first.and_then(Value::as_str).unwrap_or_default().to_owned()
}

fn call_tool(name: &str, argument: &str) -> Value {
    match name {
        "list_tables" => json!(TABLES),
        "describe_table" => match TOPICS.into_iter().find(|topic| topic.table == argument) {
            Some(topic) => json!(["order_id", topic.column]),
            None => json!(["order_id", "name"]),
        },
        _ => {
            let is_queried =
                |topic: &&Topic| argument.starts_with(&format!("select {} from {} ", topic.column, topic.table));
            json!(Vec::from_iter(TOPICS.into_iter().filter(is_queried).map(|topic| topic.value)))
        }
    }
}

fn failure(error: reqwest::Error) -> DemoError {
    DemoError::new(format!("the agent cannot call its model: {}", error.without_url()))
}
