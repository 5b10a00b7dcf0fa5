//! Finds what the assistant said to the user. Its reasoning is not read.

use serde_json::Value;

use super::transcript::{elements, records};

/// The fields in which clients report the assistant's words at the end of a turn.
const PAYLOAD_FIELDS: [&str; 2] = ["last_assistant_message", "prompt_response"];

pub(super) fn in_payload(json: &Value) -> Option<String> {
    PAYLOAD_FIELDS.iter().find_map(|field| json[field].as_str()).map(String::from)
}

/// The main agent's messages in the lines of a transcript.
pub(super) fn in_transcript(lines: &str) -> Vec<String> {
    let mut words = Vec::new();
    for line in records(lines, "\"assistant").filter(|line| line["isSidechain"] != true && line["agentId"].is_null()) {
        let content = if line["type"] == "assistant" || line["role"] == "assistant" {
            // Claude Code and Cursor.
            &line["message"]["content"]
        } else if line["payload"]["role"] == "assistant" {
            // Codex.
            &line["payload"]["content"]
        } else if line["type"] == "assistant.message" {
            // Copilot CLI.
            &line["data"]["content"]
        } else {
            continue;
        };
        let parts = elements(content).iter().filter_map(|part| part["text"].as_str());
        words.extend(content.as_str().into_iter().chain(parts).map(String::from));
    }
    words
}
