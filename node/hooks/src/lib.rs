//! The hook process of a coding agent, and its installers. See `docs/concepts/learning.md#hooks`.
//!
//! [`call`] handles one hook call, and `agent` turns its JSON into the neutral types of the crate `events`. `sandbox`
//! has what differs in a CI job. `install` registers the hooks and the MCP server with a coding agent.
//!
//! Posting and queueing events belongs in the crate `client`, which the gateway uses too. The daemon's side is in
//! `event-handlers`.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod agent;
pub mod call;
mod failures;
mod install;
mod sandbox;

pub use self::{
    call::HookOptions,
    failures::FailureLog,
    install::{
        checkout::CheckoutSetup,
        codex_trust::untrusted_events,
        hook_entries::{HookCommand, InstalledHook, has_portable_hooks, installed_hooks},
        locations::{InstallScope, hooks_file, mcp_file},
        mcp_entry::McpCommand,
        remove_duplicates, set_hooks, set_mcp_server, set_up_checkout,
    },
    sandbox::HookSource,
};
