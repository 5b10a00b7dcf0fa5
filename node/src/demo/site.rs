//! One site of the demo: a background daemon, and a client of its HTTP API.

use std::{
    env,
    error::Error,
    fs,
    path::{Path, PathBuf},
    process::{Output, Stdio},
};

use folklore_api::{
    ApiResult, BankInviteResponse, BeginResponse, BlockRequest, ContextResponse, DoctorResponse, LessonPage,
    LessonTrail, MistakeInfo, MistakesReport, ShowResponse, Status, TeachResponse,
};
use folklore_client::{Client, Lifeline, detach, typed};
use folklore_config::{DEFAULT_BANK, Home};
use folklore_protocol::LessonDraft;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Value, json, value::RawValue};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::{Child, Command},
};

use super::{DemoError, Step};

type Fallible<T> = Result<T, Box<dyn Error>>;

/// A running node. Its daemon stops when this is dropped, or when the demo is killed.
pub(super) struct Site {
    pub name: &'static str,
    pub dir: PathBuf,
    pub id: String,
    client: Client,
    lifeline: Lifeline,
}

/// A site's gateway, which is killed when this is dropped.
pub(super) struct Gateway {
    pub url: String,
    _process: Child,
}

impl Site {
    /// Runs a subcommand that starts a daemon, on the home `name` in `base`.
    pub(super) async fn start(name: &'static str, base: &Path, subcommand: &[&str]) -> Step<Self> {
        Self::try_start(name, base, subcommand).await.map_err(|error| failure(name, &*error))
    }

    async fn try_start(name: &'static str, base: &Path, subcommand: &[&str]) -> Fallible<Self> {
        fs::create_dir_all(base)?;
        let lifeline = Lifeline::new(&std::path::absolute(base)?)?;
        let dir = base.join(name);
        run(&dir, &lifeline, subcommand).await?;
        let client = Client::find(&dir)?;
        let status: Status = typed(&client.get("status").await?)?;
        Ok(Self { name, dir, id: status.node, client, lifeline })
    }

    /// Starts a node that is in no fleet, and that joins the bank of `ticket`.
    pub(super) async fn start_plain(name: &'static str, base: &Path, ticket: Option<&str>) -> Step<Self> {
        create_home(&base.join(name), ticket).map_err(|error| failure(name, &*error))?;
        Self::start(name, base, &["up", "--detach"]).await
    }

    /// Has the model at `url` write this site's rules, which restarts the daemon.
    pub(super) async fn set_writer(&mut self, url: &str) -> Step<()> {
        let subcommand = ["fleet", "set", "--model", "scripted", "--model-url", url];
        self.output_of(&subcommand).await?;
        self.client = Client::find(&self.dir).map_err(|error| failure(self.name, &error))?;
        Ok(())
    }

    /// Starts a gateway on a free port, for the fleet's upstream.
    pub(super) async fn start_gateway(&self) -> Step<Gateway> {
        self.try_start_gateway().await.map_err(|error| failure(self.name, &*error))
    }

    async fn try_start_gateway(&self) -> Fallible<Gateway> {
        // Runs end soon after their answer, and no request goes without its lessons on a busy machine.
        let subcommand = ["gateway", "--listen=127.0.0.1:0", "--idle-seconds=1", "--wait-ms=30000"];
        let mut command = command(&self.dir, &self.lifeline, &subcommand)?;
        let mut process = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let stdout = process.stdout.as_mut().ok_or("the gateway has no output")?;
        if let Some(url) = BufReader::new(stdout).lines().next_line().await? {
            return Ok(Gateway { url, _process: process });
        }
        Err(describe_exit(&process.wait_with_output().await?))
    }

    /// Returns once the daemon has closed its home.
    pub(super) async fn stop(self) -> Step<()> {
        self.output_of(&["down"]).await.map(drop)
    }

    fn parse<T: DeserializeOwned>(&self, answer: ApiResult<Box<RawValue>>) -> Step<T> {
        answer.and_then(|answer| typed(&answer)).map_err(|error| failure(self.name, &error))
    }

    pub(super) async fn status(&self) -> Step<Status> {
        self.parse(self.client.get("status").await)
    }

    pub(super) async fn invite(&self, bank: &str) -> Step<String> {
        Ok(self.parse::<BankInviteResponse>(self.client.post("bank/invite", &json!({"bank": bank})).await)?.ticket)
    }

    /// Calls a route whose answer is not needed.
    pub(super) async fn send(&self, route: &str, request: &Value) -> Step<()> {
        self.parse::<IgnoredAny>(self.client.post(route, request).await).map(drop)
    }

