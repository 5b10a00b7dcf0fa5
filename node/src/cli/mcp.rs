//! `folklore mcp`: serves MCP on stdin and stdout, and forwards the tools' requests to the daemon.

use std::{path::PathBuf, sync::Arc};

use clap::Args;
use parking_lot::Mutex;
use rmcp::{service::ServerInitializeError, transport::io::stdio_pipes};

use super::{
    Context,
    background::ensure_running,
    client::{Client, typed},
};
use crate::{
    api::{Answer, ApiError, ErrorCode},
    hooks::Project,
    mcp::{Backend, Operation, Server},
    remote::Remote,
};

#[derive(Debug, Args)]
pub(super) struct McpArgs {
    /// Recall from and write to this bank, by name or id [default: read all private banks, write to the default one]
    #[arg(long)]
    bank: Option<String>,
}

pub(super) async fn run(args: McpArgs, context: &mut Context) -> Answer<u8> {
    let location = match context.remote()? {
        Some(remote) => Location::Remote(remote),
        None => Location::Home(context.data()?),
    };
    let daemon = Daemon { location, client: Mutex::default() };
    let failed = |error: &dyn std::error::Error| ApiError::failed(format!("the MCP connection failed: {error}"));
    match rmcp::serve_server(Server::new(daemon, args.bank), stdio_pipes()).await {
        Ok(service) => service.waiting().await.map(|_| 0).map_err(|error| failed(&error)),
        Err(ServerInitializeError::ConnectionClosed(_)) => Ok(0),
        Err(error) => Err(failed(&error)),
    }
}

/// Connects on first use, so the handshake never waits for a large store to open.
struct Daemon {
    location: Location,
    client: Mutex<Option<Arc<Client>>>,
}

enum Location {
    Home(PathBuf),
    Remote(Remote),
}

impl Daemon {
    async fn connect(&self) -> Answer<Client> {
        match &self.location {
            Location::Home(home) => ensure_running(home, &[]).await.and_then(|_| Client::find(home)),
            Location::Remote(remote) => Client::remote(remote.clone()),
        }
    }
}

impl Backend for Daemon {
    async fn execute<Q: Operation>(&self, request: Q) -> Answer<Q::Response> {
        if std::env::current_dir().is_ok_and(|dir| Project::of(&dir).opted_out) {
            return Err(ApiError::refused("the user has turned Folklore off for this project"));
        }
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
        let client = Arc::new(self.connect().await?);
        *self.client.lock() = Some(client.clone());
        typed(&client.post(Q::PATH, &request).await?)
    }
}
