//! Finds, keeps and expires the corrections of runs in the run log.

use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

use folklore_api::ApiResult;
use folklore_protocol::BankId;
use folklore_run_log::{RunCorrections, RunLog, is_conversation};
use folklore_store::run::Run;
use parking_lot::Mutex;

use super::{
    case::CapturedRun,
    case_store::{identity_suffix, log_id},
};

/// It counts from a conversation's last activity, and from any other run's last correction.
const MAX_AGE: Duration = Duration::from_secs(30 * 24 * 3600);
/// The files of recorded and imported runs beyond which the oldest lose their corrections. The evidence needs up to half of them.
const MAX_RUNS: usize = 8_192;

pub struct KeptCorrections {
    pub(crate) log: Arc<RunLog>,
    /// The runs that were last active before this time have been swept.
    swept_until: Mutex<SystemTime>,
}

impl KeptCorrections {
    pub(crate) fn new(log: Arc<RunLog>) -> Self {
        Self { log, swept_until: Mutex::new(SystemTime::UNIX_EPOCH) }
    }

    pub(crate) fn get(&self, run: &CapturedRun) -> ApiResult<Option<RunCorrections>> {
        Ok(self.log.corrections(&log_id(run))?)
    }

    pub(crate) fn put(&self, run: &CapturedRun, corrections: RunCorrections) -> ApiResult<()> {
        self.log.set_corrections(&log_id(run), corrections)
    }

    /// Deletes the corrections that an import brought.
    pub(crate) fn forget_import(&self, stamp_ms: u64) -> ApiResult<()> {
        for (id, _) in self.log.latest_first(|id| !is_conversation(id))? {
            if let Some(mut corrections) = self.log.corrections(&id)?
                && corrections.forget_import(stamp_ms)
            {
                self.log.set_corrections(&id, corrections)?;
            }
        }
        Ok(())
    }

    /// Deletes the feedback beyond the limits of age and number.
    pub(crate) fn sweep(&self) -> ApiResult<()> {
        let mut swept_until = self.swept_until.lock();
        let limit = SystemTime::now() - MAX_AGE;
        let old = self.log.latest_first(|_| true)?.into_iter().filter(|(_, at)| (*swept_until..limit).contains(at));
        let surplus = self.log.latest_first(|id| !is_conversation(id))?.into_iter().skip(MAX_RUNS);
        for (id, _) in old.chain(surplus) {
            self.log.erase_feedback(&id)?;
        }
        *swept_until = limit;
        Ok(())
    }

    /// The kept corrections of the conversation with this id, oldest first.
    pub fn of_conversation(&self, id: &str) -> ApiResult<Vec<String>> {
        Ok(self.log.corrections(id)?.unwrap_or_default().into_texts().collect())
    }

    /// The kept corrections of a finished run, oldest first.
    pub fn of_run(&self, bank: BankId, run: &Run) -> ApiResult<Vec<String>> {
        self.of_case(&CapturedRun::of_any_run(bank, run, 0))
    }

    /// The kept corrections of a run under any of its names, oldest first.
    pub(crate) fn of_case(&self, run: &CapturedRun) -> ApiResult<Vec<String>> {
        let mut texts = Vec::new();
        for id in self.ids_of(run)? {
            texts.extend(self.log.corrections(&id)?.unwrap_or_default().into_texts());
        }
        Ok(texts)
    }

    /// Deletes what [`Self::of_case`] returns.
    pub(crate) fn remove(&self, run: &CapturedRun) -> ApiResult<()> {
        self.ids_of(run)?.iter().try_for_each(|id| self.log.set_corrections(id, RunCorrections::default()))
    }

    /// The files that may have feedback on a run.
    pub(crate) fn ids_of(&self, run: &CapturedRun) -> ApiResult<Vec<String>> {
        let own = log_id(run);
        let suffix = identity_suffix(run);
        let runs = self.log.latest_first(|id| id == own || id.ends_with(&suffix))?;
        Ok(runs.into_iter().rev().map(|(id, _)| id).collect())
    }
}
