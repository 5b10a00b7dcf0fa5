//! Types for state logs, in which a framework's checkpointer keeps its exact bytes.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The largest entry of a state log. In base64, it leaves a ninth of a run free for further entries.
pub const MAX_STATE_ENTRY_BYTES: usize = 16 * 1024 * 1024;

/// Request body of `state/read`, which reads a log from any reachable member and takes nothing over.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReadStateRequest {
    /// Name or id of a private bank. Defaults to the default bank.
    pub bank: Option<String>,
    /// Names the log in its bank: up to 64 letters, digits and dashes. Lists of runs show it.
    pub key: String,
    /// A version whose entries the caller already has.
    pub version: Option<String>,
}

/// Response of `state/read`.
#[derive(Debug, Serialize, JsonSchema)]
pub struct StateEntries {
    /// The current version. Null if no reachable member has an entry.
    pub version: Option<String>,
    /// Whether `entries` is the whole log. Otherwise it follows the request's version.
    pub from_start: bool,
    /// The entries in base64, oldest first.
    pub entries: Vec<String>,
}

/// Request body of `state/write`, which appends an entry and moves the log to this node. It is safe to repeat.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WriteStateRequest {
    /// Name or id of the private bank whose members get copies. If omitted, a new log stays on this node.
    pub bank: Option<String>,
    /// Names the log in its bank.
    pub key: String,
    /// The version that the entry follows, or null for a new log. Any but the current one is a conflict.
    pub version: Option<String>,
    /// Up to 16 MiB, in base64. It is stored and copied without redaction.
    pub data: String,
    /// Makes this the log's only entry.
    #[serde(default)]
    pub replace: bool,
}

/// Response of `state/write`, sent once the entry is durable.
#[derive(Debug, Serialize, JsonSchema)]
pub struct StateVersion {
    /// The log's key.
    pub key: String,
    /// The log's version on this node.
    pub version: String,
}

/// Request body of `state/delete`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeleteStateRequest {
    /// Name or id of a private bank. Defaults to the default bank.
    pub bank: Option<String>,
    /// Names the log in its bank.
    pub key: String,
}

/// Request body of `state/list`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ListStatesRequest {
    /// Name or id of a private bank. Defaults to the default bank.
    pub bank: Option<String>,
}

/// Response of `state/list`.
#[derive(Debug, Serialize, JsonSchema)]
pub struct StateList {
    /// The logs and copies that this node stores, ordered by key.
    pub states: Vec<StateVersion>,
}
