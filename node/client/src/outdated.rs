//! Recognises a running daemon that should be replaced, and has `folklore restart-outdated` replace it.
//!
//! The restart runs as a process of its own. It therefore finishes even if its caller ends, and the program that is on
//! disk now decides whether the daemon is older, not a caller that has outlived an upgrade or a downgrade.

use std::{
    io,
    path::Path,
    process::{Command, Stdio},
};

use folklore_api::Build;
use folklore_config::{Home, environment::service_variables};

use super::detach;

/// A running daemon that is older than this program, or lacks variables that this process could give it.
pub struct Outdated {
    pub pid: u32,
    pub(crate) is_older: bool,
    /// Whether Folklore started it, as opposed to a person or a service manager.
    pub is_detached: bool,
    /// Whether its successor should get this process's [`service_variables`].
    pub lacks_variables: bool,
}

impl Outdated {
    /// Reads only files, so it is cheap enough for every hook.
    pub fn find(dir: &Path) -> Option<Self> {
        let file = Home::at(dir).daemon_file().ok()??;
        let is_older = file.build.is_older_than(&Build::current());
        // The successor is this program, which must not replace a newer one.
        let lacks_variables = file.missing_variables.iter().any(|name| service_variables().any(|(set, _)| set == name))
            && !Build::current().is_older_than(&file.build);
        ((is_older || lacks_variables) && detach::is_active(dir).ok()?).then(|| Self {
            pid: file.notice.pid,
            is_older,
            is_detached: detach::is_detached(dir).unwrap_or(false),
            lacks_variables,
        })
    }

    /// What is wrong, and what a person can do.
    pub fn advice(&self) -> String {
        let problem = match self.is_older {
            true => format!("is older than this program, {}", Build::current()),
            false => "was started by an MCP client, without your model keys or proxy settings".to_owned(),
        };
        let remedy = match self.is_detached {
            true => "run 'folklore down', then 'folklore up --detach' with the options that it had",
            false => {
                "restart it with the new program, for example with 'folklore service install' or \
                      'systemctl restart folklore'"
            }
        };
        format!("the daemon (pid {}) {problem}: {remedy}", self.pid)
    }
}

/// Restarts the daemon if it is outdated, and waits for any restart in progress. Returns a warning if it stays outdated.
pub fn restart(dir: &Path) -> Option<String> {
    let is_due = Outdated::find(dir).is_some_and(|daemon| daemon.is_detached);
    let output = (is_due || detach::is_restarting(dir)).then(|| restart_command(dir)?.stderr(Stdio::piped()).output());
    let failure = match output {
        Some(Ok(output)) if output.status.code() == Some(1) => {
            String::from_utf8_lossy(&output.stderr).trim().strip_prefix("folklore: ").map(str::to_owned)
        }
        _ => None,
    };
    failure.or_else(|| Outdated::find(dir).map(|daemon| daemon.advice()))
}

/// Begins a restart without waiting for it.
pub(crate) fn restart_in_background(dir: &Path) -> io::Result<()> {
    if !detach::is_restarting(dir) {
        folklore_os::process::spawn_background(restart_command(dir)?.stderr(Stdio::null()))?;
    }
    Ok(())
}

fn restart_command(dir: &Path) -> io::Result<Command> {
    let mut command = detach::command(dir)?;
    command.arg("restart-outdated").stdout(Stdio::null());
    Ok(command)
}
