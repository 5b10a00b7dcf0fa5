//! The asking node's side of recall across nodes: merging the holders' answers, and the upkeep of a query-only cache.

pub(super) mod merge;
pub(super) mod query_only;
pub(super) mod statistics;
