//! The Model Context Protocol server. See `docs/reference/api.md`.
//!
//! The tools (`lessons`, `runs`) turn arguments into API requests, and responses into short text. They keep no state
//! and reach the API through a [`McpBackend`]: the route table in the daemon, and HTTP in `folklore mcp`.

pub(crate) mod backend;
mod feedback;
pub(crate) mod http;
mod lessons;
mod runs;
pub(crate) mod server;
mod tool;
pub(crate) mod workspace;

pub(crate) use backend::{McpBackend, Operation};
pub(crate) use server::McpServer;
