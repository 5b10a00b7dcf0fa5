//! `folklore up`: run the daemon in the foreground, or start it in the background.

use std::{
    ffi::OsString,
    io,
    net::SocketAddr,
    path::{Path, PathBuf},
};

use clap::{ArgMatches, Args, FromArgMatches, ValueEnum};
use folklore_os::process;
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use super::{Context, background, logging, wait};
use crate::{
    api::{Answer, ApiError, UpReady},
    config::{
        Config,
        home::{DEFAULT_BANK, Home, HomeError, HomeLock},
        settings::{ServeSettings, UpOptions},
    },
    daemon::Provision,
    embedding::{EmbedderOptions, EmbedderSettings, local::LocalOptions},
    induction::{InductionOptions, config::PROVIDERS},
    network::Address,
    service::Provider,
};

#[derive(Debug, Args)]
pub(super) struct UpArgs {
    // First, because parsing the other fields consumes their values.
    #[command(flatten)]
    given: GivenFlags,
    /// Configuration file [default: $FOLKLORE_CONFIG, or folklore.toml in the home]
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Format of the log on stderr [default: text]
    #[arg(long, value_name = "FORMAT", value_parser = ["text", "json"])]
    log_format: Option<String>,
    /// Run in the background, logging to daemon.log in the home, and return once the daemon answers
    #[arg(long)]
    pub(super) detach: bool,
    /// Marks the process that `detach::spawn` starts
    #[arg(long, hide = true, conflicts_with = "detach")]
    background: bool,
    /// Where to listen for peers, as host:port or a multiaddress; repeatable [default: a free port on loopback]
    #[arg(long, value_name = "ADDR", value_parser = address)]
    listen: Vec<String>,
    /// Do not listen for peers; incoming connections are possible only through relays
    #[arg(long, conflicts_with = "listen")]
    no_listen: bool,
    /// Address to advertise to peers, such as a forwarded port; repeatable [default: the listen addresses]
    #[arg(long, value_name = "ADDR", value_parser = address)]
    announce: Vec<String>,
    /// Peer to dial and discover other peers through, as host:port or a multiaddress; repeatable
    #[arg(long, visible_alias = "bootstrap", value_name = "ADDR", value_parser = address)]
    peer: Vec<String>,
    /// Relay through which peers can reach this node; repeatable
    #[arg(long, value_name = "ADDR", value_parser = address)]
    via: Vec<String>,
    /// Act as a relay and test other nodes' reachability
    #[arg(long)]
    relay: bool,
    /// Serve the DHT even if this node has no public bank
    #[arg(long)]
    dht: bool,
    /// Disable peer exchange: do not share members' addresses or dial addresses learned from peers
    #[arg(long)]
    no_introductions: bool,
    /// Pre-shared key file for a private network; disables QUIC [default: swarm.key in the home, if present]
    #[arg(long, value_name = "FILE")]
    psk: Option<PathBuf>,
    /// Use TCP only
    #[arg(long)]
    no_quic: bool,
    /// Loopback address of the HTTP API; see --serve for other machines
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:0", value_parser = loopback)]
    http: SocketAddr,
    #[command(flatten)]
    serve: ServeSettings,
    /// Enable mDNS discovery on the local network
    #[arg(long)]
    mdns: bool,
    /// Fetch lessons similar to recent recall queries first. Peers that share a bank see those queries, redacted
    #[arg(long)]
    fetch_near: bool,
    /// Embedder, overriding embedder.json in the home: 'local' (a transformer, downloaded once), 'openai' (any
    /// compatible /v1/embeddings), 'gemini' or 'builtin'. A service's API key is read from FOLKLORE_EMBEDDER_KEY,
    /// OPENAI_API_KEY or GEMINI_API_KEY
    #[arg(long, value_name = "NAME")]
    embedder: Option<EmbedderChoice>,
    /// Base URL of the embedding service [default: the provider's]
    #[arg(long, value_name = "URL")]
    embedder_url: Option<String>,
    /// Name of the embedding model. For 'local', a Hugging Face name or a folder [default: all-MiniLM-L6-v2]
    #[arg(long, value_name = "MODEL")]
    embedder_model: Option<String>,
    /// Vector dimension to request [default: the model's]
    #[arg(long, value_name = "N")]
    embedder_dim: Option<usize>,
    /// Model that writes lessons in the background. Your own client needs no key: 'claude-code', 'codex' or
    /// 'gemini-cli'. The APIs are 'openai' (any compatible /v1/chat/completions), 'anthropic' and 'gemini' (without a
    /// model, the client). Their key is read from --induce-key-file, or else from FOLKLORE_LLM_KEY, OPENAI_API_KEY,
    /// GEMINI_API_KEY or ANTHROPIC_API_KEY
    #[arg(long, value_name = "NAME", value_parser = PROVIDERS)]
    induce: Option<String>,
    /// Base URL of the induction service [default: the provider's]
    #[arg(long, value_name = "URL")]
    induce_url: Option<String>,
    /// Name of the induction model
    #[arg(long, value_name = "MODEL")]
    induce_model: Option<String>,
    /// File containing only the induction service's API key
    #[arg(long, value_name = "FILE")]
    induce_key_file: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum EmbedderChoice {
    Builtin,
    Local,
    #[value(name = "openai")]
    OpenAi,
    Gemini,
}

/// The parsed command line, from which the configuration takes its top layer. Adds no flag.
#[derive(Debug)]
struct GivenFlags(ArgMatches);

impl FromArgMatches for GivenFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        Ok(Self(matches.clone()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        self.0 = matches.clone();
        Ok(())
    }
}

impl Args for GivenFlags {
    fn augment_args(command: clap::Command) -> clap::Command {
        command
    }

