//! The Folklore node: the daemon and the `folklore` command.

pub mod api;
mod archive;
pub mod cli;
mod compact;
pub mod daemon;
pub mod demo;
mod detach;
pub mod embedding;
pub mod engine;
pub mod formats;
pub mod home;
mod hooks;
mod hour;
pub mod http;
pub mod induction;
mod ingest;
mod install;
mod json;
mod local_bank;
mod mcp;
pub mod memory;
pub mod metrics;
pub mod network;
mod sanitize;
pub mod service;
pub mod settings;
pub mod ticket;
