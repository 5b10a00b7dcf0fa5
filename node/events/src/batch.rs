//! The request and response of `POST /v1/hook/batch`: all that a gateway needs from the daemon for one model request.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    Event, EventReply,
    placement::Placement,
    receipts::{FoundReceipt, Receipt, ReceiptScope},
};

pub const ROUTE: &str = "hook/batch";

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "HookBatch")]
pub struct EventBatch {
    pub scope: ReceiptScope,
    /// The events of one conversation, in their order.
    pub events: Vec<Event>,
    /// How to find that conversation, if the gateway does not know it. Its names replace those in the events.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lookup: Option<Lookup>,
    /// The receipts that mark the end of a run. They are saved first, and a failure to do so fails the call.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub receipts: Vec<KeyedReceipt>,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "HookKeyedReceipt")]
pub struct KeyedReceipt {
    /// Each key leads to this receipt from now on.
    pub keys: Vec<u64>,
    pub receipt: Receipt,
}

#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "kebab-case")]
#[schemars(rename = "HookLookup")]
pub enum Lookup {
    Join(Box<RunToJoin>),
    Continue(Continuation),
}

/// A new conversation of a named run.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "HookJoining")]
pub struct RunToJoin {
    /// The number that names the gateway's process.
    pub gateway: u64,
    pub placement: Placement,
    /// For each reply in the request, the hash of all turns before it.
    pub earlier_requests: Vec<u64>,
}

/// A request whose latest reply has probably passed through another gateway. The events are those of the turns after
/// that reply, and are recorded only if its receipt shows that nothing else is to be reported.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "HookContinuation")]
pub struct Continuation {
    /// The first key that has a receipt counts.
    pub keys: Vec<u64>,
    /// How many of `keys`, from the first on, belong to the latest reply.
    pub latest_keys: usize,
    /// The hash of all turns before the latest reply.
    pub after: u64,
    /// The hash of the run's name, which the receipt must have too.
    pub run: u64,
    /// The hash of the request's agent, which the receipt must have too.
    pub agent: u64,
}

#[derive(Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(rename = "HookBatchReply")]
pub struct BatchReply {
    /// The receipt that a continuation's keys lead to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub found: Option<FoundReceipt>,
    /// The conversation that the lookup has chosen for the events. If it has chosen none, no event was recorded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub target: Option<Receipt>,
    /// The replies up to the first event that has failed. `POST /v1/hook` takes the others, or gives the error.
    pub replies: Vec<EventReply>,
}
