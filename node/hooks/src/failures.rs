//! The latest failure of each agent's hook, and whether it has ever fired.
//!
//! A hook always exits with 0, so `doctor` is where a user learns of these.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use folklore_api::TimeMs;
use folklore_client::HookClientError;
use folklore_config::private_files::{self as files, HOOKS_DIR};
use folklore_privacy::redacted;
use folklore_workspace::Agent;
use serde::{Deserialize, Serialize};

/// The first events are queued while a daemon starts.
const TOLERATED_DELAYS: u32 = 2;
const FORGOTTEN_AFTER_MS: u64 = 7 * 24 * 3_600_000;

#[derive(Serialize, Deserialize)]
pub struct Failure {
    /// Calls that failed since the last success.
    pub count: u32,
    pub time: TimeMs,
    pub message: String,
    queued: bool,
}

/// Best effort, and not synced: bookkeeping must not fail or delay a hook.
pub struct FailureLog {
    failure: PathBuf,
    /// An empty file that the first successful call leaves.
    fired: PathBuf,
}

impl FailureLog {
    pub fn new(home: &Path, agent: Agent) -> Self {
        let dir = home.join(HOOKS_DIR);
        let name = agent.name();
        Self { failure: dir.join(format!("failure-{name}.json")), fired: dir.join(format!("fired-{name}")) }
    }

    pub fn record(&self, error: &HookClientError) {
        let failure = Failure {
            count: self.read().map_or(1, |earlier| earlier.count.saturating_add(1)),
            time: TimeMs::now(),
            message: match error {
                // Only these quote a server. Compiling the redaction rules would slow down the other cases.
                HookClientError::Queued(_) | HookClientError::Rejected(_) => redacted(&error.to_string()),
                _ => error.to_string(),
            },
            queued: matches!(error, HookClientError::Queued(_)),
        };
        let write =
            || -> io::Result<_> { files::stage(&self.failure, &serde_json::to_vec(&failure)?)?.commit_unsynced() };
        let _ = write();
    }

    pub(crate) fn clear(&self) {
        let _ = fs::remove_file(&self.failure);
    }

    pub(crate) fn mark_fired(&self) {
        if !self.fired.exists() {
            let _ = files::stage(&self.fired, &[]).and_then(|file| file.commit_unsynced());
        }
    }

    /// Forgets all calls, because the hook is uninstalled.
    pub fn reset(&self) {
        self.clear();
        let _ = fs::remove_file(&self.fired);
    }

    pub fn has_fired(&self) -> bool {
        self.fired.exists() || self.failure.exists()
    }

    /// The failure of the latest call, if it deserves the user's attention.
    pub fn current(&self) -> Option<Failure> {
        let recent = self.read().filter(|failure| TimeMs::now().0.saturating_sub(failure.time.0) < FORGOTTEN_AFTER_MS);
        recent.filter(|failure| !failure.queued || failure.count > TOLERATED_DELAYS)
    }

    fn read(&self) -> Option<Failure> {
        serde_json::from_slice(&fs::read(&self.failure).ok()?).ok()
    }
}
