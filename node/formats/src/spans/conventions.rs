//! Where each family of instrumentations keeps messages and tool calls.
//!
//! | convention | a model's messages | a tool's span |
//! | --- | --- | --- |
//! | OpenTelemetry GenAI | `gen_ai.input.messages`, in the span or in an event | `gen_ai.tool.call.*` |
//! | its older forms | `gen_ai.prompt.0.content`, or an event for each message | `gen_ai.tool.args` |
//! | OpenInference | `llm.input_messages.0.message.content` | `input.value`, `output.value` |
//! | OpenLLMetry | as GenAI, or its older forms | also `traceloop.entity.*`, with envelopes |
//! | Vercel AI SDK | `ai.prompt.messages`, `ai.response.*` | `ai.toolCall.*` |

use folklore_fixes::step::{StepStatus, exited_observation};
use serde_json::Value;

use super::{
    flattened,
    messages::{Messages, result_text},
    span::Span,
    turn::{Call, Turn},
};
use crate::{
    chat::{Role, body},
    value::{field, list, string, text_of, unwrapped},
};

const TOOL_NAMES: [&str; 4] = ["gen_ai.tool.name", "tool.name", "ai.toolCall.name", "traceloop.entity.name"];
const TOOL_CALL_IDS: [&str; 3] = ["gen_ai.tool.call.id", "tool.id", "ai.toolCall.id"];
const TOOL_ARGUMENTS: [&str; 7] = [
    "gen_ai.tool.call.arguments",
    "gen_ai.tool.args",
    "gen_ai.tool.arguments",
    "tool_arguments",
    "ai.toolCall.args",
    "traceloop.entity.input",
    "input.value",
];
const TOOL_RESULTS: [&str; 8] = [
    "gen_ai.tool.call.result",
    "gen_ai.tool.result",
    "gen_ai.tool.output",
    "gen_ai.output",
    "tool_response",
    "ai.toolCall.result",
    "traceloop.entity.output",
    "output.value",
];

/// The turns of a span in their order, each with the time by which it had happened.
pub(super) fn turns(span: &Span) -> Vec<(u64, Turn)> {
    let operation = span.text(&["gen_ai.operation.name"]);
    let kind = span.text(&["openinference.span.kind", "traceloop.span.kind", "ai.operationId"]);
    let is_tool = operation == "execute_tool"
        || (operation.is_empty() && span.attributes.contains_key("gen_ai.tool.name"))
        || ["TOOL", "tool", "ai.toolCall"].contains(&kind.as_str());
    if is_tool {
        return vec![(span.start, Turn::Execution(execution(span)))];
    }
    // An agent's answer follows the spans within it. A model's calls may be run while it is still streaming.
    let answered = if operation.starts_with("invoke_") { span.end.max(span.start) } else { span.start };
    let mut turns: Vec<_> = input(span, &kind).into_iter().map(|turn| (span.start, turn)).collect();
    for mut turn in output(span, &kind) {
        if let Turn::Call(call) = &mut turn {
            call.is_output = true;
        }
        turns.push((answered, turn));
    }
    turns
}

fn input(span: &Span, kind: &str) -> Vec<Turn> {
    let mut messages = Messages::default();
    if let Some(all) = span.get(&["gen_ai.input.messages", "ai.prompt.messages"]) {
        if let Some(instructions) = span.get(&["gen_ai.system_instructions"]) {
            messages.add_system(&unwrapped(instructions));
        }
        messages.add_all(&unwrapped(all), None);
    } else if let Some(all) = numbered(span, kind, "gen_ai.prompt.", "llm.input_messages.") {
        messages.add_all(&all, None);
    } else {
        for (name, fields) in &span.events {
            let role = match name.as_str() {
                "gen_ai.user.message" => Role::User,
                "gen_ai.assistant.message" => Role::Assistant,
                "gen_ai.tool.message" => Role::Tool,
                _ => continue,
            };
            messages.add(&with_parts(Value::Object(fields.clone())), role);
        }
    }
    messages.into_prompt()
}

