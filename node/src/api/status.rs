//! The response of `status`.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::Status;
use crate::api::version::Build;

/// Response of `status`.
// `Status` is public and exhaustive, so new fields go here.
#[derive(Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "Status")]
pub(crate) struct StatusResponse {
    #[serde(flatten)]
    pub status: Status,
    /// The commit that the daemon was built from. Null if it is unknown.
    #[serde(default)]
    pub commit: Option<String>,
    /// Peer traffic with encryption, keep-alives and an estimate of packet headers, whereas `traffic` counts only
    /// messages. Null for a token that is limited to one bank.
    #[serde(default)]
    pub wire_traffic: Option<super::Traffic>,
    /// The number of lessons that `review` lists for a conflict, in the banks that the caller sees.
    #[serde(default)]
    pub lessons_in_conflict: u64,
    /// The threads of checkpointers, in the banks that the token reaches.
    #[serde(default)]
    pub threads: super::ThreadCounts,
    /// Null while no model re-ranks hits, and for a token that is limited to one bank.
    #[serde(default)]
    pub reranking: Option<RerankingInfo>,
}

impl From<Status> for StatusResponse {
    fn from(status: Status) -> Self {
        Self {
            status,
            commit: Build::current().commit,
            wire_traffic: None,
            lessons_in_conflict: 0,
            threads: Default::default(),
            reranking: None,
        }
    }
}

/// The state of the model that re-ranks the best hits.
#[derive(Default, Serialize, Deserialize, JsonSchema)]
pub(crate) struct RerankingInfo {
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
