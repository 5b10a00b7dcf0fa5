//! The `folklore` command. Most subcommands are clients of the daemon's HTTP API.
//!
//! Each subcommand has a module with its arguments, request and text output. Results go to stdout, as text or with
//! `--json` as one JSON object. Diagnostics go to stderr. An error is one line, with the exit code of its
//! [`ErrorCode`].

mod attempts;
mod background;
mod backtest;
mod backup;
mod bank;
mod begin;
mod bundle;
mod config;
mod cure;
mod deferral;
mod demo;
mod doctor;
mod down;
mod download_notice;
mod edit;
mod end;
mod eval;
mod export;
mod files;
mod fleet;
mod forget;
mod formats;
mod gateway;
mod help;
mod hook;
mod import;
mod incomplete;
mod induce;
mod init;
mod input;
mod install;
mod installed;
mod jobs;
mod key;
mod list;
mod logging;
mod manual;
mod mcp;
mod mistakes;
mod output;
mod peers;
mod pin;
mod project;
mod prompt;
mod rate;
mod reachability;
mod recall;
mod remote;
mod remove;
mod rename_agent;
mod restart;
mod restore;
mod resume;
mod retention;
mod review;
mod running;
mod runs;
mod scan;
mod service;
mod share;
mod show;
mod stats;
mod status;
mod step;
mod sync;
mod table_args;
mod teach;
mod team;
#[cfg(test)]
mod tests;
mod tidy;
mod token;
mod trail;
mod ui;
mod up;
mod upload;
mod why;
mod words;

use std::{
    ffi::OsString,
    future::Future,
    io::{self, IsTerminal, Read},
    path::PathBuf,
    process::ExitCode,
};

use clap::{ArgAction, ArgMatches, Args, CommandFactory, FromArgMatches, Parser, Subcommand, parser::ValueSource};
use folklore_api::{ApiError, ApiResult, ErrorBody, ErrorCode, version};
use folklore_client::{self as client, Client, Remote, lifeline, outdated};
use folklore_config::Home;
use folklore_protocol::canonical::single_spaced;
use folklore_scope::Environment;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::value::RawValue;

use output::Output;
use remote::RemoteArgs;

pub use up::Launch;

/// Exit code for invalid arguments or an invalid request.
const EXIT_USAGE: u8 = 2;
/// Exit code of an import that skipped some input.
const EXIT_SKIPPED: u8 = 6;

/// Peer-to-peer memory for AI agents.
#[derive(Debug, Parser)]
#[command(
    name = "folklore",
    version = version::TEXT.as_str(),
    arg_required_else_help = true,
    after_help = "Exit codes: 0 done, 1 failed, 2 usage, 3 no daemon, 4 not found, 5 refused by policy, 6 some items skipped."
)]
struct Cli {
    #[command(flatten)]
    global: Global,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Args)]
