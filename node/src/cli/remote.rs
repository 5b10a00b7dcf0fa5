//! The global options that select a remote daemon.

use std::{ffi::OsString, path::Path};

use clap::{ArgMatches, Args, ValueHint, parser::ValueSource};
use folklore_api::{ApiError, ApiResult};
use folklore_client::Remote;
use folklore_config::SandboxTeams;
use folklore_hooks::CheckoutSetup;
use folklore_workspace::{Agent, Project};

use super::{Command, Context};

#[derive(Debug, Default, Args)]
pub(super) struct RemoteArgs {
    /// Use the daemon at this URL, with the token in $FOLKLORE_TOKEN; --data overrides $FOLKLORE_URL
    #[arg(long, global = true, env = "FOLKLORE_URL", hide_env_values = true, value_hint = ValueHint::Url)]
    url: Option<String>,
    /// Verify the daemon at --url with these PEM certificates instead of the system's
    #[arg(long, global = true, env = "FOLKLORE_CA_FILE", value_name = "FILE", value_hint = ValueHint::FilePath)]
    ca_file: Option<OsString>,
}

impl RemoteArgs {
    /// Keeps the URL only if it applies to this command line.
    ///
    /// `--data` overrides `FOLKLORE_URL`, so the environment cannot redirect hooks that were installed for a home.
    pub(super) fn select(mut self, command: &Command, matches: &ArgMatches) -> ApiResult<Self> {
        let is_flag = |id| matches.value_source(id) == Some(ValueSource::CommandLine);
        let creates_node = matches!(
            command,
            Command::Init(_) | Command::Up(_) | Command::Config(_) | Command::Service(_) | Command::Backtest(_)
        );
        self.url = self.url.filter(|url| is_flag("url") || !(url.is_empty() || is_flag("data") || creates_node));
        if self.url.is_some()
            && (creates_node
                || matches!(
                    command,
                    Command::Down | Command::Fleet(_) | Command::Backup(_) | Command::Restore(_) | Command::Key(_)
                ))
        {
            return Err(ApiError::bad_request(format!(
                "'{}' works only on a local data directory: run it on the daemon's machine, without --url or \
                 FOLKLORE_URL",
                matches.subcommand_name().unwrap_or_default()
            )));
        }
        Ok(self)
    }

    pub(super) fn parse(&self) -> ApiResult<Option<Remote>> {
        let ca_file = self.ca_file.as_ref().filter(|path| !path.is_empty()).map(Path::new);
        Ok(self.url.as_ref().map(|url| Remote::new(url, ca_file)).transpose()?)
    }
}

impl Context {
    /// Selects the daemon that `install --project` saved for the checkout at `dir`, and with it `bank`. Returns false
    /// if the checkout is not set up.
    pub(super) fn enter_checkout(&mut self, agent: Agent, dir: Option<&Path>, bank: &mut Option<String>) -> bool {
        let dir = dir.unwrap_or(Path::new("."));
        let Some(setup) = CheckoutSetup::find(agent, dir).or_else(|| self.sandbox_setup(dir)) else { return false };
        let ca_file = setup.ca_file.map(Into::into).or(self.remote.ca_file.take());
        (self.data, self.remote, *bank) = (Some(setup.data), RemoteArgs { url: setup.url, ca_file }, setup.bank);
        true
    }

    /// A sandbox may get a fresh clone beside a cached home, which has joined the project's team with `--ci`.
    fn sandbox_setup(&self, dir: &Path) -> Option<CheckoutSetup> {
        let data = self.data().ok()?;
        let teams = SandboxTeams::load(&data);
        if teams.is_empty() || teams.bank_of(&Project::of(dir)).is_none() {
            return None;
        }
        Some(CheckoutSetup::of_sandbox(data))
    }
}
