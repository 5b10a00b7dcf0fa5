//! Starts a daemon in the background.
//!
//! The caller locks `daemon.log` and passes the open file to the daemon as its stdout and stderr. A `flock` belongs to
//! the open file, so it is held without a gap from before the spawn until the daemon exits, and concurrent callers
//! start one process between them. The same lock shows that Folklore, and not a service manager, started a daemon.

use std::{
    collections::BTreeMap,
    env,
    ffi::OsString,
    fs::{self, File},
    io,
    os::unix::fs::OpenOptionsExt,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};

use rustix::{
    fs::{FlockOperation, flock},
    io::Errno,
};

use crate::{api::ApiError, config::home::LOCK, private_dir};

/// A log longer than this is emptied when the next daemon starts.
const MAX_LOG_BYTES: u64 = 1024 * 1024;
const RESTART_LOCK: &str = "restart.lock";

/// Why no daemon was started.
#[derive(Debug, thiserror::Error)]
#[error("cannot start a daemon in {}: {source}", .dir.display())]
pub(crate) struct DetachError {
    dir: PathBuf,
    source: io::Error,
}

impl From<DetachError> for ApiError {
    fn from(error: DetachError) -> Self {
        Self::failed(error.to_string())
    }
}

/// What a daemon is started with.
pub(crate) struct Invocation {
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
        private_dir::create(dir)?;
        let log = open_private(&log_path(dir))?;
        if !try_lock(&log, FlockOperation::NonBlockingLockExclusive)?
            || is_locked(&dir.join(LOCK))?
            || restart.is_none() && is_restarting(dir)
        {
            return Ok(None);
        }
        if log.metadata()?.len() > MAX_LOG_BYTES {
            log.set_len(0)?;
        }
        self.command(dir, &["up", "--background"])?.stdout(log.try_clone()?).stderr(log).spawn().map(Some)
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
pub(crate) fn spawn(dir: &Path, flags: &[OsString]) -> Result<Option<Child>, DetachError> {
    Invocation::new(flags).spawn(dir, None)
}

/// Held from before a daemon is stopped until its successor answers, so that no client starts one with other flags.
pub(crate) struct RestartLock {
    _file: File,
}

impl RestartLock {
    /// Waits for a restart in progress.
    pub fn acquire(dir: &Path) -> io::Result<Self> {
        let file = open_private(&dir.join(RESTART_LOCK))?;
        flock(&file, FlockOperation::LockExclusive)?;
        Ok(Self { _file: file })
    }
}

/// This program on the home in `dir`, without a subcommand.
pub(crate) fn command(dir: &Path) -> io::Result<Command> {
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
        1 => env::split_paths(&env::var_os("PATH").unwrap_or_default()).map(|dir| dir.join(&called)).collect(),
        _ => std::path::absolute(called).into_iter().collect(),
    };
    let mut candidates = [own.clone()].into_iter().chain(replaced).chain(links).chain(["/proc/self/exe".into()]);
    Ok(candidates.find(|path| path.is_absolute() && path.is_file()).unwrap_or(own))
}

/// Closes the caller's files, such as the lock of a `flock` job or the pipe that a CI runner waits on.
///
/// Must run before this process opens a file or starts a thread, because it closes everything but the standard streams.
pub(crate) fn close_inherited_files() {
    let Ok(listing) = fs::read_dir("/proc/self/fd").or_else(|_| fs::read_dir("/dev/fd")) else { return };
    let open: Vec<i32> = listing.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
    for descriptor in open.into_iter().filter(|descriptor| *descriptor > 2) {
        // The listing's own descriptor is closed already.
        let _ = nix::unistd::close(descriptor);
    }
}

/// Called by the spawned daemon, so that it survives its parent's terminal and keeps no working directory busy.
pub(crate) fn leave_session() -> io::Result<()> {
    rustix::process::setsid()?;
    env::set_current_dir("/")
}

/// The file that receives a background daemon's output.
pub(crate) fn log_path(dir: &Path) -> PathBuf {
    dir.join("daemon.log")
}

/// Whether a daemon is starting, running or stopping on the home in `dir`.
pub(crate) fn is_active(dir: &Path) -> io::Result<bool> {
    Ok(is_locked(&dir.join(LOCK))? || is_detached(dir)?)
}

/// Whether that daemon was started through this module.
pub(crate) fn is_detached(dir: &Path) -> io::Result<bool> {
    is_locked(&log_path(dir))
}

/// Whether a process holds the [`RestartLock`].
pub(crate) fn is_restarting(dir: &Path) -> bool {
    is_locked(&dir.join(RESTART_LOCK)).unwrap_or(false)
}

fn open_private(path: &Path) -> io::Result<File> {
    File::options().create(true).append(true).mode(0o600).open(path)
}

fn is_locked(path: &Path) -> io::Result<bool> {
    match File::open(path) {
        Ok(file) => Ok(!try_lock(&file, FlockOperation::NonBlockingLockShared)?),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}

fn try_lock(file: &File, operation: FlockOperation) -> io::Result<bool> {
    match flock(file, operation) {
        Ok(()) => Ok(true),
        Err(Errno::WOULDBLOCK) => Ok(false),
        Err(error) => Err(error.into()),
    }
}