#[command(next_help_heading = "Global options")]
struct Global {
    /// The data directory [default: $XDG_DATA_HOME/folklore or ~/.local/share/folklore]
    #[arg(long, global = true, env = "FOLKLORE_DATA", value_name = "DIR")]
    data: Option<PathBuf>,
    #[command(flatten)]
    remote: RemoteArgs,
    /// Act in an environment such as staging, which has its own runs and lessons [default: production]
    #[arg(long, global = true, env = Environment::VARIABLE, hide_env_values = true, value_name = "NAME")]
    environment: Option<String>,
    /// Print the result as one JSON object
    #[arg(long, global = true)]
    json: bool,
    /// Log more detail to stderr; repeatable
    #[arg(short, long, global = true, action = ArgAction::Count)]
    verbose: u8,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Create a node's data directory
    Init(init::InitArgs),
    /// Run the daemon, creating its data directory if there is none
    Up(Box<up::UpArgs>),
    /// Stop the daemon
    Down,
    /// Keep the daemon running across reboots
    #[command(subcommand)]
    Service(service::ServiceCommand),
    /// Restart a background daemon that is older than this program
    #[command(hide = true)]
    RestartOutdated,
    /// Show the daemon's settings and where each comes from
    #[command(subcommand)]
    Config(config::ConfigCommand),
    /// Connect a coding agent, by adding Folklore's hooks and MCP server to its settings
    Install(install::InstallArgs),
    /// Show the errors that recur in your agents' old transcripts, and offer to learn from them
    Scan(scan::ScanArgs),
    /// Print a task for an agent that removes a repeated error's cause, or a line for AGENTS.md
    Cure(cure::CureArgs),
    /// Have your agent or a model merge copies, check doubtful lessons and give notes triggers
    Tidy(tidy::TidyArgs),
    /// Remove Folklore's hooks and MCP server from a coding agent's settings
    Uninstall(install::Target),
    /// Share a project's lessons with its team, through the git remote
    #[command(subcommand)]
    Team(team::TeamCommand),
    /// Start or join a fleet: sites that share what their agents' runs teach
    #[command(subcommand)]
    Fleet(fleet::FleetCommand),
    /// Measure what rules and precedents gain on a table of your past cases
    ///
    /// Learns from the older cases, and tests on the newest. Without --model, it shows how often the first precedent is
    /// right. With one, that model answers with no memory, rules, precedents and both. It needs no set-up, and works
    /// in a private folder. It states its calls before it makes them, and the same command resumes it.
    ///
    /// Each case is one model call. For an agent with many steps, see docs/guides/simulator.md.
    Backtest(Box<backtest::BacktestArgs>),
    /// Show the node's identity, banks and peers
    Status,
    /// Open the dashboard with a one-time login link
    Ui(ui::UiArgs),
    /// List the fleet's mistakes, their fixes, and whether they came back
    Mistakes(mistakes::MistakesArgs),
    /// Show what memory saves, the lessons learned, and the most repeated errors
    Stats(stats::StatsArgs),
    /// Begin a run, a durable record of an agent's steps
    Begin(begin::BeginArgs),
    /// Record a step of a run, given as JSON on stdin
    Step(step::StepArgs),
    /// End or grade a run, with the right answer as --expected
    End(end::EndArgs),
    /// Resume a run after a crash, or take it over
    Resume(resume::ResumeArgs),
    /// List runs, erase one, or limit how many are kept
    Runs(runs::RunsArgs),
    /// Handle one event of a coding agent, given as JSON on stdin; always exits with 0
    Hook(hook::HookArgs),
    /// Serve the Model Context Protocol on stdin and stdout, starting the daemon if needed
    Mcp(mcp::McpArgs),
    /// Proxy a model API: record runs, add lessons to prompts, and take grades
    Gateway(Box<gateway::GatewayArgs>),
    /// List what is pending review: proposals, and dangerous or disputed lessons
    Review(review::ReviewArgs),
    /// Accept a proposed change, or release a lesson that is pending review
    Approve(review::ApproveArgs),
    /// Learn from tables of past cases, or from files of finished runs
    Import(import::ImportArgs),
    /// Extract lessons from stored runs with the extractor or a model
    Induce(induce::InduceArgs),
    /// Learn from the queued runs now, with --now
    ///
    /// The learning model reads runs in batches, to see what they have in common, so a run can stay queued for up to 3
    /// days. This command hands all queued runs to the model, and returns before the model has answered.
    Learn(jobs::LearnArgs),
    /// List, retry or drop queued model jobs
    Jobs(jobs::JobsArgs),
    /// List local and remote runs of a task
    Attempts(attempts::AttemptsArgs),
    /// Print a prompt that asks an agent to review its own run
    Refine(attempts::RefineArgs),
    /// Give this project's agents a standing instruction, or store a lesson
    Teach(teach::TeachArgs),
    /// Reword a lesson, or go back to an earlier version with --restore
    Edit(edit::EditArgs),
    /// Remove lessons, so that agents no longer get them
    ///
    /// This is the usual way to take a lesson away, and any member may use it. If you are its only author, or if you
    /// own or moderate its bank, the lesson is withdrawn for all members, and its text stays on their disks. Otherwise
    /// its text is erased from this machine, and the other members' agents still get it.
    ///
    /// 'withdraw', 'forget' and 'dispute' are for special cases.
    Remove(remove::RemoveArgs),
    /// Find lessons for a task or an error
    Recall(recall::RecallArgs),
    /// Show a lesson and its claims
    Show(show::ShowArgs),
    /// List lessons, newest first
    List(list::ListArgs),
    /// Rate a lesson, or report which lessons mattered
    Rate(rate::RateArgs),
    /// Put a lesson first in a project's briefing, or show the briefing
    Pin(pin::PinArgs),
    /// Show or correct a project's names, or go back in time with --restore
    Project(project::ProjectArgs),
    /// Give an agent another name, or join it with another agent
    RenameAgent(rename_agent::RenameAgentArgs),
    /// Vouch for a lesson
    Endorse(review::LessonArgs),
    /// Mark a lesson as wrong
    Dispute(review::DisputeArgs),
    /// Retract a lesson for all members, as its author or a moderator
    Withdraw(rate::WithdrawArgs),
    /// Erase the text of a lesson from this node
    Forget(forget::ForgetArgs),
    /// Contribute a lesson, or the playbook of tools or hosts, to a public bank
    Share(share::ShareArgs),
    /// Create, share, join and manage banks
    #[command(subcommand)]
    Bank(bank::BankCommand),
    /// Create, list and revoke tokens for the HTTP API
    #[command(subcommand)]
    Token(token::TokenCommand),
    /// Rotate this node's key, or give a copied data directory its own
    #[command(subcommand)]
    Key(key::KeyCommand),
    /// List known peers, or forget one
    Peers(peers::PeersArgs),
    /// Exchange records with peers now
    Sync(sync::SyncArgs),
    /// Write lessons as JSON Lines, an AGENTS.md section, skills or a ReasoningBank file
    Export(export::ExportArgs),
    /// Carry a bank between sites that have no link
    #[command(subcommand)]
    Bundle(bundle::BundleCommand),
    /// Write the whole data directory to a file, whether or not the daemon runs
    Backup(backup::BackupArgs),
    /// Recreate a whole data directory from a backup
    ///
    /// To go back to earlier rules, use 'folklore edit --restore' or 'folklore project --restore'.
    Restore(backup::RestoreArgs),
    /// Explain which lessons and precedents were in a run's prompt, and what it taught
    Why(why::WhyArgs),
    /// Run health checks
    Doctor(doctor::DoctorArgs),
    /// Measure recall quality on labelled data sets, without a daemon
    Eval(eval::EvalArgs),
    /// Watch scripted agents take fewer turns with other sites' routines, across a cut link
    Demo,
    /// List the supported import formats
    Formats,
    /// Print a shell completion script
    Completions(manual::CompletionsArgs),
    /// Print the man page, or write all pages to a directory
    Man(manual::ManArgs),
}

