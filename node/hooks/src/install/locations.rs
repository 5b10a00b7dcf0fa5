//! Where each client keeps its settings and transcripts.

use std::path::{Path, PathBuf};

use folklore_os::dirs;
use folklore_workspace::{Agent, path_variable, user_dir, user_folder};

use super::{InstallError, checkout::Checkout};

/// Claude Code's settings for one user in one project. No other client has such a file.
pub(super) const LOCAL_SETTINGS: &str = ".claude/settings.local.json";

/// Which of a coding agent's settings files an installation changes.
#[derive(Clone, Copy)]
pub enum InstallScope<'a> {
    User,
    /// A project's own files, outside a repository.
    Folder(&'a Path),
    /// A project's own files, which its repository may track. They get portable commands.
    Shared(&'a Path),
    /// The user's untracked settings for a project.
    Local(&'a Path),
}

impl<'a> InstallScope<'a> {
    /// Where to install for `project`, or else for the user.
    pub fn choose(agent: Agent, project: Option<&'a Path>) -> Self {
        let Some(dir) = project else { return Self::User };
        match Checkout::of(dir) {
            None => Self::Folder(dir),
            Some(checkout) if agent == Agent::ClaudeCode && !checkout.tracks(LOCAL_SETTINGS) => Self::Local(dir),
            Some(_) => Self::Shared(dir),
        }
    }

    /// The project's other files, which an earlier installation may have used.
    pub(super) fn alternative(self, agent: Agent) -> Option<Self> {
        match self {
            Self::Local(dir) => Some(Self::Shared(dir)),
            Self::Shared(dir) if agent == Agent::ClaudeCode => Some(Self::Local(dir)),
            _ => None,
        }
    }

    pub(super) fn project(self) -> Option<&'a Path> {
        match self {
            Self::User => None,
            Self::Folder(dir) | Self::Shared(dir) | Self::Local(dir) => Some(dir),
        }
    }
}

/// The folder with a client's settings for one project, or else for the user.
pub(super) fn settings_dir(agent: Agent, project: Option<&Path>) -> Result<PathBuf, InstallError> {
    let folder = match agent {
        Agent::Copilot => ".github",
        Agent::OpenCode => ".opencode",
        _ => user_folder(agent),
    };
    project.map(|project| project.join(folder)).or_else(|| user_dir(agent)).ok_or(InstallError::NoUserHome)
}

/// The file that lists a client's hooks.
pub fn hooks_file(agent: Agent, scope: InstallScope<'_>) -> Result<PathBuf, InstallError> {
    if let InstallScope::Local(project) = scope {
        return Ok(project.join(LOCAL_SETTINGS));
    }
    Ok(settings_dir(agent, scope.project())?.join(match agent {
        Agent::ClaudeCode | Agent::Gemini => "settings.json",
        Agent::Codex | Agent::Cursor => "hooks.json",
        Agent::OpenCode => "plugins/folklore.js",
        Agent::Copilot => "hooks/folklore.json",
    }))
}

/// The file that lists a client's MCP servers. The user's file also has those of the local scope.
pub fn mcp_file(agent: Agent, scope: InstallScope<'_>) -> Result<PathBuf, InstallError> {
    let project = scope.project().filter(|_| !matches!(scope, InstallScope::Local(_)));
    let dir = settings_dir(agent, project)?;
    Ok(match (agent, project) {
        (Agent::ClaudeCode, Some(project)) => project.join(".mcp.json"),
        (Agent::ClaudeCode, None) => {
            let dir = path_variable("CLAUDE_CONFIG_DIR").or_else(dirs::home);
            dir.ok_or(InstallError::NoUserHome)?.join(".claude.json")
        }
        (Agent::Codex, _) => dir.join("config.toml"),
        (Agent::Gemini, _) => hooks_file(agent, scope)?,
        (Agent::Cursor, _) | (Agent::Copilot, Some(_)) => dir.join("mcp.json"),
        (Agent::Copilot, None) => dir.join("mcp-config.json"),
        (Agent::OpenCode, _) => {
            let (plain, commented) = (dir.join("opencode.json"), dir.join("opencode.jsonc"));
            if commented.exists() && !plain.exists() { commented } else { plain }
        }
    })
}
