//! Finds the system prompt and the tools in a request of OpenAI, Anthropic, Gemini or LangChain.

use serde_json::Value;

use crate::{
    chat::{Role, body},
    value::{field, list, text_of, unwrapped},
};

/// Fields that hold the system prompt beside the messages.
const SYSTEM_FIELDS: [&str; 5] = ["system", "system_prompt", "instructions", "system_instruction", "systemInstruction"];

/// The request's own field for it, or else its opening system messages.
pub(super) fn system_prompt(request: &Value) -> Option<String> {
    let mut texts = vec![content(field(request, &SYSTEM_FIELDS))];
    if texts.concat().is_empty() {
        let opening = messages(request).iter().take_while(|message| Role::of(message) == Some(Role::System));
        texts = opening.map(|message| content(body(message))).filter(|text| !text.is_empty()).collect();
    }
    Some(texts.join("\n\n")).filter(|prompt| !prompt.is_empty())
}

/// The definitions of the offered tools, without their wrappers.
pub(super) fn tools(request: &Value) -> Vec<String> {
    let offered = unwrapped(field(request, &["tools", "functions"]));
    // Langfuse's handler for LangChain appends the definitions to the messages.
    let appended = messages(request).iter().map(|message| &message["content"]).filter(|it| it["function"].is_object());
    let mut definitions = Vec::new();
    for tool in list(&offered).iter().chain(appended).map(unwrapped) {
        let inner = field(&tool, &["function", "functionDeclarations", "function_declarations"]);
        let declared = list(if inner.is_null() { &tool } else { inner });
        definitions.extend(declared.iter().filter(|it| it["name"].is_string()).map(Value::to_string));
    }
    definitions
}

fn messages(request: &Value) -> &[Value] {
    match field(request, &["messages", "input", "contents"]) {
        Value::Array(messages) => messages,
        _ => list(request),
    }
}

/// The text of a message, or of a bare content.
fn content(message: &Value) -> String {
    let inner = field(message, &["content", "parts", "text", "value"]);
    text_of(if inner.is_null() { message } else { inner }).trim().to_owned()
}
