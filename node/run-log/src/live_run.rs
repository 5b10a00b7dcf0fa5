//! One open run, on any route. The gateway, hooks, traces, libraries and MCP only translate their requests for it.
//!
//! Its state is the fold of its file in the run log, and so survives a restart. A new fact about a
//! run needs one [`LogEntry`], and one method here.
//!
//! | part | what it has |
//! | --- | --- |
//! | [`setup`] | the system prompt, the tools, and the hosts that redaction hides |
//! | [`given`] | its lessons and examples |
//! | [`steps`] | its typed passwords, and its scripts' calls |
//! | [`feedback`] | its rejected calls |
//! | [`meter`] | its cost |
//! | [`recorded`] | the file of a run whose steps are in the bank |
//! | [`unlogged`] | what must not or cannot be in a file |

mod feedback;
pub(crate) mod given;
pub(crate) mod meter;
pub(crate) mod recorded;
pub(crate) mod setup;
pub(crate) mod steps;
mod unlogged;

use std::sync::Arc;

use folklore_api::ApiResult;
use folklore_ingest::Ingest;

use self::unlogged::UnloggedRuns;
use crate::{
    RunFile, RunLog,
    session::{LogEntry, Session},
};

/// The open runs of a node. All calls block.
pub struct LiveRuns {
    log: Arc<RunLog>,
    ingest: Ingest,
    unlogged: UnloggedRuns,
}

/// A run, under the lock of its file.
pub struct LiveRun<'a> {
    runs: &'a LiveRuns,
    /// The id of its file.
    id: &'a str,
    file: &'a mut RunFile,
    /// Its state while it has no file.
    fileless: Option<Box<Session>>,
    /// Whether it has written what a power cut must not take back.
    needs_sync: bool,
}

impl LiveRuns {
    pub fn new(log: Arc<RunLog>, ingest: Ingest) -> Self {
        Self { log, ingest, unlogged: UnloggedRuns::default() }
    }

    /// Runs `work` with the run whose file has this id. The file need not exist.
    pub fn with<T>(&self, id: &str, work: impl FnOnce(&mut LiveRun<'_>) -> ApiResult<T>) -> ApiResult<T> {
        let (value, needs_sync) = self.log.with(id, |file| {
            let mut run = self.in_file(id, file);
            Ok((work(&mut run)?, run.needs_sync))
        })?;
        if needs_sync {
            self.log.sync(id)?;
        }
        Ok(value)
    }

    /// The run of a file that the caller has locked, and will sync.
    pub fn in_file<'a>(&'a self, id: &'a str, file: &'a mut RunFile) -> LiveRun<'a> {
        let fileless = if file.exists() { None } else { self.unlogged.take_session(id) };
        LiveRun { runs: self, id, file, fileless, needs_sync: false }
    }
}

impl LiveRun<'_> {
    pub fn session(&self) -> &Session {
        self.fileless.as_deref().unwrap_or_else(|| self.file.session())
    }

    fn append(&mut self, entries: Vec<LogEntry>) -> ApiResult<()> {
        if self.file.exists() {
            return Ok(self.file.append(entries)?);
        }
        for entry in entries {
            self.fileless.get_or_insert_default().apply(entry);
        }
        Ok(())
    }

    /// Like [`Self::append`], for entries whose loss must not fail a request.
    fn note(&mut self, entries: Vec<LogEntry>) {
        if let Err(error) = self.append(entries) {
            tracing::warn!(%error, "cannot note what a run was given or has cost");
        }
    }
}

impl Drop for LiveRun<'_> {
    fn drop(&mut self) {
        if let Some(session) = self.fileless.take() {
            self.runs.unlogged.update(self.id, |run| run.session = Some(session));
        }
    }
}
