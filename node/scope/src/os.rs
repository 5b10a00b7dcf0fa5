//! The operating systems that a lesson can be limited to.

use std::{env, fmt};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Names the system on which an agent's commands run, if that is not the hook's own, as with a container.
const OS_VARIABLE: &str = "FOLKLORE_OS";

/// An operating system.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Os {
    Linux,
    Macos,
    Windows,
}

impl Os {
    /// Accepts the names that `uname`, Node.js and Python print too.
    pub fn named(name: &str) -> Option<Self> {
        match name.to_lowercase().replace(' ', "").as_str() {
            "linux" => Some(Self::Linux),
            "macos" | "mac" | "osx" | "macosx" | "darwin" => Some(Self::Macos),
            "windows" | "win" | "win32" => Some(Self::Windows),
            _ => None,
        }
    }

    /// The system of the agent that has started this process. `None` if it is none of the known ones.
    pub fn of_agent() -> Option<Self> {
        let chosen = env::var(OS_VARIABLE).ok().filter(|name| !name.is_empty());
        Self::named(chosen.as_deref().unwrap_or(env::consts::OS))
    }
}

impl fmt::Display for Os {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Linux => "Linux",
            Self::Macos => "macOS",
            Self::Windows => "Windows",
        })
    }
}
