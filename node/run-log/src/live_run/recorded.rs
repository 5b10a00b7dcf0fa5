//! The file of a recorded run, from its `begin` to its end.
//!
//! The bank has the run's steps and its lease, because a peer may take it over. The file has the rest, and follows the
//! bank: a run that has none, as after a takeover or an upgrade, gets one at its next request.

use std::collections::HashSet;

use folklore_api::{ApiResult, TimeMs, script_id_in};
use folklore_recall::TrialRun;
use folklore_stats::{CostMeter, MeteredStep, RunKey};
use folklore_store::{
    run::{MAX_STEPS, Step},
    storage::runs::log::RunInfo,
};

use super::{LiveRun, LiveRuns};
use crate::{
    is_open_recorded_run, open_recorded_run_id,
    session::{LogEntry, bank_steps::ScriptCalls},
};

/// The text of all calls that one run's scripts have made. The run's state has them in memory.
const MAX_INNER_BYTES: usize = 16 * 1024 * 1024;

/// The id of the file that a recorded run has while it is open.
pub fn file_id(run: &RunInfo) -> String {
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

    /// The unparsed lines of a recorded run's file. Empty if it has none.
    pub fn text_of_recorded(&self, info: &RunInfo) -> ApiResult<String> {
        Ok(self.log.text(&file_id(info))?)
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
            let mut session = self.fileless.take().unwrap_or_default();
            session.began_ms = info.began_ms;
            session.touched_ms = info.began_ms;
            session.meter = CostMeter::default();
            session.meter.add_step(&MeteredStep::prompt(None, 0, TimeMs(info.began_ms), &info.task));
            self.file.create((*session).into())?;
            self.follow_pages([&Step { observation: info.task.clone(), ..Step::default() }])?;
        }
        // After a restore, the file may have a later lease than the bank.
        if self.session().lease != info.lease {
            self.append(vec![LogEntry::Leased { number: info.lease }])?;
        }
        let known = self.session().in_bank.count();
        if known < info.steps {
            let checkpoint = self.runs.ingest.store().checkpoint_of(&info.id)?;
            let missing = Vec::from_iter(checkpoint.steps.iter().take(info.steps as usize).skip(known as usize));
            self.follow_pages(missing.iter().map(|recorded| &recorded.step))?;
            for recorded in missing {
                self.meter_step(recorded.n, recorded.at_ms, &recorded.step);
            }
        }
        self.save_setup()
    }

    /// Keeps the redacted calls of the script whose `result` the next step has. They are durable before that step is,
    /// so no crash leaves it without them.
    pub fn keep_inner_calls(&mut self, result: &str, calls: Vec<Step>) -> ApiResult<()> {
        self.append_inner_calls(result, calls)?;
        self.runs.ingest.library().scripts.inner_steps.release(result);
        Ok(())
    }

    fn append_inner_calls(&mut self, result: &str, mut calls: Vec<Step>) -> ApiResult<()> {
        let Some(id) = script_id_in(result).filter(|_| !calls.is_empty()) else { return Ok(()) };
        let size = |call: &Step| call.action.len() + call.observation.len();
        let earlier = self.session().in_bank.scripts.iter().flat_map(|script| &script.calls);
        let mut bytes: usize = earlier.map(size).sum();
        let made = calls.len();
        calls.truncate(MAX_STEPS.saturating_sub(self.session().steps as usize + 1));
        calls.retain(|call| {
            bytes += size(call);
            bytes <= MAX_INNER_BYTES
        });
        if calls.len() < made {
            tracing::warn!(script = id, dropped = made - calls.len(), "a run has no room for all calls of its script");
        }
        self.needs_sync = true;
        self.append(vec![LogEntry::Script(ScriptCalls { id: id.to_owned(), calls, has_step: false })])
    }

    /// A recorded run's `steps`, each followed by the calls of its script, as far as a run has room.
    pub fn with_inner_calls(&self, steps: Vec<Step>) -> Vec<Step> {
        let mut scripts = Vec::from_iter(&self.session().in_bank.scripts);
        let mut room = MAX_STEPS.saturating_sub(steps.len());
        let mut all = Vec::new();
        for step in steps {
            let id = script_id_in(&step.observation);
            let position = scripts.iter().position(|script| Some(script.id.as_str()) == id);
            all.push(step);
            if let Some(position) = position {
                let calls = &scripts.remove(position).calls;
                all.extend(calls.iter().take(room).cloned());
                room = room.saturating_sub(calls.len());
            }
        }
        all
    }
}
