//! Recall across nodes: a holder's answers, their merging at the asking node, and a query-only member's cache.

pub(super) mod cache;
pub(super) mod merge;
pub(super) mod query_only;
pub(super) mod serve;
mod statistics;
