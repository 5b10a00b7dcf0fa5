//! Reaches a daemon from another process, and starts or replaces it.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod cached_client;
mod client_error;
mod deferred;
mod delivery;
pub mod detach;
mod http;
pub mod lifeline;
mod outcome;
pub mod outdated;
mod progress;
mod proxy;
mod queue;
mod relay;
pub mod remote;
mod starvation;
mod stream;
mod throttle;

pub use self::{
    client_error::{HookClientError, MissingField},
    deferred::{
        DeferredCommands,
        call::{Daemon, DeferredCommand},
    },
    delivery::{Delivery, Sender},
    detach::{DetachError, Invocation, RestartLock},
    http::{Client, DaemonCallError, no_daemon, typed},
    lifeline::Lifeline,
    outdated::Outdated,
    progress::{DeliveryProgress, Drops, HookExit},
    relay::{ModelContext, Posted, Relay},
    remote::{Remote, RotatingToken},
    starvation::Deadline,
    stream::{Download, UPLOAD_CHUNK_BYTES},
};
