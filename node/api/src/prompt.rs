//! What a program tells the daemon about its agent's system prompt and tools.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::{BeginRequest, supersede::take_field};

/// Request body of `begin`, which starts a run.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(try_from = "Map<String, Value>")]
#[schemars(!try_from, deny_unknown_fields, rename = "BeginRequest")]
pub struct PromptedBeginRequest {
    #[serde(flatten)]
    pub begin: BeginRequest,
    /// The agent's system prompt, so that lessons keep the labels and codes in it. The daemon reads 256 KiB. A site
    /// that works out rules stores the prompt's fixed text with each graded run, and the rest stays only in memory.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub system_prompt: String,
    /// The definitions of the agent's tools, in the form of any model API. They are kept like `system_prompt`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tools: Vec<Map<String, Value>>,
}

// Deserialising through `flatten` would disable the unknown-field check of `BeginRequest`.
impl TryFrom<Map<String, Value>> for PromptedBeginRequest {
    type Error = serde_json::Error;

    fn try_from(mut fields: Map<String, Value>) -> Result<Self, Self::Error> {
        let system_prompt = take_field(&mut fields, "system_prompt")?;
        let tools = take_field(&mut fields, "tools")?;
        Ok(Self { begin: serde_json::from_value(fields.into())?, system_prompt, tools })
    }
}

/// Request body of `context/fill`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct FillRequest {
    /// Lessons with references to a system prompt, such as `[REDACTED:prompt-40213-6-2]`.
    pub text: String,
    /// The system prompt of the agent that will read them.
    pub system_prompt: String,
}

/// Response of `context/fill`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
pub struct FilledText {
    /// Each reference is replaced by the words of the system prompt, or by `[REDACTED:value]` if it lacks them.
    pub text: String,
}
