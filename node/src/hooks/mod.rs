//! The hook process of a coding agent. See `docs/concepts/hooks.md`.
//!
//! `agent` turns a client's JSON into the neutral events of [`crate::conversations`]. `client` delivers them to the
//! local daemon, `forward` to a remote one, and `relay` does both for a long-running process such as the gateway.

mod agent;
pub(crate) mod client;
mod client_error;
mod failures;
mod forward;
mod older_daemon;
mod relay;

pub(crate) use client_error::ClientError;
pub(crate) use failures::FailureLog;
pub(crate) use relay::{Context, Relay};

use crate::config::private_files as files;
