//! One site: a daemon and a gateway, set up by the same commands that a fleet's operator uses.

use std::{
    env,
    fmt::Display,
    fs, io,
    path::PathBuf,
    process::{Command, Output, Stdio},
    sync::atomic::AtomicBool,
    thread,
    time::{Duration, Instant},
};

use serde_json::{Value, json};

use super::{
    child::{Supervised, kill_leftover, last_line},
    error::{AgentError, Result},
    plan::FleetOptions,
};
use crate::real::client::Client;

/// How long a site may take for anything but a model's answer.
pub(super) const PATIENCE: Duration = Duration::from_secs(300);
const FIRST_PAUSE: Duration = Duration::from_millis(2);
const LONGEST_PAUSE: Duration = Duration::from_millis(500);
/// The settings that a researcher may vary. Any other could connect a site to a real bank.
const KEPT_VARIABLES: [&str; 6] = ["INDUCTION_", "RECALL_", "EMBEDDER_", "HOOKS_", "LOG", "TEST_"];
const EXIT_NOT_FOUND: i32 = 4;

/// Polls until `is_done`, and returns false if that takes longer than `limit`.
pub(super) fn wait_until(
    stop: &AtomicBool,
    limit: Duration,
    mut is_done: impl FnMut() -> Result<bool>,
) -> Result<bool> {
    let began = Instant::now();
    while !is_done()? {
        AgentError::check(stop)?;
        if began.elapsed() > limit {
            return Ok(false);
        }
        thread::sleep((began.elapsed() / 8).clamp(FIRST_PAUSE, LONGEST_PAUSE));
    }
    Ok(true)
}

/// A site's home. Dropping it stops its processes, also those that a killed experiment has left.
pub(super) struct Home {
    pub program: PathBuf,
    pub path: PathBuf,
}

impl Home {
    fn command(&self) -> Command {
        let mut command = Command::new(&self.program);
        for (name, _) in env::vars_os() {
            let setting = name.to_str().and_then(|name| name.strip_prefix("FOLKLORE_"));
            if setting.is_some_and(|setting| !KEPT_VARIABLES.iter().any(|kept| setting.starts_with(kept))) {
                command.env_remove(name);
            }
        }
        command.args(["--json", "--data"]).arg(&self.path).stdin(Stdio::null());
        command
    }

    fn output(&self, args: &[String]) -> Result<Output> {
        folklore_os::process::own_group(self.command().args(args)).output().map_err(AgentError::at(&self.program))
    }

    fn answer(&self, output: &Output) -> Result<Value> {
        let answer: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        if output.status.success() {
            return Ok(answer);
        }
        let said = String::from_utf8_lossy(&output.stderr);
        Err(self.failure(answer["error"]["message"].as_str().unwrap_or(said.trim())))
    }

    fn failure(&self, reason: impl Display) -> AgentError {
        AgentError::Failed(format!("the site in {}: {reason}", self.path.display()))
    }

    /// The node id of an existing home. Starts no daemon.
    pub fn node(&self) -> Result<Value> {
        Ok(self.answer(&self.output(&["init".into()])?)?["node"].take())
    }

    fn gateway_files(&self) -> PathBuf {
        self.path.with_file_name("gateway")
    }
}

impl Drop for Home {
    fn drop(&mut self) {
        kill_leftover(&self.gateway_files());
        if self.path.join("daemon.json").exists()
            && let Err(error) = self.output(&["down".into()]).and_then(|output| self.answer(&output))
        {
            eprintln!("folklore-sim: a daemon may still be running: {error}");
        }
    }
}

/// How a site comes to be in a fleet.
pub(super) enum JoinMode {
    Init,
    Join { ticket: String },
    Resume,
}

pub(super) struct Site {
    // The gateway is dropped first, because it would start the daemon again.
    _process: Supervised,
    home: Home,
    daemon: Client,
    gateway: Client,
    pub node: String,
    /// The gateway's, without a path.
    pub url: String,
}

