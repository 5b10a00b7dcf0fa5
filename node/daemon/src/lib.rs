//! Starts and stops a daemon.
//!
//! [`run`] is the whole lifecycle. `migrations` converts what earlier releases have left in a home, `peering` starts
//! the network, and [`Provision`] joins the bank and enables the tokens that the configuration names.
//!
//! Routes belong in `api-server`, and the services in `api-handlers`. Launching a daemon from another process belongs
//! in `client`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod compression;
mod error;
mod migrations;
mod old_examples;
mod peering;
mod process;
mod profile;
mod provision;
mod results;
#[cfg(test)]
mod tests;

pub use self::{migrations::before_reading_settings, process::run, provision::Provision};