impl Command {
    /// Refuses an environment that the command would not pass on, because its runs would then teach production.
    fn check_environment(&self, environment: Environment, matches: &ArgMatches) -> ApiResult<()> {
        let is_flag = matches.value_source("environment") == Some(ValueSource::CommandLine);
        let remedy = match self {
            _ if environment.is_production() => return Ok(()),
            Self::Gateway(_) => format!("have its clients send the header {}", Environment::HEADER),
            Self::Install(_) if is_flag => format!("set {} for the coding agent", Environment::VARIABLE),
            Self::Import(_) => format!("give --project 'NAME [env:{environment}]'"),
            _ => return Ok(()),
        };
        let command = matches.subcommand_name().unwrap_or_default();
        Err(ApiError::bad_request(format!("'{command}' takes no --environment or {}: {remedy}", Environment::VARIABLE)))
    }

    /// Whether an outdated daemon is restarted before this command runs. `hook` and `mcp` choose their own moment.
    fn needs_current_daemon(&self) -> bool {
        match self {
            Self::Up(args) => args.detaches(),
            Self::Down | Self::Service(_) | Self::RestartOutdated | Self::Hook(_) | Self::Mcp(_) => false,
            // A backup is what a careful user takes before an upgrade.
            Self::Backup(_) | Self::Restore(_) | Self::Key(_) | Self::Uninstall(_) | Self::Config(_) => false,
            // It restarts the daemon only once the user has agreed to learn.
            Self::Scan(_) => false,
            // It has a home of its own.
            Self::Backtest(_) => false,
            Self::Eval(_) | Self::Demo | Self::Formats | Self::Completions(_) | Self::Man(_) => false,
            _ => true,
        }
    }
}

/// Runs the command with this process's arguments and streams. `launch` runs a daemon.
pub fn main(launch: impl Launch) -> ExitCode {
    run_process(up::boxed(launch))
}

/// Runs the `folklore` program: [`main`] with `run`. It is not generic, so the calling crate compiles
/// none of the daemon again.
#[inline(never)]
pub fn program() -> ExitCode {
    if std::env::args_os().skip(1).eq([folklore_scripts::ENGINE_ARGUMENT]) {
        return folklore_script_engine::serve();
    }
    version::Build::record(env!("BUILD_COMMIT"), env!("BUILD_COMMIT_TIME"));
    main(folklore_daemon::run)
}

