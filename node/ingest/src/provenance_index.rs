//! Indexes this node's lessons by the runs that their evidence cites.
//!
//! Each commit adds its claims. That answers every question about a run that was stored since the daemon started. The
//! first question about an older run reads the bank's records, once.

use std::collections::{BTreeMap, BTreeSet};

use folklore_privacy::is_automatic;
use folklore_protocol::{BankId, Claim, LessonId, Outcome, Record, RunDigest};
use folklore_recall::is_retraction;
use parking_lot::Mutex;

/// An index that has not read its bank starts afresh at this size, so that a large import does not stay in memory.
const MAX_RECENT: usize = 65_536;

#[derive(Default)]
pub(crate) struct Claims {
    /// The sequence number of the latest claim that cites a run or a contrasted pair, and the outcome that it assumed.
    pub taught: BTreeMap<RunDigest, BTreeMap<LessonId, (u64, Outcome)>>,
    /// The sequence number of the latest withdrawal, and whether it is a retraction.
    withdrawn: BTreeMap<LessonId, (u64, bool)>,
    /// The lessons by a model or an agent that cite no run.
    pub uncited: BTreeSet<LessonId>,
}

impl Claims {
    /// Records may come in any order, and more than once.
    pub fn add(&mut self, record: &Record) {
        match record.claim() {
            Claim::Taught { lesson_id, evidence } => {
                if let Some(run) = evidence.run_digest {
                    let claim = (record.seq(), evidence.outcome);
                    let last = self.taught.entry(run).or_default().entry(*lesson_id).or_insert(claim);
                    *last = claim.max(*last);
                } else if is_automatic(evidence) {
                    self.uncited.insert(*lesson_id);
                }
            }
            Claim::Withdrawn { lesson_id, reason } => {
                let last = self.withdrawn.entry(*lesson_id).or_default();
                *last = (record.seq(), is_retraction(reason)).max(*last);
            }
            _ => {}
        }
    }

    /// Whether a withdrawal after the claim `seq` was a retraction. `None` if there is no such withdrawal.
    pub fn withdrawal_after(&self, lesson: &LessonId, seq: u64) -> Option<bool> {
        self.withdrawn.get(lesson).filter(|(later, _)| *later > seq).map(|(_, is_retraction)| *is_retraction)
    }
}

#[derive(Default, PartialEq, Eq)]
pub(crate) enum Coverage {
    /// The claims since the runs in `new_runs` were stored.
    #[default]
    Recent,
    Loading,
    Complete,
}

#[derive(Default)]
pub(crate) struct BankIndex {
    pub claims: Claims,
    pub coverage: Coverage,
    /// Storage keys.
    pub new_runs: BTreeSet<RunDigest>,
}

#[derive(Default)]
pub(crate) struct ProvenanceIndex(Mutex<BTreeMap<BankId, BankIndex>>);

impl ProvenanceIndex {
    /// Adds this node's committed `records`, and the storage keys of the runs that were new in that commit.
    pub fn note<'a>(&self, bank: BankId, new_runs: Vec<RunDigest>, records: impl Iterator<Item = &'a Record>) {
        self.with(bank, |index| {
            let Claims { taught, withdrawn, uncited } = &index.claims;
            let size = index.new_runs.len() + taught.len() + withdrawn.len() + uncited.len();
            if index.coverage == Coverage::Recent && size >= MAX_RECENT {
                *index = BankIndex::default();
            }
            if index.coverage != Coverage::Complete {
                index.new_runs.extend(new_runs);
            }
            records.for_each(|record| index.claims.add(record));
        });
    }

    pub fn with<T>(&self, bank: BankId, work: impl FnOnce(&mut BankIndex) -> T) -> T {
        work(self.0.lock().entry(bank).or_default())
    }
}
