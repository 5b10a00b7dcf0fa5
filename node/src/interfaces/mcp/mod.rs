//! The Model Context Protocol server. See `docs/reference/api.md`.
//!
//! The tools (`lessons`, `runs`) turn arguments into API requests, and responses into short text. They keep no state
//! and reach the API through a [`Backend`]: the route table in the daemon, and HTTP in `folklore mcp`.

mod backend;
mod feedback;
mod http;
mod lessons;
mod runs;
mod server;
mod tool;
mod workspace;

pub(crate) use backend::{Backend, Operation};
pub(crate) use http::router;
pub(crate) use server::Server;
pub(crate) use workspace::Workspace;
