//! Reads the reply of a browser agent that has no tools, as its notes and its actions.
//!
//! The reply is text that ends with an action, or a JSON object with an `action` field. A program enforces such an
//! object by a schema, or as the input of one forced tool.

use folklore_formats::{steps, turns::Reply};
use serde_json::{Map, Value};

const ACTION_FIELDS: [&str; 2] = ["action", "actions"];
/// The fields in which an action names its tool, unless that is its only key.
const TOOL_FIELDS: [&str; 5] = ["action", "action_type", "type", "name", "tool"];

#[derive(Clone)]
pub(crate) struct ReplyForm {
    pub notes: String,
    /// One call on each line. Empty if the reply is malformed, or is an answer in prose.
    pub action: String,
}

impl ReplyForm {
    /// Reads a reply to a prompt with a page.
    pub fn of(reply: &Reply) -> Self {
        if let Some(form) = Self::with_listed_actions(reply) {
            return form;
        }
        if reply.calls.is_empty()
            && let Some(fields) = object_in(reply)
            && let Some(action) = call_of(&fields)
        {
            return Self { notes: notes_in(&fields).join("\n"), action };
        }
        let action = first_action(reply);
        let notes = steps::element(&reply.text, "think").unwrap_or(&reply.text);
        Self { notes: notes.to_owned(), action }
    }

    /// `None` unless the reply is an object whose actions are objects. An answer may have `"action": "approve"`.
    pub fn with_listed_actions(reply: &Reply) -> Option<Self> {
        let mut fields = object_in(reply)?;
        let listed = ACTION_FIELDS.iter().find_map(|name| fields.remove(*name))?;
        let actions = listed.as_array().map_or(std::slice::from_ref(&listed), Vec::as_slice);
        let calls: Vec<String> = actions.iter().map(|it| call_of(it.as_object()?)).collect::<Option<_>>()?;
        Some(Self { notes: notes_in(&fields).join("\n"), action: calls.join("\n") })
    }
}

/// The action of the reply's first call, or else the one that is written in its text. Empty if there is none.
pub(crate) fn first_action(reply: &Reply) -> String {
    match reply.calls.first() {
        Some((_, action)) => action.clone(),
        None => reply.written_action(),
    }
}

fn object_in(reply: &Reply) -> Option<Map<String, Value>> {
    let text = reply.calls.first().map_or(&reply.text, |(_, action)| action);
    let text = text.rsplit("</think>").next()?.trim_end_matches(['`', '\n']);
    serde_json::from_str(&text[text.find('{')?..]).ok()
}

fn call_of(action: &Map<String, Value>) -> Option<String> {
    let mut fields = action.clone();
    // A strict schema makes the model list every tool, with `null` for all but one.
    fields.retain(|_, value| !value.is_null());
    if let Some((tool, arguments)) = fields.iter().next().filter(|(_, it)| fields.len() == 1 && it.is_object()) {
        return Some(steps::action(tool, arguments));
    }
    let name = TOOL_FIELDS.iter().find(|name| fields.get(**name).is_some_and(Value::is_string))?;
    let tool = fields.remove(*name)?.as_str()?.to_owned();
    let is_whole_call = tool.contains(['(', '[']);
    Some(if is_whole_call { tool } else { steps::action(&tool, &fields.into()) })
}

fn notes_in(fields: &Map<String, Value>) -> Vec<&str> {
    let mut notes = Vec::new();
    for value in fields.values() {
        match value {
            Value::String(note) => notes.push(note.as_str()),
            Value::Object(inner) => notes.extend(notes_in(inner)),
            _ => {}
        }
    }
    notes
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_form_of_reply_gives_its_action() {
        let click = r#"click {"index":3}"#;
        for (text, action, is_listed) in [
            (r#"{"memory": "Go on.", "action": [{"click": {"index": 3}, "done": null}]}"#, click, true),
            ("```json\n{\"actions\": [{\"type\": \"click\", \"index\": 3}]}\n```", click, true),
            (r#"{"action": "click", "index": 3}"#, click, false),
            (r#"{"thought": "Go on.", "action": "click('3')"}"#, "click('3')", false),
            ("<think>Go on.</think><action>click('3')</action>", "click('3')", false),
            (r#"{"action": [{"click": "#, "", false),
        ] {
            let reply = Reply::of(&[json!({"role": "assistant", "content": text})]);
            assert_eq!(ReplyForm::of(&reply).action, action, "{text}");
            assert_eq!(ReplyForm::with_listed_actions(&reply).is_some(), is_listed, "{text}");
        }
    }
}
