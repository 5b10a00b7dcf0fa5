//! What `teach` and `rate` say in a sandbox that keeps them from the daemon, so that the hook can complete them.

use std::{env, ffi::OsString, io::ErrorKind};

use folklore_api::{ApiError, ErrorCode};
use folklore_client::{Client, Daemon, DeferredCommand};

use super::{Command, Context, teach::is_agents_shell};

/// Whether a hook can repeat a command.
pub(super) enum Deferral {
    Possible(DeferredCommand),
    Impossible,
}

impl Deferral {
    /// `None` unless the command is one that agents are invited to run.
    pub fn of(command: &Command, args: &[OsString]) -> Option<Self> {
        if env::var_os("AI_AGENT").is_some_and(|agent| agent == DeferredCommand::REPEATING_AGENT) {
            return None;
        }
        match command {
            Command::Teach(teach) if teach.reads_stdin() => Some(Self::Impossible),
            Command::Teach(_) | Command::Rate(_) => {
                let words: Vec<String> = args.iter().skip(1).map(|word| word.to_string_lossy().into_owned()).collect();
                Some(DeferredCommand::of(&words).map_or(Self::Impossible, Self::Possible))
            }
            _ => None,
        }
    }

    /// Rewords an error that a sandbox may have caused. It stays an error, because no hook may be watching.
    pub fn explain(&self, error: ApiError, context: &Context) -> ApiError {
        let (Ok(home), Ok(remote), Ok(folder)) = (context.data(), context.remote(), env::current_dir()) else {
            return error;
        };
        let daemon = Daemon { home: &home, remote: remote.as_ref() };
        if error.code != ErrorCode::Unavailable || !seems_sandboxed(daemon) {
            return error;
        }
        let cause = if remote.is_some() { &error.message } else { "this shell cannot reach the daemon" };
        ApiError::unavailable(match self {
            Self::Possible(call) => format!(
                "not stored yet: {cause}. In an agent's sandbox, Folklore's hook now repeats the command outside, and \
                 reports the result. If no report follows, use the folklore MCP tool. {}",
                call.mark(daemon, &folder)
            ),
            Self::Impossible => format!(
                "not stored: {cause}. In an agent's sandbox, give plain text as an argument and name no bank or \
                 project, or use the folklore MCP tool"
            ),
        })
    }
}

/// Whether the daemon runs although it cannot be reached, or this process could not start one.
fn seems_sandboxed(Daemon { home, remote }: Daemon<'_>) -> bool {
    if remote.is_some() {
        return is_agents_shell();
    }
    let is_running = Client::find_running(home).is_some();
    let is_read_only = |kind| matches!(kind, ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem);
    is_running || tempfile::tempfile_in(home).is_err_and(|error| is_read_only(error.kind()))
}
