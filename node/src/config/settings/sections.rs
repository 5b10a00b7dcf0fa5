//! The sections of the configuration that have no public type. `Default` gives the values that `config show` lists.

use std::{
    net::SocketAddr,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};

use crate::api::TokenScope;

pub(crate) const DEFAULT_BANK_NAME: &str = "home";

#[derive(Deserialize)]
#[serde(default)]
pub(crate) struct BankSettings {
    pub name: String,
    pub ticket: Option<String>,
    pub ticket_file: Option<PathBuf>,
    pub query_only: bool,
}

impl Default for BankSettings {
    fn default() -> Self {
        Self { name: DEFAULT_BANK_NAME.into(), ticket: None, ticket_file: None, query_only: false }
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub(crate) struct LogSettings {
    pub format: LogFormat,
    pub level: LogLevel,
}

#[derive(Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum LogFormat {
    #[default]
    Text,
    Json,
}

/// The value is the equivalent number of `-v` flags.
#[derive(Clone, Copy, Default, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum LogLevel {
    #[default]
    Warn = 0,
    Info = 1,
    Debug = 2,
}

#[derive(Deserialize)]
pub(crate) struct TokenSettings {
    pub file: Option<PathBuf>,
    pub scope: Option<TokenScope>,
    pub bank: Option<String>,
}

/// How git mailboxes are synced.
#[derive(Clone, Deserialize)]
#[serde(default)]
pub(crate) struct MailboxSettings {
    /// The time between fetches while agents work in a team's project.
    pub interval_seconds: u64,
    /// What that time grows to while nothing happens.
    pub idle_interval_seconds: u64,
    /// A name and an address in angle brackets. The default names no person.
    pub committer: String,
    /// Whether `GIT_ASKPASS` is a script that never opens a dialog.
    pub askpass: bool,
}

impl Default for MailboxSettings {
    fn default() -> Self {
        Self {
            interval_seconds: 60,
            idle_interval_seconds: 900,
            committer: "Folklore <mailbox@folklore.invalid>".into(),
            askpass: false,
        }
    }
}

/// The remote HTTP listener.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct ServeSettings {
    pub address: Option<SocketAddr>,
    pub tls_cert: Option<PathBuf>,
    pub tls_key: Option<PathBuf>,
    pub behind_proxy: bool,
    pub allowed_hosts: Vec<String>,
}

impl ServeSettings {
    pub fn relative_to(mut self, home: &Path) -> Self {
        self.tls_cert.iter_mut().chain(&mut self.tls_key).for_each(|path| *path = home.join(&*path));
        self
    }
}

#[derive(Debug, Clone, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct HookSettings {
    /// Whether agents are asked for lessons.
    pub ask: bool,
    /// The share of conversations that get no lessons.
    pub control_share: f64,
    pub idle_seconds: u64,
    pub keep_seconds: u64,
    pub max_bytes: u64,
}

#[derive(Debug, thiserror::Error)]
#[error("control_share must be from 0 to 1, such as 0.2")]
pub(crate) struct InvalidShare;

impl HookSettings {
    pub fn checked(self) -> Result<Self, InvalidShare> {
        if (0.0..=1.0).contains(&self.control_share) { Ok(self) } else { Err(InvalidShare) }
    }
}

impl Default for HookSettings {
    fn default() -> Self {
        Self {
            ask: true,
            control_share: 0.0,
            idle_seconds: 30 * 60,
            keep_seconds: 7 * 24 * 3600,
            max_bytes: 256 * 1024 * 1024,
        }
    }
}
