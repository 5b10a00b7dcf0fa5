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
}

impl From<Status> for StatusResponse {
    fn from(status: Status) -> Self {
        Self { status, commit: Build::current().commit }
    }
}
