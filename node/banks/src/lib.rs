//! Keeps this node's banks, and replicates them to connected peers.
//!
//! The [`engine`] drives the protocol with the real network, store and clock. [`Banks`] resolves and creates banks,
//! within the [`View`] of a caller. [`Peers`], [`Members`] and [`RemoteRuns`] read from banks and peers for other
//! crates, and [`ThreadStore`] keeps threads.
//!
//! The transport is in `net`. Invitations, git mailboxes and bundles belong in `sharing`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

pub mod archive;
mod blocking;
mod completeness;
pub mod engine;
mod erased_runs;
mod grade_questions;
mod handovers;
mod members;
mod names;
mod peer_query;
mod peers;
mod remote_runs;
mod run_copies;
mod run_questions;
mod service;
mod shard_copy;
mod shard_probe;
mod shards;
pub mod stored_names;
mod sync_watch;
mod threads;
mod views;
mod visibility;

pub use self::{
    archive::LoadError,
    blocking::{BlockingPool, ThreadLimit, wait},
    completeness::{describe_gap, restore_remedy},
    engine::{
        EngineParts,
        adviser::Adviser,
        finished_runs::{MAX_READ_TASKS, MIN_KEY_PART_BYTES},
        handle::{EngineHandle, Stopped, published},
        health::Observations,
        local_bank,
        presence::Identity,
        replies::{BankPresence, OtherShards},
        snapshot::{PeerView, Snapshot},
        surveys::decode_reply,
        transport::split_address,
    },
    erased_runs::{ErasedId, ErasedRuns},
    grade_questions::{
        ExchangeKey, GradeOffer, GradeQuestion, GradeReceiver, MAX_NAMESAKES, Namesake, Namesakes, NamesakesQuery,
        RunQuery,
    },
    handovers::{End, Handover, HandoverChain, Handovers, RecordedBranch, Takeover, branch_id},
    members::{Members, ids},
    names::SiteNames,
    peer_query::{deadline_ms, outgoing, silent_peers_note},
    peers::{Peers, parse_node_id, route_info},
    remote_runs::{BankRun, RemoteAttempt, RemoteRuns, RemoteTask, RemoteTasks, TaskRuns},
    run_copies::{RemoteCopies, RunCopy, await_first_sync, confirm_deletion, find_remote},
    run_questions::{MAX_FILTER_IDS, RunFilter, RunQuestion},
    service::Banks,
    shards::{Shards, all_shards, is_whole_name, is_within, shard_name, undecided_setting, whole_bank},
    sync_watch::{MAX_STALL, SyncWatch},
    threads::{
        Locked, Space, ThreadStore,
        health::verify_files,
        log::{LogError, ThreadLog},
        replica::LastEntry,
        scan::keep_erasures,
    },
    views::{to_author, to_claim, to_standing, to_summary, to_view, voice_name},
    visibility::{View, short_bank_id},
};
