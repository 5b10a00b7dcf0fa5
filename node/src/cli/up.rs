//! `folklore up`: run the daemon in the foreground, or start it in the background.

mod flags;
mod saved;

use std::{
    ffi::{OsStr, OsString},
    path::Path,
    sync::Arc,
    time::Instant,
};

use folklore_api::{ApiError, ApiResult, UpReady};
use folklore_client::{RestartLock, detach, lifeline};
use folklore_config::{Config, Home, HomeError, HomeLock, LogFormat, UpOptions, environment::STARTED_BY_GATEWAY};
use folklore_daemon::Provision;
use folklore_embedding::{EmbedderSettings, reranker::download_notice};
use folklore_os::process;
use futures::future::LocalBoxFuture;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

pub(super) use self::{
    flags::UpArgs,
    saved::{SavedFlags, home_config},
};
use super::{Context, background, down, logging, restart::process_of, wait};

/// Runs a daemon on a locked home. It signals readiness, stops on cancellation, and returns once the store is flushed
/// and closed.
pub trait Launch:
    AsyncFnOnce(Home, HomeLock, UpOptions, CancellationToken, oneshot::Sender<UpReady>) -> ApiResult<()>
{
}

impl<F> Launch for F where
    F: AsyncFnOnce(Home, HomeLock, UpOptions, CancellationToken, oneshot::Sender<UpReady>) -> ApiResult<()>
{
}

/// A [`Launch`] without its type. A function that is generic over `Launch` is compiled in the crate that calls it, and
/// so is every async subcommand below it.
pub(super) type BoxedLaunch<'a> =
    Box<dyn FnOnce(Home, HomeLock, UpOptions, CancellationToken, oneshot::Sender<UpReady>) -> RunningDaemon<'a> + 'a>;

type RunningDaemon<'a> = LocalBoxFuture<'a, ApiResult<()>>;

pub(super) fn boxed<'a>(launch: impl Launch + 'a) -> BoxedLaunch<'a> {
    Box::new(|home, lock, options, stop, ready| Box::pin(launch(home, lock, options, stop, ready)))
}

pub(super) fn run(args: UpArgs, verbose: u8, launch: BoxedLaunch, context: &mut Context) -> ApiResult<u8> {
    if args.is_background() {
        process::close_inherited_files();
    }
    let config = Arc::new(args.config(&context.data()?)?);
    let json_log = config.log.format == LogFormat::Json && !args.detaches();
    logging::init(if verbose == 0 { config.log.level as u8 } else { verbose }, json_log);
    // Log collectors read stdout too.
    context.out.set_json(json_log || context.out.is_json());
    config.sources.warnings().for_each(|warning| tracing::warn!("{warning}"));
    // `up --detach` reads the last line of a background daemon as text.
    let logs_errors = json_log && !args.is_background();
    match start(&args, config, json_log, launch, context) {
        Err(error) if logs_errors => {
            tracing::error!("{error}");
            Ok(error.code.exit_code())
        }
        result => result,
    }
}

fn start(
    args: &UpArgs,
    config: Arc<Config>,
    json_log: bool,
    launch: BoxedLaunch,
    context: &mut Context,
) -> ApiResult<u8> {
    prepare_models(args, &config, context)?;
    let reranks_by_default = Home::open(&context.data()?).map_or(true, |home| home.reranks_by_default());
    match download_notice(config.reranking(reranks_by_default)) {
        Some(notice) if json_log => tracing::warn!("{notice}"),
        Some(notice) => context.out.note(&notice),
        None => {}
    }
    if args.detaches() {
        return wait(start_detached(args, config, context));
    }
    if args.is_background() {
        process::leave_session().map_err(|error| ApiError::failed(format!("cannot detach: {error}")))?;
    }
    let (home, created) = Home::create_for_user(&context.data()?, &config.bank.name).map_err(|error| match error {
        HomeError::BankName | HomeError::SecretName { .. } => config.sources.error("bank.name", error),
        _ => error.into(),
    })?;
    if created && !json_log {
        context.out.note(&format!("created a data directory in {}", home.dir().display()));
    }
    let home = home.with_config(config);
    let lock = lock_home(args, &home)?;
    super::installed::clear_stop(home.dir());
    process::raise_open_file_limit();
    server_runtime()?.block_on(serve(home, lock, launch, context))?;
    Ok(0)
}

