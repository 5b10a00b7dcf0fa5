//! `folklore mcp`: serves MCP on stdin and stdout, and forwards the tools' requests to the daemon.

use std::{
    io::{self, Write},
    path::{Path, PathBuf},
};

use clap::Args;
use folklore_api::{ApiError, ApiResult, ErrorCode, LOCAL_BANK};
use folklore_api_server::{McpBackend, McpServer, Operation, Workspace};
use folklore_client::{Client, Invocation, Remote, outdated, typed};
use folklore_config::{Home, environment::STARTED_BY_MCP};
use folklore_embedding::reranker::download_notice;
use folklore_scope::Environment;
use folklore_workspace::Agent;
use parking_lot::Mutex;
use rmcp::{
    ErrorData, RoleServer, ServerHandler, model,
    service::{RequestContext, ServerInitializeError},
    transport::io::stdio_pipes,
};

use super::{Context, background::await_ready, up::home_config};

#[derive(Debug, Args)]
pub(super) struct McpArgs {
    /// Recall from and write to this bank, by name or id [default: read all private banks, write to the default one]
    #[arg(long)]
    bank: Option<String>,
    /// The folder that the agent works in [default: the client's roots, else the working directory]
    #[arg(long, value_name = "DIR")]
    project: Option<PathBuf>,
    /// Use the options that 'install CLIENT --project' saved in this git checkout, and offer no tools without them
    #[arg(long, value_name = "CLIENT", conflicts_with = "bank")]
    checkout: Option<Agent>,
}

pub(super) async fn run(mut args: McpArgs, context: &mut Context) -> ApiResult<u8> {
    if folklore_models::headless::is_inside_client() {
        return Ok(0);
    }
    if let Some(agent) = args.checkout {
        if !context.enter_checkout(agent, args.project.as_deref(), &mut args.bank) {
            return serve(NoTools).await;
        }
        args.bank.get_or_insert_with(|| LOCAL_BANK.into());
    }
    let location = match context.remote()? {
        Some(remote) => Location::Remote(remote),
        None => Location::Home(context.data()?),
    };
    let home = if let Location::Home(home) = &location { Some(home.clone()) } else { None };
    let daemon = Daemon { location, environment: context.environment, client: Mutex::default() };
    serve(McpServer::new(daemon, args.bank).in_workspace(Workspace::new(args.project, home))).await
}

/// Serves a clone that is not set up. A client would report a server that exits as broken.
struct NoTools;

impl ServerHandler for NoTools {
    fn get_info(&self) -> model::ServerConfig {
        model::ServerConfig::new(model::ServerCapabilities::builder().enable_tools().build())
            .with_server_info(model::Implementation::new("folklore", env!("CARGO_PKG_VERSION")))
    }

    async fn list_tools(
        &self,
        _: Option<model::PaginatedRequestParams>,
        _: RequestContext<RoleServer>,
    ) -> Result<model::ListToolsResult, ErrorData> {
        Ok(model::ListToolsResult::with_all_items(Vec::new()))
    }
}

async fn serve(server: impl ServerHandler) -> ApiResult<u8> {
    let failed = |error: &dyn std::error::Error| ApiError::failed(format!("the MCP connection failed: {error}"));
    match rmcp::serve_server(server, stdio_pipes()).await {
        Ok(service) => service.waiting().await.map(|_| 0).map_err(|error| failed(&error)),
        Err(ServerInitializeError::ConnectionClosed(_)) => Ok(0),
        Err(error) => Err(failed(&error)),
    }
}

/// Connects on first use, so the handshake never waits for a large store to open.
struct Daemon {
    location: Location,
    environment: Environment,
    client: Mutex<Option<Client>>,
}

enum Location {
    Home(PathBuf),
    Remote(Remote),
}

impl Daemon {
    async fn connect(&self) -> ApiResult<Client> {
        match &self.location {
            Location::Home(home) => connect_local(home).await,
            Location::Remote(remote) => Ok(Client::remote(remote)?),
        }
    }
}

async fn connect_local(home: &Path) -> ApiResult<Client> {
    let dir = home.to_owned();
    if let Ok(Some(warning)) = tokio::task::spawn_blocking(move || outdated::restart(&dir)).await {
        tracing::warn!("{warning}");
    }
    let mut invocation = Invocation::new(&[]);
    invocation.variables.insert(STARTED_BY_MCP.into(), "1".into());
    let is_new = Home::open(home).is_err();
    let (_, has_started) = await_ready(home, None, || invocation.spawn(home, None)).await?;
    if is_new
        && has_started
        && let Ok(config) = home_config(home)
        && let Some(notice) = download_notice(config.reranking(true))
    {
        // Stdout carries the protocol. A client may have closed stderr.
        let _ = writeln!(io::stderr(), "folklore: {notice}");
    }
    Client::find(home)
}

impl McpBackend for Daemon {
    async fn execute<Q: Operation>(&self, request: Q) -> ApiResult<Q::Response> {
        let cached = self.client.lock().clone();
        if let Some(client) = cached {
            match client.post(Q::PATH, &request).await {
                // A restarted daemon has another port and token.
                Err(error) if error.code == ErrorCode::Unavailable => {}
                Err(error) if error.code == ErrorCode::Failed => {
                    // The request may have taken effect, so only the next one reconnects.
                    *self.client.lock() = None;
                    return Err(error);
                }
                response => return typed(&response?),
            }
        }
        let client = self.connect().await?.in_environment(self.environment);
        *self.client.lock() = Some(client.clone());
        typed(&client.post(Q::PATH, &request).await?)
    }
}
