//! The user's own coding agent as a chat model: one headless run without tools for each prompt.
//!
//! The client brings its own login, so Folklore needs no key. `launch` has each client's command line and
//! `environment` its variables, `process` runs it, and `output` reads what it printed. Prompts are redacted here,
//! immediately before they are sent.

mod environment;
mod launch;
mod output;
mod process;

use std::{fs, io, path::PathBuf, time::Duration};

use folklore_formats::usage::UsageByModel;

use self::environment::{Exceptions, Variables};
use super::chat::{Prompt, Reply, outgoing};
use crate::chat::ChatProvider;

/// Set for a client that Folklore runs, and inherited by its hooks and MCP servers.
const GUARD: &str = "FOLKLORE_BACKGROUND_AUTHOR";
/// Clients attach the file that `@PATH` names even without tools, so prompts use this look-alike.
const FULLWIDTH_AT: &str = "\u{ff20}";

/// Whether this process descends from a client that Folklore runs. It must then neither record nor inject anything.
pub fn is_inside_client() -> bool {
    std::env::var_os(GUARD).is_some_and(|value| !value.is_empty())
}

/// A coding agent's program that can answer a prompt.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Client {
    /// Claude Code.
    ClaudeCode,
    /// OpenAI's Codex CLI.
    Codex,
    /// Gemini CLI.
    GeminiCli,
}

impl Client {
    const ALL: [Self; 3] = [Self::ClaudeCode, Self::Codex, Self::GeminiCli];

    /// Its name in flags and settings.
    pub fn name(self) -> &'static str {
        match self {
            Self::ClaudeCode => "claude-code",
            Self::Codex => "codex",
            Self::GeminiCli => "gemini-cli",
        }
    }

    /// The inverse of [`Self::name`].
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|client| client.name() == name)
    }

    /// Options and stored jobs name a client as its maker's provider, at this pseudo-URL.
    pub fn url(self) -> String {
        format!("client:{}", self.name())
    }

    /// The inverse of [`Self::url`].
    pub fn at(url: &str) -> Option<Self> {
        Self::named(url.strip_prefix("client:")?)
    }

    /// The provider of its maker's models.
    pub fn provider(self) -> ChatProvider {
        match self {
            Self::ClaudeCode => ChatProvider::Anthropic,
            Self::Codex => ChatProvider::OpenAi,
            Self::GeminiCli => ChatProvider::Gemini,
        }
    }

    fn program(self) -> &'static str {
        match self {
            Self::ClaudeCode => "claude",
            Self::Codex => "codex",
            Self::GeminiCli => "gemini",
        }
    }

    /// Finds the program on this process's `PATH`.
    pub fn locate(self) -> Result<PathBuf, ClientError> {
        folklore_os::process::find_program(self.program()).ok_or(ClientError::Missing(self))
    }

    fn api_hint(self) -> &'static str {
        if self == Self::GeminiCli {
            ". For the Gemini API instead, give --model NAME (up: --induce-model)"
        } else {
            ""
        }
    }
}

/// Why a client gave no answer.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ClientError {
    /// It is not on the daemon's `PATH`.
    #[error(
        "'{}' is not on the daemon's PATH: install it, or restart the daemon from a shell that finds it{}",
        .0.program(), .0.api_hint()
    )]
    Missing(Client),
    /// Its process could not be started.
    #[error("cannot run '{program}': {1}", program = .0.program())]
    Start(Client, #[source] io::Error),
    /// It ran and reported a failure.
    #[error(
        "'{program}' failed ({message}); run it in a terminal to check that it is logged in and up to date",
        program = .client.program()
    )]
    Failed {
        /// The client that ran.
        client: Client,
        /// What it said about the failure.
        message: String,
    },
    /// Its output is unusable.
    #[error("'{program}' printed {1}", program = .0.program())]
    BadOutput(Client, &'static str),
    /// It did not answer in time.
    #[error("'{}' did not answer in time", .0.program())]
    TimedOut(Client),
}

/// A client's answer, and the tokens that it reports.
#[non_exhaustive]
pub struct Completion {
    /// The answer.
    pub text: String,
    /// The tokens used, if the client reports them.
    pub usage: Option<UsageByModel>,
}

