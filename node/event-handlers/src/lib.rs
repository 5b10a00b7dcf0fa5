//! The daemon's side of an agent's conversation: records what the agent does, learns from it, and injects lessons.
//!
//! Hooks and the gateway send the same neutral [`Event`], or leave it in the [`Spool`] if the daemon does not answer.
//! The service folds the events of a conversation into a `session`, and reads no path that a client names.
//!
//! Conversations are kept in the run log. See `docs/concepts/learning.md#hooks`.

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
