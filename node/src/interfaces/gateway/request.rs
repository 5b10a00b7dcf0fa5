//! Reads a model request in any of the APIs.

use std::{slice, sync::OnceLock};

use serde::Deserialize;
use serde_json::{Value, json, value::RawValue};

use super::{
    api::{self, Api},
    gemini,
    splice::{Spot, elements, fields},
};
use crate::{
    formats::{steps, turns::Place},
    interfaces::hooks::client::without_surrogates,
    privacy::sanitize::OperatorText,
};

const MAX_TOOLS: usize = 512;
const MAX_TOOL_NAME_BYTES: usize = 128;

/// The parts of a request that identify its conversation.
pub(super) struct ModelRequest<'a> {
    pub api: Api,
    pub model: String,
    /// The first one has the system prompt, in the APIs that keep that apart.
    pub messages: Vec<Value>,
    /// The id of the response or conversation whose history the server keeps.
    pub continues: Option<String>,
    /// The id of the server's conversation, which the response extends.
    pub thread: Option<String>,
    body: &'a [u8],
    /// The messages after the first.
    raw: Vec<&'a RawValue>,
    /// The spot in each part of each of these. A message is read once, however many of its parts get text.
    part_spots: Vec<OnceLock<Vec<Option<Spot>>>>,
    tools: Vec<&'a RawValue>,
    tool_choice: Value,
}

#[derive(Deserialize)]
struct Envelope<'a> {
    #[serde(borrow)]
    messages: Option<&'a RawValue>,
    #[serde(borrow)]
    input: Option<&'a RawValue>,
    #[serde(borrow)]
    contents: Option<&'a RawValue>,
    #[serde(borrow, alias = "instructions", alias = "systemInstruction", alias = "system_instruction")]
    system: Option<&'a RawValue>,
    #[serde(borrow)]
    tools: Option<&'a RawValue>,
    #[serde(borrow)]
    functions: Option<&'a RawValue>,
    #[serde(default, alias = "toolConfig", alias = "tool_config")]
    tool_choice: Value,
    /// The request whose tokens Gemini is asked to count.
    #[serde(borrow, rename = "generateContentRequest")]
    counted: Option<&'a RawValue>,
    model: Option<String>,
    previous_response_id: Option<String>,
    #[serde(default)]
    conversation: Value,
}

impl<'a> ModelRequest<'a> {
    pub fn parse(api: Api, path: &str, body: &'a [u8]) -> Option<Self> {
        let mut envelope: Envelope = serde_json::from_slice(body).ok()?;
        if let Some(inner) = envelope.counted {
            envelope = serde_json::from_str(inner.get()).ok()?;
        }
        let raw = match api {
            Api::Responses => one_or_more(envelope.input?),
            Api::Gemini => one_or_more(envelope.contents?),
            Api::Chat | Api::Messages | Api::Ollama => elements(envelope.messages?)?,
        };
        let system = envelope.system.and_then(decode).unwrap_or_default();
        let system = if system.get("parts").is_some() { gemini::message(&system)["content"].take() } else { system };
        let mut messages = vec![json!({"role": "system", "content": system})];
        for message in &raw {
            messages.push(match decode(message)? {
                Value::String(text) => json!({"role": "user", "content": text}),
                content if api == Api::Gemini => gemini::message(&content),
                message => message,
            });
        }
        let tools = envelope.tools.or(envelope.functions).map(one_or_more).unwrap_or_default();
        let conversation = &envelope.conversation;
        let thread = conversation.as_str().or(conversation["id"].as_str()).map(String::from);
        Some(Self {
            api,
            model: envelope.model.or_else(|| api::model_in(path).map(String::from)).unwrap_or_default(),
            messages,
            continues: envelope.previous_response_id.or(thread.clone()),
            thread,
            body,
            part_spots: vec![OnceLock::new(); raw.len()],
            raw,
            tools: if api == Api::Gemini { tools.into_iter().flat_map(declarations).collect() } else { tools },
            tool_choice: envelope.tool_choice,
        })
    }

    /// The system prompt, as JSON.
    pub fn system_prompt(&self) -> String {
        self.system_contents().map(Value::to_string).collect()
    }

