//! Lists the runs of a fleet, each branch once and with what became of it.

use std::cmp::Reverse;

use folklore_api::{ApiResult, ListedRun, ListedRuns, Successor};
use folklore_banks::{HandoverChain, MAX_FILTER_IDS, RunCopy, RunFilter, branch_id};
use folklore_store::storage::runs::log::{RunError, RunInfo};

use super::{
    Failover,
    search::{end_of, group_by_run},
};
use crate::runs::to_summary;

const LIST_TIMEOUT_MS: u64 = 1_000;

impl Failover {
    /// The local runs, and the runs of other nodes that have a copy here or at a reachable member.
    pub fn list(&self, with_ended: bool) -> ApiResult<ListedRuns> {
        let unshared = self.banks.view.runs(&self.banks.store).into_iter().filter(|run| !run.shared);
        let mut list = ListedRuns { runs: unshared.map(|run| to_summary(run).into()).collect(), incomplete: false };
        for bank in self.private_banks() {
            // Naming the local copies lets their nodes report that they have ended.
            let held = self.local_copies(&bank.id).into_iter().filter(|copy| !copy.is_own());
            let branches = held.map(|copy| copy.branch).take(MAX_FILTER_IDS).collect();
            let filter = RunFilter { all_open: true, branches, ..RunFilter::default() };
            let remote = self.remote_copies(&bank, filter, LIST_TIMEOUT_MS)?;
            list.incomplete |= !remote.is_complete;
            let lineage = self.lineage(&bank.id)?;
            let copies = self.local_copies(&bank.id).into_iter().chain(remote.copies);
            for (origin, mut copies) in group_by_run(&lineage, copies) {
                let recorded = lineage.current(origin);
                if end_of(recorded.map_or(origin, |branch| branch.id), recorded, &copies).is_some() {
                    for copy in copies.iter().filter(|copy| copy.route.is_empty() && !copy.is_own()) {
                        self.delete_copy(&copy.info);
                    }
                    copies.retain(RunCopy::is_own);
                }
                // Another node's steps are listed only once they would survive that node.
                copies.retain(|copy| copy.is_own() || !copy.is_original());
                copies.sort_by_key(|copy| (copy.branch, Reverse(copy.progress()), copy.route.len()));
                copies.dedup_by_key(|copy| copy.branch);
                list.runs.extend(copies.into_iter().map(|copy| to_listed(&lineage, copy)));
            }
        }
        list.runs.retain(|listed| with_ended || listed.run.outcome.is_none());
        Ok(list)
    }

    /// Deletes the copies of runs whose end is on record.
    pub fn delete_ended_copies(&self) -> ApiResult<()> {
        for run in self.banks.view.runs(&self.banks.store).iter().filter(|run| run.copy_of.is_some()) {
            let current = self.lineage(&run.bank)?.current(branch_id(&self.banks.me, run));
            if current.is_some_and(|branch| branch.end.is_some()) {
                self.delete_copy(run);
            }
        }
        Ok(())
    }

    /// A failure is only logged, because a listing must work on a full disk.
    fn delete_copy(&self, copy: &RunInfo) {
        if self.banks.view.read_only {
            return;
        }
        match self.banks.store.drop_copy(&copy.id) {
            Ok(()) | Err(RunError::Unknown(_)) => {}
            Err(error) => tracing::warn!(%error, "cannot delete the copy of a run that has ended"),
        }
    }
}

fn to_listed(lineage: &HandoverChain, copy: RunCopy) -> ListedRun {
    let successor = lineage.current(copy.branch).filter(|current| current.id != copy.branch);
    let replaced_by = successor.map(|current| Successor {
        node: current.node.to_string(),
        outcome: current.end.map(|end| end.outcome),
        concurrent: !lineage.ancestry(current.id).any(|id| id == copy.branch),
    });
    ListedRun { held_by: copy.route.last().map(ToString::to_string), replaced_by, run: to_summary(copy.info) }
}
