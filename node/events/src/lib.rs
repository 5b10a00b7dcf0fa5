//! The events that hooks and gateways send to a daemon, and their replies.
//!
//! | part | job |
//! | --- | --- |
//! | [`Event`], [`EventReply`] | one event of a conversation, in the same form for every agent |
//! | [`EventBatch`], [`ConversationEnd`] | the events of one model request, and the end of a conversation |
//! | [`Receipt`] | what a gateway has added to a request |
//! | [`Spool`], [`StandbyFiles`] | the events and briefings that wait on disk for when the daemon does not answer |
//!
//! Both sides depend on this crate. Sending an event belongs in `client`, and acting on it in `event-handlers`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

pub mod batch;
mod ending;
mod event;
pub mod gateways;
mod losses;
mod origin;
pub mod placement;
mod prompts;
mod receipts;
mod rejection;
mod run_names;
mod spool;
pub mod standby_files;

pub use self::{
    batch::{BatchReply, Continuation, EventBatch, KeyedReceipt, Lookup, RunToJoin},
    ending::{ConversationEnd, ConversationEnded, GRADE_WITHOUT_RUN, JudgeModel},
    event::{CheckoutBelow, Event, EventKind, EventReply, MAX_EVENT_BYTES, MAX_PACKAGES, Standby, redacted_action},
    gateways::{GapCause, GatewayCall, GatewayReply, GatewayRequest, RunTag},
    losses::{DropCause, Losses},
    origin::{Origin, Visit, digest, project_key},
    placement::{Placement, ReceiptSource},
    prompts::{
        PromptParts,
        sections::{errors, goal},
    },
    receipts::{
        AddedText, FindReceipt, FoundReceipt, Leading, MAX_CALL_BYTES, MAX_CALLS, MAX_KEYS, ModelReply, Receipt,
        ReceiptScope, ReceiptSearch, ReportedTurn, SaveReceipt, hash, text_id,
    },
    rejection::{rejected_observation, rejection_in},
    run_names::{NameHash, parse_digest, run_name},
    spool::{Spool, Spooled},
    standby_files::{StandbyBriefing, StandbyFiles},
};
