//! The hook process of a coding agent. See `docs/concepts/learning.md#hooks`.
//!
//! `client` handles one hook call, and `agent` turns its JSON into the neutral events of `folklore_event_handlers`.
//! `relay` takes the events of a long-running process, such as the gateway. Both hand them to `delivery`, which posts
//! each to a local or remote daemon and, depending on the `outcome`, leaves it in a `queue`. `progress` accounts
//! for what reaches neither.

#![allow(missing_docs, reason = "the crate is internal, and a comment must say more than a name does")]

mod agent;
pub mod client;
mod failures;
mod install;
mod sandbox;

pub use self::{
    client::HookOptions,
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