    pub(super) async fn default_bank(&self) -> Step<String> {
        let bank = self.status().await?.banks.into_iter().find(|bank| bank.default);
        Ok(bank.ok_or_else(|| DemoError::new(format!("{} has no bank", self.name)))?.id)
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
    pub(super) async fn begin(&self, request: &Value) -> Step<String> {
        Ok(self.parse::<BeginResponse>(self.client.post("begin", request).await)?.run)
    }

    /// Whether an agent gets the lesson `id` for a task. Only a `run` takes part in trials.
    pub(super) async fn offers(&self, bank: &str, task: &str, run: Option<&str>, id: &str) -> Step<bool> {
        let given = self.context(&json!({"query": task, "bank": bank, "run": run})).await?;
        Ok(given.lessons.iter().any(|lesson| lesson == id))
    }

    pub(super) async fn context(&self, request: &Value) -> Step<ContextResponse> {
        self.parse(self.client.post("context", request).await)
    }

    /// How many of the other sites' cases count here. Only `doctor` reports that, as `25 cases; 50 more from …`.
    pub(super) async fn pooled_cases(&self) -> Step<usize> {
        let report: DoctorResponse = self.parse(self.client.post("doctor", &json!({})).await)?;
        let check = report.checks.iter().find(|check| check.name == "precedents");
        let check = check.ok_or_else(|| DemoError::new(format!("{} has no precedents", self.name)))?;
        let count = |part: &str| part.strip_suffix(" more from other sites")?.parse::<usize>().ok();
        Ok(check.detail.split("; ").find_map(count).unwrap_or(0))
    }

    pub(super) async fn end(&self, run: &str, has_passed: bool) -> Step<()> {
        let request = json!({"run": run, "outcome": if has_passed { "success" } else { "failure" }});
        self.send("end", &request).await
    }

    /// Publishes the counts of all graded runs, without waiting for a batch to fill.
    pub(super) async fn publish_results(&self) -> Step<()> {
        self.send("sync", &json!({})).await
    }

    async fn show(&self, id: &str) -> Step<ShowResponse> {
        self.parse(self.client.post("show", &json!({"id": id})).await)
    }

    pub(super) async fn trail(&self, id: &str) -> Step<LessonTrail> {
        let shown = self.show(id).await?;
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

    /// The routines that wait for no check.
    pub(super) async fn usable_routines(&self) -> Step<Vec<LessonDraft>> {
        let listed: LessonPage = self.parse(self.client.post("lessons", &json!({})).await)?;
        let mut routines = Vec::new();
        for entry in listed.lessons.iter().filter(|entry| entry.call_name.is_some() && entry.held.is_none()) {
            routines.push(self.show(&entry.summary.id).await?.lesson.fields);
        }
        Ok(routines)
    }

    pub(super) async fn mistakes(&self) -> Step<Vec<MistakeInfo>> {
        Ok(self.parse::<MistakesReport>(self.client.post("mistakes", &json!({})).await)?.mistakes)
    }

    /// What a subcommand prints.
    pub(super) async fn output_of(&self, subcommand: &[&str]) -> Step<String> {
        run(&self.dir, &self.lifeline, subcommand).await.map_err(|error| failure(self.name, &*error))
    }

    pub(super) async fn bytes_in(&self) -> Step<u64> {
        Ok(self.status().await?.traffic.bytes_in)
    }
}

fn create_home(dir: &Path, ticket: Option<&str>) -> Fallible<()> {
    let (home, _) = Home::create(dir, DEFAULT_BANK)?;
    if let Some(ticket) = ticket {
        home.add_ticket(&ticket.parse()?)?;
    }
    Ok(())
}

/// A subcommand of this program. It is tied to `lifeline`, and so is a daemon that it starts.
fn command(home: &Path, lifeline: &Lifeline, subcommand: &[&str]) -> Fallible<Command> {
    let mut command = detach::command(home)?;
    command.args(subcommand);
    // The user's settings could make the site join a real bank.
    for (name, _) in env::vars_os().filter(|(name, _)| name.as_encoded_bytes().starts_with(b"FOLKLORE_")) {
        command.env_remove(name);
    }
    // A new home would download the re-ranking model, which no scene uses.
    command.env("FOLKLORE_RECALL_RERANK", "false");
    lifeline.attach(&mut command);
    let mut command = Command::from(command);
    command.kill_on_drop(true);
    Ok(command)
}

/// Runs a [`command`] to its end, and returns what it has printed.
async fn run(home: &Path, lifeline: &Lifeline, subcommand: &[&str]) -> Fallible<String> {
    let output = command(home, lifeline, subcommand)?.output().await?;
    if !output.status.success() {
        return Err(describe_exit(&output));
    }
    Ok(String::from_utf8(output.stdout)?)
}

fn describe_exit(output: &Output) -> Box<dyn Error> {
    format!("{} ({})", String::from_utf8_lossy(&output.stderr).trim(), output.status).into()
}

fn failure(site: &str, error: &dyn Error) -> DemoError {
    DemoError::new(format!("{site}: {error}"))
}
