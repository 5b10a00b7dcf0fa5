//! A proxy for model APIs that gives any agent a memory. See `docs/guides/gateway.md`.
//!
//! ```text
//! client ─→ access ─→ body ─→ request ─→    follow     ─→ splice ─→ upstream ─→ response ─→ client
//!                                          │ recorder   ↑                           │ exchange
//!                                          ↓ events     │ receipts                  ↓ receipts
//!                                          the daemon's hook service ───────────────┘
//! ```
//!
//! `proxy` takes each request along this path. Only its `queue` and its `standby` briefings are on disk. Callers'
//! headers go from `access` to `upstream` and nowhere else.
//!
//! The gateway reaches the daemon through the crate `client`. What the daemon does with an event belongs in
//! `event-handlers`.
//!
//! # Vocabulary
//!
//! - The *upstream* is the model server. A *call* is one request to it, read as *turns* that are alike for all APIs.
//! - A call is *plain* if it belongs to no agent's task. It is forwarded unchanged, and not recorded.
//! - A *conversation* is a series of calls that continue one history. Those with one `Folklore-Run` name are a *run*.
//! - An *event* reports a new prompt or tool result to the daemon, which may answer with text to add.
//! - A *batch* has the events of one request, which reach the daemon in one call.
//! - A *receipt* records the text that was added to a request. The daemon keeps it under keys from the model's reply.
//!
//! # Example
//!
//! An agent sends "Order 31 came as a damaged parcel. Refund it.", with the header `Folklore-Run: job-2`.
//!
//! 1. [`follow`] finds no conversation that the call continues, and starts one. [`recorder`] sends the prompt as an
//!    event, and the daemon answers with a lesson.
//! 2. [`splice`] appends the lesson to the prompt, and leaves the request's other bytes as they are.
//! 3. The model calls the tool `refund`. [`response`] passes that reply on unchanged, and [`exchange`] saves a receipt.
//! 4. The agent sends its history again, with the tool's result. It never saw the lesson, so the gateway adds the same
//!    text in the same place, which keeps the provider's prompt cache valid. Another replica would find that text
//!    through the receipt.
//! 5. A grader posts to `/folklore/end`. [`grading`] waits until the daemon has every step, and hands it the grade.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod access;
mod additions;
mod agenda;
mod api;
mod bedrock;
mod body;
mod browsing;
mod cache_marks;
mod caches;
mod call;
mod compaction;
mod continuation;
mod conversation;
mod daemon_watch;
mod dropped;
mod ending;
mod error;
mod events;
mod exchange;
mod follow;
mod gemini;
mod grading;
mod headers;
mod history;
mod hosted;
mod interactions;
mod keys;
mod labels;
mod mark_syntax;
mod message_cache;
mod messages;
mod metering;
mod metrics;
mod named_run;
mod own_token;
mod placement;
mod proxy;
mod queue;
mod rebuilt;
mod receipts;
mod recorder;
mod rejections;
mod reply_form;
mod reply_parser;
mod report;
mod request;
mod response;
mod scan;
mod scripts;
mod settings;
mod splice;
mod standby;
mod system_messages;
mod table;
#[cfg(test)]
mod testing;
mod thinking;
mod tools;
mod tracker;
mod traffic;
mod untried_marks;
mod upstream;

pub use self::{
    daemon_watch::DaemonWatch, own_token::OwnToken, proxy::serve, settings::GatewayOptions, upstream::Upstream,
};
