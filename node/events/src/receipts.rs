//! Receipts: what a gateway added to each request, kept by the daemon so that any gateway can add it again.
//!
//! A gateway saves a receipt for each reply of the model, under keys that it derives from that reply. The next request
//! of the conversation contains the reply, and so leads to the receipt. The daemon does not interpret keys.
//!
//! A receipt refers to its texts by id. Only the daemon stores texts, when it gives them, so a caller cannot plant one.
//!
//! This module has the types. The daemon's `receipt_log` is in `event-handlers`.

use std::collections::BTreeMap;

use folklore_api::ModelTurn;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The keys of one call.
pub const MAX_KEYS: usize = 128;
/// The calls of a reply that a receipt keeps.
pub const MAX_CALLS: usize = 32;
/// The length of each of those calls.
pub const MAX_CALL_BYTES: usize = 1024;
/// A hash that no signature has.
const NO_SIGNATURE: u64 = 0;

/// The id by which receipts refer to a text.
pub fn text_id(text: &str) -> u64 {
    u64::from_le_bytes(blake3::hash(text.as_bytes()).as_bytes().first_chunk().copied().unwrap_or_default())
}

/// A hash that is the same on every machine, because replicas and the daemon compare these values.
pub fn hash<'a>(kind: &'a str, texts: impl IntoIterator<Item = &'a str>) -> u64 {
    let mut hasher = blake3::Hasher::new();
    for text in [kind].into_iter().chain(texts) {
        hasher.update(&(text.len() as u64).to_le_bytes()).update(text.as_bytes());
    }
    u64::from_le_bytes(hasher.finalize().as_bytes().first_chunk().copied().unwrap_or_default())
}

/// The state of a conversation at one reply of its model.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "HookReceipt")]
pub struct Receipt {
    pub session: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub branch: Option<String>,
    /// Names a further conversation of a named run, whose events have it as their `subagent`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subagent: Option<String>,
    pub project: String,
    /// The hash of the run's name.
    pub run: u64,
    /// The number of the request within its conversation.
    pub number: u64,
    /// Whether the daemon has been told the conversation's first prompt.
    pub is_reported: bool,
    /// Whether any request of the conversation has offered tools.
    pub has_tools: bool,
    /// The hash of the request's agent, by which the next gateway tells whether another has taken over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub agent: Option<u64>,
    /// The provider and the model of the request.
    pub model: (String, String),
    /// All the text in the request that its client did not send.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub added: Vec<AddedText>,
    /// The id and the action of each call in the reply, if the model's server keeps the history.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub calls: Option<Vec<(String, String)>>,
    /// The hash of the signature of the last reply whose thinking was left out, like that of all replies before it.
    /// 0 means that none was left out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refused_thinking: Option<u64>,
    /// Whether the caller has ended the run, so that the next conversation of its name begins another.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_closed: bool,
    /// It is recorded in the conversation, and is never stored with the receipt or returned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reply: Option<ModelReply>,
    /// The hash of all turns before `reply`, which keeps a late reply from replacing a newer one. It is not stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub after: Option<u64>,
    /// The size of the added text in all requests since the gateway's previous receipt. It is counted, and not stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sent_bytes: Option<usize>,
    /// Calls of the model. They are recorded in the conversation, and are not stored with the receipt.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub turns: Vec<ReportedTurn>,
}

/// A call of the model.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "HookTurn")]
pub struct ReportedTurn {
    /// A later report with the same id replaces the call's tokens.
    pub id: u64,
    pub turn: ModelTurn,
}

impl Receipt {
    /// `refused_thinking`, without the placeholder that receipts of 0.1.7 have.
    pub fn refused_signature(&self) -> Option<u64> {
        self.refused_thinking.filter(|signature| *signature != NO_SIGNATURE)
    }
}

/// What became of a request to the model.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "kebab-case")]
#[schemars(rename = "HookModelReply")]
pub enum ModelReply {
    Message {
        text: String,
    },
    /// Tool calls, one on each line. They are the run's answer if no result follows.
    Calls {
        text: String,
        /// What a browser agent has noted beside them.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        notes: String,
    },
    /// The provider failed, or the client gave up.
    Missing,
}

/// A text, and the turn that it was added to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "HookAddedText")]
pub struct AddedText {
    /// The position of the turn in the request.
    pub at: usize,
    /// The hash of the turn.
    pub turn: u64,
    /// The `context_id` of the reply that had the text.
    pub text: u64,
    /// Without it, the whole text follows the turn.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leading: Option<Leading>,
}

/// The start of an added text, which stands before its turn.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "HookLeadingText")]
pub struct Leading {
    pub bytes: usize,
    /// Whether it is a content part of its own, which can take a cache mark.
    pub is_own_part: bool,
}

/// The receipts that a gateway can reach: those that were saved with the same values.
#[derive(Debug, Clone, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HookReceiptScope")]
pub struct ReceiptScope {
    /// As in an event's origin.
    pub bank: Option<String>,
    /// As in an event's origin.
    #[serde(default)]
    pub confined: bool,
}

/// The request of `POST /v1/hook/receipts/save`.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HookSaveReceipt")]
pub struct SaveReceipt {
    pub scope: ReceiptScope,
    /// Each key leads to this receipt from now on.
    pub keys: Vec<u64>,
    pub receipt: Receipt,
}

/// The request of `POST /v1/hook/receipts/find`.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HookFindReceipt")]
pub struct FindReceipt {
    pub scope: ReceiptScope,
    /// The first key that has a receipt counts.
    pub keys: Vec<u64>,
    /// The first receipt of a new run. It is saved under all keys, and nothing is found, unless the first key leads to
    /// a run that is still open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub or_begin: Option<Receipt>,
}

#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "HookReceiptSearch")]
pub struct ReceiptSearch {
    pub found: Option<FoundReceipt>,
    /// Whether the daemon has a model that reflects on conversations. It is never null in a response.
    pub has_author: Option<bool>,
}

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "HookFoundReceipt")]
pub struct FoundReceipt {
    /// The position of its key in the request.
    pub key: usize,
    pub receipt: Receipt,
    /// Its texts by id, except those of lessons that were erased.
    pub texts: BTreeMap<u64, String>,
}