/// The runtime of a daemon or a gateway. Most of a site's work is on the daemon's blocking threads, and a worker that
/// has none of its own only costs wake-ups, so each process has a worker for half of the cores.
pub(super) fn server_runtime() -> ApiResult<tokio::runtime::Runtime> {
    let workers = std::thread::available_parallelism().map_or(1, |cores| cores.get().div_ceil(2));
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(workers).enable_all().build();
    runtime.map_err(|error| ApiError::failed(format!("cannot start: {error}")))
}

fn lock_home(args: &UpArgs, home: &Home) -> ApiResult<HomeLock> {
    if args.is_service() {
        return take_over(home);
    }
    match home.lock() {
        Err(_) if !args.is_background() && is_started_by_gateway(home.dir()) => take_over(home),
        lock => Ok(lock?),
    }
}

/// Whether a gateway started the home's daemon. Waits for one that is still opening its store.
fn is_started_by_gateway(dir: &Path) -> bool {
    let Ok(runtime) = tokio::runtime::Builder::new_current_thread().enable_all().build() else { return false };
    let began = Instant::now();
    let process = runtime.block_on(async {
        while detach::is_detached(dir).ok()? {
            if let Some(daemon) = background::probe(dir).await.ok()? {
                return process_of(daemon.pid);
            }
            background::pause(began, "start").await.ok()?;
        }
        None
    });
    process.is_some_and(|process| process.variables.contains_key(OsStr::new(STARTED_BY_GATEWAY)))
}

/// Stops a daemon that a hook or a command started before the service manager came to it, and locks the home.
fn take_over(home: &Home) -> ApiResult<HomeLock> {
    let failed = |error| ApiError::failed(format!("cannot take over {}: {error}", home.dir().display()));
    let _restart = RestartLock::acquire(home.dir()).map_err(failed)?;
    if detach::is_detached(home.dir()).map_err(failed)? {
        wait(async { down::stop_running(home.dir()).await.map(|_| 0) })?;
    }
    Ok(home.lock()?)
}

/// Finds the client and downloads the local model that flags name, while the user can watch. Those of a file are left
/// to the daemon, because a coding agent may start it with a shorter `PATH`.
fn prepare_models(args: &UpArgs, config: &Config, context: &Context) -> ApiResult<()> {
    if args.sets("induction.provider")
        && let Some(client) = config.induction.options.client()
    {
        client.locate().map_err(|error| ApiError::bad_request(error.to_string()))?;
    }
    if let EmbedderSettings::Local(model) = &config.embedder
        && (args.sets("embedder.provider") || args.sets("embedder.model"))
    {
        model.fetch_blocking(context.shows_progress()).map_err(ApiError::failed)?;
    }
    Ok(())
}

async fn start_detached(args: &UpArgs, config: Arc<Config>, context: &mut Context) -> ApiResult<u8> {
    let dir = context.data()?;
    let flags = daemon_flags(std::env::args_os().skip(1));
    let (ready, started) = background::ensure_running(&dir, &flags).await?;
    let has_settings = args.names_file()
        || config.sources.has_flags() && !is_saved(args, &dir)?
        || Provision::read(&Home::at(&dir).with_config(config))?.has_new_ticket();
    if !started && has_settings {
        return Err(ApiError::failed(format!(
            "a daemon is already running (pid {}): stop it with 'folklore down' to apply these options",
            ready.pid
        )));
    }
    super::reachability::warn_of_listening(context)?;
    context.show_own(&ready, text)
}

