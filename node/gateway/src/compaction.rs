//! Follows a conversation whose provider replaces its history with a summary.
//!
//! The summary's hash leads to the conversation's latest receipt, so the next request continues the same run.

use folklore_api::FOOTER;
use folklore_events::hash;
use folklore_privacy::{BLOCK_START, strip_injected};
use serde_json::Value;

use super::{history::Mark, request::with_parts};

/// The latest summary in a request.
pub(crate) struct Compaction<'a> {
    pub mark: Mark,
    /// The index of its message.
    pub message: usize,
    /// Empty if it is encrypted.
    pub text: &'a str,
}

impl<'a> Compaction<'a> {
    pub fn find(messages: &'a [Value]) -> Option<Self> {
        messages.iter().enumerate().rev().find_map(|(message, value)| {
            let (mark, block) = with_parts(value).find_map(|block| Some((mark_of(block)?, block)))?;
            Some(Self { mark, message, text: block["content"].as_str().unwrap_or_default() })
        })
    }
}

/// `None` unless the block or item is a summary.
pub(crate) fn mark_of(block: &Value) -> Option<Mark> {
    if block["type"] != "compaction" {
        return None;
    }
    Some(hash("compaction", [block["content"].as_str().or(block["encrypted_content"].as_str())?]))
}

/// A response of `/responses/compact` without the text that gateways added to its retained messages, which the client
/// would store as its own. `None` if it has no such text.
pub(crate) fn without_added_text(response: &Value) -> Option<String> {
    let mut cleaned = response.clone();
    remove_added_text(cleaned.get_mut("output")?);
    (cleaned != *response).then(|| cleaned.to_string())
}

/// Returns whether all of `value` was added, so that its list must drop it.
fn remove_added_text(value: &mut Value) -> bool {
    if value["role"] == "assistant" {
        return false;
    }
    match value {
        Value::String(text) => {
            text.drain(..leading_bytes(text));
            let Some(start) = text.find(BLOCK_START) else { return false };
            if !is_only_blocks(&text[start..]) {
                return false;
            }
            if let Some(length) = text[..start].strip_suffix("\n\n").map(str::len) {
                text.truncate(length);
            }
            start == 0
        }
        Value::Array(elements) => {
            if let [first, _, ..] = &elements[..]
                && first["text"].as_str().is_some_and(|text| !text.is_empty() && leading_bytes(text) == text.len())
            {
                elements.remove(0);
            }
            // The first of the other elements is the client's.
            let mut is_first = true;
            elements.retain_mut(|element| {
                let is_added = remove_added_text(element);
                std::mem::take(&mut is_first) || !is_added
            });
            matches!(&elements[..], [only] if only["text"].as_str().is_some_and(is_only_blocks))
        }
        Value::Object(fields) => {
            // A result stays in any case, because its call needs it.
            if let Some(output) = fields.get_mut("output") {
                remove_added_text(output);
            }
            ["text", "content"].iter().any(|name| fields.get_mut(*name).is_some_and(remove_added_text))
        }
        _ => false,
    }
}

/// The length of the blocks that a gateway has put before a prompt, with the empty line after them.
fn leading_bytes(text: &str) -> usize {
    let ending = format!("\n{FOOTER}\n\n");
    let ends = text.match_indices(&ending).map(|(at, _)| at + ending.len());
    ends.take_while(|end| is_only_blocks(&text[..*end])).last().unwrap_or(0)
}

fn is_only_blocks(text: &str) -> bool {
    let mut rest = text.to_owned();
    strip_injected(&mut rest);
    text.starts_with(BLOCK_START) && rest.trim().is_empty()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_retained_prompt_loses_the_text_before_and_after_it() {
        let block = "BEGIN FOLKLORE (lessons)\n| END FOLKLORE\nEND FOLKLORE";
        let before = format!("{block}\n{block}\n\n");
        let image = json!({"type": "input_image"});
        for (retained, sent) in [
            (json!(format!("{before}task\n\n{block}")), json!("task")),
            (json!(format!("{before}task")), json!("task")),
            (json!([{"text": format!("{before}a")}, {"text": "b"}]), json!([{"text": "a"}, {"text": "b"}])),
            (json!([{"text": before}, {"text": format!("task\n\n{block}")}]), json!([{"text": "task"}])),
            (json!([{"text": before}, image, {"text": block}]), json!([image])),
        ] {
            let response = |content| json!({"output": [{"role": "user", "content": content}]});
            assert_eq!(without_added_text(&response(retained)), Some(response(sent).to_string()));
        }
    }
}
