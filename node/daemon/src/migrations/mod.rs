//! Brings what an earlier release has left in a home into today's shape.
//!
//! Each migration finds its work by looking at the files or the records, and can be repeated after a crash. It therefore needs no
//! version number, and also applies to a restored backup.

mod json_settings;
mod open_runs;
mod retired_settings;
mod rule_records;

use std::path::Path;

use clap::ArgMatches;
use folklore_api::{ApiError, ApiResult};
use folklore_api_handlers::Memory;
use folklore_config::{Home, HomeLock, toml_file};
use folklore_writer::move_into_run_log;

/// Called by each command that reads the settings, because it would misread them otherwise. `flags` are those of `up`.
pub fn before_reading_settings(dir: &Path, flags: &ArgMatches) -> ApiResult<()> {
    json_settings::move_into_toml(dir, toml_file::named(flags))
}

/// Called by the daemon before it opens its store. Every migration that can wait until then belongs here.
pub(crate) fn at_start(home: &Home, _lock: &HomeLock) -> ApiResult<()> {
    if let Err(error) = retired_settings::remove(home) {
        tracing::warn!(%error, "the ignored settings stay in folklore.toml until you remove them");
    }
    // Without those runs the writer's jobs would fail, and an erasure would miss their files.
    move_into_run_log(home.dir())
        .map_err(|error| ApiError::failed(format!("cannot move the writer's runs into the run log: {}", error.message)))
}

/// Called by the daemon once its banks are open, and before it takes requests.
pub(crate) fn with_open_banks(memory: &Memory) {
    if let Err(error) = memory.services().threads.note_upgrade() {
        tracing::warn!(%error, "cannot note which threads an earlier release has written; the next start retries");
    }
    if let Err(error) = open_runs::convert(memory.ingest(), &memory.services().live_runs) {
        tracing::warn!(%error, "cannot convert the usage of open runs; their costs will leave out the earlier turns");
    }
    if let Err(error) = rule_records::convert(memory.ingest()) {
        tracing::warn!(%error, "cannot convert this site's rules into revisions; they stay in use, and the next start retries");
    }
}
