//! Derives a tool's definition, argument parsing and error text from its argument type.

use std::sync::Arc;

use folklore_api::{ApiError, ApiResult, ErrorCode};
use folklore_protocol::canonical::{Lines, normalise, shorten};
use folklore_store::run::one_line;
use folklore_workspace::Project;
use futures::future::BoxFuture;
use parking_lot::Mutex;
use rmcp::model::{self, CallToolResult, ContentBlock, JsonObject, ToolAnnotations};
use schemars::{JsonSchema, Schema, generate::SchemaSettings, transform::RecursiveTransform};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::McpBackend;

/// Errors may repeat an argument, which can be megabytes long.
const MAX_ERROR_BYTES: usize = 800;

/// What the tools work on. The user chooses the bank, so a model cannot change who sees its lessons.
pub(super) struct Target<B> {
    pub backend: Arc<B>,
    pub bank: Option<String>,
    /// The project that the client works in. Unknown over HTTP, and for a client that names no folder.
    pub project: Option<Project>,
    /// The name of the project whose briefing the client has had.
    pub briefed: Arc<Mutex<String>>,
}

/// The arguments of a tool. **The doc comments of the type and its fields are sent to the model.**
pub(super) trait Tool: DeserializeOwned + JsonSchema + Send + 'static {
    const NAME: &str;
    const READ_ONLY: bool = false;
    /// What the model should do about an unknown id or name.
    const IF_NOT_FOUND: &str;

    fn call(self, target: &Target<impl McpBackend>) -> impl Future<Output = ApiResult<String>> + Send;
}

/// A [`Tool`] with its type erased.
pub(super) struct ErasedTool<B> {
    pub name: &'static str,
    pub definition: fn() -> model::Tool,
    pub call: fn(&Target<B>, JsonObject) -> BoxFuture<'_, CallToolResult>,
}

impl<B: McpBackend> ErasedTool<B> {
    pub fn of<T: Tool>() -> Self {
        Self {
            name: T::NAME,
            definition: definition::<T>,
            call: |target, arguments| Box::pin(call::<T>(target, arguments)),
        }
    }
}

fn definition<T: Tool>() -> model::Tool {
    let mut settings = SchemaSettings::draft2020_12().with_transform(RecursiveTransform(simplify));
    settings.inline_subschemas = true;
    settings.meta_schema = None;
    let mut schema = settings.into_generator().into_root_schema_for::<T>();
    let description = schema.remove("description").and_then(|text| Some(normalise(text.as_str()?, Lines::One)));
    model::Tool::new(T::NAME, description.unwrap_or_default(), std::mem::take(schema.ensure_object()))
        .annotate(ToolAnnotations::new().read_only(T::READ_ONLY).destructive(false).open_world(false))
}

/// Drops keywords that cost tokens in every conversation, and type unions, which some model APIs reject.
fn simplify(schema: &mut Schema) {
    for keyword in ["title", "format", "default", "minimum", "additionalProperties"] {
        schema.remove(keyword);
    }
    if let Some(first) = schema.get("type").and_then(|types| types.get(0)).cloned() {
        schema.insert("type".into(), first);
    }
}

/// Every failure is a tool result, because clients need not show protocol errors to the model.
async fn call<T: Tool>(target: &Target<impl McpBackend>, mut arguments: JsonObject) -> CallToolResult {
    // Some models send null or "" for each argument that they do not use.
    arguments.retain(|_, value| !value.is_null() && value.as_str() != Some(""));
    let result = match serde_json::from_value::<T>(Value::Object(arguments)) {
        Ok(tool) => tool.call(target).await,
        Err(error) => Err(ApiError::bad_request(error.to_string())),
    };
    match result {
        Ok(text) => CallToolResult::success(vec![ContentBlock::text(text)]),
        Err(error) => CallToolResult::error(vec![ContentBlock::text(explain::<T>(&error))]),
    }
}

fn explain<T: Tool>(error: &ApiError) -> String {
    let remedy = match error.code {
        ErrorCode::BadRequest | ErrorCode::Conflict => "Correct the arguments and call again.",
        ErrorCode::NotFound => T::IF_NOT_FOUND,
        ErrorCode::Refused => "Do not repeat this call.",
        ErrorCode::Failed | ErrorCode::Unavailable => "Try once more, then tell the user and go on without Folklore.",
    };
    format!("{}\n{remedy}", one_line(&shorten(&error.message, MAX_ERROR_BYTES)))
}
