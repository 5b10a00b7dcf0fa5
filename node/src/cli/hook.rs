//! `folklore hook`. Agents treat other exit codes as a veto, so this command exits with 0 whatever happens.

use std::{
    ffi::OsString,
    io,
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::{Duration, Instant},
};

use clap::{Args, CommandFactory};

use super::{Cli, Context};
use crate::{
    api::{Answer, ApiError},
    interfaces::hooks::{ClientError, FailureLog, Source, client},
    sharing::mailbox::SandboxTeams,
    timing,
    workspace::coding_agents::Agent,
};

const STDIN_TIMEOUT: Duration = Duration::from_millis(1_200);
/// The process ends after this time, even if the disk hangs.
const DEADLINE: Duration = Duration::from_millis(1_700);
/// The same in a sandbox, where a hook also waits for the mailbox. Clients end a hook after five seconds.
const SANDBOX_DEADLINE: Duration = Duration::from_millis(4_700);

#[derive(Debug, Args)]
pub(super) struct HookArgs {
    /// The coding agent that sends the event
    client: Agent,
    /// Share lessons with this private bank and trust its members [default: a bank that is never shared]
    #[arg(long, value_name = "BANK")]
    bank: Option<String>,
    /// Use the options that 'install --project' or 'team join --ci' saved for this git checkout, and do nothing without them
    #[arg(long, conflicts_with = "bank")]
    checkout: bool,
}

/// Whether a command line, valid or not, is meant for this command.
pub(super) fn is_requested(args: &[OsString]) -> bool {
    let cli = Cli::command();
    let is_agent = |arg: &OsString| <Agent as clap::ValueEnum>::from_str(&arg.to_string_lossy(), true).is_ok();
    // `--data $UNSET hook codex` loses the directory, not the subcommand.
    let is_directory = |at: usize| args[at - 1] == "--data" && !args.get(at + 1).is_some_and(is_agent);
    let subcommand = (1..args.len()).filter(|at| !is_directory(*at)).find_map(|at| cli.find_subcommand(&args[at]));
    subcommand.is_some_and(|command| command.get_name() == "hook")
}

pub(super) fn run(args: HookArgs, context: &mut Context) -> u8 {
    if let Err(error) = respond(args, context) {
        context.out.note(&format!("folklore: {error}"));
    }
    // An agent that no longer reads the output is not an error either.
    let _ = context.out.finish();
    0
}

fn respond(HookArgs { client, mut bank, checkout }: HookArgs, context: &mut Context) -> Answer<()> {
    let start = Instant::now();
    let input = before(start + timing::limit(STDIN_TIMEOUT), "stdin", || client::read_input(io::stdin()))?;
    if crate::service::headless::is_inside_client() || checkout && !context.enter_checkout(client, None, &mut bank) {
        return Ok(());
    }
    let home = context.data()?;
    let remote = context.remote()?;
    let sandbox_teams = if remote.is_some() {
        SandboxTeams::default()
    } else {
        let home = home.clone();
        before(start + timing::limit(DEADLINE), "the disk", move || Ok(SandboxTeams::load(&home)))?
    };
    let limit = if sandbox_teams.is_empty() { DEADLINE } else { SANDBOX_DEADLINE };
    let source = if checkout { Source::Repository } else { Source::Machine };
    let options = client::Options { bank, remote, source, sandbox_teams };
    let output = before(start + timing::limit(limit), "the disk", move || {
        client::run(client, &options, &home, &input, start)
            .inspect_err(|error| FailureLog::new(&home, client).record(error))
    })?;
    let Some(output) = output else { return Ok(()) };
    // Cursor does not display this field after every event, but it logs stderr.
    if let Some(notices) = output["user_message"].as_str() {
        context.out.note(notices);
    }
    context.out.json(&output)
}

/// Runs `work` on a thread that is abandoned at `deadline`. A panic ends only that thread.
fn before<T: Send + 'static>(
    deadline: Instant,
    awaited: &str,
    work: impl FnOnce() -> Result<T, ClientError> + Send + 'static,
) -> Answer<T> {
    let (sender, receiver) = mpsc::channel();
    thread::Builder::new()
        .spawn(move || drop(sender.send(work())))
        .map_err(|error| ApiError::failed(format!("cannot start a thread: {error}")))?;
    match receiver.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
        Ok(result) => result.map_err(|error| ApiError::failed(error.to_string())),
        Err(RecvTimeoutError::Timeout) => Err(ApiError::failed(format!("the hook timed out waiting for {awaited}"))),
        Err(RecvTimeoutError::Disconnected) => Err(ApiError::failed("internal error in the hook")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hook_gives_up_within_two_seconds() {
        for limit in [STDIN_TIMEOUT, DEADLINE] {
            assert!(timing::limit(limit) < Duration::from_secs(2));
        }
    }

    #[test]
    fn work_that_hangs_is_abandoned_at_the_deadline() {
        let (_release, hanging) = mpsc::channel::<()>();
        let error = before(Instant::now(), "the disk", move || Ok(hanging.recv())).unwrap_err();
        assert_eq!(error.message, "the hook timed out waiting for the disk");
    }
}
