//! The daemon's lifecycle: opens the home, starts the store, engine, network and HTTP API, and shuts them down in
//! order.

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
