//! `folklore gateway`: a proxy that gives lessons to any agent that calls a model API.

use std::{net::SocketAddr, path::PathBuf, time::Duration};

use clap::Args;
use serde_json::json;
use tokio_util::sync::CancellationToken;

use super::{Context, background::ensure_running, download_notice, up::stop_on_signals};
use crate::{
    api::{Answer, ApiError, ErrorCode},
    config::settings::ServeSettings,
    interfaces::{
        gateway::{self, Settings, Upstream},
        hooks::Relay,
        http::ProxyListener,
    },
};

#[derive(Debug, Args)]
pub(super) struct GatewayArgs {
    /// Base URL of the model server, with or without /v1
    #[arg(long, value_name = "URL")]
    upstream: String,
    /// Where to listen. Beyond loopback, callers need a token, and the gateway TLS or --behind-proxy
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:7878")]
    listen: SocketAddr,
    /// Share lessons with this private bank and trust its members [default: a bank that is never shared]
    #[arg(long, value_name = "BANK")]
    bank: Option<String>,
    /// The project of requests without a Folklore-Project header
    #[arg(long, value_name = "NAME", default_value = "gateway")]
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

pub(super) fn run(args: GatewayArgs, context: &mut Context) -> Answer<u8> {
    let runtime = tokio::runtime::Runtime::new().map_err(|error| ApiError::failed(format!("cannot start: {error}")))?;
    let result = runtime.block_on(serve(args, context));
    // Dropping the runtime would wait for a DNS lookup that has timed out.
    runtime.shutdown_background();
    result.map(|()| 0)
}

async fn serve(args: GatewayArgs, context: &mut Context) -> Answer<()> {
    let GatewayArgs { bank, project, tls_cert, tls_key, behind_proxy, allowed_hosts, .. } = args;
    let (upstream, home, remote) = (Upstream::new(&args.upstream)?, context.data()?, context.remote()?);
    if args.induce && remote.is_some() {
        return Err(ApiError::bad_request(
            "--induce needs the daemon of a local home: without it, set [induction] on the daemon at --url",
        ));
    }
    let serve = ServeSettings { address: None, tls_cert, tls_key, behind_proxy, allowed_hosts };
    let listener = ProxyListener::bind(args.listen, serve).await?;
    let ready = async {
        if remote.is_none() {
            if download_notice::lacks_home(context) {
                download_notice::for_new_home(context);
            }
            ensure_running(&home, &[]).await?;
        }
        context.client()?.post("bank/resolve", &json!({"bank": bank})).await
    };
    match ready.await {
        Err(error) if bank.is_some() && error.code == ErrorCode::NotFound => return Err(error),
        Err(error) => context.out.note(&format!("folklore: warning: requests get no lessons for now: {error}")),
        Ok(_) => {}
    }
    let settings = Settings {
        bank,
        project,
        assume_task: args.assume_task,
        induce_url: args.induce.then_some(args.upstream),
        wait: Duration::from_millis(args.wait_ms.into()),
        idle: Duration::from_secs(args.idle_seconds.into()),
        stop: Duration::from_secs(args.stop_seconds.into()),
    };
    let (relay, stop) = (Relay::new(home, remote)?, CancellationToken::new());
    stop_on_signals(stop.clone())?;
    let url = listener.url();
    context.show_own(&json!({"url": url}), |_| url.clone())?;
    gateway::serve(listener, upstream, relay, settings, stop).await;
    Ok(())
}
