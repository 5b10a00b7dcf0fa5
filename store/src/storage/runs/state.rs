//! State logs: runs whose steps hold an agent's own bytes, which are never cleaned, redacted or learned from.
//!
//! Only its name marks such a run. The name is invalid for any other run, so no request can present a lease on it, and
//! earlier releases refuse to copy it.

use super::log::{MAX_OPEN_RUNS, RunError, RunInfo, check_name};
use crate::run::Step;

/// What the name of a state log starts with.
pub const STATE_PREFIX: &str = "state:";
/// Most state logs of a node, and most copies of its peers' logs. They are counted apart from other runs, because they
/// stay open until they are deleted.
pub const MAX_STATE_LOGS: usize = 4096;

pub(crate) fn is_state(name: &str) -> bool {
    name.starts_with(STATE_PREFIX)
}

/// Validates the name of a run or of a state log.
pub(crate) fn check_stored_name(name: &str) -> Result<(), RunError> {
    check_name(name.strip_prefix(STATE_PREFIX).unwrap_or(name))
}

/// The limit on the open runs of the kind that has this name.
pub(crate) fn max_open(name: &str) -> usize {
    if is_state(name) { MAX_STATE_LOGS } else { MAX_OPEN_RUNS }
}

/// Whether a step has only the characters of base64. Random bytes in base64 may look like a credential.
pub(crate) fn is_encoded(step: &Step) -> bool {
    let mut bytes = step.action.bytes().chain(step.observation.bytes());
    step.think.is_empty() && bytes.all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/' | b'='))
}

impl RunInfo {
    /// Whether this is a state log.
    pub fn is_state(&self) -> bool {
        is_state(&self.name)
    }
}
