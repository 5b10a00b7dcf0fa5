//! The tools that a model request offers.

use folklore_formats::steps;
use serde_json::{Value, json, value::RawValue};

use super::splice::{elements, fields, one_or_more};

const MAX_TOOLS: usize = 512;
const MAX_NAME_BYTES: usize = 128;
/// The fields in which one of Gemini's tools, or a namespace of the Responses API, lists its functions.
const GROUP_FIELDS: [&str; 3] = ["functionDeclarations", "function_declarations", "tools"];
/// Codex's tool for scripts, which call all its other tools.
const SCRIPT_TOOL: &str = "exec";

pub(crate) struct Tools<'a> {
    definitions: Vec<&'a RawValue>,
    /// How the model is told to choose among them, in lower case.
    mode: String,
}

impl<'a> Tools<'a> {
    /// `lists` are all the request's lists of tools, and `choice` is its setting for choosing one.
    pub fn new(lists: impl IntoIterator<Item = &'a RawValue>, choice: &Value) -> Self {
        let definitions = lists.into_iter().flat_map(one_or_more).flat_map(functions).collect();
        Self { definitions, mode: mode(choice).unwrap_or_default().to_ascii_lowercase() }
    }

    /// Each definition as JSON.
    pub fn definitions(&self) -> impl Iterator<Item = &str> {
        self.definitions.iter().take(MAX_TOOLS).map(|tool| tool.get())
    }

    /// Whether the model may choose among tools. A call that it is forced to make is a form for its answer.
    pub fn are_offered(&self) -> bool {
        match self.mode.as_str() {
            "none" | "function" | "tool" => false,
            "required" | "any" => self.definitions.len() > 1,
            _ => !self.definitions.is_empty(),
        }
    }

    /// Whether the model must answer with a call of one given tool.
    pub fn is_forced(&self) -> bool {
        !self.definitions.is_empty() && self.mode != "none" && !self.are_offered()
    }

    /// The names of the tools. Empty if one of them can run or load others.
    pub fn closed_set(&self) -> Vec<String> {
        let name = |tool: &&RawValue| {
            let outer = fields(tool)?;
            let inner = ["function", "custom"].iter().find_map(|kind| fields(outer.get(*kind)?));
            let name = inner.as_ref().unwrap_or(&outer).get("name").copied()?;
            let name: String = serde_json::from_str(name.get()).ok()?;
            let is_shell = name == SCRIPT_TOOL || steps::action(&name, &json!({"command": "true"})) == "true";
            (!is_shell && name.len() <= MAX_NAME_BYTES).then_some(name)
        };
        if self.definitions.len() > MAX_TOOLS {
            return Vec::new();
        }
        self.definitions.iter().map(name).collect::<Option<_>>().unwrap_or_default()
    }
}

/// The definitions in one element of a list of tools.
fn functions(entry: &RawValue) -> Vec<&RawValue> {
    let fields = fields(entry).unwrap_or_default();
    // Converse wraps each definition, and marks the end of a cached prefix in the same list.
    if let Some(definition) = fields.get("toolSpec") {
        return vec![*definition];
    }
    if fields.contains_key("cachePoint") {
        return Vec::new();
    }
    GROUP_FIELDS.iter().find_map(|name| elements(fields.get(*name).copied()?)).unwrap_or_else(|| vec![entry])
}

fn mode(choice: &Value) -> Option<&str> {
    // In Converse, the mode is the name of the only field.
    if let Some(modes) = choice["toolChoice"].as_object() {
        return modes.keys().next().map(String::as_str);
    }
    if let Some(mode) = choice.as_str().or(choice["type"].as_str()) {
        return Some(mode);
    }
    let wrappers = ["functionCallingConfig", "function_calling_config", "allowed_tools"];
    wrappers.iter().find_map(|name| choice.get(name)).unwrap_or(choice)["mode"].as_str()
}
