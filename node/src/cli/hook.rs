//! `folklore hook`. Agents treat other exit codes as a veto, so this command exits with 0 whatever happens.

use std::{
    ffi::OsString,
    io::{self, IsTerminal},
    path::PathBuf,
    sync::mpsc::{self, RecvTimeoutError},
    thread,
    time::{Duration, Instant},
};

use clap::{ArgMatches, Args, CommandFactory};
use folklore_api::{ApiError, ApiResult};
use folklore_client::{Deadline, DeliveryProgress, Drops, HookClientError, HookExit};
use folklore_config::SandboxTeams;
use folklore_hooks::{FailureLog, HookOptions, HookSource, call};
use folklore_pacing::timing;
use folklore_workspace::Agent;
use serde_json::Value;

use super::{Cli, Context, Global};

const STDIN_TIMEOUT: Duration = Duration::from_millis(1_200);
/// The work is abandoned after this time, even if the disk hangs.
const DEADLINE: Duration = Duration::from_millis(1_600);
/// The same in a sandbox, where a hook also waits for the mailbox. Clients end a hook after five seconds.
const SANDBOX_DEADLINE: Duration = Duration::from_millis(4_600);
/// The time after that in which what was lost is recorded.
const BOOKKEEPING: Duration = Duration::from_millis(100);
/// The same two limits for a process that is starved of CPU time. They count from its creation.
const STARVED_AGE: Duration = Duration::from_millis(4_600);
const STARVED_BOOKKEEPING: Duration = Duration::from_millis(300);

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

/// Parses a valid command line of this command. Defining all the others would take a third of a hook's CPU time.
pub(super) fn try_parse(args: &[OsString]) -> Option<ArgMatches> {
    if !args.iter().any(|arg| arg == "hook") {
        return None;
    }
    let hook = HookArgs::augment_args(clap::Command::new("hook"));
    let cli = Global::augment_args(clap::Command::new("folklore")).subcommand(hook).subcommand_required(true);
    cli.try_get_matches_from(args).ok()
}

pub(super) fn run(args: HookArgs, context: &mut Context) -> u8 {
    if let Err(error) = respond(args, context) {
        context.out.note(&format!("folklore: {error}"));
    }
    // An agent that no longer reads the output is not an error either.
    let _ = context.out.finish();
    0
}

fn respond(HookArgs { client, mut bank, checkout }: HookArgs, context: &mut Context) -> ApiResult<()> {
    let start = Instant::now();
    let input = before(limit(start, STDIN_TIMEOUT), "stdin", || call::read_input(io::stdin()));
    if folklore_models::headless::is_inside_client() || checkout && !context.enter_checkout(client, None, &mut bank) {
        return input.map(drop).map_err(Failure::into_error);
    }
    let home = context.data()?;
    let remote = context.remote()?;
    let drops = Drops::new(&home, remote.is_some());
    let progress = DeliveryProgress::default();
    if matches!(input, Err(Failure::Error(_))) {
        progress.omit(1);
    }
    let source = if checkout { HookSource::Repository } else { HookSource::Machine };
    let options =
        HookOptions { bank, remote, environment: context.environment, source, sandbox_teams: SandboxTeams::default() };
    let result = input.and_then(|input| {
        let output = handle(client, options, home, input, start, progress.clone())?;
        output.map_or(Ok(()), |output| print(&output, context).map_err(Failure::Error))
    });
    let ending = match &result {
        Ok(()) if !context.out.is_broken() => HookExit::Replied,
        // A person who tries the command at a terminal has sent no event.
        Err(Failure::Abandoned(_)) if !io::stdin().is_terminal() => HookExit::Abandoned,
        _ => HookExit::Failed,
    };
    if let Some(casualties) = progress.casualties(ending) {
        let usual = Instant::now() + timing::limit(BOOKKEEPING);
        let record = move || {
            casualties.record(&drops);
            Ok(())
        };
        // The call's own error says more than this one would.
        let _ = before(Deadline::extensible(usual, start, STARVED_AGE + STARVED_BOOKKEEPING), "the disk", record);
    }
    result.map_err(Failure::into_error)
}

/// Delivers the event in `input`, and returns the object to print, if any.
fn handle(
    agent: Agent,
    mut options: HookOptions,
    home: PathBuf,
    input: Vec<u8>,
    start: Instant,
    progress: DeliveryProgress,
) -> Result<Option<Value>, Failure> {
    if options.remote.is_none() {
        let home = home.clone();
        options.sandbox_teams = before(limit(start, DEADLINE), "the disk", move || Ok(SandboxTeams::load(&home)))?;
    }
    let deadline = limit(start, if options.sandbox_teams.is_empty() { DEADLINE } else { SANDBOX_DEADLINE });
    before(deadline, "the disk", move || {
        call::run(agent, &options, &home, &input, start, &progress)
            .inspect_err(|error| FailureLog::new(&home, agent).record(error))
    })
}

fn print(output: &Value, context: &mut Context) -> ApiResult<()> {
    // Cursor does not display this field after every event, but it logs stderr.
    if let Some(notices) = output["user_message"].as_str() {
        context.out.note(notices);
    }
    context.out.json(output)
}

fn limit(start: Instant, usual: Duration) -> Deadline {
    Deadline::extensible(start + timing::limit(usual), start, STARVED_AGE)
}

/// Why a thread gave no result.
enum Failure {
    Error(ApiError),
    /// It timed out, panicked or could not start, so its work is unfinished.
    Abandoned(String),
}

impl Failure {
    fn into_error(self) -> ApiError {
        match self {
            Self::Error(error) => error,
            Self::Abandoned(reason) => ApiError::failed(reason),
        }
    }
}

/// Runs `work` on a thread that is abandoned at `deadline`. A panic ends only that thread.
fn before<T: Send + 'static>(
    deadline: Deadline,
    awaited: &str,
    work: impl FnOnce() -> Result<T, HookClientError> + Send + 'static,
) -> Result<T, Failure> {
    let (sender, receiver) = mpsc::channel();
    thread::Builder::new()
        .spawn(move || drop(sender.send(work())))
        .map_err(|error| Failure::Abandoned(format!("cannot start a thread: {error}")))?;
    let receive_by = |time: Instant| receiver.recv_timeout(time.saturating_duration_since(Instant::now()));
    let mut received = receive_by(deadline.usual);
    if matches!(received, Err(RecvTimeoutError::Timeout))
        && let Some(extended) = deadline.extended()
    {
        received = receive_by(extended);
    }
    match received {
        Ok(result) => result.map_err(|error| Failure::Error(ApiError::failed(error.to_string()))),
        Err(RecvTimeoutError::Timeout) => Err(Failure::Abandoned(format!("the hook timed out waiting for {awaited}"))),
        Err(RecvTimeoutError::Disconnected) => Err(Failure::Abandoned("internal error in the hook".into())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hook_gives_up_within_two_seconds() {
        for limit in [STDIN_TIMEOUT, DEADLINE] {
            assert!(timing::limit(limit + BOOKKEEPING) < Duration::from_secs(2));
        }
    }

    #[test]
    fn a_starved_hook_ends_before_its_client_kills_it() {
        assert!(STARVED_AGE + STARVED_BOOKKEEPING < Duration::from_secs(5));
    }

    #[test]
    fn work_that_hangs_is_abandoned_at_the_deadline() {
        let (_release, hanging) = mpsc::channel::<()>();
        let failure = before(Deadline::fixed(Instant::now()), "the disk", move || Ok(hanging.recv())).unwrap_err();
        assert_eq!(failure.into_error().message, "the hook timed out waiting for the disk");
    }
}
