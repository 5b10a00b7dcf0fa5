//! What the installed hooks imply for other commands: that the daemon starts on first use, and which bank agents use.

use std::path::{Path, PathBuf};

use clap::ValueEnum;
use folklore_api::{ApiResult, LOCAL_BANK};
use folklore_banks::local_bank;
use folklore_client::{Client, detach};
use folklore_config::{Home, private_files as files};
use folklore_hooks::{InstallScope, InstalledHook, hooks_file, installed_hooks};
use folklore_os::dirs;
use folklore_workspace::Agent;

use super::{Context, background};

/// The subcommands that start a missing daemon. Those that agents and scripts drive report its absence instead.
const STARTING_COMMANDS: &str = "status doctor stats ui teach list show recall edit remove why cure review approve rate \
    endorse dispute withdraw forget share import export bank tidy";

pub(super) fn starts_daemon(subcommand: &str) -> bool {
    STARTING_COMMANDS.split(' ').any(|name| name == subcommand)
}

/// Starts the daemon of a home that has hooks, as the next hook call would, unless `folklore down` stopped it.
pub(super) async fn start_daemon(dir: &Path) -> ApiResult<()> {
    let is_running = detach::is_active(dir).unwrap_or(true) && Client::find(dir).is_ok();
    if is_running || stop_marker(dir).exists() || hooks_of(dir).is_empty() {
        return Ok(());
    }
    background::ensure_running(dir, &[]).await.map(drop)
}

/// Records that the user stopped the daemon. A reboot also shuts it down cleanly, so nothing else tells them apart.
pub(super) fn note_stop(dir: &Path) {
    if Home::open(dir).is_ok() {
        // On a full disk, the next command starts the daemon again.
        files::replace(&stop_marker(dir), &[]).ok();
    }
}

/// Lets commands start the daemon again.
pub(super) fn clear_stop(dir: &Path) {
    files::remove(&stop_marker(dir)).ok();
}

fn stop_marker(dir: &Path) -> PathBuf {
    dir.join(files::HOOKS_DIR).join("stopped")
}

/// The bank that the hooks of the current directory write to, or the local one if clients differ. `None` without hooks.
pub(super) fn hooks_bank(dir: &Path) -> Option<String> {
    let mut hooks = hooks_of(dir);
    if hooks.iter().any(|(agent, hook)| !is_users(*agent, hook)) {
        hooks.retain(|(agent, hook)| !is_users(*agent, hook));
    }
    let mut banks = hooks.iter().map(|(_, hook)| hook.option("--bank").unwrap_or(LOCAL_BANK));
    let first = banks.next()?;
    Some(local_bank::disambiguate(if banks.all(|bank| bank == first) { first } else { LOCAL_BANK }).to_owned())
}

/// Says which coding agents get lessons in the current directory, or else how to connect one.
pub(super) fn connected_agents(context: &Context) -> String {
    let hooks = context.data().map(|dir| hooks_of(&dir)).unwrap_or_default();
    let mut names: Vec<&str> = hooks.iter().map(|(agent, _)| agent.name()).collect();
    names.dedup();
    if !names.is_empty() {
        return format!("Connected agents: {}.", names.join(", "));
    }
    let home = context.data.as_ref().map(|dir| dir.to_string_lossy());
    let option =
        home.map(|home| format!(" --data {}", shlex::try_quote(&home).unwrap_or_default())).unwrap_or_default();
    let known: Vec<&str> = Agent::value_variants().iter().map(|agent| agent.name()).collect();
    format!("No coding agent is connected yet. Run 'folklore{option} install AGENT', for one of: {}.", known.join(", "))
}

/// Whether a hook is in the user's settings, and not in a project's.
pub(super) fn is_users(agent: Agent, hook: &InstalledHook) -> bool {
    hooks_file(agent, InstallScope::User).is_ok_and(|file| file == hook.settings)
}

pub(super) fn uses_home(hook: &InstalledHook, dir: &Path) -> bool {
    let resolve = |path: &Path| dirs::canonicalize(path).or_else(|_| std::path::absolute(path)).ok();
    let used = hook.option("--data").map(Into::into).or_else(|| Home::default_dir().ok());
    used.is_some_and(|used| resolve(&used) == resolve(dir))
}

/// The hooks of all clients that use the daemon of the home in `dir`.
fn hooks_of(dir: &Path) -> Vec<(Agent, InstalledHook)> {
    let of_agent = |agent: &Agent| {
        let agent = *agent;
        installed_hooks(agent).into_iter().map(move |hook| (agent, hook))
    };
    let hooks = Agent::value_variants().iter().flat_map(of_agent);
    hooks.filter(|(_, hook)| uses_home(hook, dir) && hook.option("--url").is_none()).collect()
}
