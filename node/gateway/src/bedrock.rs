//! Amazon Bedrock: the messages of its Converse API, the frames of its streams, and signed requests.

use std::io;

use axum::http::{header, request::Parts};
use data_encoding::BASE64;
use serde_json::{Value, json};

use super::gemini;

/// A frame starts with its length, the length of its headers, and a checksum of the two.
const PRELUDE_BYTES: usize = 12;
/// It ends with another checksum. The client verifies both.
const CHECKSUM_BYTES: usize = 4;

/// Whether a request has an AWS signature, which covers its host and its body.
pub(crate) fn is_signed(head: &Parts) -> bool {
    let in_header = head.headers.get(header::AUTHORIZATION).is_some_and(|it| it.as_bytes().starts_with(b"AWS4-"));
    in_header || head.uri.query().is_some_and(|query| query.contains("X-Amz-Signature="))
}

/// Translates a message of Converse into Anthropic's form. Blocks keep their positions.
pub(crate) fn message(message: &Value) -> Value {
    let blocks: Vec<Value> = message["content"].as_array().into_iter().flatten().map(block).collect();
    json!({"role": message["role"], "content": blocks})
}

fn block(block: &Value) -> Value {
    if let Some(call) = block.get("toolUse") {
        return json!({"type": "tool_use", "id": call["toolUseId"], "name": call["name"], "input": call["input"]});
    }
    if let Some(result) = block.get("toolResult") {
        return tool_result(result);
    }
    if let Some(reasoning) = block.get("reasoningContent") {
        return json!({"type": "thinking", "signature": signature(reasoning)});
    }
    let text = block.get("text").or(block.pointer("/guardContent/text/text"));
    json!({"type": "text", "text": text})
}

fn tool_result(result: &Value) -> Value {
    let parts = result["content"].as_array().map(Vec::as_slice).unwrap_or_default();
    let text = |part: &Value| part["text"].as_str().map(String::from).or(part.get("json").map(Value::to_string));
    let mut translated = match parts {
        [only] if only["json"].is_object() => gemini::result(&only["json"]),
        _ => json!({"type": "tool_result", "content": parts.iter().filter_map(text).collect::<Vec<_>>().join("\n")}),
    };
    translated["tool_use_id"] = result["toolUseId"].clone();
    if result["status"] == "error" {
        translated["is_error"] = true.into();
    }
    translated
}

/// The signature in a `reasoningContent`, whole or streamed. Null if it has none.
pub(crate) fn signature(reasoning: &Value) -> &Value {
    let signature = reasoning.get("reasoningText").unwrap_or(reasoning).get("signature");
    signature.unwrap_or(&reasoning["redactedContent"])
}

/// Removes the complete frames from the start of an `application/vnd.amazon.eventstream`, and returns their events.
pub(crate) fn take_events(buffer: &mut Vec<u8>) -> io::Result<Vec<Value>> {
    let mut events = Vec::new();
    let mut taken = 0;
    while let Some(frame_bytes) = length_at(buffer, taken)
        && let Some(frame) = buffer[taken..].get(..frame_bytes)
    {
        events.extend(event(payload(frame).ok_or(io::ErrorKind::InvalidData)?));
        taken += frame_bytes;
    }
    buffer.drain(..taken);
    Ok(events)
}

fn length_at(bytes: &[u8], offset: usize) -> Option<usize> {
    u32::from_be_bytes(*bytes.get(offset..)?.first_chunk()?).try_into().ok()
}

fn payload(frame: &[u8]) -> Option<&[u8]> {
    let header_bytes = length_at(frame, size_of::<u32>())?;
    frame.get(PRELUDE_BYTES..frame.len().checked_sub(CHECKSUM_BYTES)?)?.get(header_bytes..)
}

/// `InvokeModel` wraps each of the model's own events in Base64.
fn event(payload: &[u8]) -> Option<Value> {
    let event: Value = serde_json::from_slice(payload).ok()?;
    match event["bytes"].as_str() {
        Some(encoded) => serde_json::from_slice(&BASE64.decode(encoded.as_bytes()).ok()?).ok(),
        None => Some(event),
    }
}
