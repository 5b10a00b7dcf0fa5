//! The daemon's side of an agent's conversation: records its events, learns from them, and replies with lessons.
//!
//! [`Conversations`] folds the events of a conversation into its session in the run log, and reads no path that a
//! client names. [`Gateways`] tracks the daemon's gateways, `receipt_log` stores their receipts, and `traces` keeps
//! OpenTelemetry traces until their spans are complete. See `docs/concepts/learning.md#hooks`.
//!
//! The events' types belong in `events`. What conversations share with runs that the API records belongs in
//! `run-lifecycle` and `run-log`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod aliases;
mod gateways;
mod outages;
mod receipt_log;
mod retention;
mod service;
mod traces;

pub use self::{
    aliases::Alias,
    gateways::{GatewayId, Gateways},
    service::{
        Conversations, LearningServices, RECEIPTS_DIR, TRACES_DIR,
        finish::ConversationHandover,
        grading::{NamedConversation, RunPart},
        listing::{ShownConversation, gateway_run_name, unnamed_run_id},
        preview::NextConversation,
    },
};
