//! A stand-in for a model server, whose replies come from a script.

use std::{io, net::Ipv4Addr};

use axum::{Json, Router, routing::post};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

use super::{DemoError, Step};

/// Takes a request of Chat Completions, and returns the assistant's message.
pub(super) type Script = fn(&Value) -> Value;

/// Serves on loopback until it is dropped.
pub(super) struct ModelServer {
    pub url: String,
    _task: AbortOnDropHandle<io::Result<()>>,
}

impl ModelServer {
    pub(super) async fn start(script: Script) -> Step<Self> {
        Self::try_start(script).await.map_err(|error| DemoError::new(format!("no port is free: {error}")))
    }

    async fn try_start(script: Script) -> io::Result<Self> {
        let complete = move |Json(request): Json<Value>| async move {
            let message = script(&request);
            let finish_reason = if message.get("tool_calls").is_some() { "tool_calls" } else { "stop" };
            Json(json!({"choices": [{"index": 0, "message": message, "finish_reason": finish_reason}]}))
        };
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let url = format!("http://{}", listener.local_addr()?);
        let server = axum::serve(listener, Router::new().route("/v1/chat/completions", post(complete)));
        Ok(Self { url, _task: AbortOnDropHandle::new(tokio::spawn(server.into_future())) })
    }
}

/// An assistant's message without tool calls.
pub(super) fn reply(text: &str) -> Value {
    json!({"role": "assistant", "content": text})
}

/// The text of all messages of a request.
pub(super) fn prompt_of(request: &Value) -> String {
    let messages = request["messages"].as_array().into_iter().flatten();
    Vec::from_iter(messages.filter_map(|message| message["content"].as_str())).join("\n")
}

pub(super) fn tool_results(request: &Value) -> Vec<&str> {
    let messages = request["messages"].as_array().into_iter().flatten();
    messages.filter(|message| message["role"] == "tool").filter_map(|it| it["content"].as_str()).collect()
}

/// An assistant's message with one tool call.
pub(super) fn call(tool: &str, arguments: &Value) -> Value {
    let arguments = arguments.to_string();
    let id = format!("call_{}", &blake3::hash(arguments.as_bytes()).to_hex()[..16]);
    let call = json!({"id": id, "type": "function", "function": {"name": tool, "arguments": arguments}});
    json!({"role": "assistant", "content": null, "tool_calls": [call]})
}
