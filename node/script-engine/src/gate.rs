//! Checks each call of a script against the request that the model got, so that a script can do no more than its model.

use std::{cell::OnceCell, collections::HashMap};

use jsonschema::Validator;
use serde_json::{Value, json, value::RawValue};

use crate::stop::{Refusal, StopReason};

const MAX_QUOTED_NAME_CHARS: usize = 100;
/// The keywords whose values are data, and no schemas.
const LITERAL_KEYWORDS: [&str; 4] = ["const", "default", "enum", "examples"];
/// The keywords whose values have a schema for each name.
const MAP_KEYWORDS: [&str; 4] = ["properties", "patternProperties", "$defs", "definitions"];

/// A tool call that a script asks for.
#[derive(Debug, Clone)]
pub struct Call {
    /// The tool's name.
    pub tool: String,
    /// An object, with the script's own digits and order of keys. This is what the tool gets.
    pub arguments: Box<RawValue>,
    /// The same object for checks and comparisons. Its keys are sorted, and its longest numbers are rounded.
    pub parsed_arguments: Value,
}

/// What the model's request allows for one of its tools.
#[derive(Debug, Clone)]
pub enum Permission {
    /// Nothing: the request's tool choice leaves it out.
    RuledOut,
    /// Any arguments, which the agent's framework validates.
    AnyArguments,
    /// Only arguments that match this JSON Schema, which the provider would have enforced.
    Schema(Value),
}

/// The tools that a script may call. It is collected from their names and permissions.
#[derive(Default)]
pub struct Gate {
    tools: HashMap<String, Tool>,
}

struct Tool {
    permission: Permission,
    /// Compiled at the tool's first call, because most scripts call few of their agent's tools.
    validator: OnceCell<Result<Validator, String>>,
}

impl Call {
    /// Reads the JSON of what a script has yielded.
    pub(crate) fn parse_round(json: &str) -> Result<Vec<Self>, StopReason> {
        let pairs: Vec<(String, Box<RawValue>)> = serde_json::from_str(json).map_err(|_| StopReason::MalformedCalls)?;
        if pairs.is_empty() {
            return Err(StopReason::MalformedCalls);
        }
        pairs.into_iter().map(|(tool, arguments)| Self::new(tool, arguments)).collect()
    }

    fn new(tool: String, arguments: Box<RawValue>) -> Result<Self, StopReason> {
        match serde_json::from_str(arguments.get()) {
            Ok(parsed_arguments @ Value::Object(_)) => Ok(Self { tool, arguments, parsed_arguments }),
            Ok(_) => Err(StopReason::MalformedCalls),
            Err(error) => Err(Refusal::UnreadableArguments(quoted_name(&tool), error.to_string()).into()),
        }
    }
}

impl FromIterator<(String, Permission)> for Gate {
    fn from_iter<I: IntoIterator<Item = (String, Permission)>>(tools: I) -> Self {
        let tools = tools.into_iter().map(|(name, permission)| (name, Tool { permission, validator: OnceCell::new() }));
        Self { tools: tools.collect() }
    }
}

impl Gate {
    pub(crate) fn check(&self, call: &Call) -> Result<(), Refusal> {
        let name = || quoted_name(&call.tool);
        let tool = self.tools.get(&call.tool).ok_or_else(|| Refusal::UnknownTool(name()))?;
        let schema = match &tool.permission {
            Permission::RuledOut => return Err(Refusal::RuledOut(name())),
            Permission::AnyArguments => return Ok(()),
            Permission::Schema(schema) => schema,
        };
        let validator = tool.validator.get_or_init(|| compile(schema));
        let validator = validator.as_ref().map_err(|error| Refusal::UnusableSchema(name(), error.clone()))?;
        validator.validate(&call.parsed_arguments).map_err(|error| {
            let problem = match error.instance_path().as_str() {
                "" => error.to_string(),
                path => format!("at {path}, {error}"),
            };
            Refusal::InvalidArguments(name(), problem)
        })
    }
}

fn quoted_name(tool: &str) -> String {
    tool.chars().take(MAX_QUOTED_NAME_CHARS).collect()
}

fn compile(schema: &Value) -> Result<Validator, String> {
    let mut schema = schema.clone();
    to_standard_form(&mut schema);
    // Providers enforce formats such as `date-time` too.
    jsonschema::options().should_validate_formats(true).build(&schema).map_err(|error| error.to_string())
}

/// Rewrites the providers' conventions as plain JSON Schema, in a schema or a list of schemas.
fn to_standard_form(schema: &mut Value) {
    if let Value::Array(schemas) = schema {
        schemas.iter_mut().for_each(to_standard_form);
    }
    let Value::Object(keywords) = schema else { return };
    for (keyword, value) in keywords.iter_mut() {
        match value {
            _ if LITERAL_KEYWORDS.contains(&keyword.as_str()) => {}
            Value::Object(named) if MAP_KEYWORDS.contains(&keyword.as_str()) => {
                named.values_mut().for_each(to_standard_form);
            }
            _ => to_standard_form(value),
        }
    }
    // Gemini writes types in capitals, and has OpenAPI's `nullable`.
    if let Some(name) = keywords.get("type").and_then(Value::as_str).map(str::to_ascii_lowercase) {
        let is_nullable = keywords.get("nullable") == Some(&Value::Bool(true)) && name != "null";
        keywords.insert("type".into(), if is_nullable { json!([name, "null"]) } else { json!(name) });
    }
    // Strict mode requires every property, so it marks an optional one by a default or by admitting null.
    if let Some(Value::Array(mut required)) = keywords.remove("required") {
        let property = |name: &Value| keywords.get("properties")?.get(name.as_str()?);
        required.retain(|name| !property(name).is_some_and(is_optional));
        if !required.is_empty() {
            keywords.insert("required".into(), Value::Array(required));
        }
    }
}

fn is_optional(property: &Value) -> bool {
    let admits_null = |schema: &Value| match &schema["type"] {
        Value::Array(types) => types.iter().any(|name| name == "null"),
        name => name == "null",
    };
    let mut alternatives = property["anyOf"].as_array().into_iter().flatten();
    property.get("default").is_some() || admits_null(property) || alternatives.any(admits_null)
}
