//! Decodes the content blocks of Bedrock's Converse API, in which Strands also keeps its messages.
//!
//! A block has no `type`. The name of its only field says what it is.

use super::{Chat, Role};
use crate::value::{list, string, text_of};
use serde_json::Value;

impl Chat {
    /// Reads a block other than plain text. Returns false if `block` is none.
    pub(crate) fn bedrock_block(&mut self, block: &Value, role: Role) -> bool {
        let Some((kind, body)) = kind_and_body(block) else { return false };
        let id = string(body, &["toolUseId"]);
        match kind {
            "toolUse" if body["name"].is_string() => self.call(id, string(body, &["name"]), &body["input"]),
            "toolResult" if !id.is_empty() => self.result(id, "", &output(&body["content"]), body["status"] == "error"),
            "reasoningContent" => self.think(string(&body["reasoningText"], &["text"])),
            "citationsContent" => self.words(&text_of(&body["content"]), role),
            "guardContent" => self.words(string(&body["text"], &["text"]), role),
            // Neither the user nor the model wrote these.
            "cachePoint" | "injected" => {}
            _ => match text_for(kind, body) {
                Some(text) => self.words(&text, role),
                None => return false,
            },
        }
        true
    }
}

pub(super) fn is_result(block: &Value) -> bool {
    matches!(kind_and_body(block), Some(("toolResult", _)))
}

fn kind_and_body(block: &Value) -> Option<(&str, &Value)> {
    let mut fields = block.as_object()?.iter().filter(|(_, value)| !value.is_null());
    match (fields.next(), fields.next()) {
        (Some((kind, body)), None) if body.is_object() => Some((kind.as_str(), body)),
        _ => None,
    }
}

/// The words of a summary or a search result, or the text that stands for an attachment.
fn text_for(kind: &str, body: &Value) -> Option<String> {
    match kind {
        "summary" => body["text"].as_str().map(str::to_owned),
        "searchResult" => {
            let lines = ["title", "source", "content"].map(|field| text_of(&body[field]));
            Some(lines.into_iter().filter(|line| !line.is_empty()).collect::<Vec<_>>().join("\n"))
        }
        "image" => Some("[image]".into()),
        "audio" => Some("[audio]".into()),
        "document" | "video" => Some("[file]".into()),
        _ => None,
    }
}

/// A lone JSON block stays JSON, because it may have an exit code.
fn output(content: &Value) -> Value {
    let value_of = |block: &Value| match kind_and_body(block).and_then(|(kind, body)| text_for(kind, body)) {
        Some(text) => Value::from(text),
        None => block.get("json").unwrap_or(block).clone(),
    };
    match list(content) {
        [only] => value_of(only),
        blocks => blocks.iter().map(|block| text_of(&value_of(block))).collect::<Vec<_>>().join("\n").into(),
    }
}
