//! Runs a deferred command with this program, and without a shell. The process may outlast the hook.

use std::{
    io::{self, Read, Seek},
    path::Path,
    thread,
    time::{Duration, Instant},
};

use folklore_os::process;
use folklore_scope::Environment;

use super::call::{Daemon, DeferredCommand};
use crate::{detach, remote::Remote};

const POLL_INTERVAL: Duration = Duration::from_millis(5);
const MAX_OUTPUT_BYTES: u64 = 4 * 1024;

pub(super) enum Outcome {
    Succeeded(String),
    Failed(String),
    Running,
}

pub(super) fn run(
    call: &DeferredCommand,
    daemon: Daemon<'_>,
    environment: Environment,
    folder: &Path,
    deadline: Instant,
) -> io::Result<Outcome> {
    let mut output = tempfile::tempfile()?;
    let mut command = detach::command(daemon.home)?;
    command.args(daemon.remote.map(Remote::flags).unwrap_or_default()).args(call.words()).current_dir(folder);
    // A rule that is taught like this must not count as the user's own.
    command.env("AI_AGENT", DeferredCommand::REPEATING_AGENT);
    command.env(Environment::VARIABLE, environment.to_string());
    command.stdout(output.try_clone()?).stderr(output.try_clone()?);
    let mut child = process::spawn_background(process::own_group(&mut command))?;
    let status = loop {
        if let Some(status) = child.try_wait()? {
            break status;
        }
        if Instant::now() >= deadline {
            return Ok(Outcome::Running);
        }
        thread::sleep(POLL_INTERVAL);
    };
    let mut bytes = Vec::new();
    output.rewind()?;
    output.take(MAX_OUTPUT_BYTES).read_to_end(&mut bytes)?;
    let text = String::from_utf8_lossy(&bytes).trim_end().to_owned();
    Ok(if status.success() { Outcome::Succeeded(text) } else { Outcome::Failed(text) })
}
