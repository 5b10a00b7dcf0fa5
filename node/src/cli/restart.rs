//! Replaces a background daemon by one with the same flags and environment: after its settings have changed, or in
//! `folklore restart-outdated` (hidden) because it is [`Outdated`].

use std::{
    collections::BTreeMap,
    ffi::OsStr,
    path::{Path, PathBuf},
    time::Instant,
};

use folklore_api::{ApiError, ApiResult};
use folklore_client::{Invocation, Outdated, RestartLock, detach};
use folklore_config::{Home, environment};
use folklore_os::{private, process};
use serde_json::Value;
use sysinfo::{Pid, ProcessRefreshKind, ProcessesToUpdate, System, UpdateKind};

use super::{
    background::{await_ready, pause, probe},
    down::terminate,
};

/// The settings that name files which `config show` does not open.
const FILE_SETTINGS: [&str; 4] = ["network.psk", "induction.key_file", "serve.tls_cert", "serve.tls_key"];

pub(super) async fn run(dir: &Path) -> ApiResult<u8> {
    let failed = |error: std::io::Error| ApiError::failed(format!("cannot restart the daemon: {error}"));
    let dir = &std::path::absolute(dir).map_err(failed)?;
    // Fails only for the leader of a process group, such as a shell's job, which may as well stay in its session.
    let _ = process::leave_session();
    // Under `sudo`, the successor and its files would belong to the wrong user.
    if !dir.metadata().is_ok_and(|home| private::is_own(&home)) {
        return Outdated::find(dir).map_or(Ok(0), |daemon| Err(ApiError::failed(daemon.advice())));
    }
    if Outdated::find(dir).is_none() && !detach::is_restarting(dir) {
        return Ok(0);
    }
    let lock = RestartLock::acquire(dir).map_err(failed)?;
    let Some(daemon) = Outdated::find(dir) else { return Ok(0) };
    if !daemon.is_detached {
        return Err(ApiError::failed(daemon.advice()));
    }
    let refused = |error| ApiError::failed(format!("{} (it was not restarted: {error})", daemon.advice()));
    let invocation = prepare(dir, &daemon).await.map_err(refused)?;
    terminate(dir, daemon.pid).map_err(refused)?;
    let lost = |error| ApiError::failed(format!("the outdated daemon was stopped, but no new one runs: {error}"));
    start_successor(dir, daemon.pid, &invocation, &lock).await.map_err(lost)?;
    Ok(0)
}

/// Restarts the background daemon `pid`, which also gets this shell's API keys. If it then fails to start, `undo`
/// restores its earlier settings, and it is started with those.
pub(super) async fn reload(dir: &Path, pid: u32, undo: impl FnOnce() -> ApiResult<()>) -> ApiResult<()> {
    let failed =
        |reason: &str| ApiError::failed(format!("cannot restart the daemon: {reason}; run 'folklore down' first"));
    let lock = RestartLock::acquire(dir).map_err(|error| failed(&error.to_string()))?;
    let Some(mut invocation) = invocation_of(pid) else {
        return undo().and(Err(failed("its options cannot be read from this user or container")));
    };
    invocation.variables.extend(environment::service_variables().map(|(name, value)| (name.into(), value)));
    terminate(dir, pid)?;
    let Err(error) = start_successor(dir, pid, &invocation, &lock).await else { return Ok(()) };
    undo()?;
    start_successor(dir, pid, &invocation, &lock).await.and(Err(error))
}

/// Everything that can be checked while the old daemon still serves.
async fn prepare(dir: &Path, daemon: &Outdated) -> ApiResult<Invocation> {
    // The pid in a stale notice may belong to another process by now.
    if probe(dir).await?.is_none_or(|ready| ready.pid != daemon.pid) {
        return Err(ApiError::failed("it does not answer"));
    }
    let mut invocation = invocation_of(daemon.pid)
        .ok_or_else(|| ApiError::failed("its options cannot be read from this user or container"))?;
    for (name, value) in environment::service_variables().filter(|_| daemon.lacks_variables) {
        let own = invocation.variables.entry(name.into()).or_default();
        if own.is_empty() {
            *own = value;
        }
    }
    check_settings(dir, &invocation)?;
    Ok(invocation)
}

/// How `detach` started the process `pid`. Daemons of all releases leave this in the process table.
fn invocation_of(pid: u32) -> Option<Invocation> {
    let mut invocation = process_of(pid)?;
    let flags_at = invocation.flags.windows(2).position(|words| words == ["up", "--background"])? + 2;
    invocation.flags.drain(..flags_at);
    Some(invocation)
}

/// How the process `pid` was started, with its whole command line as the flags.
pub(super) fn process_of(pid: u32) -> Option<Invocation> {
    let (mut system, pid) = (System::new().ok()?, Pid::from_u32(pid));
    let fields = ProcessRefreshKind::nothing().with_cmd(UpdateKind::Always).with_environ(UpdateKind::Always);
    system.refresh_processes_specifics(ProcessesToUpdate::Some(&[pid]), false, fields);
    let process = system.process(pid)?;
    let variables: BTreeMap<_, _> =
        process.environ().iter().filter_map(|entry| process::split_variable(entry)).collect();
    // The daemon has left the directory against which its relative paths were resolved.
    let directory = variables.get(OsStr::new("PWD")).map(PathBuf::from).filter(|dir| dir.is_dir());
    Some(Invocation { flags: process.cmd().to_vec(), variables, directory })
}

/// Fails if this program would not start with the daemon's settings.
fn check_settings(dir: &Path, invocation: &Invocation) -> ApiResult<()> {
    let output = invocation.command(dir, &["--json", "config", "show"]).and_then(|mut command| command.output());
    let output = output.map_err(|error| ApiError::failed(error.to_string()))?;
    let shown: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
    let Some(settings) = shown["settings"].as_array() else {
        return Err(ApiError::failed(shown["error"]["message"].as_str().unwrap_or("its settings cannot be checked")));
    };
    let files = settings.iter().filter(|setting| FILE_SETTINGS.iter().any(|key| setting["key"] == *key));
    let mut paths = files.filter_map(|setting| setting["value"].as_str()).map(|path| dir.join(path));
    paths.find(|path| !path.exists()).map_or(Ok(()), |path| {
        Err(ApiError::failed(format!("its settings name {}, which does not exist", path.display())))
    })
}

async fn start_successor(dir: &Path, old_pid: u32, invocation: &Invocation, lock: &RestartLock) -> ApiResult<()> {
    let began = Instant::now();
    loop {
        if let Some(child) = invocation.spawn(dir, Some(lock))? {
            return await_ready(dir, Some(child), || Ok(None)).await.map(drop);
        }
        // A service manager, or a program that knows no restart lock, was faster.
        if Home::at(dir).daemon().is_ok_and(|notice| notice.is_some_and(|notice| notice.pid != old_pid)) {
            return Ok(());
        }
        pause(began, "stop").await?;
    }
}
