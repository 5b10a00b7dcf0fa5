//! This node's banks, and their replication to connected peers.
//!
//! The [`engine`] drives the protocol with the real network, store and clock. [`service`] resolves and creates banks,
//! within the [`visibility`] of a caller. The other modules read from banks and peers for the parts above.

pub(crate) mod archive;
pub(crate) mod blocking;
pub(crate) mod completeness;
pub mod engine;
pub(crate) mod erased_runs;
pub(crate) mod grade_questions;
pub(crate) mod handovers;
pub(crate) mod members;
pub(crate) mod names;
pub(crate) mod peer_query;
pub(crate) mod peers;
pub(crate) mod remote_runs;
pub(crate) mod run_copies;
pub(crate) mod run_questions;
pub(crate) mod service;
pub(crate) mod shard_copy;
mod shard_probe;
pub(crate) mod shards;
pub(crate) mod stored_names;
pub(crate) mod sync_watch;
pub(crate) mod threads;
pub(crate) mod views;
pub(crate) mod visibility;