fn output(span: &Span, kind: &str) -> Vec<Turn> {
    let mut messages = Messages::default();
    if let Some(all) = span.get(&["gen_ai.output.messages"]) {
        messages.add_all(&unwrapped(all), Some(Role::Assistant));
    } else if let Some(all) = numbered(span, kind, "gen_ai.completion.", "llm.output_messages.") {
        messages.add_all(&all, Some(Role::Assistant));
    } else if let Some(answer) = span.get(&["gen_ai.output"]) {
        any_agent_answer(&unwrapped(answer), &mut messages);
    } else if kind.ends_with(".doGenerate") || kind.ends_with(".doStream") {
        messages.add_part(&span.text(&["ai.response.text"]).into(), Role::Assistant);
        messages.add_calls(&span.get(&["ai.response.toolCalls"]).map(unwrapped).unwrap_or_default());
    } else {
        for (_, fields) in span.events.iter().filter(|(name, _)| name == "gen_ai.choice") {
            let message = fields.get("message").map(unwrapped).filter(Value::is_object);
            let mut message = message.unwrap_or_else(|| Value::Object(fields.clone()));
            if let Some(calls) = fields.get("tool_calls").filter(|calls| !calls.is_null()) {
                message["tool_calls"] = calls.clone();
            }
            messages.add(&with_parts(message), Role::Assistant);
        }
    }
    messages.into_turns()
}

/// Messages that are spread over attributes. OpenInference's spans of chains have only fragments of theirs.
fn numbered(span: &Span, kind: &str, gen_ai_prefix: &str, openinference_prefix: &str) -> Option<Value> {
    let prefix = if kind == "LLM" { openinference_prefix } else { gen_ai_prefix };
    let Value::Array(messages) = flattened::list(&span.attributes, prefix)? else { return None };
    Some(messages.into_iter().map(with_parts).collect())
}

/// Decodes a message's content if that is a list of typed parts, written as JSON.
fn with_parts(mut message: Value) -> Value {
    if let Some(content) = message.get_mut("content").filter(|content| content.is_string())
        && let Value::Array(parts) = unwrapped(content)
        && !parts.is_empty()
        && parts.iter().all(is_typed_part)
    {
        *content = parts.into();
    }
    message
}

fn is_typed_part(part: &Value) -> bool {
    ["text", "thinking", "image", "image_url", "tool_use", "tool_result"].contains(&string(part, &["type"]))
}

/// any-agent's answer is a text, or a list of calls in a shape of its own.
fn any_agent_answer(answer: &Value, messages: &mut Messages) {
    let calls = list(answer);
    if calls.iter().all(|call| call["tool.name"].is_string()) {
        for call in calls {
            messages.add_call("", string(call, &["tool.name"]), &call["tool.args"]);
        }
    } else {
        messages.add_part(&text_of(answer).into(), Role::Assistant);
    }
}

fn execution(span: &Span) -> Call {
    let tool = match span.text(&TOOL_NAMES) {
        tool if tool.is_empty() => span.name.trim_start_matches("execute_tool").trim().to_owned(),
        tool => tool,
    };
    let input = span.get(&TOOL_ARGUMENTS).map(unwrapped);
    let output = span.get(&TOOL_RESULTS).map(unwrapped);
    let (arguments, id_in_input) = without_input_envelope(input.as_ref().unwrap_or(&Value::Null));
    let (message, content) = without_output_envelope(output.as_ref().unwrap_or(&Value::Null));
    let id = span.text(&TOOL_CALL_IDS);
    let id = [id.as_str(), id_in_input, string(message, &["tool_call_id"])].into_iter().find(|id| !id.is_empty());
    let mut call = Call::new(id.unwrap_or_default(), &tool, arguments);
    let result = result_text(message, content);
    if span.error.is_some() {
        call.observation = Some(failure(span, result));
    } else if input.is_some() || output.is_some() {
        call.observation = Some(result);
    }
    call
}

/// The arguments and the call's id. OpenLLMetry records all that LangChain passes to its callback.
fn without_input_envelope(input: &Value) -> (&Value, &str) {
    if input["input_str"].is_string() && input["kwargs"].is_object() {
        (field(input, &["inputs", "input_str"]), string(&input["kwargs"], &["tool_call_id"]))
    } else {
        (input, "")
    }
}

/// LangChain's `ToolMessage`, if the output is one, and the result itself.
fn without_output_envelope(output: &Value) -> (&Value, &Value) {
    let is_wrapped = output["kwargs"].is_object() && output.get("output").is_some();
    let output = if is_wrapped { &output["output"] } else { output };
    let message = body(output);
    if message["tool_call_id"].is_string() { (message, &message["content"]) } else { (&Value::Null, output) }
}

/// The observation of a tool whose span has failed.
fn failure(span: &Span, result: String) -> String {
    if StepStatus::of(&result).is_failure() {
        return result;
    }
    let messages = [span.text(&["exception.message"]), span.error.clone().unwrap_or_default()];
    let text = match messages.into_iter().find(|message| !message.is_empty()) {
        Some(message) if !result.contains(&message) => format!("Error: {message}\n{result}"),
        _ => result,
    };
    exited_observation(1, text.trim())
}