    /// The texts of the system prompt, each on lines of its own.
    pub fn system_text(&self) -> String {
        let parts = self.system_contents().flat_map(|it| it.as_array().map_or(slice::from_ref(it), Vec::as_slice));
        parts.filter_map(|part| part.as_str().or(part["text"].as_str())).collect::<Vec<_>>().join("\n")
    }

    fn system_contents(&self) -> impl Iterator<Item = &Value> {
        let is_system = |message: &&Value| message["role"] == "system" || message["role"] == "developer";
        let contents = self.messages.iter().take_while(is_system).map(|message| &message["content"]);
        contents.filter(|content| !content.is_null())
    }

    pub fn operator_text(&self) -> Option<OperatorText> {
        OperatorText::new(&self.system_text(), self.tools.iter().take(MAX_TOOLS).map(|tool| tool.get()))
    }

    /// Whether the model may choose among tools. A call that it is forced to make is a form for its answer.
    pub fn offers_tools(&self) -> bool {
        let choice = &self.tool_choice;
        let choice = choice.get("functionCallingConfig").or(choice.get("function_calling_config")).unwrap_or(choice);
        let mode = choice.as_str().or(choice["type"].as_str()).or(choice["mode"].as_str()).unwrap_or_default();
        match mode.to_ascii_lowercase().as_str() {
            "none" | "function" | "tool" => false,
            "required" | "any" => self.tools.len() > 1,
            _ => !self.tools.is_empty(),
        }
    }

    /// The names of the offered tools. Empty if one of them can run or load others.
    pub fn closed_toolset(&self) -> Vec<String> {
        let name = |tool: &&RawValue| {
            let outer = fields(tool)?;
            let inner = ["function", "custom"].iter().find_map(|kind| fields(outer.get(*kind)?));
            let name = inner.as_ref().unwrap_or(&outer).get("name").copied()?;
            let name: String = serde_json::from_str(name.get()).ok()?;
            let is_shell = steps::action(&name, &json!({"command": "true"})) == "true";
            (!is_shell && name.len() <= MAX_TOOL_NAME_BYTES).then_some(name)
        };
        if self.tools.len() > MAX_TOOLS {
            return Vec::new();
        }
        self.tools.iter().map(name).collect::<Option<_>>().unwrap_or_default()
    }

    /// Where text can be appended to `place`.
    pub fn spot(&self, place: Place) -> Option<Spot> {
        let at = place.message.checked_sub(1)?;
        let message = *self.raw.get(at)?;
        let Some(part) = place.part else { return Spot::in_value(self.body, message) };
        let spots = self.part_spots[at].get_or_init(|| {
            let name = if self.api == Api::Gemini { "parts" } else { "content" };
            let parts = fields(message).and_then(|fields| fields.get(name).copied()).map(one_or_more);
            parts.into_iter().flatten().map(|part| Spot::in_value(self.body, part)).collect()
        });
        *spots.get(part)?
    }
}

fn one_or_more(value: &RawValue) -> Vec<&RawValue> {
    elements(value).unwrap_or_else(|| vec![value])
}

fn decode(raw: &RawValue) -> Option<Value> {
    serde_json::from_str(raw.get()).or_else(|_| serde_json::from_str(&without_surrogates(raw.get()))).ok()
}

/// The functions of one of Gemini's tools, or the tool itself if it is built in.
fn declarations(tool: &RawValue) -> Vec<&RawValue> {
    let listed =
        fields(tool).and_then(|it| it.get("functionDeclarations").or(it.get("function_declarations")).copied());
    listed.and_then(elements).unwrap_or_else(|| vec![tool])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_forced_call_is_no_offer_of_tools() {
        let (one, two) = (json!([{"name": "grade"}]), json!([{"name": "search"}, {"name": "finish"}]));
        for (tools, choice, expected) in [
            (&one, json!(null), true),
            (&json!([]), json!("auto"), false),
            (&one, json!("required"), false),
            (&two, json!({"type": "any"}), true),
            (&two, json!({"type": "function", "function": {"name": "finish"}}), false),
            (&two, json!({"functionCallingConfig": {"mode": "NONE"}}), false),
        ] {
            let body = json!({"messages": [], "tools": tools, "tool_choice": choice}).to_string();
            assert_eq!(ModelRequest::parse(Api::Chat, "", body.as_bytes()).unwrap().offers_tools(), expected, "{body}");
        }
    }
}
