//! The hook process of a coding agent. See `docs/concepts/learning.md#hooks`.
//!
//! `client` handles one hook call, and `agent` turns its JSON into the neutral events of [`crate::conversations`].
//! `relay` takes the events of a long-running process, such as the gateway. Both hand them to `delivery`, which posts
//! each to a local or remote daemon and, depending on the `outcome`, leaves it in a `queue`. `progress` accounts
//! for what reaches neither.

mod agent;
mod cached_client;
pub(crate) mod client;
mod client_error;
mod deferred;
mod delivery;
mod failures;
mod outcome;
mod progress;
mod queue;
mod relay;
mod sandbox;
mod starvation;
mod throttle;

pub(crate) use client_error::HookClientError;
pub(crate) use deferred::{Daemon, DeferredCommand};
pub(crate) use failures::FailureLog;
pub(crate) use progress::{DeliveryProgress, Drops, HookExit};
pub(crate) use relay::{ModelContext, Posted, Relay};
pub(crate) use sandbox::HookSource;
pub(crate) use starvation::Deadline;

use crate::config::private_files as files;
