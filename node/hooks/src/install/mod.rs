//! Registers Folklore in the settings of coding agents.
//!
//! [`SettingsFile`] edits any JSON settings file without disturbing it; [`HookCommand`] knows the hook entries, and
//! [`McpCommand`] the MCP entry.

mod approval;
pub(crate) mod checkout;
pub(crate) mod codex_trust;
pub(crate) mod hook_entries;
pub(crate) mod locations;
pub(crate) mod mcp_entry;
mod mcp_toml;
mod own_file;
mod settings_file;
mod shell;

use std::{
    io,
    path::{Path, PathBuf},
};

use folklore_api::ApiError;
use folklore_workspace::Agent;

use checkout::Checkout;
pub(crate) use checkout::CheckoutSetup;
pub(crate) use hook_entries::{HookCommand, InstalledHook, has_portable_hooks};
pub(crate) use locations::{InstallScope, hooks_file, mcp_file};
pub(crate) use mcp_entry::McpCommand;
use settings_file::SettingsFile;

/// Keeps what belongs to this machine out of the repository, or with `None` removes it. Returns whether a file changes.
pub fn set_up_checkout(
    agent: Agent,
    scope: InstallScope<'_>,
    setup: Option<&CheckoutSetup>,
    dry_run: bool,
) -> Result<bool, InstallError> {
    let Some(checkout) = scope.project().and_then(Checkout::of) else { return Ok(false) };
    let is_local = matches!(scope, InstallScope::Local(_));
    let excluded = is_local && setup.is_some() && checkout.exclude(locations::LOCAL_SETTINGS, dry_run)?;
    Ok(checkout.set_up(agent, setup.filter(|_| !is_local), dry_run)? || excluded)
}

/// Removes Folklore from the project's files outside `scope`, because the client would run both. A file that cannot be
/// parsed runs nothing. Returns whether a file changes.
pub fn remove_duplicates(
    agent: Agent,
    scope: InstallScope<'_>,
    is_installing: bool,
    with_mcp: bool,
    dry_run: bool,
) -> Result<bool, InstallError> {
    let Some(other) = scope.alternative(agent) else { return Ok(false) };
    // Committed hooks are there for sandboxes, and stay idle beside a local installation.
    let keeps_hooks = is_installing && matches!(other, InstallScope::Shared(dir) if has_portable_hooks(agent, dir));
    let tolerant = |result| if let Err(InstallError::Invalid { .. }) = result { Ok(false) } else { result };
    let hooks_changed = !keeps_hooks && tolerant(set_hooks(agent, other, None, dry_run))?;
    Ok(with_mcp && tolerant(set_mcp_server(agent, other, None, dry_run))? || hooks_changed)
}

/// Registers `command` for every event, or with `None` removes the hooks. Returns whether a file changes.
pub fn set_hooks(
    agent: Agent,
    scope: InstallScope<'_>,
    command: Option<&HookCommand>,
    dry_run: bool,
) -> Result<bool, InstallError> {
    let path = hooks_file(agent, scope)?;
    if agent == Agent::OpenCode {
        return own_file::set(&path, command.map(|command| own_file::plugin(&command.words())).as_deref(), dry_run);
    }
    SettingsFile::edit(&path, dry_run, |settings| match command {
        Some(command) => command.add_to(settings),
        None => {
            hook_entries::remove_hooks(settings, agent);
            Ok(())
        }
    })
}

/// Registers the MCP server and its approvals, or with `None` removes them. Returns whether a file changes.
pub fn set_mcp_server(
    agent: Agent,
    scope: InstallScope<'_>,
    commands: Option<(&HookCommand, &McpCommand)>,
    dry_run: bool,
) -> Result<bool, InstallError> {
    let (path, (hook, server)) = (mcp_file(agent, scope)?, commands.unzip());
    let changed = if agent == Agent::Codex {
        let original = settings_file::read(&path)?;
        settings_file::update(&path, &original, &mcp_toml::edit(&path, &original, server)?, dry_run)?
    } else {
        SettingsFile::edit(&path, dry_run, |settings| match server {
            Some(server) => mcp_entry::add(settings, agent, scope, server),
            None => {
                mcp_entry::remove(settings, agent, scope);
                Ok(())
            }
        })?
    };
    Ok(approval::set(agent, scope, hook, dry_run)? || changed)
}

/// Why a client's settings could not be edited.
#[derive(Debug, thiserror::Error)]
pub enum InstallError {
    #[error("cannot find the client's settings: set HOME, or use --project")]
    NoUserHome,
    #[error("cannot update {}: {source}", .path.display())]
    Io { path: PathBuf, source: io::Error },
    #[error("{} was left unchanged: {reason}; correct that and try again", .path.display())]
    Invalid { path: PathBuf, reason: String },
    #[error("{0:?} cannot be used in a hook command, because it is not valid text")]
    NotText(std::ffi::OsString),
}

impl InstallError {
    fn invalid(path: &Path, reason: impl ToString) -> Self {
        Self::Invalid { path: path.to_owned(), reason: reason.to_string() }
    }
}

impl From<InstallError> for ApiError {
    fn from(error: InstallError) -> Self {
        Self::failed(error.to_string())
    }
}