/// Whether the command line adds nothing to the saved flags, with which a running daemon was started.
fn is_saved(args: &UpArgs, dir: &Path) -> ApiResult<bool> {
    let saved = SavedFlags::read(dir)?.flags;
    let given = args.flags(&std::env::current_dir().unwrap_or_default());
    Ok(given.is_ok_and(|given| given.flags.iter().all(|flag| saved.contains(flag))))
}

/// The arguments of a valid `up --detach` command line, without the subcommand, `--detach` and `--data`.
fn daemon_flags(mut args: impl Iterator<Item = OsString>) -> Vec<OsString> {
    let mut flags = Vec::new();
    let mut after_subcommand = false;
    while let Some(arg) = args.next() {
        match arg.as_encoded_bytes() {
            b"up" if !after_subcommand => after_subcommand = true,
            b"--data" => drop(args.next()),
            bytes if bytes == b"--detach" || bytes.starts_with(b"--data=") => {}
            _ => flags.push(arg),
        }
    }
    flags
}

async fn serve(home: Home, lock: HomeLock, launch: BoxedLaunch<'_>, context: &mut Context) -> ApiResult<()> {
    let stop = CancellationToken::new();
    // Install the handlers first, so that shutdown is graceful even while the store is opening.
    stop_on_signals(stop.clone())?;
    let stop_with_owner = stop.clone();
    lifeline::on_cut(move || stop_with_owner.cancel());
    let (ready, is_ready) = oneshot::channel();
    let options = home.config().up_options();
    let mut daemon = launch(home, lock, options, stop, ready);
    tokio::select! {
        // Report readiness even if the daemon stops immediately.
        biased;
        said = is_ready => {
            if let Ok(ready) = said {
                context.show_own(&ready, text)?;
            }
        }
        ended = &mut daemon => return ended,
    }
    daemon.await
}

/// The first SIGINT or SIGTERM starts a graceful shutdown; the second exits immediately.
pub(super) fn stop_on_signals(stop: CancellationToken) -> ApiResult<()> {
    #[cfg(unix)]
    ignore_reload_signal();
    let mut is_stopping = false;
    let handler = move || {
        if std::mem::replace(&mut is_stopping, true) {
            tracing::warn!("second stop signal received; exiting without a clean shutdown");
            std::process::exit(1);
        }
        tracing::info!("stopping");
        stop.cancel();
    };
    process::on_stop_request(handler).map_err(|error| ApiError::failed(format!("cannot listen for signals: {error}")))
}

/// Without a terminal, SIGHUP asks a server to reload. Certificates and tokens are reloaded without it.
#[cfg(unix)]
fn ignore_reload_signal() {
    use std::io::{IsTerminal, stderr, stdin};

    use tokio::signal::unix::{SignalKind, signal};

    if stdin().is_terminal() || stderr().is_terminal() {
        return;
    }
    // The handler stays installed after its stream is dropped.
    if let Err(error) = signal(SignalKind::hangup()) {
        tracing::warn!(%error, "cannot handle SIGHUP");
    }
}

fn text(ready: &UpReady) -> String {
    let listening = if ready.listening.is_empty() { "nowhere".to_owned() } else { ready.listening.join(" ") };
    format!("folklore is up: node {}, listening on {listening}, http {}", ready.node, ready.http)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ready_line_is_one_line() {
        let ready = UpReady {
            node: "12D3".into(),
            listening: vec!["/ip4/127.0.0.1/tcp/1".into(), "/ip4/127.0.0.1/tcp/2".into()],
            http: "127.0.0.1:3".parse().unwrap(),
            data: "/d".into(),
            pid: 4,
        };
        assert_eq!(
            text(&ready),
            "folklore is up: node 12D3, listening on /ip4/127.0.0.1/tcp/1 /ip4/127.0.0.1/tcp/2, http 127.0.0.1:3"
        );
    }
}
