//! Reaches a daemon from another process, and starts or replaces it.

pub(crate) mod detach;
mod http;
pub(crate) mod lifeline;
pub(crate) mod outdated;
mod proxy;
pub(crate) mod remote;
mod stream;

pub(crate) use self::{
    http::{Client, DaemonCallError, no_daemon, typed},
    stream::{Download, UPLOAD_CHUNK_BYTES},
};
