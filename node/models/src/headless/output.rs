//! Reads the answer, the usage or the error from what a client printed.

use std::process::Output;

use folklore_formats::usage::UsageByModel;
use serde_json::{Deserializer, Value};

use super::{Client, ClientError, Completion};
use crate::call::excerpt;

pub(super) fn read(client: Client, output: &Output) -> Result<Completion, ClientError> {
    let [stdout, stderr] = [&output.stdout, &output.stderr].map(|bytes| String::from_utf8_lossy(bytes));
    let events = events(&stdout);
    let answer = events.iter().rev().find_map(|event| match client {
        Client::ClaudeCode => event["result"].as_str(),
        Client::Codex => event["item"]["text"].as_str().filter(|_| event["item"]["type"] == "agent_message"),
        Client::GeminiCli => event["response"].as_str(),
    });
    let reported = events.iter().rev().find_map(error);
    if reported.is_some() || !output.status.success() {
        let last_line = |text: &str| text.lines().rfind(|line| !line.trim().is_empty()).map(str::to_owned);
        let message = reported
            .or_else(|| self::events(&stderr).iter().rev().find_map(error))
            .or_else(|| last_line(&stderr).or_else(|| last_line(&stdout)))
            .unwrap_or_else(|| output.status.to_string());
        return Err(ClientError::Failed { client, message: excerpt(message.as_bytes()) });
    }
    // A wrapper script may print the bare answer.
    let is_bare = !events.iter().any(|event| event.get("type").or(event.get("session_id")).is_some());
    match answer.or(is_bare.then_some(&*stdout)).filter(|text| !text.trim().is_empty()) {
        Some(text) => Ok(Completion { text: text.to_owned(), usage: events.iter().rev().find_map(usage) }),
        None => Err(ClientError::BadOutput(client, "no answer")),
    }
}

/// The JSON values from the first line that starts one. Warnings may precede them, and verbose modes print an array.
fn events(text: &str) -> Vec<Value> {
    let is_json = |line: &str| line.starts_with('{') || line.starts_with("[{");
    let start: usize = text.split_inclusive('\n').take_while(|line| !is_json(line)).map(str::len).sum();
    let values = Deserializer::from_str(&text[start..]).into_iter::<Value>().map_while(Result::ok);
    values.flat_map(|value| if let Value::Array(items) = value { items } else { vec![value] }).collect()
}

fn error(event: &Value) -> Option<String> {
    let flagged = || (event["is_error"] == true).then(|| event["result"].as_str().or(event["subtype"].as_str()))?;
    event["error"]["message"].as_str().or_else(flagged).map(str::to_owned)
}

/// Claude Code and Gemini CLI list each model that they have called. Codex has only a sum.
fn usage(event: &Value) -> Option<UsageByModel> {
    UsageByModel::of_models(&event["modelUsage"], |model| model)
        .map(|usage| usage.or_tier_of(&event["usage"]))
        .or_else(|| UsageByModel::of_models(&event["stats"]["models"], |model| &model["tokens"]))
        .or_else(|| UsageByModel::of_response(event))
}
