//! The daemon's side of an agent's conversation: records what the agent does, learns from it, and injects lessons.
//!
//! Hooks and the gateway send the same neutral [`Event`], or leave it in the [`Spool`] if the daemon does not answer.
//! The service folds the events of a conversation into a `session`, and reads no path that a client names.
//!
//! Conversations are kept in the [run log](crate::learning::run_log). See `docs/concepts/learning.md#hooks`.

mod aliases;
pub(crate) mod batch;
mod ending;
pub(crate) mod event;
pub(crate) mod gateways;
mod losses;
mod outages;
pub(crate) mod placement;
pub(crate) mod receipts;
mod retention;
pub(crate) mod run_names;
mod service;
mod spool;
pub(crate) mod standby_files;
mod traces;

pub(crate) use aliases::Alias;
pub(crate) use ending::{ConversationEnd, ConversationEnded, JudgeModel};
pub(crate) use event::{CheckoutBelow, Event, EventKind, EventReply, MAX_EVENT_BYTES};
pub(crate) use losses::{DropCause, Losses};
pub(crate) use service::{
    Conversations, LearningServices, RECEIPTS_DIR, TRACES_DIR,
    finish::ConversationHandover,
    grading::{NamedConversation, RunPart},
    listing::{ShownConversation, gateway_run_name, unnamed_run_id},
    preview::NextConversation,
};
pub(crate) use spool::{Spool, Spooled};

use crate::config::private_files as files;
pub(crate) use crate::learning::run_log::{
    names::shown_id,
    origin::{Origin, Visit, digest},
    verdicts::{EvaluatorVerdict, Verdicts},
};
