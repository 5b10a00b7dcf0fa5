//! The Model Context Protocol server. See `docs/reference/api.md`.
//!
//! The tools (`lessons`, `runs`) turn arguments into API requests, and responses into short text. They keep no state
//! and reach the API through a [`McpBackend`]: the route table in the daemon, and HTTP in `folklore mcp`.

mod backend;
mod feedback;
mod http;
mod lessons;
mod runs;
mod server;
mod tool;
mod workspace;

pub(crate) use backend::{McpBackend, Operation};
pub(crate) use http::router;
pub(crate) use server::McpServer;
pub(crate) use workspace::Workspace;
