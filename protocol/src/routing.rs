//! Routed queries: searches that go to one or two *holders* (full members) of a bank, and query-only members.
//!
//! A query-only member names the bank in its `Hello` by a tag of its own. No peer of any version therefore shares the
//! bank with it, and broadcast, reconciliation, runs and introductions pass it by.

pub(crate) mod capacity;
pub(crate) mod holder;
mod link;
mod proof;
mod refusals;
pub(crate) mod release;
pub(crate) mod router;
mod spares;
pub(crate) mod subscription;
