//! Why an experiment with a researcher's agent has not finished.

use std::{
    io,
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
};

/// Why an experiment with a researcher's agent has not finished.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum AgentError {
    /// The scenario, its tasks or the output folder must be changed.
    #[error("{0}")]
    Invalid(String),
    /// The agent, the model or a site does not work.
    #[error("{0}; repeat the command to resume")]
    Failed(String),
    /// A file or a program cannot be used.
    #[error("{0}: {1}")]
    Io(PathBuf, io::Error),
    /// The user has stopped it.
    #[error("interrupted; repeat the command to resume")]
    Stopped,
}

pub(super) type Result<T = ()> = std::result::Result<T, AgentError>;

impl AgentError {
    pub(super) fn at(path: &Path) -> impl Fn(io::Error) -> Self {
        move |error| Self::Io(path.to_owned(), error)
    }

    pub(super) fn check(stop: &AtomicBool) -> Result {
        if stop.load(Ordering::Relaxed) { Err(Self::Stopped) } else { Ok(()) }
    }
}