fn run_process(launch: up::BoxedLaunch) -> ExitCode {
    let mut context = Context {
        out: Output::new(Box::new(io::stdout()), Box::new(io::stderr())),
        input: Box::new(io::stdin()),
        progress: io::stderr().is_terminal(),
        data: None,
        remote: RemoteArgs::default(),
        environment: Environment::PRODUCTION,
    };
    ExitCode::from(run(std::env::args_os(), launch, &mut context))
}

/// The streams and global options of a subcommand.
struct Context {
    out: Output,
    input: Box<dyn Read>,
    /// Whether stderr is a terminal.
    progress: bool,
    data: Option<PathBuf>,
    remote: RemoteArgs,
    environment: Environment,
}

impl Context {
    fn data(&self) -> ApiResult<PathBuf> {
        Ok(self.data.clone().map_or_else(Home::default_dir, Ok)?)
    }

    /// The daemon to use instead of the home's, if any.
    fn remote(&self) -> ApiResult<Option<Remote>> {
        self.remote.parse()
    }

    /// Whether the command uses the home's own daemon, and that home has settings for a gateway.
    fn has_gateway(&self) -> ApiResult<bool> {
        let config = self.data().and_then(|dir| up::home_config(&dir));
        Ok(self.remote()?.is_none() && config.is_ok_and(|config| config.gateway.is_set_up()))
    }

    fn client(&self) -> ApiResult<Client> {
        let client = match self.remote()? {
            Some(remote) => Client::remote(&remote)?,
            None => Client::find(&self.data()?)?,
        };
        Ok(client.in_environment(self.environment))
    }

    /// Whether a person is watching stderr.
    fn shows_progress(&self) -> bool {
        self.progress && !self.out.is_json()
    }

    /// A bar that clears itself when dropped.
    fn progress_bar(&self, template: &str) -> Option<ProgressBar> {
        let style = ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar());
        self.shows_progress().then(|| ProgressBar::no_length().with_style(style).with_finish(ProgressFinish::AndClear))
    }

    /// Calls a `GET` route and [shows](Self::show) its response.
    async fn get<T: DeserializeOwned>(&mut self, route: &str, text: impl FnOnce(&T) -> String) -> ApiResult<u8> {
        let answer = self.client()?.get(route).await?;
        self.show(&answer, text)
    }

    /// Calls a `POST` route and [shows](Self::show) its response.
    async fn post<T: DeserializeOwned>(
        &mut self,
        route: &str,
        request: &impl Serialize,
        text: impl FnOnce(&T) -> String,
    ) -> ApiResult<u8> {
        let answer = self.client()?.post(route, request).await?;
        self.show(&answer, text)
    }

    /// Prints a daemon's response as raw JSON or as text, and returns the exit code of success.
    fn show<T: DeserializeOwned>(&mut self, answer: &RawValue, text: impl FnOnce(&T) -> String) -> ApiResult<u8> {
        match self.out.is_json() {
            true => self.out.json_text(answer.get()),
            false => self.out.text(&text(&client::typed(answer)?)),
        }
        Ok(0)
    }

    /// Like [`Self::show`], and prints the response's `warnings` to stderr.
    fn show_with_warnings<T: DeserializeOwned>(
        &mut self,
        answer: &RawValue,
        text: impl FnOnce(&T) -> String,
    ) -> ApiResult<u8> {
        self.show(answer, text)?;
        let answer: serde_json::Value = client::typed(answer)?;
        for warning in answer["warnings"].as_array().into_iter().flatten().filter_map(|it| it.as_str()) {
            self.out.note(&format!("folklore: warning: {warning}"));
        }
        Ok(0)
    }

    /// Like [`Self::show`], but fails if the response says that an erasure is `incomplete`.
    fn show_erasure<T: DeserializeOwned>(
        &mut self,
        answer: &RawValue,
        text: impl FnOnce(&T) -> String,
    ) -> ApiResult<u8> {
        self.show(answer, text)?;
        let answer: serde_json::Value = client::typed(answer)?;
        if answer["incomplete"] != true || answer["dry_run"] == true {
            return Ok(0);
        }
        self.out.note("folklore: the erasure is incomplete");
        Ok(ErrorCode::Failed.exit_code())
    }

    /// Like [`Self::show`], for a result that this process computed.
    fn show_own<T: Serialize>(&mut self, value: &T, text: impl FnOnce(&T) -> String) -> ApiResult<u8> {
        match self.out.is_json() {
            true => self.out.json(value)?,
            false => self.out.text(&text(value)),
        }
        Ok(0)
    }
}

