//! Reads what a model's request has allowed, in any provider's form, as the gate for that model's script.

use std::collections::BTreeSet;

use folklore_api::{ApiError, ApiResult, SCRIPT_TOOL};
use folklore_scope::SCHEMA_PATHS;
use folklore_script_engine::{Gate, Permission};
use serde_json::Value;

/// The fields in which a provider wraps a tool's definition, or its name within a choice.
const DEFINITION_WRAPPERS: [&str; 3] = ["function", "custom", "toolSpec"];
/// The same for a whole choice.
const CHOICE_WRAPPERS: [&str; 4] = ["toolChoice", "functionCallingConfig", "function_calling_config", "allowed_tools"];
const NAME_LISTS: [&str; 3] = ["tools", "allowedFunctionNames", "allowed_function_names"];

/// What a request's `tool_choice` says.
#[derive(Default)]
struct Choice {
    /// `None` if the model could choose any tool.
    allowed: Option<BTreeSet<String>>,
    /// Gemini has no `strict`, and enforces all schemas in some modes.
    enforces_schemas: bool,
}

/// `tools` has names or definitions. A choice that cannot be read is refused, because it may rule tools out.
pub fn gate_of(tools: &[Value], choice: &Value) -> ApiResult<Gate> {
    let choice = Choice::parse(choice).ok_or_else(|| {
        ApiError::bad_request("`tool_choice` has an unknown form; give the list of the allowed tools' names instead")
    })?;
    let mut permissions = Vec::new();
    for tool in tools {
        let name = name_of(tool).ok_or_else(|| ApiError::bad_request("each of `tools` needs a name"))?;
        if name != SCRIPT_TOOL {
            permissions.push((name.to_owned(), choice.permission(name, unwrapped(tool, &DEFINITION_WRAPPERS))));
        }
    }
    Ok(Gate::from_iter(permissions))
}

fn unwrapped<'a>(value: &'a Value, wrappers: &[&str]) -> &'a Value {
    wrappers.iter().find_map(|name| value.get(name)).unwrap_or(value)
}

fn name_of(tool: &Value) -> Option<&str> {
    tool.as_str().or_else(|| unwrapped(tool, &DEFINITION_WRAPPERS)["name"].as_str())
}

impl Choice {
    fn parse(choice: &Value) -> Option<Self> {
        match choice {
            Value::Null => Some(Self::default()),
            Value::String(word) => Some(Self::of_mode(word).unwrap_or_else(|| Self::only([choice]))),
            Value::Array(tools) => Some(Self::only(tools)),
            Value::Object(_) => Self::parse_object(unwrapped(choice, &CHOICE_WRAPPERS)),
            Value::Bool(_) | Value::Number(_) => None,
        }
    }

    fn parse_object(choice: &Value) -> Option<Self> {
        // Bedrock's mode is the name of its only field.
        let named = unwrapped(choice, &["tool"]);
        if name_of(named).is_some() {
            return Some(Self::only([named]));
        }
        if choice.get("auto").is_some() || choice.get("any").is_some() {
            return Some(Self::default());
        }
        let mode = choice["mode"].as_str();
        let list = NAME_LISTS.iter().find_map(|name| choice[name].as_array());
        let mut parsed = match (mode.or(choice["type"].as_str()).and_then(Self::of_mode), list) {
            (Some(none @ Self { allowed: Some(_), .. }), _) => none,
            (_, Some(tools)) => Self::only(tools),
            (by_mode, None) => by_mode?,
        };
        parsed.enforces_schemas = mode.is_some_and(|mode| matches!(&*mode.to_ascii_lowercase(), "any" | "validated"));
        Some(parsed)
    }

    fn of_mode(mode: &str) -> Option<Self> {
        match &*mode.to_ascii_lowercase() {
            "auto" | "required" | "any" | "validated" | "mode_unspecified" => Some(Self::default()),
            "none" => Some(Self::only([])),
            _ => None,
        }
    }

    /// A provider's own tool has no name, and no script can call it.
    fn only<'a>(tools: impl IntoIterator<Item = &'a Value>) -> Self {
        Self { allowed: Some(tools.into_iter().filter_map(name_of).map(String::from).collect()), ..Self::default() }
    }

    fn permission(&self, name: &str, definition: &Value) -> Permission {
        if self.allowed.as_ref().is_some_and(|allowed| !allowed.contains(name)) {
            return Permission::RuledOut;
        }
        let is_enforced = self.enforces_schemas || definition["strict"] == true;
        match SCHEMA_PATHS.iter().find_map(|path| definition.pointer(path).filter(|it| !it.is_null())) {
            Some(schema) if is_enforced => Permission::Schema(schema.clone()),
            _ => Permission::AnyArguments,
        }
    }
}
