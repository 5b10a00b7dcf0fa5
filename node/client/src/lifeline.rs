//! Ties helper processes to the process that owns them, so that none outlives it, even after `kill -9`.
//!
//! The owner locks a file, and names it in a variable. Its helpers inherit that variable, as does a daemon that they
//! detach. Each waits for the lock, which the system releases however the owner ends.

use std::{
    env,
    fs::File,
    io,
    path::{Path, PathBuf},
    process::Command,
    thread,
};

use folklore_os::lock;
use tempfile::NamedTempFile;

const VARIABLE: &str = "FOLKLORE_LIFELINE";

/// The owner's end. Dropping it ends the helpers.
pub struct Lifeline(NamedTempFile);

impl Lifeline {
    /// Creates its file in `dir`, which must be an absolute path.
    pub fn new(dir: &Path) -> io::Result<Self> {
        let file = tempfile::Builder::new().prefix("lifeline-").tempfile_in(dir)?;
        lock::acquire(file.as_file())?;
        Ok(Self(file))
    }

    /// Ties a command of this program, and all that it starts, to this process.
    pub fn attach(&self, command: &mut Command) {
        command.env(VARIABLE, self.0.path());
    }
}

/// Calls `stop` on another thread once this process's owner has ended. Does nothing if there is no owner.
pub fn on_cut(stop: impl FnOnce() + Send + 'static) {
    let Some(path) = env::var_os(VARIABLE).map(PathBuf::from) else { return };
    thread::spawn(move || {
        // An owner that has ended may have removed the file.
        if let Err(error) = File::open(&path).and_then(|file| lock::acquire(&file)) {
            tracing::debug!(%error, "cannot wait for the owner of this process");
        }
        stop();
    });
}
