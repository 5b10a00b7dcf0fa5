//! Brings what an earlier release has left in a home into today's shape.
//!
//! Each migration finds its work by looking at the files, and can be repeated after a crash. It therefore needs no
//! version number, and also applies to a restored backup.

mod retired_settings;

use crate::config::home::{Home, HomeLock};

/// Called by the daemon, before it opens anything else.
pub(crate) fn run(home: &Home, _lock: &HomeLock) {
    if let Err(error) = retired_settings::remove(home) {
        tracing::warn!(%error, "the ignored settings stay in folklore.toml until you remove them");
    }
}
