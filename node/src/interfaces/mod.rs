//! How programs reach a daemon.
//!
//! In the daemon, [`http`] and [`mcp`] serve the requests that [`access`] permits. In other processes, [`hooks`] and
//! the [`gateway`] report what an agent does, through the one [`client`]. [`install`] registers the hooks with a coding
//! agent.

pub(crate) mod access;
pub(crate) mod client;
mod decompress;
pub(crate) mod gateway;
pub(crate) mod hooks;
pub mod http;
pub(crate) mod install;
mod log_limit;
pub(crate) mod mcp;
