//! A private site: a fleet's home with the training cases, which child processes of this program serve.

use std::{
    cell::Cell,
    env,
    ffi::{OsStr, OsString},
    fs,
    path::{Path, PathBuf},
    process::Stdio,
};

use folklore_api::{ApiError, ApiResult, ErrorBody, ImportReport, TimeMs, version};
use folklore_client::{Client, Lifeline, detach};
use folklore_config::{Change, TomlEdit, private_files as files};
use folklore_formats::table::CaseRow;
use folklore_models::chat::ChatProvider;
use folklore_os::{private, process};
use folklore_store::run::RunStatus;
use serde::{
    Deserialize, Serialize,
    de::{DeserializeOwned, IgnoredAny},
};
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::{Child, Command},
};

use super::{
    folder::{Folder, digest},
    system_prompt::SystemPrompt,
};

const HOME: &str = "home";
const TRAINING_FILE: &str = "training.jsonl";
const SYSTEM_FILE: &str = "system.txt";
const GATEWAY_LOG: &str = "gateway.log";
const WRITER_SETTINGS: [&str; 4] = ["induction.key_file", "induction.url", "induction.provider", "induction.model"];
/// Longer than the gateway waits for any one call to its daemon, so that a busy machine costs no task its rules.
const LESSON_WAIT_MS: &str = "60000";

/// One server, and the two roles of its models.
#[derive(Clone)]
pub(crate) struct Models {
    pub api: ChatProvider,
    pub url: String,
    /// An absolute path.
    pub key_file: Option<PathBuf>,
    /// The model that answers the test cases.
    pub agent: String,
    /// The model that writes the rules.
    pub writer: String,
}

pub(super) struct Site {
    /// The hash of all that its rules and precedents depend on.
    pub id: String,
    dir: PathBuf,
    models: Models,
    has_writer: bool,
    rows_have_prompts: bool,
    /// Whether this process has created the home.
    is_new: Cell<bool>,
    lifeline: Lifeline,
}

/// A running gateway. Killed when dropped.
pub(super) struct Gateway {
    pub url: String,
    _process: Child,
}

/// A line of the training file, in the form that `import` reads without flags.
#[derive(Serialize)]
struct TrainingLine<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    system_prompt: Option<&'a str>,
    input: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    expected: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    answer: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    grade: Option<RunStatus>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    date: Option<TimeMs>,
}

impl Site {
    /// Writes the files that the site learns from. Starts no process.
    pub fn new(
        folder: &Folder,
        models: &Models,
        has_writer: bool,
        training: &[CaseRow],
        system: &SystemPrompt,
    ) -> ApiResult<Self> {
        let rows_have_prompts = system.is_from_rows();
        let cases = training_file(training, rows_have_prompts).map_err(|error| ApiError::failed(error.to_string()))?;
        let server = format!("{} {} {}", *version::TEXT, models.api.as_str(), models.url);
        let writer = if has_writer { models.writer.as_str() } else { "" };
        let id = digest(&[server.as_bytes(), writer.as_bytes(), system.shared.as_bytes(), &cases]);
        let dir = folder.site(&id);
        files::replace(&dir.join(TRAINING_FILE), &cases)?;
        files::replace(&dir.join(SYSTEM_FILE), system.shared.as_bytes())?;
        let lifeline = files::at(&dir, || Lifeline::new(&dir))?;
        Ok(Self { id, dir, models: models.clone(), has_writer, rows_have_prompts, is_new: Cell::new(false), lifeline })
    }

    pub fn home(&self) -> PathBuf {
        self.dir.join(HOME)
    }

    pub fn file(&self, name: &str) -> PathBuf {
        self.dir.join(name)
    }

    pub fn writer(&self) -> &str {
        &self.models.writer
    }

    pub fn client(&self) -> ApiResult<Client> {
        Client::find(&self.home())
    }

    /// Makes a new home with `fleet init`, in place of any that an interrupted run has left.
    pub async fn create(&self) -> ApiResult<()> {
        self.stop().await?;
        let home = self.home();
        files::at(&home, || files::optional(fs::remove_dir_all(&home)))?;
        self.is_new.set(true);
        if self.has_writer {
            return self.run_with_writer(&["fleet", "init"]).await;
        }
        self.run::<IgnoredAny>(&["fleet", "init", &format!("--upstream={}", self.models.url)]).await.map(drop)
    }

    /// Starts the daemon with the writer and its present key, unless [`Self::create`] just has. The daemon goes on with
    /// any jobs that it has.
    pub async fn ensure_writer(&self) -> ApiResult<()> {
        if self.is_new.get() {
            return Ok(());
        }
        self.stop().await?;
        TomlEdit::prepare_in(&self.home(), &[Change::Unset("induction.key_file")])?.write()?;
        self.run_with_writer(&["fleet", "set"]).await
    }

    /// Imports the training cases, also for any writer. A repeated import adds nothing.
    pub async fn import(&self, is_dry_run: bool) -> ApiResult<ImportReport> {
        let mut args = vec!["import", TRAINING_FILE];
        if self.has_writer {
            args.extend(["--induce", self.models.api.as_str()]);
        }
        if !self.rows_have_prompts {
            args.extend(["--system", SYSTEM_FILE]);
        }
        if is_dry_run {
            args.push("--dry-run");
        }
        self.run(&args).await
    }

