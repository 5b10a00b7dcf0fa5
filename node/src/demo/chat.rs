//! What the demo's agents need to call a model or a gateway.

use serde_json::{Value, json};

use super::{DemoError, Step};

pub(super) struct ChatClient {
    http: reqwest::Client,
    base_url: String,
}

impl ChatClient {
    /// `base_url` has no `/v1`.
    pub(super) fn new(base_url: &str) -> Step<Self> {
        let http = reqwest::Client::builder().no_proxy().tls_certs_only([]).build().map_err(failure)?;
        Ok(Self { http, base_url: base_url.to_owned() })
    }

    /// Returns the assistant's message.
    pub(super) async fn ask(&self, messages: &[Value], tools: &[Value], run: Option<&str>) -> Step<Value> {
        let request = json!({"model": "scripted", "messages": messages, "tools": tools});
        Ok(self.post("v1/chat/completions", &request, run).await?["choices"][0]["message"].take())
    }

    /// `run` is the name that a gateway gives the request's run.
    pub(super) async fn post(&self, path: &str, body: &Value, run: Option<&str>) -> Step<Value> {
        let mut request = self.http.post(format!("{}/{path}", self.base_url)).json(body);
        if let Some(run) = run {
            request = request.header("Folklore-Run", run);
        }
        let response = request.send().await.and_then(reqwest::Response::error_for_status).map_err(failure)?;
        response.json().await.map_err(failure)
    }
}

/// The definition of a tool with one parameter.
pub(super) fn tool(name: &str, description: &str, parameter: &str) -> Value {
    let parameters = json!({"type": "object", "properties": {parameter: {"type": "string"}}});
    json!({"type": "function", "function": {"name": name, "description": description, "parameters": parameters}})
}

/// The tool and the arguments of a model's call.
pub(super) fn parsed_call(call: &Value) -> (&str, Value) {
    let name = call["function"]["name"].as_str().unwrap_or_default();
    let arguments = call["function"]["arguments"].as_str().unwrap_or_default();
    (name, serde_json::from_str(arguments).unwrap_or_default())
}

pub(super) fn only_argument(arguments: &Value) -> &str {
    let first = arguments.as_object().and_then(|fields| fields.values().next());
    first.and_then(Value::as_str).unwrap_or_default()
}

fn failure(error: reqwest::Error) -> DemoError {
    DemoError::new(format!("the agent's request has failed: {}", error.without_url()))
}
