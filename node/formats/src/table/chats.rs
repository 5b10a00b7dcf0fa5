//! Reads the question and the answer in a row of a fine-tuning file.

use serde_json::Value;

use super::{error::RowError, grid::Cell};
use crate::{
    chat::{Role, body},
    value::{field, list, unwrapped},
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

/// The messages of a cell that holds a chat, perhaps as JSON in a text or under the field `messages`.
pub(super) fn messages(cell: Cell<'_>) -> Option<Value> {
    let text = cell.text();
    let text = text.trim_start();
    let may_have_role = ["role", "from", "type", "kwargs"].iter().any(|field| text.contains(field));
    if !text.starts_with(['[', '{', '"']) || !may_have_role {
        return None;
    }
    let mut value = unwrapped(&Value::from(text));
    if value.as_object().is_some_and(|fields| fields.len() == 1) && value["messages"].is_array() {
        value = value["messages"].take();
    }
    list(&value).iter().any(|message| Role::of(message).is_some()).then_some(value)
}

pub(super) fn system_prompt(messages: &Value) -> Option<String> {
    let prompts = list(messages).iter().filter(|message| Role::of(message) == Some(Role::System));
    let prompts: Vec<String> = prompts.filter_map(|message| words(body(message)).ok()).collect();
    if prompts.is_empty() { None } else { Some(prompts.join("\n\n")) }
}

pub(super) fn has_answer(messages: &Value) -> bool {
    list(messages).iter().any(|message| Role::of(message) == Some(Role::Assistant))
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
