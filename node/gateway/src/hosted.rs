//! Reads what a provider does by itself within a response: its own tools, the model's programs, and compaction.

use std::collections::{HashMap, HashSet};

use folklore_events::hash;
use folklore_formats::turns::{self, Reply, ToolResult, Turn};
use serde_json::{Value, json};

use super::{
    compaction,
    history::{Mark, Outline},
};

/// The calls that a client never answers. Any other call is hosted if its result is in the same response.
const HOSTED_CALLS: [&str; 7] = [
    "server_tool_use",
    "mcp_tool_use",
    "mcp_call",
    "file_search_call",
    "web_search_call",
    "code_interpreter_call",
    "image_generation_call",
];

/// The output items of a response, or the blocks of its message.
#[derive(Default)]
pub(crate) struct Output(pub Vec<Value>);

impl Output {
    pub fn has_program_calls(&self) -> bool {
        self.0.iter().any(|item| program_call_id(item).is_some())
    }

    pub fn compaction(&self) -> Option<Mark> {
        self.0.iter().rev().find_map(compaction::mark_of)
    }

    /// `reply` without the provider's calls, unless it has nothing else, as when it is a generated image.
    pub fn for_client(&self, reply: &Reply) -> Reply {
        let hosted: HashSet<&str> = self.hosted().map(call_id).collect();
        let mut rest = reply.clone();
        rest.calls.retain(|(id, _)| !hosted.contains(id.as_str()));
        if rest.calls.is_empty() && rest.text.is_empty() { reply.clone() } else { rest }
    }

    /// The provider's finished calls in `reply`.
    pub fn steps(&self, reply: &Reply) -> Vec<ToolResult> {
        // Anthropic's calls have their results in separate blocks, and most of OpenAI's hold their own.
        let results: Vec<Value> = self.hosted().filter(|item| !kind(item).ends_with("tool_use")).map(result).collect();
        let step = |turn| match turn {
            Turn::Result(step, _) if !step.action.is_empty() => Some(step),
            _ => None,
        };
        turns::read(&results, Some(reply.clone())).into_iter().filter_map(step).collect()
    }

    /// The event id of each step of a response to the turns `before`.
    ///
    /// A result that is an item of its own comes again as a turn of the next request. It gets that turn's id, so that
    /// the daemon records it once.
    pub fn event_ids(&self, steps: &[ToolResult], before: &[Mark]) -> Vec<String> {
        let turns = turns::read(&self.0, None);
        let outline = Outline::new(before.to_vec(), &turns, false);
        let mut repeated = HashMap::new();
        for (turn, chain) in turns.iter().zip(&outline.chains[before.len()..]) {
            if let Turn::Result(result, _) = turn {
                repeated.insert(result.call_id.as_str(), *chain);
            }
        }
        let chain = outline.chain().to_string();
        let mark = |id: &str| repeated.get(id).copied().unwrap_or_else(|| hash("hosted", [chain.as_str(), id]));
        steps.iter().map(|step| format!("{:016x}", mark(&step.call_id))).collect()
    }

    /// The provider's calls and results.
    fn hosted(&self) -> impl Iterator<Item = &Value> {
        self.0.iter().filter(|item| {
            let is_result = kind(item).ends_with("_call_output") || kind(item).ends_with("_tool_result");
            is_result || HOSTED_CALLS.contains(&kind(item)) || item["execution"] == "server"
        })
    }
}

/// The id in a call or its result, if the model's program has made the call, and so reads the result.
pub(crate) fn program_call_id(item: &Value) -> Option<&str> {
    (item["caller"]["type"].as_str()? != "direct").then(|| call_id(item))
}

fn kind(item: &Value) -> &str {
    item["type"].as_str().unwrap_or_default()
}

fn call_id(item: &Value) -> &str {
    ["call_id", "tool_use_id", "id"].iter().find_map(|name| item[name].as_str()).unwrap_or_default()
}

/// A hosted call's result, in the form in which a client would send it.
fn result(item: &Value) -> Value {
    let error = &item["error"];
    let content = &item["content"];
    let outputs = [&error["message"], &error["content"], error, &item["output"], &item["outputs"], content];
    let output = match content.get("return_code") {
        Some(code) => json!({"stdout": content["stdout"], "stderr": content["stderr"], "exit_code": code}),
        None => outputs.into_iter().find(|output| !output.is_null()).cloned().unwrap_or_default(),
    };
    let is_error =
        !error.is_null() || item["is_error"] == true || item["status"] == "failed" || kind(content).ends_with("_error");
    json!({"type": "tool_result", "call_id": call_id(item), "content": output, "is_error": is_error})
}
