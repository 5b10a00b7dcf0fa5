//! The data model: ids, lessons, claims, records, policy and CRDT state. Depends on no other module of this crate.

pub(crate) mod admission;
pub(crate) mod approval;
pub mod bank;
pub mod canonical;
pub mod claim;
pub(crate) mod extension;
pub(crate) mod history;
mod id_tree;
pub mod identity;
pub mod known;
pub mod lesson;
pub mod record;
pub mod results;
pub(crate) mod roster;
pub mod rulebook;
pub(crate) mod sketch;
pub(crate) mod statement;
pub mod tally;
pub(crate) mod thread;
pub mod time;
pub(crate) mod trust;
pub(crate) mod version;