impl Site {
    pub fn start(home: Home, entry: &JoinMode, options: &FleetOptions, stop: &AtomicBool) -> Result<Self> {
        let files = home.gateway_files();
        fs::create_dir_all(files.with_file_name("")).map_err(AgentError::at(&files))?;
        home.answer(&home.output(&fleet_command(entry, options))?)?;
        let notice = home.path.join("daemon.json");
        let notice = serde_json::from_slice(&fs::read(&notice).map_err(AgentError::at(&notice))?).unwrap_or_default();
        let daemon = Client::of_notice(&notice).ok_or_else(|| home.failure("the daemon has no address"))?;
        let status = daemon.get("status", PATIENCE).map_err(|error| home.failure(error))?;

        // A busy machine must not cost a task its lessons.
        let mut command = home.command();
        let mut process =
            Supervised::start(command.args(["gateway", "--listen=127.0.0.1:0", "--wait-ms=30000"]), &files)?;
        let mut ready = Value::Null;
        wait_until(stop, PATIENCE, || {
            ready = serde_json::from_str(&last_line(&files.with_extension("out"))).unwrap_or_default();
            Ok(!ready.is_null() || process.exit_status().is_some())
        })?;
        let address = ready["url"].as_str().and_then(|url| url.split('/').nth(2)?.parse().ok());
        let address = address.ok_or_else(|| home.failure(last_line(&files.with_extension("err"))))?;
        let site = Self {
            _process: process,
            home,
            daemon,
            gateway: Client::of_gateway(address),
            node: status["node"].as_str().unwrap_or_default().to_owned(),
            url: format!("http://{address}"),
        };
        site.await_reranker(stop)?;
        Ok(site)
    }

    /// The first tasks must be ranked like the later ones. `doctor` alone tells a download from its absence.
    fn await_reranker(&self, stop: &AtomicBool) -> Result {
        let is_decided = || {
            let report = self.post("doctor", &json!({}))?;
            let check = report["checks"].as_array().into_iter().flatten().find(|check| check["name"] == "re-ranking");
            match check.and_then(|check| check["detail"].as_str()).unwrap_or_default() {
                detail if detail.starts_with("cannot") => Err(self.failure(
                    "the re-ranking model cannot be downloaded: set FOLKLORE_RECALL_RERANK=false to do without it",
                )),
                detail => Ok(!detail.starts_with("downloading")),
            }
        };
        wait_until(stop, Duration::MAX, is_decided).map(drop)
    }

    pub fn failure(&self, reason: impl Display) -> AgentError {
        self.home.failure(reason)
    }

    pub fn get(&self, endpoint: &str) -> Result<Value> {
        self.daemon.get(endpoint, PATIENCE).map_err(|error| self.failure(error))
    }

    pub fn post(&self, endpoint: &str, body: &Value) -> Result<Value> {
        self.daemon.post(endpoint, body, PATIENCE).map_err(|error| self.failure(error))
    }

    /// Returns why the gateway has refused the grade, if it has.
    pub fn grade(&self, run: &str, project: Option<&str>, grade: &Value) -> Result<Option<String>> {
        let mut client = self.gateway.clone().with_header("Folklore-Run", run);
        if let Some(project) = project {
            client = client.with_header("Folklore-Project", project);
        }
        match client.post("end", grade, PATIENCE) {
            Ok(_) => Ok(None),
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => Ok(Some(error.to_string())),
            Err(error) => Err(self.failure(error)),
        }
    }

    /// Erases a run and what was learned from it. It may have ended before its first call.
    pub fn discard(&self, run: &str) -> Result {
        let output = self.home.output(&["runs", "drop", "--lessons", run].map(String::from))?;
        if output.status.code() == Some(EXIT_NOT_FOUND) { Ok(()) } else { self.home.answer(&output).map(drop) }
    }
}

fn fleet_command(entry: &JoinMode, options: &FleetOptions) -> Vec<String> {
    let mut flags = vec![
        ("upstream", Some(options.upstream.clone())),
        ("model", options.model.clone()),
        ("model-url", options.model_url.clone()),
        ("model-api", options.model_api.clone()),
    ];
    let mut args = vec!["fleet".to_owned()];
    match entry {
        JoinMode::Init => {
            args.push("init".into());
            flags.push(("customer-data", options.customer_data.clone()));
            flags.push(("trials", options.trials.map(|on| on.to_string())));
            flags.push(("examples", options.examples.map(|on| on.to_string())));
        }
        JoinMode::Join { ticket } => args.extend(["join".into(), ticket.clone()]),
        JoinMode::Resume => args.push("set".into()),
    }
    args.extend(flags.into_iter().filter_map(|(name, value)| Some(format!("--{name}={}", value?))));
    args
}
