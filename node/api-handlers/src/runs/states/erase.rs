//! Deletes state logs, and erases the branches that they have left behind.

use std::{sync::Arc, time::Duration};

use folklore_api::{self as api, ApiResult, Empty};
use folklore_banks::branch_id;
use folklore_pacing::Pacer;
use folklore_protocol::{BankId, Outcome};
use folklore_sharing::{Erasure, ErasureLog, state_hash};
use folklore_store::storage::runs::log::{EndOfRun, RunInfo};
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;

use super::{States, entries, is_deleted, lease_of, lock};
use crate::runs::failover::{Found, State, Wanted};

const SWEEP_INTERVAL: Duration = Duration::from_secs(60);
const IDLE_SWEEP_INTERVAL: Duration = Duration::from_secs(3600);

impl States {
    pub(crate) fn delete(&self, request: &api::DeleteStateRequest) -> ApiResult<Empty> {
        self.delete_in(self.bank(request.bank.as_deref())?.id, &request.key).map(|()| Empty {})
    }

    pub(crate) fn delete_in(&self, bank: BankId, key: &str) -> ApiResult<()> {
        let _lock = lock(key)?;
        self.logged(state_hash(bank, key), || self.delete_branches(bank, key))
    }

    /// Keeps a restore from undoing a deletion. A checkpointer cannot act on a warning, so the daemon logs that.
    fn logged(&self, id: String, delete: impl FnOnce() -> ApiResult<()>) -> ApiResult<()> {
        let erasure = Erasure { run_logs: [id].into(), ..Erasure::default() };
        let ((), warning) = ErasureLog::of(self.banks.home.dir()).record(&erasure, delete)?;
        warning.iter().for_each(|warning| tracing::warn!("{warning}"));
        Ok(())
    }

    fn delete_branches(&self, bank: BankId, key: &str) -> ApiResult<()> {
        for found in self.search(bank, key)?.iter().filter(|found| !is_deleted(found)) {
            self.delete_shared(found)?;
        }
        for lost in self.registered(bank, key)? {
            self.record_deletion(bank, key, lost.id)?;
        }
        self.own_branches(bank, key).iter().try_for_each(|run| self.erase(run, Outcome::Unknown))
    }

    /// Deletes an open log or branch of this node, if one has that name or id and `may_erase` is no refusal.
    pub(crate) fn drop_own(&self, name: &str, may_erase: &ApiResult<()>) -> ApiResult<Option<RunInfo>> {
        let Some(run) = self.own().find(|run| run.name == name || run.id.to_string() == name) else { return Ok(None) };
        may_erase.clone()?;
        let _lock = lock(&run.task_key)?;
        if self.failover.successor(&run)?.is_some() {
            self.erase(&run, Outcome::Unknown)?;
        } else {
            self.logged(state_hash(run.bank, &run.task_key), || self.end(&run))?;
        }
        Ok(Some(run))
    }

    /// Only a run's own node can end it, so another node's log is first continued here as an empty one. Searches
    /// then find the deletion even before its records arrive.
    fn delete_shared(&self, found: &Found) -> ApiResult<()> {
        if self.is_written_here(&found.info)? {
            return self.end(&found.info);
        }
        let empty = entries::replaced(found.info.clone(), "", self.ingest.now_ms());
        let (lease, _) = self.failover.continue_from(found, &empty)?;
        self.end(&self.banks.store.run_info(&lease.name)?)
    }

    /// A success outranks every concurrent branch, so a deleted log cannot come back after a partition.
    fn end(&self, run: &RunInfo) -> ApiResult<()> {
        self.erase(run, Outcome::Success)?;
        self.failover.publish_end(&self.banks.store.run_info(&run.name)?)
    }

    /// Erases the steps of a local branch, and has the neighbours erase their copies.
    pub(crate) fn erase(&self, run: &RunInfo, outcome: Outcome) -> ApiResult<()> {
        let ending = EndOfRun { lease: lease_of(run), state: run.state, outcome, digest: run.state.0 };
        self.banks.store.discard_run(&ending, self.ingest.now_ms())?;
        self.deliveries.announce(&run.name)
    }

    /// Erases the local branches of a log that were replaced.
    pub(super) fn erase_replaced(&self, bank: BankId, key: &str) -> ApiResult<()> {
        for run in self.own_branches(bank, key) {
            if self.failover.successor(&run)?.is_some() {
                self.erase(&run, Outcome::Unknown)?;
            }
        }
        Ok(())
    }

    /// Erases replaced branches, and the copies of ended runs, until `stop`.
    pub async fn maintain(self: Arc<Self>, stop: CancellationToken) {
        let mut pacer = Pacer::new(folklore_pacing::timing::interval(SWEEP_INTERVAL));
        while stop.run_until_cancelled(pacer.next_round(IDLE_SWEEP_INTERVAL)).await.is_some() {
            let states = self.clone();
            let stop = stop.clone();
            if let Ok(Err(error)) = spawn_blocking(move || states.sweep(&stop)).await {
                tracing::warn!(%error, "cannot erase the saved state that was replaced or deleted");
            }
        }
    }

    /// A replaced branch stays as a fallback until two nodes have its successor.
    fn sweep(&self, stop: &CancellationToken) -> ApiResult<()> {
        let is_safe = |found: &Found| match found.state {
            // After a crash in a snapshot, the best copy is still that of the replaced branch.
            State::Resumable => found.holders() > 1 && branch_id(&self.banks.me, &found.info) == found.current,
            State::Unreachable(_) => false,
            State::Ended(..) => true,
        };
        self.failover.delete_ended_copies()?;
        for run in self.own().take_while(|_| !stop.is_cancelled()) {
            let Some(successor) = self.failover.successor(&run)? else { continue };
            let _lock = lock(&run.task_key)?;
            let wanted = Wanted::Key(run.bank, &run.task_key);
            if successor.end.is_some() || self.failover.search(&wanted)?.runs.iter().all(is_safe) {
                self.erase_replaced(run.bank, &run.task_key)?;
            }
        }
        Ok(())
    }
}
