//! The response of `status`.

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
}

impl From<Status> for StatusResponse {
    fn from(status: Status) -> Self {
        Self {
            status,
            commit: Build::current().commit,
            wire_traffic: None,
            lessons_in_conflict: 0,
            threads: Default::default(),
        }
    }
}
