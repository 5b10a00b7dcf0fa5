//! Starts a daemon in the background.
//!
//! The caller claims `daemon.log` and passes the open file to the daemon as its stdout and stderr. The claim belongs
//! to the open file, so it is held without a gap from before the spawn until the daemon exits, and concurrent callers
//! start one process between them. The same claim shows that Folklore, and not a service manager, started a daemon.

use std::{
    collections::BTreeMap,
    env,
    ffi::OsString,
    fs::File,
    io::{self, Seek},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use folklore_api::ApiError;
use folklore_config::{LOCK, environment::STARTED_BY_GATEWAY};
use folklore_os::{lock, private, process};

/// A log longer than this is emptied when the next daemon starts.
const MAX_LOG_BYTES: u64 = 1024 * 1024;
const RESTART_LOCK: &str = "restart.lock";

/// Why no daemon was started.
#[derive(Debug, thiserror::Error)]
#[error("cannot start a daemon in {}: {source}", .dir.display())]
pub struct DetachError {
    dir: PathBuf,
    source: io::Error,
}

impl From<DetachError> for ApiError {
    fn from(error: DetachError) -> Self {
        Self::failed(error.to_string())
    }
}

/// What a daemon is started with.
pub struct Invocation {
    /// The flags of `up`.
    pub flags: Vec<OsString>,
    /// The whole environment.
    pub variables: BTreeMap<OsString, OsString>,
    /// The working directory, if it is not this process's.
    pub directory: Option<PathBuf>,
}

impl Invocation {
    /// With this process's environment.
    pub fn new(flags: &[OsString]) -> Self {
        Self { flags: flags.to_vec(), variables: env::vars_os().collect(), directory: None }
    }

    /// Starts this program as `up FLAGS` on the home in `dir`, without waiting for it. The daemon creates a missing
    /// home.
    ///
    /// Returns `None` if another daemon is starting, running or stopping there, or another process is restarting it. A
    /// caller that waits for that daemon should call again while it polls, because the daemon may be stopping.
    pub fn spawn(&self, dir: &Path, restart: Option<&RestartLock>) -> Result<Option<Child>, DetachError> {
        self.try_spawn(dir, restart).map_err(|source| DetachError { dir: dir.to_owned(), source })
    }

    fn try_spawn(&self, dir: &Path, restart: Option<&RestartLock>) -> io::Result<Option<Child>> {
        private::create_dir(dir)?;
        let Some(mut log) = lock::try_claim_log(&log_path(dir))? else { return Ok(None) };
        if lock::is_held(&dir.join(LOCK))? || restart.is_none() && is_restarting(dir) {
            return Ok(None);
        }
        if log.metadata()?.len() > MAX_LOG_BYTES {
            log.set_len(0).and_then(|()| log.rewind())?;
        }
        let mut command = self.command(dir, &["up", "--background"])?;
        process::spawn_background(command.stdout(log.try_clone()?).stderr(log)).map(Some)
    }

    /// A subcommand that takes the flags of `up`.
    pub fn command(&self, dir: &Path, subcommand: &[&str]) -> io::Result<Command> {
        let mut command = command(dir)?;
        command.args(subcommand).args(&self.flags).env_clear().envs(&self.variables);
        if let Some(directory) = &self.directory {
            command.current_dir(directory);
        }
        Ok(command)
    }
}

/// [`Invocation::spawn`] with this process's environment.
pub fn spawn(dir: &Path, flags: &[OsString]) -> Result<Option<Child>, DetachError> {
    Invocation::new(flags).spawn(dir, None)
}

/// Starts a daemon that a later `up` in the foreground replaces.
pub fn spawn_for_gateway(dir: &Path) -> Result<Option<Child>, DetachError> {
    let mut invocation = Invocation::new(&[]);
    invocation.variables.insert(STARTED_BY_GATEWAY.into(), "1".into());
    invocation.spawn(dir, None)
}

/// Held from before a daemon is stopped until its successor answers, so that no client starts one with other flags.
pub struct RestartLock {
    _file: File,
}

impl RestartLock {
    /// Waits for a restart in progress.
    pub fn acquire(dir: &Path) -> io::Result<Self> {
        let file = private::options().create(true).write(true).open(dir.join(RESTART_LOCK))?;
        lock::acquire(&file)?;
        Ok(Self { _file: file })
    }
}

/// This program on the home in `dir`, without a subcommand.
pub fn command(dir: &Path) -> io::Result<Command> {
    let mut command = Command::new(program()?);
    command.arg("--data").arg(std::path::absolute(dir)?).stdin(Stdio::null());
    Ok(command)
}

/// This program's file or, after an upgrade has removed it, the one that took its place.
fn program() -> io::Result<PathBuf> {
    let own = env::current_exe()?;
    // Linux adds this suffix to the path of a file that was unlinked.
    let replaced = own.to_str().and_then(|path| path.strip_suffix(" (deleted)")).map(PathBuf::from);
    // A package manager keeps each version in its own directory, and moves the link by which it was called.
    let called = PathBuf::from(env::args_os().next().unwrap_or_default());
    let links: Vec<PathBuf> = match called.components().count() {
        1 => folklore_os::process::find_programs(called.as_os_str()).collect(),
        _ => std::path::absolute(called).into_iter().collect(),
    };
    let mut candidates = [own.clone()].into_iter().chain(replaced).chain(links).chain(["/proc/self/exe".into()]);
    Ok(candidates.find(|path| path.is_absolute() && path.is_file()).unwrap_or(own))
}

/// The file that receives a background daemon's output.
pub fn log_path(dir: &Path) -> PathBuf {
    dir.join(folklore_config::private_files::DAEMON_LOG)
}

/// Whether a daemon is starting, running or stopping on the home in `dir`.
pub fn is_active(dir: &Path) -> io::Result<bool> {
    Ok(lock::is_held(&dir.join(LOCK))? || is_detached(dir)?)
}

/// Whether that daemon was started through this module.
pub fn is_detached(dir: &Path) -> io::Result<bool> {
    lock::is_log_claimed(&log_path(dir))
}

/// Whether a process holds the [`RestartLock`].
pub fn is_restarting(dir: &Path) -> bool {
    lock::is_held(&dir.join(RESTART_LOCK)).unwrap_or(false)
}
