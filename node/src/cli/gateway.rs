//! `folklore gateway`: a proxy that gives lessons to any agent that calls a model API.

use std::{net::SocketAddr, path::PathBuf, time::Duration};

use clap::Args;
use folklore_api::{ApiError, ApiResult, DEFAULT_PROJECT, ErrorCode, LOCAL_BANK, ResolvedBank};
use folklore_client::{Client, Relay, detach};
use folklore_config::{GatewaySettings, LogFormat, ServeSettings, TokenFile};
use folklore_gateway::{self as gateway, DaemonWatch, GatewayOptions, OwnToken, Upstream};
use folklore_listener::ProxyListener;
use folklore_os::process;
use folklore_pacing::timing;
use folklore_recall::wording::is_plain_argument;
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::{
    Context,
    background::await_ready,
    download_notice, logging,
    up::{home_config, server_runtime, stop_on_signals},
    words::{bank_label, short_hash},
};

/// A remote daemon that hangs must not keep a new replica from serving.
const REMOTE_WAIT: Duration = Duration::from_secs(2);
const NO_UPSTREAM: &str = "name the model server with --upstream URL, or save it with 'folklore fleet init'";

#[derive(Debug, Args)]
pub(super) struct GatewayArgs {
    /// Base URL of the model server, with or without /v1 [default: the fleet's, in gateway.upstream]
    #[arg(long, value_name = "URL")]
    upstream: Option<String>,
    /// Where to listen. Beyond loopback, callers need a token, and the gateway TLS or --behind-proxy [default:
    /// gateway.listen, or else 127.0.0.1:7878]
    #[arg(long, value_name = "ADDR")]
    listen: Option<SocketAddr>,
    /// Share lessons with this private bank and trust its members [default: the fleet's, in gateway.bank, or else a
    /// bank that is never shared]
    #[arg(long, value_name = "BANK")]
    bank: Option<String>,
    /// The project of requests without a Folklore-Project header
    #[arg(long, value_name = "NAME", default_value = DEFAULT_PROJECT)]
    project: String,
    /// Treat every call as an agent's task, even one without tools, unless it has the header Folklore-Task: false
    #[arg(long)]
    assume_task: bool,
    /// Have the upstream model judge finished runs and write lessons, with the daemon's key and budget
    #[arg(long)]
    induce: bool,
    /// How long a request waits for lessons before it goes on without them
    #[arg(long, value_name = "MS", default_value_t = 500)]
    wait_ms: u32,
    /// A run is finished this long after the model's final answer
    #[arg(long, value_name = "SECONDS", default_value_t = 30)]
    idle_seconds: u32,
    /// How long answers that are under way may take to finish when the gateway is told to stop
    #[arg(long, value_name = "SECONDS", default_value_t = 600)]
    stop_seconds: u32,
    /// Accept calls for this long after SIGTERM, while /folklore/ready tells the balancer to send no more
    #[arg(long, value_name = "SECONDS", default_value_t = 0)]
    drain_seconds: u32,
    /// The gateway's token, in place of $FOLKLORE_TOKEN: one secret on each line, reloaded when the file changes
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// PEM certificate chain
    #[arg(long, value_name = "FILE", requires = "tls_key")]
    tls_cert: Option<PathBuf>,
    /// PEM private key
    #[arg(long, value_name = "FILE", requires = "tls_cert")]
    tls_key: Option<PathBuf>,
    /// Use plain HTTP beyond loopback, because a proxy terminates TLS
    #[arg(long)]
    behind_proxy: bool,
    /// A host name or IP address by which clients on other machines, or in containers, reach the gateway; repeatable
    #[arg(long = "allowed-host", value_name = "HOST")]
    allowed_hosts: Vec<String>,
}

/// Applies the settings under `[log]`. Damaged settings leave the defaults.
pub(super) fn init_log(verbose: u8, context: &mut Context) {
    let log = context.data().and_then(|dir| home_config(&dir)).map(|config| config.log).unwrap_or_default();
    let is_json = log.format == LogFormat::Json;
    logging::init(if verbose == 0 { log.level as u8 } else { verbose }, is_json);
    if is_json {
        context.out.log_notes();
    }
}

pub(super) fn run(args: GatewayArgs, context: &mut Context) -> ApiResult<u8> {
    process::raise_open_file_limit();
    let runtime = server_runtime()?;
    let result = runtime.block_on(serve(args, context));
    // Dropping the runtime would wait for a DNS lookup that has timed out.
    runtime.shutdown_background();
    result.map(|()| 0)
}

