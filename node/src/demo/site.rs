//! One site of the demo: a daemon in a child process, and a client of its HTTP API.

use std::{
    error::Error,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{json, value::RawValue};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::{Child, Command},
};

use super::{DemoError, Step};
use crate::{
    api::{Answer, BankInviteResponse, BlockRequest, Status},
    config::home::{DEFAULT_BANK, Home},
    interfaces::client::{Client, typed},
};

/// A clean stop takes milliseconds; a process that does not end is killed.
const STOP_WAIT: Duration = Duration::from_secs(5);

/// A running node. Killed when dropped.
pub(super) struct Site {
    pub name: &'static str,
    pub dir: PathBuf,
    id: String,
    client: Client,
    process: Child,
}

impl Site {
    /// Creates a home that joins `ticket`, and runs this program as its daemon.
    pub(super) async fn start(name: &'static str, base: &Path, ticket: Option<&str>) -> Step<Self> {
        Self::try_start(name, base, ticket).await.map_err(|error| DemoError::new(format!("{name}: {error}")))
    }

    async fn try_start(name: &'static str, base: &Path, ticket: Option<&str>) -> Result<Self, Box<dyn Error>> {
        let dir = base.join(name);
        let (home, _) = Home::create(&dir, DEFAULT_BANK)?;
        if let Some(ticket) = ticket {
            home.add_ticket(&ticket.parse()?)?;
        }
        let mut process = Command::new(std::env::current_exe()?)
            .args(["up", "--json", "--data"])
            .arg(&dir)
            // The user's settings could make it join a real bank.
            .env_clear()
            .envs(std::env::vars_os().filter(|(name, _)| !name.as_encoded_bytes().starts_with(b"FOLKLORE_")))
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(std::fs::File::create(base.join(format!("{name}.log")))?)
            .kill_on_drop(true)
            .spawn()?;
        // The first line reports readiness.
        let mut output = BufReader::new(process.stdout.take().ok_or("no output")?).lines();
        output.next_line().await?.ok_or("the daemon ended before it answered")?;
        Ok(Self { name, id: home.node()?.to_string(), client: Client::find(&dir)?, dir, process })
    }

    /// Asks the daemon to stop, and waits for a clean exit.
    pub(super) async fn stop(mut self) -> Step<()> {
        if let Some(pid) = self.process.id() {
            // It may have ended by itself; waiting tells.
            let _ = folklore_os::process::request_stop(pid);
        }
        match tokio::time::timeout(STOP_WAIT, self.process.wait()).await {
            Ok(Ok(status)) if status.success() => Ok(()),
            Ok(Ok(status)) => Err(DemoError::new(format!("{} ended with {status}", self.name))),
            _ => Err(DemoError::new(format!("{} did not stop", self.name))),
        }
    }

    fn parse<T: DeserializeOwned>(&self, answer: Answer<Box<RawValue>>) -> Step<T> {
        answer.and_then(|answer| typed(&answer)).map_err(|error| DemoError::new(format!("{}: {error}", self.name)))
    }

    pub(super) async fn status(&self) -> Step<Status> {
        self.parse(self.client.get("status").await)
    }

    pub(super) async fn invite(&self) -> Step<String> {
        Ok(self.parse::<BankInviteResponse>(self.client.post("bank/invite", &json!({})).await)?.ticket)
    }

    pub(super) async fn block(&self, other: &Self, blocked: bool) -> Step<IgnoredAny> {
        self.parse(self.client.post("block", &BlockRequest { peer: other.id.clone(), blocked }).await)
    }

    /// Answers a request for a lesson, as the MCP tool `teach` does.
    pub(super) async fn teach(&self, episode: &str, content: &str) -> Step<()> {
        let lesson = json!({"episode": episode, "content": content});
        self.parse::<IgnoredAny>(self.client.post("teach", &lesson).await).map(drop)
    }

    pub(super) async fn connected(&self) -> Step<usize> {
        Ok(self.status().await?.peers.iter().filter(|p| p.connected).count())
    }

    pub(super) async fn sees(&self, other: &Self) -> Step<bool> {
        Ok(self.status().await?.peers.iter().any(|p| p.id == other.id && p.connected))
    }

    pub(super) async fn root(&self, bank: &str) -> Step<String> {
        let status = self.status().await?;
        let found = status.banks.into_iter().find(|b| b.id == bank);
        found.map(|b| b.held_root).ok_or_else(|| DemoError::new(format!("{} does not hold the bank", self.name)))
    }

    pub(super) async fn lessons(&self, bank: &str) -> Step<u64> {
        Ok(self.status().await?.banks.iter().find(|b| b.id == bank).map_or(0, |b| b.lessons))
    }

    pub(super) async fn bytes_in(&self) -> Step<u64> {
        Ok(self.status().await?.traffic.bytes_in)
    }
}
