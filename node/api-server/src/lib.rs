//! api-server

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