async fn serve(args: GatewayArgs, context: &mut Context) -> ApiResult<()> {
    let saved = saved_settings(&args, context)?;
    let GatewayArgs { project, tls_cert, tls_key, behind_proxy, allowed_hosts, .. } = args;
    let address = args.listen.unwrap_or(saved.address());
    let has_saved_bank = args.bank.is_none() && saved.bank.is_some();
    let bank = args.bank.or(saved.bank);
    let upstream_url = args.upstream.or(saved.upstream).ok_or_else(|| ApiError::bad_request(NO_UPSTREAM))?;
    let (upstream, home, mut remote) = (Upstream::new(&upstream_url)?, context.data()?, context.remote()?);
    if args.induce && remote.is_some() {
        return Err(ApiError::bad_request(
            "--induce needs the daemon of a local data directory: without it, set [induction] on the daemon at --url",
        ));
    }
    let token_file = args.token_file.as_deref().map(TokenFile::open).transpose();
    let token_file = token_file.map_err(|error| ApiError::bad_request(format!("--token-file: {error}")))?;
    let token = OwnToken::new(token_file, remote.as_mut())?;
    let client = remote.as_ref().map(Client::remote).transpose()?;
    let daemon = DaemonWatch::new(home.clone(), client.clone(), token);
    let serve = ServeSettings { address: None, tls_cert, tls_key, behind_proxy, allowed_hosts };
    let listener = ProxyListener::bind(address, serve).await?;
    match resolve_bank(bank.clone(), client, &daemon, context).await {
        Err(error) if bank.is_some() && error.code == ErrorCode::NotFound => {
            return Err(if has_saved_bank { unknown_bank(context) } else { error });
        }
        Err(error) => context.out.note(&format!("folklore: warning: requests get no lessons for now: {error}")),
        Ok(resolved) => context.out.note(&destination(&resolved, bank.is_some())),
    }
    let settings = GatewayOptions {
        bank,
        project,
        assume_task: args.assume_task,
        induce_url: args.induce.then_some(upstream_url),
        wait: timing::wait(Duration::from_millis(args.wait_ms.into())),
        idle: Duration::from_secs(args.idle_seconds.into()),
        drain: Duration::from_secs(args.drain_seconds.into()),
        stop: Duration::from_secs(args.stop_seconds.into()),
    };
    let (relay, stop) = (Relay::new(home, remote)?, CancellationToken::new());
    stop_on_signals(stop.clone())?;
    let url = listener.url();
    context.show_own(&json!({"url": url}), |_| url.clone())?;
    gateway::serve(listener, upstream, relay, daemon, settings, stop).await;
    Ok(())
}

/// Makes the first contact with the `remote` daemon, or else with the home's, which it starts if necessary.
async fn resolve_bank(
    bank: Option<String>,
    remote: Option<Client>,
    daemon: &DaemonWatch,
    context: &mut Context,
) -> ApiResult<ResolvedBank> {
    if let Some(client) = remote {
        let resolved = tokio::time::timeout(timing::wait(REMOTE_WAIT), async {
            daemon.refresh().await;
            client.resolve_bank(bank).await
        });
        return resolved.await.map_err(|_| ApiError::unavailable(format!("{client} does not answer")))?;
    }
    if download_notice::lacks_home(context) {
        download_notice::for_new_home(context);
    }
    let home = context.data()?;
    await_ready(&home, None, || detach::spawn_for_gateway(&home)).await?;
    daemon.refresh().await;
    context.client()?.resolve_bank(bank).await
}

/// The settings describe the local daemon's gateway, so they do not apply with `--url`.
fn saved_settings(args: &GatewayArgs, context: &mut Context) -> ApiResult<GatewaySettings> {
    if context.remote()?.is_some() {
        return Ok(GatewaySettings::default());
    }
    match home_config(&context.data()?) {
        Ok(config) => Ok(config.gateway),
        // A damaged file must not take the agents' model away.
        Err(error) if args.upstream.is_some() => {
            context.out.note(&format!("folklore: warning: the gateway's settings are ignored: {error}"));
            Ok(GatewaySettings::default())
        }
        Err(error) => Err(error),
    }
}

/// The bank that `gateway.bank` names, if that is set.
pub(super) async fn configured_bank(context: &Context) -> ApiResult<Option<ResolvedBank>> {
    let Some(bank) = home_config(&context.data()?)?.gateway.bank else { return Ok(None) };
    match context.client()?.resolve_bank(Some(bank)).await {
        Err(error) if error.code == ErrorCode::NotFound => Err(unknown_bank(context)),
        resolved => resolved.map(Some),
    }
}

fn unknown_bank(context: &Context) -> ApiError {
    let reason = "this node does not have that bank: run 'folklore fleet join', or remove the setting";
    match context.data().and_then(|dir| home_config(&dir)) {
        Ok(config) => config.sources.error("gateway.bank", reason),
        Err(error) => error,
    }
}

/// Says where lessons go. `resolved` is the gateway's bank if one `is_chosen`, and else the node's default.
fn destination(resolved: &ResolvedBank, is_chosen: bool) -> String {
    let ResolvedBank { bank, shared, .. } = resolved;
    let label = bank_label(bank);
    match (is_chosen, shared) {
        (true, true) => format!("Lessons go to {label}, and reach its members."),
        (true, false) if bank.bank_name == LOCAL_BANK => "Lessons stay on this node.".to_owned(),
        (true, false) => format!("Lessons go to {label}, which has no other member yet."),
        (false, true) => {
            let name = if is_plain_argument(&bank.bank_name) { &bank.bank_name } else { short_hash(&bank.bank) };
            format!(
                "folklore: warning: lessons stay on this node, although the default {label} is shared. To share them, \
                 start the gateway with --bank {name}"
            )
        }
        (false, false) => {
            "Lessons stay on this node. To share them with other sites, run 'folklore fleet init', or pass --bank."
                .into()
        }
    }
}
