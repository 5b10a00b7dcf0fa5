//! The Folklore node: the daemon and the `folklore` command.

mod access;
pub mod api;
pub mod cli;
mod client;
mod config;
mod cure;
pub mod daemon;
pub mod demo;
pub mod embedding;
pub mod engine;
mod episodes;
mod gateway;
mod hooks;
pub mod http;
pub mod induction;
mod ingest;
mod install;
mod mailbox;
mod mcp;
pub mod memory;
pub mod metrics;
mod notes;
mod project;
mod recall;
mod reflections;
mod runs;
mod sanitize;
mod scan;
mod sharing;
mod transfer;
mod usage;

pub use api::ticket;
pub use config::{home, settings};
pub use folklore_formats as formats;
pub use folklore_models as service;
pub use folklore_net as network;
