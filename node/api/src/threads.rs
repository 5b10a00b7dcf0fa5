//! Types for threads, in which a framework's checkpointer keeps its checkpoints.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The limit on the checkpoints or threads in one page.
pub const MAX_THREAD_PAGE: usize = 1000;

/// Content-addressed bytes.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ThreadChunk {
    /// The first 32 hex digits of the SHA-256 of the number of `refs` (2 bytes, big endian), their bytes and the data.
    pub id: String,
    /// The ids of up to 512 chunks that this one needs.
    #[serde(default)]
    pub refs: Vec<String>,
    /// Up to 32 KiB, in base64.
    #[serde(default)]
    pub data: String,
}

/// A checkpoint to store.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewCheckpoint {
    /// Empty for the outermost graph.
    #[serde(default)]
    pub namespace: String,
    /// Names the checkpoint in its namespace.
    pub id: String,
    /// The id of the checkpoint that it follows.
    pub parent: Option<String>,
    /// The ids of up to 512 chunks that it needs.
    #[serde(default)]
    pub refs: Vec<String>,
    /// Up to 32 KiB, in base64. It is stored and copied without redaction.
    #[serde(default)]
    pub data: String,
    /// Orders it before the namespace's latest checkpoint, which stays the latest.
    #[serde(default)]
    pub fork: bool,
}

/// A batch of pending writes to store.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct NewWrites {
    /// The checkpoint's namespace.
    #[serde(default)]
    pub namespace: String,
    /// The id of the checkpoint, which need not be stored yet.
    pub checkpoint: String,
    /// The ids of up to 512 chunks that the batch needs.
    #[serde(default)]
    pub refs: Vec<String>,
    /// Up to 32 KiB, in base64.
    #[serde(default)]
    pub data: String,
}

/// A condition of a write.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ExpectedLatest {
    /// The namespace.
    #[serde(default)]
    pub namespace: String,
    /// The id of its latest checkpoint, or null if it must have none.
    pub latest: Option<String>,
}

/// Names a checkpoint.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CheckpointName {
    /// Its namespace.
    #[serde(default)]
    pub namespace: String,
    /// Its id.
    pub id: String,
}

/// Request body of `threads/write`, which stores everything or nothing. It is safe to repeat.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct WriteThreadRequest {
    /// Name or id of the private bank whose members get copies. If omitted, a new thread stays on this node.
    pub bank: Option<String>,
    /// Names the thread in its bank and environment: up to 64 letters, digits and dashes, or 51 outside production.
    pub key: String,
    /// The write is a conflict if the thread is in another generation.
    pub generation: Option<u32>,
    /// The write is a conflict unless all of these hold.
    #[serde(default)]
    pub expect: Vec<ExpectedLatest>,
    /// Each after those that it needs. A chunk that is needed and not stored gives `not_found`.
    #[serde(default)]
    pub chunks: Vec<ThreadChunk>,
    /// Oldest first.
    #[serde(default)]
    pub checkpoints: Vec<NewCheckpoint>,
    /// Oldest first.
    #[serde(default)]
    pub writes: Vec<NewWrites>,
    /// The checkpoints to erase for good, with their writes and the chunks that nothing else needs.
    #[serde(default)]
    pub drop: Vec<CheckpointName>,
}

/// Response of `threads/write` and `threads/delete`, sent once the change is durable.
#[derive(Debug, Serialize, JsonSchema)]
pub struct ThreadGeneration {
    /// The number of times that the thread was deleted.
    pub generation: u32,
}

/// Request body of `threads/read`, which returns checkpoints, newest first.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReadThreadRequest {
    /// Name or id of a private bank. Defaults to the default bank.
    pub bank: Option<String>,
    /// Names the thread in its bank.
    pub key: String,
    /// Whether to get the entries of all reachable members first. Defaults to true.
    pub refresh: Option<bool>,
    /// Only checkpoints of this namespace.
    pub namespace: Option<String>,
    /// Only checkpoints with this id.
    pub id: Option<String>,
    /// Returns the checkpoint `id`, or else the latest, and then its ancestors.
    #[serde(default)]
    pub ancestors: bool,
    /// Only checkpoints before the one with this id. If there is none, only those with a smaller id.
    pub before: Option<String>,
    /// The `next` of the previous page.
    pub cursor: Option<String>,
    /// The size of the page, up to 1,000. Defaults to 1.
    pub limit: Option<usize>,
    /// Whether to return the chunks that the checkpoints need. Defaults to true.
    pub chunks: Option<bool>,
    /// Chunks that the caller has, with all that they need.
    #[serde(default)]
    pub have: Vec<String>,
}

