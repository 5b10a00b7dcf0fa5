//! Where each family of instrumentations keeps a model's system prompt and its tools.

use serde_json::{Value, json};

use super::{flattened, span::Span};
use crate::value::{field, list, unwrapped};

/// The span's model call as `{system, messages, tools}`.
pub(super) fn of(span: &Span) -> Value {
    let whole = |names: &[&str]| span.get(names).map(unwrapped);
    let numbered = |prefixes: [&str; 2]| prefixes.iter().find_map(|prefix| flattened::list(&span.attributes, prefix));
    let event = span.events.iter().find(|(name, _)| name == "gen_ai.system.message");
    let system = whole(&["gen_ai.system_instructions"]).or_else(|| event?.1.get("content").cloned());
    let messages = whole(&["gen_ai.input.messages", "ai.prompt.messages"])
        .or_else(|| numbered(["gen_ai.prompt.", "llm.input_messages."]));
    let tools = whole(&["gen_ai.tool.definitions", "ai.prompt.tools"])
        .or_else(|| numbered(["llm.request.functions.", "llm.tools."]))
        .unwrap_or_default();
    let tools: Vec<_> = list(&tools).iter().map(definition).collect();
    json!({"system": system, "messages": messages, "tools": tools})
}

/// OpenInference has a tool's definition in `tool.json_schema`.
fn definition(tool: &Value) -> &Value {
    Some(field(&tool["tool"], &["json_schema"])).filter(|schema| !schema.is_null()).unwrap_or(tool)
}
