//! Finds the process and the flags of a home's running daemon.

use std::{env, path::Path};

use clap::Parser;
use folklore_api::ApiResult;
use folklore_client::detach;

use super::{Cli, Command, background::probe, restart::process_of, up::SavedFlags};

/// The flags of the daemon that runs now, if one does. Empty if they cannot be read.
pub(super) async fn running_flags(dir: &Path) -> ApiResult<Option<SavedFlags>> {
    let flags_of = |pid| {
        let process = process_of(pid)?;
        let Command::Up(args) = Cli::try_parse_from(process.flags).ok()?.command else { return None };
        args.flags(&process.directory.or_else(|| env::current_dir().ok())?).ok()
    };
    Ok(daemon_pid(dir).await?.map(|pid| flags_of(pid).unwrap_or_default()))
}

pub(super) async fn daemon_pid(dir: &Path) -> ApiResult<Option<u32>> {
    if !detach::is_active(dir).unwrap_or(false) {
        return Ok(None);
    }
    Ok(probe(dir).await?.map(|daemon| daemon.pid))
}
