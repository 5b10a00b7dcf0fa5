//! The state of the re-ranker, as `status` reports it.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The state of the model that re-ranks the best hits.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
pub struct RerankingInfo {
    /// The lessons that have their vectors.
    pub embedded: u64,
    /// The lessons that are still to be embedded in the background.
    pub waiting: u64,
    /// The banks that are not re-ranked, because they have more lessons than `recall.rerank_max_lessons`.
    pub large_banks: Vec<String>,
    /// The queries that needed the model since the daemon started.
    pub queries: u64,
    /// Those of them that could not wait for it, and kept the built-in embedder's order.
    pub fallbacks: u64,
}

impl fmt::Display for RerankingInfo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} lessons embedded", self.embedded, self.embedded + self.waiting)?;
        if self.fallbacks > 0 {
            write!(f, "; {} of {} queries could not wait and kept the built-in order", self.fallbacks, self.queries)?;
        }
        for bank in &self.large_banks {
            write!(
                f,
                "; bank '{bank}' is too large and keeps the built-in order, unless you raise recall.rerank_max_lessons"
            )?;
        }
        Ok(())
    }
}
