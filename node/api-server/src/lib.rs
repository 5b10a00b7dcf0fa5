//! Serves a daemon's API over HTTP and MCP, and checks who may call it.
//!
//! | module | job |
//! | --- | --- |
//! | `http` | the [`HttpServer`], its route table and the OpenAPI description |
//! | `mcp` | the [`McpServer`] and its tools |
//! | `access` | the [`Tokens`], and the [`Authority`] that exchanges one for a caller with permissions |
//!
//! The request and response types belong in `api`, the code that answers a request in `api-handlers`, and sockets and
//! TLS in `listener`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod access;
mod http;
mod mcp;

pub use self::{
    access::{authorized::Authority, tokens::Tokens},
    http::{MAX_BODY_BYTES, MAX_STEP_BODY_BYTES, MAX_TEACH_BYTES, server::HttpServer, token::Token},
    mcp::{
        backend::{McpBackend, Operation},
        http::router,
        server::McpServer,
        workspace::Workspace,
    },
};