fn run(args: impl IntoIterator<Item = OsString>, launch: up::BoxedLaunch, context: &mut Context) -> u8 {
    let args: Vec<OsString> = recall::with_diversity_joined(args.into_iter().collect());
    let matches = hook::try_parse(&args).map_or_else(|| Cli::command().try_get_matches_from(&args), Ok);
    let (cli, matches) = match matches.and_then(|matches| Ok((Cli::from_arg_matches(&matches)?, matches))) {
        Ok(parsed) => parsed,
        Err(error) if help::asks_for_all(&error) => {
            context.out.text(&help::all(Cli::command()));
            return 0;
        }
        Err(error) => {
            // Laying out the help would slow down every hook call.
            let laid_out = help::brief(Cli::command()).try_get_matches_from(&args).err();
            return usage(&laid_out.unwrap_or(error), &args, context);
        }
    };
    context.out.set_json(cli.global.json);
    context.data = cli.global.data;
    context.environment = cli.global.environment.as_deref().map(Environment::named).unwrap_or_default();
    match cli.command {
        // A daemon's log depends on its flags too.
        Command::Up(_) => {}
        Command::Gateway(_) => gateway::init_log(cli.global.verbose, context),
        _ => logging::init(cli.global.verbose, false),
    }
    // A daemon shuts down in order instead.
    if !matches!(cli.command, Command::Up(_)) {
        lifeline::on_cut(|| std::process::exit(1));
    }
    let result = cli.global.remote.select(&cli.command, &matches).and_then(|remote| {
        context.remote = remote;
        cli.command.check_environment(context.environment, &matches)?;
        if cli.command.needs_current_daemon()
            && let (Ok(None), Ok(dir)) = (context.remote(), context.data())
            && let Some(warning) = outdated::restart(&dir)
        {
            context.out.note(&format!("folklore: warning: {warning}"));
        }
        if matches.subcommand_name().is_some_and(installed::starts_daemon)
            && let (Ok(None), Ok(dir)) = (context.remote(), context.data())
            && let Err(error) = wait(async { installed::start_daemon(&dir).await.map(|()| 0) })
        {
            context.out.note(&format!("folklore: warning: cannot start the daemon: {error}"));
        }
        if matches!(
            matches.subcommand_name(),
            Some("teach" | "team" | "pin" | "import" | "cure" | "edit" | "tidy" | "project" | "export" | "why")
        ) {
            team::observe_checkout(context);
        }
        let deferral = deferral::Deferral::of(&cli.command, &args);
        let subcommand = matches.subcommand_name().unwrap_or_default();
        let may_make_home = matches!(subcommand, "init" | "install" | "scan" | "service" | "team");
        let lacked_home = may_make_home && download_notice::lacks_home(context);
        let result = dispatch(cli.command, cli.global.verbose, launch, context);
        if lacked_home && result.is_ok() && (subcommand == "install" || !download_notice::lacks_home(context)) {
            download_notice::for_new_home(context);
        }
        match (result, deferral) {
            (Err(error), Some(deferral)) => Err(deferral.explain(error, context)),
            (result, _) => result,
        }
    });
    let code = result.unwrap_or_else(|error| report(&error, context));
    match context.out.finish() {
        Ok(()) => code,
        Err(error) => {
            context.out.note(&format!("folklore: cannot write the output: {error}"));
            ErrorCode::Failed.exit_code()
        }
    }
}