/// A stored batch of pending writes.
#[derive(Debug, Serialize, JsonSchema)]
pub struct StoredWrites {
    /// The ids of the chunks that it needs.
    pub refs: Vec<String>,
    /// In base64.
    pub data: String,
}

/// A stored checkpoint.
#[derive(Debug, Serialize, JsonSchema)]
pub struct StoredCheckpoint {
    /// Its namespace.
    pub namespace: String,
    /// Its id.
    pub id: String,
    /// The id of the checkpoint that it follows.
    pub parent: Option<String>,
    /// The ids of the chunks that it needs.
    pub refs: Vec<String>,
    /// In base64.
    pub data: String,
    /// Its pending writes, oldest first.
    pub writes: Vec<StoredWrites>,
}

/// What damage to its file has cost a thread.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum ThreadLoss {
    /// Entries before the latest checkpoint.
    History,
    /// The newest entries, so that the thread has fallen back to an earlier state.
    Latest,
}

/// Response of `threads/read`.
#[derive(Debug, Default, Serialize, JsonSchema)]
pub struct ThreadPage {
    /// The number of times that the thread was deleted.
    pub generation: u32,
    /// The id of the latest checkpoint in the request's namespace, or else in the empty one.
    pub latest: Option<String>,
    /// Up to 100 checkpoints of that namespace that have no child, newest first. More than one means a fork.
    pub tips: Vec<String>,
    /// Newest first.
    pub checkpoints: Vec<StoredCheckpoint>,
    /// The cursor of the next page, if there is one.
    pub next: Option<String>,
    /// About 4 MiB at most. `threads/chunks` returns the rest.
    pub chunks: Vec<ThreadChunk>,
    /// Whether a member did not answer, has entries that did not arrive in time, or a damaged part was dropped.
    pub incomplete: bool,
    /// Set until the entries that were lost to damage are back.
    pub lost: Option<ThreadLoss>,
    /// Whether a state log with this key exists, from which a client may import checkpoints.
    pub state_log: bool,
}

/// Request body of `threads/chunks`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ThreadChunksRequest {
    /// Name or id of a private bank. Defaults to the default bank.
    pub bank: Option<String>,
    /// Names the thread in its bank.
    pub key: String,
    /// The chunks to return, with those that they need.
    pub ids: Vec<String>,
    /// Chunks that the caller has, with all that they need.
    #[serde(default)]
    pub have: Vec<String>,
}

/// Response of `threads/chunks`.
#[derive(Debug, Serialize, JsonSchema)]
pub struct ThreadChunks {
    /// Depth first, and about 4 MiB at most.
    pub chunks: Vec<ThreadChunk>,
}

/// Request body of `threads/delete`, which also deletes the state log with that key.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct DeleteThreadRequest {
    /// Name or id of a private bank. Defaults to the default bank.
    pub bank: Option<String>,
    /// Names the thread in its bank.
    pub key: String,
}

/// Request body of `threads/list`.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ListThreadsRequest {
    /// Name or id of a private bank. Defaults to the default bank.
    pub bank: Option<String>,
    /// The `next` of the previous page.
    pub cursor: Option<String>,
    /// The size of the page, up to 1,000, which is the default.
    pub limit: Option<usize>,
}

/// A thread on this node.
#[derive(Debug, Serialize, JsonSchema)]
pub struct ListedThread {
    /// Its key.
    pub key: String,
    /// The time of its newest entry, in milliseconds since 1970.
    pub updated_ms: u64,
    /// Equal at two nodes if they have the same entries.
    pub digest: String,
}

/// Response of `threads/list`.
#[derive(Debug, Serialize, JsonSchema)]
pub struct ThreadList {
    /// Most recently written first.
    pub threads: Vec<ListedThread>,
    /// The cursor of the next page, if there is one.
    pub next: Option<String>,
    /// The number of the bank's threads on this node, in all environments.
    pub total: u64,
    /// As in `status`, for this bank.
    pub too_few_copies: u64,
}

/// The threads on a node.
#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize, JsonSchema)]
pub struct ThreadCounts {
    /// Their number, without the deleted ones.
    pub count: u64,
    /// The size of their files.
    pub bytes: u64,
    /// The shared threads and deletions that no connected member has confirmed, in banks that have other members.
    pub too_few_copies: u64,
}
