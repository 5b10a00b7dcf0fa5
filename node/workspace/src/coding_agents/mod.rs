//! The supported coding agents, and where they keep their settings and transcripts on this machine.

mod cursor_workspace;
pub(crate) mod hook_events;
pub(crate) mod transcripts;

use std::path::PathBuf;

use folklore_os::dirs;

/// The folder that an agent was started in. Its opt-out still holds after a `cd`.
pub const PROJECT_VARIABLES: [&str; 4] =
    ["CLAUDE_PROJECT_DIR", "GEMINI_PROJECT_DIR", "CURSOR_PROJECT_DIR", "COPILOT_PROJECT_DIR"];

/// A coding agent that can call hooks.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Agent {
    ClaudeCode,
    Codex,
    Gemini,
    Cursor,
    #[value(name = "opencode")]
    OpenCode,
    Copilot,
}

impl Agent {
    /// The name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::ClaudeCode => "claude-code",
            Self::Codex => "codex",
            Self::Gemini => "gemini",
            Self::Cursor => "cursor",
            Self::OpenCode => "opencode",
            Self::Copilot => "copilot",
        }
    }
}

/// The folder with a client's transcripts, if `import` reads their format.
pub fn transcripts_dir(agent: Agent) -> Option<PathBuf> {
    match agent {
        Agent::ClaudeCode => Some(user_dir(agent)?.join("projects")),
        Agent::Codex => Some(user_dir(agent)?.join("sessions")),
        Agent::Gemini => Some(user_dir(agent)?.join("tmp")),
        Agent::Copilot => Some(user_dir(agent)?.join("session-state")),
        Agent::Cursor => Some(user_dir(agent)?.join("projects")),
        Agent::OpenCode => None,
    }
}

/// The absolute path in an environment variable.
pub fn path_variable(name: &str) -> Option<PathBuf> {
    std::path::absolute(std::env::var_os(name)?).ok()
}

/// The folder with a client's settings for all projects.
pub fn user_dir(agent: Agent) -> Option<PathBuf> {
    let overridden = match agent {
        Agent::ClaudeCode => path_variable("CLAUDE_CONFIG_DIR"),
        Agent::Codex => path_variable("CODEX_HOME"),
        Agent::Copilot => path_variable("COPILOT_HOME"),
        Agent::OpenCode => path_variable("XDG_CONFIG_HOME").map(|dir| dir.join("opencode")),
        Agent::Gemini => path_variable("GEMINI_CLI_HOME").map(|home| home.join(user_folder(agent))),
        Agent::Cursor => None,
    };
    overridden.or_else(|| Some(dirs::home()?.join(user_folder(agent))))
}

/// The client's folder in the user's home, unless a variable moves it.
pub fn user_folder(agent: Agent) -> &'static str {
    match agent {
        Agent::ClaudeCode => ".claude",
        Agent::Codex => ".codex",
        Agent::Gemini => ".gemini",
        Agent::Cursor => ".cursor",
        Agent::OpenCode => ".config/opencode",
        Agent::Copilot => ".copilot",
    }
}
