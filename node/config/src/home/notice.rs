//! `daemon.json`: how clients reach the running daemon.

use std::net::SocketAddr;

use folklore_api::Build;
use serde::{Deserialize, Serialize};

/// The running daemon's address and token. `Debug` leaves the token out.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DaemonNotice {
    /// Process id.
    pub pid: u32,
    /// Address of the HTTP API.
    pub http: SocketAddr,
    /// Bearer token for the HTTP API.
    pub token: String,
}

impl std::fmt::Debug for DaemonNotice {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("DaemonNotice").field("pid", &self.pid).field("http", &self.http).finish_non_exhaustive()
    }
}

/// The contents of `daemon.json`.
#[derive(Serialize, Deserialize)]
pub struct DaemonFile {
    #[serde(flatten)]
    pub notice: DaemonNotice,
    #[serde(flatten)]
    pub build: Build,
    /// See [`crate::environment::missing_variables`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub missing_variables: Vec<String>,
    /// `DEVICE:INODE` of the home that the daemon serves. Older daemons do not write it.
    pub(super) directory: Option<String>,
}
