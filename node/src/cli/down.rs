//! `folklore down`: stop the daemon and wait until its home is closed.

use std::{path::Path, time::Instant};

use folklore_api::{ApiError, ApiResult};
use folklore_client::detach;
use folklore_config::LOCK;
use folklore_os::process;
use serde::Serialize;

use super::{
    Context,
    background::{pause, probe},
    installed,
};

#[derive(Serialize)]
struct Report {
    stopped: bool,
    pid: Option<u32>,
}

pub(super) async fn run(context: &mut Context) -> ApiResult<u8> {
    let pid = stop(&context.data()?).await?;
    installed::note_stop(&context.data()?);
    context.show_own(&Report { stopped: pid.is_some(), pid }, |report| match report.pid {
        Some(pid) => format!("stopped the daemon (pid {pid})"),
        None => "no daemon is running".to_owned(),
    })
}

pub(super) async fn stop(dir: &Path) -> ApiResult<Option<u32>> {
    let began = Instant::now();
    // A restart would otherwise start a daemon after this command has returned.
    while detach::is_restarting(dir) {
        pause(began, "restart").await?;
    }
    stop_running(dir).await
}

/// The pid comes from the daemon's own answer: the one in a stale `daemon.json` may belong to another process by now.
pub(super) async fn stop_running(dir: &Path) -> ApiResult<Option<u32>> {
    let (began, mut signalled) = (Instant::now(), None);
    while detach::is_active(dir).map_err(|error| ApiError::failed(format!("{}: {error}", dir.display())))? {
        match (signalled, probe(dir).await) {
            (None, Ok(Some(daemon))) => {
                terminate(dir, daemon.pid)?;
                signalled = Some(daemon.pid);
            }
            (None, Err(error)) => return Err(error),
            // A hook or a service manager has already started a successor.
            (Some(pid), Ok(Some(daemon))) if daemon.pid != pid => break,
            _ => pause(began, "stop").await?,
        }
    }
    Ok(signalled)
}

pub(super) fn terminate(dir: &Path, pid: u32) -> ApiResult<()> {
    let failed = |reason: String| ApiError::failed(format!("cannot stop the daemon (pid {pid}): {reason}"));
    // A daemon in a container reports a pid of its own namespace.
    if !process::may_have_open(pid, &dir.join(LOCK)) {
        return Err(failed("it belongs to another container or user; stop it there".to_owned()));
    }
    process::request_stop(pid).map_err(|error| failed(error.to_string()))
}
