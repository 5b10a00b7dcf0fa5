//! A proxy for model APIs that gives any agent a memory. See `docs/guides/gateway.md`.
//!
//! ```text
//! client ─→ access ─→ body ─→ request ─→    follow     ─→ splice ─→ upstream ─→ response ─→ client
//!                                          │ recorder   ↑                           │ exchange
//!                                          ↓ events     │ receipts                  ↓ receipts
//!                                          the daemon's hook service ───────────────┘
//! ```
//!
//! `proxy` takes each request along this path. Only its `queue` is on disk. Callers' headers go from
//! `access` to `upstream` and nowhere else.

mod access;
mod api;
mod bedrock;
mod body;
mod browsing;
mod caches;
mod call;
mod compaction;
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
mod history;
mod hosted;
mod interactions;
mod keys;
mod labels;
mod message_cache;
mod messages;
mod metrics;
mod named_run;
mod own_token;
mod placement;
mod proxy;
mod queue;
mod rebuilt;
mod receipts;
mod recorder;
mod reply_form;
mod reply_parser;
mod report;
mod request;
mod response;
mod scan;
mod settings;
mod splice;
mod table;
#[cfg(test)]
mod testing;
mod thinking;
mod tools;
mod tracker;
mod traffic;
mod upstream;

pub(crate) use self::{
    daemon_watch::DaemonWatch, own_token::OwnToken, proxy::serve, settings::Settings, upstream::Upstream,
};