/// A model that is reached by running a [`Client`].
#[derive(Debug)]
pub struct ClientModel {
    client: Client,
    /// Empty for the model that the user chose in the client.
    model: String,
    /// Holds a temporary folder for each run. Clients read settings from parent folders, so it must not be in `/tmp`.
    scratch: PathBuf,
    exceptions: Exceptions,
}

impl ClientModel {
    /// An empty `model` leaves the choice to the client. Each run gets a temporary folder in `scratch`.
    pub fn new(client: Client, model: String, scratch: PathBuf) -> Self {
        Self { client, model, scratch, exceptions: Exceptions { keys: false, folder: true, configured: Vec::new() } }
    }

    /// Whether the client gets this process's API key, which it would then bill instead of using its login.
    #[must_use]
    pub fn with_inherited_key(mut self, inherits_key: bool) -> Self {
        self.exceptions.keys = inherits_key;
        self
    }

    /// Whether the client gets this process's [`Client::folder_variable`]. By default it does.
    #[must_use]
    pub fn with_inherited_folder(mut self, inherits_folder: bool) -> Self {
        self.exceptions.folder = inherits_folder;
        self
    }

    /// Gives the client variables that choose a server or an account, which it does not inherit otherwise. `NAME`
    /// passes this process's variable on, and `NAME=VALUE` sets one.
    #[must_use]
    pub fn with_variables(mut self, variables: Vec<String>) -> Self {
        self.exceptions.configured = variables;
        self
    }

    /// Names the servers and keys in this process's environment that the client does not get, with the remedy.
    pub fn withheld_notice(&self) -> Option<String> {
        let own = own_variables();
        let names = environment::withheld_choices(self.client, &own, &self.exceptions.apply(self.client, &own));
        if names.is_empty() {
            return None;
        }
        Some(format!("it is not given {}, unless induction.client_env or .client_key says so", names.join(", ")))
    }

    /// Runs the client once. Dropping the future ends it and its children.
    pub async fn ask(&self, prompt: &Prompt, then: &[Reply<'_>], timeout: Duration) -> Result<Completion, ClientError> {
        let client = self.client;
        let failed = |error| ClientError::Start(client, error);
        let program = client.locate()?;
        let folder = self.temporary_folder().map_err(failed)?;
        let input = stdin(prompt, then);
        let variables = self.exceptions.apply(client, &own_variables());
        let run = async {
            let command = launch::command(client, &program, &self.model, folder.path(), &variables).await?;
            process::run(command, input.as_bytes()).await
        };
        let finished = tokio::time::timeout(timeout, run).await.map_err(|_| ClientError::TimedOut(client))?;
        let finished = finished.map_err(|error| match error.kind() {
            io::ErrorKind::FileTooLarge => ClientError::BadOutput(client, "more than 8 MiB"),
            _ => failed(error),
        })?;
        let Completion { text, usage } =
            output::read(client, &finished).map_err(|error| match (error, self.withheld_notice()) {
                (ClientError::Failed { client, message }, Some(notice)) => {
                    ClientError::Failed { client, message: format!("{message}; {notice}") }
                }
                (error, _) => error,
            })?;
        Ok(Completion { text: text.replace(FULLWIDTH_AT, "@").replace("\\uff20", "@"), usage })
    }

    fn temporary_folder(&self) -> io::Result<tempfile::TempDir> {
        let parent = std::path::absolute(&self.scratch)?;
        fs::create_dir_all(&parent)?;
        folklore_os::private::temporary_dir("author-", &parent)
    }
}

fn own_variables() -> Variables {
    std::env::vars_os().collect()
}

/// The whole exchange as one message. It starts with Folklore's instructions, so it is never a slash command.
fn stdin(prompt: &Prompt, then: &[Reply<'_>]) -> String {
    let rounds = then.iter().flat_map(|reply| ["You answered:", reply.answered, reply.objection]);
    let parts: Vec<String> = [&*prompt.system, &*prompt.user].into_iter().chain(rounds).map(outgoing).collect();
    parts.join("\n\n").replace('@', FULLWIDTH_AT)
}
