//! Reaches a daemon from another process, and queues the events that cannot be delivered.
//!
//! | part | job |
//! | --- | --- |
//! | [`Client`], [`Remote`] | call the HTTP API of a local or remote daemon |
//! | [`detach`], [`outdated`] | start a daemon in the background, and replace an outdated one |
//! | [`Delivery`] | posts an event, and queues it if a later attempt may succeed |
//! | [`Relay`] | delivers the events of a long-running process, such as the gateway |
//! | [`DeliveryProgress`] | accounts for events that reach neither the daemon nor a queue |
//! | [`DeferredCommands`] | repeats commands that could not reach the daemon from an agent's sandbox |
//!
//! The hook formats of particular coding agents belong in `hooks`, and the events' types in `events`.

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
