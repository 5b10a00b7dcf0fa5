//! This node's part in the [panels of judges](folklore_protocol::duties): its offer to judge, and when it is its turn.

use std::{
    cell::OnceCell,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use folklore_banks::wait;
use folklore_ingest::Ingest;
use folklore_pacing::timing;
use folklore_protocol::{
    AuthorId, Availability, BankId, Voice,
    duties::{JudgeClaim, Judges, Version},
};
use folklore_recall::Approvals;
use parking_lot::Mutex;

/// Its methods block.
pub(crate) struct Panels {
    pub ingest: Ingest,
    pub approvals: Approvals,
    offer: Mutex<Offer>,
}

struct Offer {
    is_willing: bool,
    /// The banks that have been told since that was decided.
    told: BTreeSet<BankId>,
}

/// One bank's judges, for one round.
pub(crate) struct BankJudges {
    pub judges: Arc<Judges>,
    reachable: OnceCell<BTreeSet<AuthorId>>,
}

impl Panels {
    pub fn new(ingest: Ingest, approvals: Approvals) -> Self {
        Self { ingest, approvals, offer: Mutex::new(Offer { is_willing: true, told: BTreeSet::new() }) }
    }

    /// Leaves the panels until the next start, so that the next members take this one's seats.
    pub fn resign(&self) {
        *self.offer.lock() = Offer { is_willing: false, told: BTreeSet::new() };
        self.current();
    }

    /// The judges of each bank in which verdicts count, after this node has told them whether it is one.
    pub fn current(&self) -> BTreeMap<BankId, BankJudges> {
        let mut banks = BTreeMap::new();
        for (bank, _) in self.approvals.banks_with_verdicts() {
            self.announce(&bank);
            if let Some(judges) = self.approvals.judges(&bank) {
                banks.insert(bank, BankJudges { judges, reachable: OnceCell::new() });
            }
        }
        banks
    }

    fn announce(&self, bank: &BankId) {
        let ingest = &self.ingest;
        let mut offer = self.offer.lock();
        if offer.told.contains(bank) || ingest.check_may_write(bank).is_err() {
            return;
        }
        let (Some(judges), Some(roster)) = (self.approvals.judges(bank), ingest.catalogue().roster(bank)) else {
            return;
        };
        if roster.role(&ingest.author()).voice == Voice::Unvouched {
            return;
        }
        // A laptop or a short job would mostly be away when it is needed.
        let Ok(presence) = wait(ingest.engine().presence(*bank)) else { return };
        let is_willing = offer.is_willing && presence.own_profile.availability() != Availability::Intermittent;
        if is_willing != judges.get(&ingest.author()).is_some_and(|judge| judge.is_active) {
            let rank = judges.next_rank(ingest.now_ms());
            let claim = if is_willing { JudgeClaim::Volunteer { rank } } else { JudgeClaim::Resign };
            if let Err(error) = ingest.claim(bank, vec![claim.to_claim()]) {
                return tracing::debug!(%error, "cannot tell the bank whether this node judges; retrying");
            }
        }
        offer.told.insert(*bank);
    }

    /// How long after its arrival this node judges a version. `None` if it does not, as things stand.
    pub fn wait(
        &self,
        bank: &BankId,
        BankJudges { judges, reachable }: &BankJudges,
        version: &Version,
    ) -> Option<Duration> {
        let read = || wait(self.ingest.engine().bank_peers(*bank)).map(|peers| peers.present).unwrap_or_default();
        let wait_ms =
            judges.wait_ms(&self.ingest.author(), version, |key| reachable.get_or_init(read).contains(key))?;
        Some(timing::interval(Duration::from_millis(wait_ms)))
    }
}
