//! Waits for a background daemon, for `up --detach`, `down`, `install`, `mcp` and restarts.

use std::{
    ffi::OsString,
    path::Path,
    process::{Child, ExitStatus},
    time::{Duration, Instant},
};

use folklore_api::{ApiError, ApiResult, ErrorCode, UpReady};
use folklore_client::{Client, DetachError, detach, typed};

use super::EXIT_USAGE;

/// How long a daemon may take to open or close its store.
const TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Starts a daemon unless one runs, and waits until it answers. The flag says whether this call started it.
pub(super) async fn ensure_running(dir: &Path, flags: &[OsString]) -> ApiResult<(UpReady, bool)> {
    await_ready(dir, None, || detach::spawn(dir, flags)).await
}

/// Waits until a daemon answers, and calls `spawn` for as long as this process has no `child`.
pub(super) async fn await_ready(
    dir: &Path,
    mut child: Option<Child>,
    spawn: impl Fn() -> Result<Option<Child>, DetachError>,
) -> ApiResult<(UpReady, bool)> {
    let began = Instant::now();
    loop {
        if child.is_none() {
            child = spawn()?;
        }
        if let Some(ready) = probe(dir).await? {
            let started = child.as_ref().is_some_and(|child| child.id() == ready.pid);
            if let Some(mut child) = child {
                // `folklore mcp` can outlive the daemon, which would otherwise remain as a zombie.
                std::thread::spawn(move || child.wait());
            }
            return Ok((ready, started));
        }
        if let Some(Ok(Some(status))) = child.as_mut().map(|child| child.try_wait()) {
            return Err(startup_error(dir, status));
        }
        pause(began, "start").await?;
    }
}

/// The daemon that answers for the home in `dir`, if one does.
pub(super) async fn probe(dir: &Path) -> ApiResult<Option<UpReady>> {
    match async { Client::find(dir)?.get("status").await }.await {
        // The status has every field of `UpReady`.
        Ok(status) => typed(&status).map(Some),
        Err(error) if error.code == ErrorCode::Unavailable => Ok(None),
        Err(error) => Err(error),
    }
}

/// Sleeps between two polls, or fails if the daemon has had enough time for `action`.
pub(super) async fn pause(began: Instant, action: &str) -> ApiResult<()> {
    if began.elapsed() > TIMEOUT {
        return Err(ApiError::failed(format!("the daemon did not {action} in {} s: see its log", TIMEOUT.as_secs())));
    }
    tokio::time::sleep(POLL_INTERVAL).await;
    Ok(())
}

/// The error that a daemon logged last, with its exit code.
fn startup_error(dir: &Path, status: ExitStatus) -> ApiError {
    let path = detach::log_path(dir);
    let log = std::fs::read(&path).unwrap_or_default();
    let log = String::from_utf8_lossy(&log);
    match (status.code(), log.lines().next_back().and_then(|line| line.strip_prefix("folklore: "))) {
        (Some(code), Some(message)) if code == i32::from(EXIT_USAGE) => ApiError::bad_request(message),
        (Some(_), Some(message)) => ApiError::failed(message),
        _ => ApiError::failed(format!("the daemon ended while starting ({status}): see {}", path.display())),
    }
}
