//! The role of a chat message, by any producer's name for it.

use crate::value::string;
use serde_json::Value;

/// The author of a message. ShareGPT gives tool calls a role of their own.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    System,
    User,
    Assistant,
    Call,
    Tool,
}

impl Role {
    pub(crate) fn of(message: &Value) -> Option<Self> {
        let class = message["id"].as_array().and_then(|path| path.last()?.as_str());
        let name = class.unwrap_or_else(|| string(message, &["role", "from", "type"])).trim().to_ascii_lowercase();
        Some(match name.trim_end_matches("chunk").trim_end_matches("message") {
            "system" | "developer" => Self::System,
            "user" | "human" => Self::User,
            "assistant" | "ai" | "model" | "gpt" | "chatgpt" => Self::Assistant,
            "function_call" | "tool_call" => Self::Call,
            "tool" | "function" | "observation" | "ipython" | "function_response" | "tool_response" => Self::Tool,
            _ => return None,
        })
    }
}
