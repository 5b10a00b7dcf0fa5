//! The file of a recorded run, from its `begin` to its end.
//!
//! The bank has the run's steps and its lease, because a peer may take it over. The file has the rest, and follows the
//! bank: a run that has none, as after a takeover or an upgrade, gets one at its next request.

use std::collections::HashSet;

use folklore_store::storage::runs::log::RunInfo;

use super::{LiveRun, LiveRuns};
use crate::{
    api::ApiResult,
    learning::run_log::{is_open_recorded_run, open_recorded_run_id, session::LogEntry},
    recall::results::TrialRun,
    stats::run_ledger::RunKey,
};

fn file_id(run: &RunInfo) -> String {
    open_recorded_run_id(&TrialRun::of(run).key.id)
}

/// The steps of a peer's run and of a state log are not this node's work.
fn has_file(run: &RunInfo) -> bool {
    run.ended.is_none() && run.copy_of.is_none() && !run.is_state()
}

impl LiveRuns {
    /// Runs `work` with a recorded run. One whose file cannot be written, as on a full disk, is still advised.
    pub fn with_recorded<T>(
        &self,
        info: &RunInfo,
        work: impl FnOnce(&mut LiveRun<'_>) -> ApiResult<T>,
    ) -> ApiResult<T> {
        self.with(&file_id(info), |run| {
            if let Err(error) = run.follow_bank(info) {
                tracing::warn!(%error, "cannot bring a recorded run's file up to date");
            }
            work(run)
        })
    }

    /// Runs `work` with a run that has not begun. Its state is in memory, until `begin` gives it a file.
    pub fn with_upcoming<T>(&self, key: &RunKey, work: impl FnOnce(&mut LiveRun<'_>) -> ApiResult<T>) -> ApiResult<T> {
        self.with(&open_recorded_run_id(&key.id), work)
    }

    /// Durably deletes the file of a recorded run that has ended.
    pub fn end_recorded(&self, info: &RunInfo) -> ApiResult<()> {
        self.close(&file_id(info))
    }

    /// Deletes the files whose runs are no longer open, as a crash, a takeover or a restore leaves them.
    pub fn sweep(&self) -> ApiResult<()> {
        // A run begins before its file does, so the files are listed first.
        let files = self.log.latest_first(is_open_recorded_run)?;
        if files.is_empty() {
            return Ok(());
        }
        let runs = self.ingest.store().runs_here();
        let open: HashSet<String> = runs.iter().filter(|run| has_file(run)).map(file_id).collect();
        files.iter().filter(|(id, _)| !open.contains(id)).try_for_each(|(id, _)| self.close(id))
    }

    fn close(&self, id: &str) -> ApiResult<()> {
        let has_file = self.with(id, |run| {
            if run.file.exists() {
                run.keep_setup_in_memory();
                run.fileless = Some(Box::new(run.session().with_only_examples()));
            }
            Ok(run.file.exists())
        })?;
        if has_file { self.log.delete(id) } else { Ok(()) }
    }
}

impl LiveRun<'_> {
    /// Adds to the file what it lacks of the run in the bank. Idempotent.
    pub fn follow_bank(&mut self, info: &RunInfo) -> ApiResult<()> {
        if !has_file(info) {
            return Ok(());
        }
        if !self.file.exists() {
            let session = self.fileless.take().unwrap_or_default();
            self.file.create((*session).into())?;
        }
        if self.session().lease < info.lease {
            self.append(vec![LogEntry::Leased { number: info.lease }])?;
        }
        self.save_setup()
    }
}
