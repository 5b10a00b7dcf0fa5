//! Checks the hooks of each coding agent that uses this home. It never runs a command from a settings file.

use std::path::Path;

use clap::ValueEnum;
use folklore_api::{BankRequest, Check, ErrorCode};
use folklore_client::Client;
use folklore_hooks::{FailureLog, InstalledHook, installed_hooks, untrusted_events};
use folklore_os::process;
use folklore_workspace::{Agent, transcripts_dir};

use crate::cli::{installed::uses_home, words::count};

pub(crate) async fn check(dir: &Path) -> Vec<Check> {
    let mut checks = Vec::new();
    for &agent in Agent::value_variants() {
        let mut hooks = installed_hooks(agent);
        hooks.retain(|hook| uses_home(hook, dir));
        let mut problems = Vec::new();
        for hook in &hooks {
            let mut remedy = format!("in {}: run 'folklore install {}' again", hook.settings.display(), agent.name());
            if hook.is_portable() {
                remedy += " with --project, once 'folklore' is on PATH";
            }
            problems.extend(defect(hook, dir).await.map(|defect| format!("{defect} {remedy}")));
        }
        let mut distrust = distrust(agent, &hooks);
        // Codex asks for trust when it first starts, so until then nothing is skipped.
        if transcripts_dir(agent).is_some_and(|sessions| sessions.exists()) {
            problems.extend(distrust.take());
        }
        problems.extend(FailureLog::new(dir, agent).current().map(|failure| {
            let failures = count(failure.count.into(), "failure");
            format!("{failures} in a row, the last at {}: {}", failure.time, failure.message)
        }));
        let name = format!("hooks {}", agent.name());
        if !problems.is_empty() {
            checks.push(Check::new(name, false, problems.join("; ")));
        } else if let Some(hook) = hooks.first() {
            let state = distrust
                .or_else(|| missing_events(agent, &hooks))
                .or_else(|| outdated_plugin(agent, &hooks))
                .unwrap_or_else(|| activity(agent, hook, dir));
            checks.push(Check::new(name, true, format!("installed in {}, {state}", hook.settings.display())));
        }
    }
    checks
}

/// A hook that has never fired is no failure, because its client may not have run since the installation.
fn activity(agent: Agent, hook: &InstalledHook, dir: &Path) -> String {
    // Calls to a remote daemon leave no mark.
    if hook.option("--url").is_some() || FailureLog::new(dir, agent).has_fired() {
        return "no failure recorded".into();
    }
    "but never fired: if this stays after a new conversation, the client does not load that file".into()
}

/// An earlier release registered fewer events. Those hooks still work, so this is no failure.
fn missing_events(agent: Agent, hooks: &[InstalledHook]) -> Option<String> {
    let settings = hooks.first()?.settings.display();
    let mut missing = agent.events().to_vec();
    missing.retain(|event| !hooks.iter().any(|hook| hook.events.contains(*event)));
    let remedy = format!("run 'folklore install {}' again", agent.name());
    (!missing.is_empty()).then(|| format!("no hook for {} in {settings}: {remedy}", missing.join(", ")))
}

/// OpenCode 1 still loads the plugin of an earlier release, so this is no failure.
fn outdated_plugin(agent: Agent, hooks: &[InstalledHook]) -> Option<String> {
    let is_outdated = |hook: &InstalledHook| {
        std::fs::read_to_string(&hook.settings).is_ok_and(|source| !source.contains("export default"))
    };
    (agent == Agent::OpenCode && hooks.iter().any(is_outdated))
        .then(|| "but OpenCode 2 refuses this older plugin: run 'folklore install opencode' again".to_owned())
}

fn distrust(agent: Agent, hooks: &[InstalledHook]) -> Option<String> {
    let events: Vec<_> = hooks.iter().filter(|_| agent == Agent::Codex).flat_map(untrusted_events).collect();
    let remedy = "start Codex and trust them in /hooks";
    (!events.is_empty()).then(|| format!("Codex skips the untrusted hooks for {}: {remedy}", events.join(", ")))
}

async fn defect(hook: &InstalledHook, dir: &Path) -> Option<String> {
    let program = Path::new(hook.words.first()?);
    if program.is_absolute() && !process::is_executable(program) {
        return Some(format!("the program {} cannot be run, but is named", program.display()));
    }
    if hook.is_portable() && process::find_program("folklore").is_none() {
        return Some("the program folklore is not on PATH, but is named".into());
    }
    let bank = hook.option("--bank").filter(|_| hook.option("--url").is_none())?;
    let error = Client::find(dir).ok()?.post("bank/resolve", &BankRequest { bank: Some(bank.into()) }).await.err()?;
    (error.code == ErrorCode::NotFound).then(|| "this node does not have the bank that is named".into())
}
