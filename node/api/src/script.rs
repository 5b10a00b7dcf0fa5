//! Types for running a script, whose tool calls the client makes. Results pass unredacted, and are not stored so.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, value::RawValue};

/// The size of one round's results.
pub const MAX_SCRIPT_BODY_BYTES: usize = 16 << 20;
pub const SCRIPT_ID_LETTERS: usize = 13;
/// Stored runs may have ids of this length.
const SHORTEST_STORED_ID: usize = 10;
/// The words around the id in the first line of a script's result.
pub const ACCOUNT_START: &str = "[script ";
pub const ACCOUNT_AFTER_ID: &str = " called: ";

/// The id of the script whose result this is. A framework may have wrapped that result, or marked it as failed.
pub fn script_id_in(text: &str) -> Option<&str> {
    text.match_indices(ACCOUNT_START).find_map(|(at, _)| {
        let after_start = &text[at + ACCOUNT_START.len()..];
        let (id, rest) = after_start.split_at(after_start.bytes().take_while(u8::is_ascii_lowercase).count());
        let is_id = (SHORTEST_STORED_ID..=SCRIPT_ID_LETTERS).contains(&id.len()) && rest.starts_with(ACCOUNT_AFTER_ID);
        is_id.then_some(id)
    })
}

/// The name of the tool by which a model runs a script.
pub const SCRIPT_TOOL: &str = "script";
/// How every client's description of that tool begins.
const SCRIPT_TOOL_OPENING: &str = "Run the body of a JavaScript generator function";

/// Whether a tool is Folklore's script tool, and not another with its name.
pub fn is_script_tool(name: &str, description: &str) -> bool {
    name == SCRIPT_TOOL && description.trim_start().starts_with(SCRIPT_TOOL_OPENING)
}

/// Starts a script with `code` and `tools`, or continues one with `script`, `round` and `results`.
#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ScriptRequest {
    /// The body of a JavaScript generator function.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// The tools that the client can call for the script: each one's name, or its definition as the model's request has
    /// it. The arguments of a tool with `strict: true` must match its schema.
    pub tools: Vec<Value>,
    /// That request's choice of tools, in any provider's form, or the list of the allowed tools' names.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub tool_choice: Value,
    /// The bank whose routines it may call, and whose runs may take its calls as steps. Without one,
    /// any bank that the token can read.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bank: Option<String>,
    /// The id from the last response.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub script: Option<String>,
    /// The round from the last response.
    pub round: usize,
    /// The results of that round's calls, in their order.
    pub results: Vec<ScriptResult>,
    /// Ends the script, and tells the model why. `results` then has only the calls that were made.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stop: Option<String>,
}

/// What a tool has answered.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ScriptResult {
    /// The text that the model would have read.
    pub text: String,
    /// Whether the tool or its framework has marked the call as failed. Folklore reads the text for errors itself.
    #[serde(default)]
    pub is_error: bool,
}

/// A script's next calls, or its end.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ScriptResponse {
    /// The script's id.
    pub script: String,
    /// The number of this round, from 1.
    pub round: usize,
    /// The calls to make, one after the other. Empty once the script has ended.
    pub calls: Vec<ScriptCall>,
    /// The result of the `script` tool, once the script has ended. It begins with an account of the calls.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub text: Option<String>,
}

/// A tool call that a script asks for.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct ScriptCall {
    /// One of the request's `tools`.
    pub tool: String,
    /// With the script's own digits and order of keys. Validate them as you do a model's.
    #[schemars(with = "Map<String, Value>")]
    pub arguments: Box<RawValue>,
    /// The same as text, for a client whose JSON parser would round a number or reorder keys.
    pub arguments_json: String,
}
