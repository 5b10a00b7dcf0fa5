//! The daemon's side of an agent's conversation: records what the agent does, learns from it, and injects lessons.
//!
//! Hooks and the gateway send the same neutral [`Event`], or leave it in the [`Spool`] if the daemon does not answer.
//! The service folds the events of a conversation into a `session`, and reads no path that a client names.
//!
//! Conversations are kept in `journal` files outside the store. Peers are served from the store alone, so no peer
//! request can reach a transcript. See `docs/concepts/learning.md#hooks`.

mod aliases;
mod ending;
mod event;
pub(crate) mod gateways;
mod journal;
mod losses;
mod names;
mod outages;
pub(crate) mod receipts;
mod retention;
mod service;
mod session;
mod spool;
mod traces;
mod verdicts;

pub(crate) use aliases::Alias;
pub(crate) use ending::{Ended, Ending, GRADE_WITHOUT_RUN, Judge};
pub(crate) use event::{CheckoutBelow, Event, Kind, MAX_EVENT_BYTES, Origin, Reply, Visit, digest};
pub(crate) use losses::{DropCause, Losses};
pub(crate) use names::run_name;
pub(crate) use service::{
    Conversations, JOURNALS_DIR, LearningServices, RECEIPTS_DIR, TRACES_DIR,
    finish::{Finished, Handover},
    grading::{NamedConversation, RunPart},
    listing::{ShownConversation, gateway_run_name},
    receipts::redacted_action,
};
pub(crate) use spool::{Spool, Spooled};
pub(crate) use verdicts::{Verdict, Verdicts};

use crate::config::private_files as files;