fn dispatch(command: Command, verbose: u8, launch: up::BoxedLaunch, context: &mut Context) -> ApiResult<u8> {
    match command {
        Command::Up(args) => up::run(*args, verbose, launch, context),
        Command::Config(command) => config::run(command, context),
        Command::Down => wait(down::run(context)),
        Command::Service(command) => wait(service::run(command, context)),
        Command::RestartOutdated => {
            folklore_os::process::close_inherited_files();
            wait(restart::run(&context.data()?))
        }
        Command::Formats => formats::run(context),
        Command::Completions(args) => manual::completions(&args, context),
        Command::Man(args) => manual::man(&args, context),
        Command::Eval(args) => eval::run(args, context),
        Command::Backtest(args) => wait(backtest::run(*args, context)),
        Command::Demo => wait(demo::run(context)),
        Command::Init(args) => wait(init::run(args, context)),
        Command::Install(args) => wait(install::install(args, context)),
        Command::Scan(args) => wait(scan::run(args, context)),
        Command::Cure(args) => wait(cure::run(args, context)),
        Command::Tidy(args) => wait(tidy::run(args, context)),
        Command::Uninstall(target) => install::uninstall(&target, context),
        Command::Status => wait(status::run(context)),
        Command::Ui(args) => wait(ui::run(args, context)),
        Command::Mistakes(args) => wait(mistakes::run(args, context)),
        Command::Stats(args) => wait(stats::run(args, context)),
        Command::Begin(args) => wait(begin::run(args, context)),
        Command::Step(args) => wait(step::run(args, context)),
        Command::End(args) => wait(end::run(args, context)),
        Command::Resume(args) => wait(resume::run(args, context)),
        Command::Runs(args) => wait(runs::run(args, context)),
        Command::Hook(args) => Ok(hook::run(args, context)),
        Command::Mcp(args) => wait(mcp::run(args, context)),
        Command::Gateway(args) => gateway::run(*args, context),
        Command::Approve(args) => wait(review::approve(args, context)),
        Command::Review(args) => wait(review::run(args, context)),
        Command::Project(args) => wait(project::run(args, context)),
        Command::RenameAgent(args) => wait(rename_agent::run(args, context)),
        Command::Pin(args) => wait(pin::run(args, context)),
        Command::Endorse(args) => wait(review::endorse(args, context)),
        Command::Dispute(args) => wait(review::dispute(args, context)),
        Command::Import(args) => wait(import::run(args, context)),
        Command::Induce(args) => wait(induce::run(args, context)),
        Command::Learn(_) => wait(jobs::learn_now(context)),
        Command::Jobs(args) => wait(jobs::run(args, context)),
        Command::Attempts(args) => wait(attempts::run(args, context)),
        Command::Refine(args) => wait(attempts::refine(args, context)),
        Command::Teach(args) => wait(teach::run(args, context)),
        Command::Edit(args) => wait(edit::run(args, context)),
        Command::Remove(args) => wait(remove::run(args, context)),
        Command::Recall(args) => wait(recall::run(args, context)),
        Command::Show(args) => wait(show::run(args, context)),
        Command::List(args) => wait(list::run(args, context)),
        Command::Rate(args) => wait(rate::run(args, context)),
        Command::Withdraw(args) => wait(rate::withdraw(args, context)),
        Command::Forget(args) => wait(forget::run(args, context)),
        Command::Share(args) => wait(share::run(args, context)),
        Command::Team(command) => wait(team::run(command, context)),
        Command::Fleet(command) => wait(fleet::run(command, context)),
        Command::Bank(command) => wait(bank::run(command, context)),
        Command::Token(command) => wait(token::run(command, context)),
        Command::Key(command) => key::run(command, context),
        Command::Peers(args) => wait(peers::run(args, context)),
        Command::Sync(args) => wait(sync::run(args, context)),
        Command::Export(args) => wait(export::run(args, context)),
        Command::Bundle(command) => wait(bundle::run(command, context)),
        Command::Backup(args) => wait(backup::backup(args, context)),
        Command::Restore(args) => backup::restore(&args, context),
        Command::Why(args) => wait(why::run(args, context)),
        Command::Doctor(args) => wait(doctor::run(args, context)),
    }
}

/// Runs an async subcommand on this thread.
fn wait(verb: impl Future<Output = ApiResult<u8>>) -> ApiResult<u8> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .map_err(|error| ApiError::failed(format!("cannot start: {error}")))?
        .block_on(verb)
}

/// One line on stderr, and with `--json` the error as JSON on stdout.
fn report(error: &ApiError, context: &mut Context) -> u8 {
    if context.out.is_json() {
        // Errors always serialise, and `Output::finish` reports write failures.
        let _ = context.out.json(&ErrorBody { error: error.clone() });
    }
    context.out.note(&format!("folklore: {}", single_spaced(&error.message)));
    error.code.exit_code()
}

/// Prints help and version to stdout, and usage errors to stderr.
fn usage(error: &clap::Error, args: &[OsString], context: &mut Context) -> u8 {
    let text = install::unsupported_client(error).unwrap_or_else(|| error.render().to_string());
    if !error.use_stderr() {
        context.out.text(&text);
        return 0;
    }
    if hook::is_requested(args) {
        context.out.note(text.trim_end());
        return 0;
    }
    if args.iter().any(|arg| arg == "--json") {
        // clap lists missing arguments between the first line and the usage.
        let said = text.split("\n\nUsage:").next().unwrap_or_default().trim_start_matches("error: ");
        let _ = context.out.json(&ErrorBody { error: ApiError::bad_request(single_spaced(said)) });
    }
    context.out.note(text.trim_end());
    EXIT_USAGE
}
