//! The hook process of a coding agent. See `docs/concepts/hooks.md`.
//!
//! `client` handles one hook call, and `agent` turns its JSON into the neutral events of [`crate::conversations`].
//! `local` delivers them to the daemon of this home, and `forward` to a remote one. `relay` delivers the events of a
//! long-running process, such as the gateway.

mod agent;
pub(crate) mod client;
mod client_error;
mod failures;
mod forward;
mod local;
mod older_daemon;
mod relay;

pub(crate) use client_error::ClientError;
pub(crate) use failures::FailureLog;
pub(crate) use relay::{Context, Relay};

use crate::config::private_files as files;
