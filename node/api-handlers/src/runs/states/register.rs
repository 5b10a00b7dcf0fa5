//! Records in the bank that a state log exists, so that one without a reachable copy is not taken for a new one.

use std::collections::BTreeMap;

use folklore_api::ApiResult;
use folklore_banks::{End, Handover, RecordedBranch, Takeover};
use folklore_protocol::{BankId, Outcome, run_log::RunKey};
use folklore_store::storage::runs::log::RunId;

use super::States;
use crate::runs::{failover::recorded_name, run_id};

impl States {
    /// The first branch is recorded as the takeover of a branch that never existed. Later takeovers inherit its name.
    /// A copy with fewer than `steps` steps does not count.
    pub(super) fn register(&self, bank: BankId, key: &str, id: RunId, steps: u32) -> ApiResult<()> {
        let takeover = Takeover { parent: run_id()?, steps, name: recorded_name(key) };
        self.ingest.claim(&bank, vec![Handover::TookOver(RunKey(id.0), takeover).to_claim()])?;
        Ok(())
    }

    /// The current branches of the logs with this key that are not deleted, according to the records.
    pub(super) fn registered(&self, bank: BankId, key: &str) -> ApiResult<Vec<RecordedBranch>> {
        let lineage = self.ingest.library().lineage(&bank)?;
        let current = lineage.open_branches_named(recorded_name(key)).filter_map(|id| lineage.current(id));
        let open: BTreeMap<_, _> = current.filter(|branch| branch.end.is_none()).map(|it| (it.id, it)).collect();
        Ok(open.into_values().collect())
    }

    /// Deletes a log that has no reachable copy, by recording a further branch that ends at once.
    pub(super) fn record_deletion(&self, bank: BankId, key: &str, branch: RunId) -> ApiResult<()> {
        self.ingest.check_may_write(&bank)?;
        let last = RunKey(run_id()?.0);
        let takeover = Handover::TookOver(last, Takeover { parent: branch, steps: 0, name: recorded_name(key) });
        let end = Handover::Ended(last, End { outcome: Outcome::Success, steps: 0 });
        self.ingest.claim(&bank, vec![takeover.to_claim(), end.to_claim()])?;
        Ok(())
    }
}