    /// Starts the daemon without a writer, and a gateway. No model can then read a run that passes through it.
    pub async fn serve(&self, gives_precedents: bool) -> ApiResult<Gateway> {
        #[derive(Deserialize)]
        struct Ready {
            url: String,
        }

        self.stop().await?;
        let mut changes = Vec::from(WRITER_SETTINGS.map(Change::Unset));
        changes.push(Change::Set("precedents.enabled", gives_precedents.into()));
        TomlEdit::prepare_in(&self.home(), &changes)?.write()?;
        self.run::<IgnoredAny>(&["up", "--detach"]).await?;
        let log = self.file(GATEWAY_LOG);
        let mut command = self.command(&["gateway", "--listen", "127.0.0.1:0", "--wait-ms", LESSON_WAIT_MS])?;
        let (process, line) = async {
            let log = private::options().create(true).append(true).open(&log)?;
            let mut process = command.stdout(Stdio::piped()).stderr(log).spawn()?;
            let mut line = String::new();
            if let Some(stdout) = &mut process.stdout {
                BufReader::new(stdout).read_line(&mut line).await?;
            }
            std::io::Result::Ok((process, line))
        }
        .await
        .map_err(|error| ApiError::failed(format!("cannot start the gateway: {error}")))?;
        let Ready { url } = parse(line.as_bytes(), &format!("see {}", log.display()))?;
        Ok(Gateway { url, _process: process })
    }

    /// Returns once no daemon serves the home. That of a killed backtest may still be stopping.
    pub async fn stop(&self) -> ApiResult<()> {
        if detach::is_active(&self.home()).unwrap_or(true) {
            self.run::<IgnoredAny>(&["down"]).await?;
        }
        Ok(())
    }

    async fn run_with_writer(&self, subcommand: &[&str]) -> ApiResult<()> {
        let Models { api, url, writer, key_file, .. } = &self.models;
        let mut args: Vec<OsString> = subcommand.iter().map(OsString::from).collect();
        args.extend([format!("--upstream={url}"), format!("--model={writer}")].map(OsString::from));
        args.push(format!("--model-api={}", api.as_str()).into());
        if let Some(file) = key_file {
            args.extend(["--key-file".into(), file.into()]);
        }
        self.run::<IgnoredAny>(&args).await.map(drop)
    }

    /// Runs a subcommand to its end, and returns its result or its error.
    async fn run<T: DeserializeOwned>(&self, args: &[impl AsRef<OsStr>]) -> ApiResult<T> {
        let output = self.command(args)?.output().await.map_err(|error| cannot_run(&self.dir, &error))?;
        parse(&output.stdout, &format!("{}: {}", output.status, String::from_utf8_lossy(&output.stderr)))
    }

    fn command(&self, args: &[impl AsRef<OsStr>]) -> ApiResult<Command> {
        let mut command = detach::command(&self.home()).map_err(|error| cannot_run(&self.dir, &error))?;
        command.arg("--json").args(args).current_dir(&self.dir);
        for (name, _) in env::vars_os().filter(|(name, _)| is_users_setting(name)) {
            command.env_remove(name);
        }
        // A fleet's nearest lessons are not re-ranked, so the download of that model would be wasted.
        command.env("FOLKLORE_RECALL_RERANK", "false");
        self.lifeline.attach(&mut command);
        // Ctrl-C must not stop the gateway before the backtest, which would count that as failed calls.
        process::own_group(&mut command);
        let mut command = Command::from(command);
        command.kill_on_drop(true);
        Ok(command)
    }
}

/// Such a variable could make the site join a real bank, listen beyond loopback, or differ from a default one.
fn is_users_setting(name: &OsStr) -> bool {
    let name = name.to_string_lossy().to_ascii_uppercase();
    name.starts_with("FOLKLORE_") && name != "FOLKLORE_LLM_KEY" && !name.starts_with("FOLKLORE_TEST_")
}

fn cannot_run(dir: &Path, error: &std::io::Error) -> ApiError {
    ApiError::failed(format!("cannot run this program in {}: {error}", dir.display()))
}

/// Reads what a subcommand prints with `--json`. `detail` explains a missing result.
fn parse<T: DeserializeOwned>(stdout: &[u8], detail: &str) -> ApiResult<T> {
    if let Ok(ErrorBody { error }) = serde_json::from_slice(stdout) {
        return Err(error);
    }
    serde_json::from_slice(stdout).map_err(|_| ApiError::failed(format!("the private site has failed ({detail})")))
}

fn training_file(rows: &[CaseRow], with_prompts: bool) -> serde_json::Result<Vec<u8>> {
    let mut file = Vec::new();
    for row in rows {
        let line = TrainingLine {
            system_prompt: if with_prompts { row.system_prompt.as_deref() } else { None },
            input: &row.task,
            expected: row.expected.as_deref(),
            answer: row.answer.as_deref(),
            grade: (row.status != RunStatus::Unknown).then_some(row.status),
            reason: row.reason.as_deref(),
            date: row.at_ms.map(TimeMs),
        };
        serde_json::to_writer(&mut file, &line)?;
        file.push(b'\n');
    }
    Ok(file)
}
