//! Reads the question and the answer in a row of a fine-tuning file.

use serde_json::Value;

use super::error::RowError;
use crate::{
    chat::{Role, body},
    value::{field, list},
};

/// The question, and the answer or an empty text.
///
/// A longer chat is refused: its last answer depends on the earlier turns, and its first may have been rejected.
pub(super) fn exchange(messages: &Value) -> Result<(String, String), RowError> {
    let turns = list(messages).iter().map(|message| (Role::of(message), body(message)));
    let turns: Vec<_> = turns.filter(|(role, _)| *role != Some(Role::System)).collect();
    match &turns[..] {
        [(Some(Role::User), question)] => Ok((words(question)?, String::new())),
        [(Some(Role::User), question), (Some(Role::Assistant), answer)] => {
            if answer["weight"].as_f64().is_some_and(|weight| weight <= 0.0) {
                return Err(RowError::ZeroWeight);
            }
            Ok((words(question)?, words(answer)?))
        }
        _ => Err(RowError::NotOneExchange),
    }
}

fn words(message: &Value) -> Result<String, RowError> {
    if !list(field(message, &["tool_calls", "function_call"])).is_empty() {
        return Err(RowError::NotText);
    }
    let mut texts = Vec::new();
    for part in list(field(message, &["content", "value", "parts", "text"])) {
        let is_thinking = part["thought"] == true || part["type"] == "thinking" || part["type"] == "reasoning";
        if !is_thinking {
            texts.push(part.as_str().or(part["text"].as_str()).ok_or(RowError::NotText)?);
        }
    }
    Ok(texts.join("\n"))
}
