//! Tool calls and results that are written into a message's text.

use super::tool_call::ToolCall;
use crate::value::unwrapped;
use serde_json::{Map, Value, json};

/// Splits an assistant's text into a thought and a list of calls, if it has calls.
///
/// A JSON list of calls is always recognised. With `markup`, so are `<tool_call>{json}</tool_call>` and
/// `<function=name><parameter=key>value</parameter></function>`.
pub(crate) fn calls(text: &str, markup: bool) -> Option<(&str, Value)> {
    if text.starts_with("[{") {
        let calls: Vec<Value> = serde_json::from_str(text).ok()?;
        return calls.iter().all(|call| ToolCall::parse(call).is_some()).then(|| ("", calls.into()));
    }
    if !markup {
        return None;
    }
    let start = ["<tool_call>", "<function="].iter().filter_map(|tag| text.find(tag)).min()?;
    let mut calls: Vec<Value> = between(text, "<function=", "</function>").filter_map(function).collect();
    if calls.is_empty() {
        calls.extend(between(text, "<tool_call>", "</tool_call>").map(|call| unwrapped(&call.into())));
    }
    (!calls.is_empty()).then(|| (&text[..start], calls.into()))
}

fn function(element: &str) -> Option<Value> {
    let (name, body) = element.split_once('>')?;
    let parameters = between(body, "<parameter=", "</parameter>").filter_map(|parameter| parameter.split_once('>'));
    let arguments: Map<_, _> = parameters.map(|(key, value)| (key.into(), value.trim_matches('\n').into())).collect();
    Some(json!({"name": name, "arguments": arguments}))
}

/// The `<tool_response>` elements of a text, or else the whole text.
pub(crate) fn results(text: &str) -> Vec<Value> {
    let elements = between(text, "<tool_response>", "</tool_response>");
    let results: Vec<Value> = elements.map(|result| unwrapped(&result.trim().into())).collect();
    if results.is_empty() { vec![text.trim_start_matches("OBSERVATION:").trim().into()] } else { results }
}

fn between<'a>(text: &'a str, open: &'a str, close: &'a str) -> impl Iterator<Item = &'a str> {
    text.split(open).skip(1).filter_map(move |rest| Some(rest.split_once(close)?.0))
}
