//! `folklore down`: stop the daemon and wait until its home is closed.

use std::{fs, os::unix::fs::MetadataExt, path::Path, time::Instant};

use rustix::{
    io::Errno,
    process::{Pid, Signal, kill_process},
};
use serde::Serialize;

use super::{
    Context,
    background::{pause, probe},
};
use crate::{
    api::{Answer, ApiError},
    client::detach,
    config::home::LOCK,
};

#[derive(Serialize)]
struct Report {
    stopped: bool,
    pid: Option<u32>,
}

pub(super) async fn run(context: &mut Context) -> Answer<u8> {
    let pid = stop(&context.data()?).await?;
    context.show_own(&Report { stopped: pid.is_some(), pid }, |report| match report.pid {
        Some(pid) => format!("stopped the daemon (pid {pid})"),
        None => "no daemon is running".to_owned(),
    })?;
    Ok(0)
}

/// The pid comes from the daemon's own answer: the one in a stale `daemon.json` may belong to another process by now.
async fn stop(dir: &Path) -> Answer<Option<u32>> {
    let began = Instant::now();
    // A restart would otherwise start a daemon after this command has returned.
    while detach::is_restarting(dir) {
        pause(began, "restart").await?;
    }
    let mut signalled = None;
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

pub(super) fn terminate(dir: &Path, pid: u32) -> Answer<()> {
    let failed = |reason: String| ApiError::failed(format!("cannot stop the daemon (pid {pid}): {reason}"));
    let process = i32::try_from(pid).ok().and_then(Pid::from_raw).filter(|_| may_hold_lock(dir, pid));
    let process = process.ok_or_else(|| failed("it belongs to another container or user; stop it there".to_owned()))?;
    match kill_process(process, Signal::TERM) {
        Ok(()) | Err(Errno::SRCH) => Ok(()),
        Err(error) => Err(failed(error.to_string())),
    }
}

/// A daemon in a container reports a pid of its own namespace. Where `/proc` exists, it shows whether the process with
/// that pid here has the home's lock file open.
fn may_hold_lock(dir: &Path, pid: u32) -> bool {
    let inode = |path: &Path| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
    let lock = inode(&dir.join(LOCK));
    match fs::read_dir(format!("/proc/{pid}/fd")) {
        Ok(open) => lock.is_some() && open.flatten().any(|file| inode(&file.path()) == lock),
        Err(_) => !Path::new("/proc/self/fd").exists(),
    }
}
