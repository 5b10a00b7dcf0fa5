//! One site of the demo: a daemon in a child process, and a client of its HTTP API.

use std::{
    error::Error,
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value, json, value::RawValue};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::{Child, Command},
};

use super::{DemoError, Step};
use crate::{
    api::{
        Answer, BankInviteResponse, BeginResponse, BlockRequest, ContextResponse, DetailedShow, LessonTrail, Status,
        TeachResponse,
    },
    config::home::{DEFAULT_BANK, Home},
    interfaces::client::{Client, typed},
};

/// A clean stop takes milliseconds; a process that does not end is killed.
const STOP_WAIT: Duration = Duration::from_secs(5);

/// A running node. Killed when dropped.
pub(super) struct Site {
    pub name: &'static str,
    pub dir: PathBuf,
    pub id: String,
    client: Client,
    process: Child,
}

impl Site {
    /// Creates a home that joins `ticket`, and runs this program as its daemon.
    pub(super) async fn start(name: &'static str, base: &Path, ticket: Option<&str>) -> Step<Self> {
        Self::try_start(name, base, ticket, &[]).await.map_err(|error| DemoError::new(format!("{name}: {error}")))
    }

    /// `model` has the settings of `[induction]`, in capitals.
    pub(super) async fn with_model(name: &'static str, base: &Path, model: &[(&str, &str)]) -> Step<Self> {
        Self::try_start(name, base, None, model).await.map_err(|error| DemoError::new(format!("{name}: {error}")))
    }

    async fn try_start(
        name: &'static str,
        base: &Path,
        ticket: Option<&str>,
        model: &[(&str, &str)],
    ) -> Result<Self, Box<dyn Error>> {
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
            .envs(model.iter().map(|(key, value)| (format!("FOLKLORE_INDUCTION_{key}"), value)))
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

    /// Calls a route whose answer is not needed.
    pub(super) async fn send(&self, route: &str, request: &Value) -> Step<()> {
        self.parse::<IgnoredAny>(self.client.post(route, request).await).map(drop)
    }

    pub(super) async fn default_bank(&self) -> Step<String> {
        let bank = self.status().await?.banks.into_iter().find(|bank| bank.default);
        Ok(bank.ok_or_else(|| DemoError::new(format!("{} has no bank", self.name)))?.id)
    }

    /// Gives the default bank the policy of a new fleet, and returns its id.
    pub(super) async fn start_fleet(&self) -> Step<String> {
        let bank = self.default_bank().await?;
        let policy = json!({"bank": bank, "closed": true, "identifiers_only": true});
        self.send("bank/policy/set", &policy).await.map(|()| bank)
    }

    pub(super) async fn join(&self, ticket: &str) -> Step<()> {
        self.send("bank/join", &json!({"ticket": ticket})).await
    }

    pub(super) async fn block(&self, other: &Self, blocked: bool) -> Step<IgnoredAny> {
        self.parse(self.client.post("block", &BlockRequest { peer: other.id.clone(), blocked }).await)
    }

    /// Returns the lesson's id.
    pub(super) async fn teach(&self, lesson: &Value) -> Step<String> {
        Ok(self.parse::<TeachResponse>(self.client.post("teach", lesson).await)?.id)
    }

    pub(super) async fn start_trials(&self, bank: &str) -> Step<()> {
        let update = json!({"bank": bank, "trials": true});
        self.send("bank/policy/set", &update).await
    }

    /// Returns the run's handle.
    pub(super) async fn begin(&self, bank: &str, task: &str) -> Step<String> {
        Ok(self.parse::<BeginResponse>(self.client.post("begin", &json!({"task": task, "bank": bank})).await)?.run)
    }

    /// Whether an agent gets the lesson `id` for a task. Only a `run` takes part in trials.
    pub(super) async fn offers(&self, bank: &str, task: &str, run: Option<&str>, id: &str) -> Step<bool> {
        Ok(self.context(bank, task, run).await?.lessons.iter().any(|lesson| lesson == id))
    }

    pub(super) async fn context(&self, bank: &str, task: &str, run: Option<&str>) -> Step<ContextResponse> {
        self.parse(self.client.post("context", &json!({"query": task, "bank": bank, "run": run})).await)
    }

    pub(super) async fn end(&self, run: &str, has_passed: bool) -> Step<()> {
        let request = json!({"run": run, "outcome": if has_passed { "success" } else { "failure" }});
        self.send("end", &request).await
    }

    /// Publishes the counts of all graded runs, without waiting for a batch to fill.
    pub(super) async fn publish_results(&self) -> Step<()> {
        self.send("sync", &json!({})).await
    }

    pub(super) async fn trail(&self, id: &str) -> Step<LessonTrail> {
        let shown: DetailedShow = self.parse(self.client.post("show", &json!({"id": id})).await)?;
        shown.trail.ok_or_else(|| DemoError::new(format!("{} has no results for the lesson", self.name)))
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
