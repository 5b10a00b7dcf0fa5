//! The user's own coding agent as a chat model: one headless run without tools for each prompt.
//!
//! The client brings its own login, so Folklore needs no key. `launch` has each client's command line, `process` runs
//! it, and `output` reads what it printed. Prompts are redacted here, immediately before they are sent.

mod launch;
mod output;
mod process;

use std::{fs, io, path::PathBuf, time::Duration};

use super::{
    ChatProvider,
    chat::{Prompt, Reply, outgoing},
};

/// Set for a client that Folklore runs, and inherited by its hooks and MCP servers.
const GUARD: &str = "FOLKLORE_BACKGROUND_AUTHOR";
/// Clients attach the file that `@PATH` names even without tools, so prompts use this look-alike.
const FULLWIDTH_AT: &str = "\u{ff20}";

/// Whether this process descends from a client that Folklore runs. It must then neither record nor inject anything.
pub fn is_inside_client() -> bool {
    std::env::var_os(GUARD).is_some_and(|value| !value.is_empty())
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Client {
    ClaudeCode,
    Codex,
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

    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|client| client.name() == name)
    }

    /// Options and stored jobs name a client as its maker's provider, at this pseudo-URL.
    pub fn url(self) -> String {
        format!("client:{}", self.name())
    }

    pub fn at(url: &str) -> Option<Self> {
        Self::named(url.strip_prefix("client:")?)
    }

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

    /// The variable whose key the client prefers to its login when it runs headless. Gemini CLI prefers the login.
    fn key_variable(self) -> Option<&'static str> {
        match self {
            Self::ClaudeCode => Some("ANTHROPIC_API_KEY"),
            Self::Codex => Some("CODEX_API_KEY"),
            Self::GeminiCli => None,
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

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum ClientError {
    #[error(
        "'{}' is not on the daemon's PATH: install it, or restart the daemon from a shell that finds it{}",
        .0.program(), .0.api_hint()
    )]
    Missing(Client),
    #[error("cannot run '{program}': {1}", program = .0.program())]
    Start(Client, #[source] io::Error),
    #[error(
        "'{program}' failed ({message}); run it in a terminal to check that it is logged in and up to date",
        program = .client.program()
    )]
    Failed { client: Client, message: String },
    #[error("'{program}' printed {1}", program = .0.program())]
    BadOutput(Client, &'static str),
    #[error("'{}' did not answer in time", .0.program())]
    TimedOut(Client),
}

/// A client's answer, and the tokens that it reports.
#[non_exhaustive]
pub struct Completion {
    pub text: String,
    pub tokens: Option<u64>,
}

#[derive(Debug)]
pub struct ClientModel {
    client: Client,
    /// Empty for the model that the user chose in the client.
    model: String,
    /// Holds a temporary folder for each run. Clients read settings from parent folders, so it must not be in `/tmp`.
    scratch: PathBuf,
    inherits_key: bool,
}

impl ClientModel {
    pub fn new(client: Client, model: String, scratch: PathBuf) -> Self {
        Self { client, model, scratch, inherits_key: false }
    }

    /// Whether the client gets this process's API key, which it would then bill instead of using its login.
    #[must_use]
    pub fn with_inherited_key(self, inherits_key: bool) -> Self {
        Self { inherits_key, ..self }
    }

    /// The variable that is set here and kept from the client.
    fn withheld_key(&self) -> Option<&'static str> {
        let variable = self.client.key_variable().filter(|_| !self.inherits_key)?;
        std::env::var_os(variable).map(|_| variable)
    }

    /// Runs the client once. Dropping the future ends it and its children.
    pub async fn ask(&self, prompt: &Prompt, then: &[Reply<'_>], timeout: Duration) -> Result<Completion, ClientError> {
        let client = self.client;
        let failed = |error| ClientError::Start(client, error);
        let program = client.locate()?;
        let folder = self.temporary_folder().map_err(failed)?;
        let input = stdin(prompt, then);
        let run = async {
            let mut command = launch::command(client, &program, &self.model, folder.path()).await?;
            if let Some(variable) = self.withheld_key() {
                command.env_remove(variable);
            }
            process::run(command, input.as_bytes()).await
        };
        let finished = tokio::time::timeout(timeout, run).await.map_err(|_| ClientError::TimedOut(client))?;
        let finished = finished.map_err(|error| match error.kind() {
            io::ErrorKind::FileTooLarge => ClientError::BadOutput(client, "more than 8 MiB"),
            _ => failed(error),
        })?;
        let Completion { text, tokens } =
            output::read(client, &finished).map_err(|error| match (error, self.withheld_key()) {
                (ClientError::Failed { client, message }, Some(variable)) => {
                    let hint = format!("it is not given {variable} unless induction.client_key is true");
                    ClientError::Failed { client, message: format!("{message}; {hint}") }
                }
                (error, _) => error,
            })?;
        Ok(Completion { text: text.replace(FULLWIDTH_AT, "@").replace("\\uff20", "@"), tokens })
    }

    fn temporary_folder(&self) -> io::Result<tempfile::TempDir> {
        let parent = std::path::absolute(&self.scratch)?;
        fs::create_dir_all(&parent)?;
        folklore_os::private::temporary_dir("author-", &parent)
    }
}

/// The whole exchange as one message. It starts with Folklore's instructions, so it is never a slash command.
fn stdin(prompt: &Prompt, then: &[Reply<'_>]) -> String {
    let rounds = then.iter().flat_map(|reply| ["You answered:", reply.answered, reply.objection]);
    let parts: Vec<String> = [&*prompt.system, &*prompt.user].into_iter().chain(rounds).map(outgoing).collect();
    parts.join("\n\n").replace('@', FULLWIDTH_AT)
}