    fn augment_args_for_update(command: clap::Command) -> clap::Command {
        command
    }
}

impl UpArgs {
    pub(super) fn load_config(&self, dir: &Path) -> Answer<Config> {
        Config::load(dir, self.config.as_deref(), &self.given.0)
    }

    fn induction(&self) -> Result<InductionOptions, String> {
        let options = InductionOptions {
            url: self.induce_url.clone(),
            model: self.induce_model.clone(),
            key_file: self.induce_key_file.clone(),
            ..InductionOptions::default()
        };
        match &self.induce {
            Some(name) => options.with_provider(name),
            None => Ok(options),
        }
    }

    /// Fails if `--induce` names a client that is not installed. For one from a file, the jobs wait instead, because a
    /// coding agent may start the daemon with a shorter `PATH`.
    fn check_induction(&self, home: &Home) -> Answer<()> {
        let flags = self.induction().map_err(ApiError::bad_request)?;
        // The daemon reports a damaged file.
        match flags.over(home.induction_options().unwrap_or_default()).client().filter(|_| self.induce.is_some()) {
            Some(client) => client.locate().map(drop).map_err(|error| ApiError::bad_request(error.to_string())),
            None => Ok(()),
        }
    }

    fn is_local(&self) -> bool {
        self.embedder == Some(EmbedderChoice::Local)
    }
}

impl From<UpArgs> for UpOptions {
    fn from(args: UpArgs) -> Self {
        // `check_induction` has reported an error.
        let induction = args.induction().unwrap_or_default();
        let UpArgs {
            listen,
            no_listen,
            announce,
            peer: peers,
            via,
            relay,
            dht,
            no_introductions,
            psk,
            no_quic,
            http,
            mdns,
            fetch_near,
            ..
        } = args;
        let quic = !no_quic;
        let embedder = EmbedderOptions {
            provider: args.embedder.and_then(|choice| match choice {
                EmbedderChoice::Builtin | EmbedderChoice::Local => None,
                EmbedderChoice::OpenAi => Some(Provider::OpenAi),
                EmbedderChoice::Gemini => Some(Provider::Gemini),
            }),
            url: args.embedder_url,
            model: args.embedder_model,
            dim: args.embedder_dim,
            ..EmbedderOptions::default()
        };
        Self {
            listen,
            no_listen,
            announce,
            peers,
            via,
            relay,
            dht,
            introduces: !no_introductions,
            psk,
            quic,
            http,
            mdns,
            fetch_near,
            embedder,
            induction,
            builtin_only: args.embedder == Some(EmbedderChoice::Builtin),
            ..Self::default()
        }
    }
}

/// Runs a daemon on a locked home. It signals readiness, stops on cancellation, and returns once the store is flushed
/// and closed.
pub trait Launch:
    AsyncFnOnce(Home, HomeLock, UpOptions, CancellationToken, oneshot::Sender<UpReady>) -> Answer<()>
{
}

impl<F> Launch for F where
    F: AsyncFnOnce(Home, HomeLock, UpOptions, CancellationToken, oneshot::Sender<UpReady>) -> Answer<()>
{
}

pub(super) fn run(args: UpArgs, verbose: u8, launch: impl Launch, context: &mut Context) -> Answer<u8> {
    if args.background {
        process::close_inherited_files();
    }
    let config = args.load_config(&context.data()?)?;
    let json_log = config.text("log.format") == Some("json") && !args.detach;
    let verbosity = match (verbose, config.text("log.level")) {
        (0, Some("info")) => 1,
        (0, Some("debug")) => 2,
        _ => verbose,
    };
    logging::init(verbosity, json_log);
    // Log collectors read stdout too.
    context.out.set_json(json_log || context.out.is_json());
    config.warnings().for_each(|warning| tracing::warn!("{warning}"));
    // `up --detach` reads the last line of a background daemon as text.
    let logs_errors = json_log && !args.background;
    match start(args, config, json_log, launch, context) {
        Err(error) if logs_errors => {
            tracing::error!("{error}");
            Ok(error.code.exit_code())
        }
        result => result,
    }
}

fn start(mut args: UpArgs, config: Config, json_log: bool, launch: impl Launch, context: &mut Context) -> Answer<u8> {
    args.check_induction(&Home::at(&context.data()?).with_config(config.clone()))?;
    prepare_local_embedder(&mut args, &config, context)?;
    if args.detach {
        return wait(start_detached(args, config, context));
    }
    if args.background {
        enter_background(&mut args).map_err(|error| ApiError::failed(format!("cannot detach: {error}")))?;
    }
    let (home, created) = Home::create(&context.data()?, config.text("bank.name").unwrap_or(DEFAULT_BANK)).map_err(
        |error| match error {
            HomeError::BankName | HomeError::SecretName { .. } => config.error("bank.name", error),
            _ => error.into(),
        },
    )?;
    if created && !json_log {
        context.out.note(&format!("created a home in {}", home.dir().display()));
    }
    let home = home.with_config(config).with_local_embedder(args.is_local());
    let lock = home.lock()?;
    process::raise_open_file_limit();
    tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(|error| ApiError::failed(format!("cannot start: {error}")))?
        .block_on(serve(home, lock, args.into(), launch, context))?;
    Ok(0)
}

/// Resolves a model folder against the working directory, and downloads a named model while the user can watch.
fn prepare_local_embedder(args: &mut UpArgs, config: &Config, context: &Context) -> Answer<()> {
    // The daemon reports a damaged home.
    let file = Home::at(&context.data()?).with_config(config.clone()).embedder_settings().unwrap_or_default();
    let settings = match args.embedder {
        Some(EmbedderChoice::Local) => file.into_local(),
        None if args.embedder_model.is_some() && matches!(file, EmbedderSettings::Local(_)) => file,
        _ => return Ok(()),
    };
    args.embedder_model = LocalOptions::named(args.embedder_model.as_deref()).relative_to(Path::new(".")).model;
    let (model, url, dim) = (args.embedder_model.clone(), args.embedder_url.clone(), args.embedder_dim);
    let flags = EmbedderOptions { model, url, dim, ..EmbedderOptions::default() };
    if let EmbedderSettings::Local(options) = settings.with_flags(flags).map_err(ApiError::bad_request)? {
        options.fetch_blocking(context.progress && !context.out.is_json()).map_err(ApiError::failed)?;
    }
    Ok(())
}

async fn start_detached(args: UpArgs, config: Config, context: &mut Context) -> Answer<u8> {
    let flags = daemon_flags(std::env::args_os().skip(1));
    let (ready, started) = background::ensure_running(&context.data()?, &flags).await?;
    let has_settings = args.serve.address.is_some()
        || args.config.is_some()
        || args.log_format.is_some()
        || Provision::read(&Home::at(&context.data()?).with_config(config))?.has_new_ticket();
    if !started && (has_settings || args.is_local() || UpOptions::from(args) != UpOptions::default()) {
        return Err(ApiError::failed(format!(
            "a daemon is already running (pid {}): stop it with 'folklore down' to apply these options",
            ready.pid
        )));
    }
    context.show_own(&ready, text)?;
    Ok(0)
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

fn enter_background(args: &mut UpArgs) -> io::Result<()> {
    // The working directory is about to change.
    for path in args.psk.iter_mut().chain(&mut args.induce_key_file) {
        *path = std::path::absolute(&*path)?;
    }
    process::leave_session()
}

async fn serve(
    home: Home,
    lock: HomeLock,
    options: UpOptions,
    launch: impl Launch,
    context: &mut Context,
) -> Answer<()> {
    let stop = CancellationToken::new();
    // Install the handlers first, so that shutdown is graceful even while the store is opening.
    stop_on_signals(stop.clone())?;
    let (ready, is_ready) = oneshot::channel();
    let daemon = launch(home, lock, options, stop, ready);
    let mut daemon = std::pin::pin!(daemon);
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
fn stop_on_signals(stop: CancellationToken) -> Answer<()> {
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

fn address(text: &str) -> Result<String, String> {
    Address::parse(text).map(|_| text.to_owned()).map_err(|error| error.to_string())
}

fn loopback(text: &str) -> Result<SocketAddr, String> {
    let address: SocketAddr = text.parse().map_err(|_| "expected an address such as 127.0.0.1:4242".to_owned())?;
    if address.ip().is_loopback() { Ok(address) } else { Err(crate::http::BindError::NotLoopback(address).to_string()) }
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
