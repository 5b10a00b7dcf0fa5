//! Indexes this node's lessons by the runs that their evidence cites.
//!
//! Each commit adds its claims. That answers every question about a run that was stored since the daemon started. The
//! first question about an older run reads the bank's records, once.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{BankId, Claim, LessonId, Outcome, Record, RunDigest};
use folklore_store::error::ReadError;
use parking_lot::Mutex;

use super::{relabel::is_retraction, writer::Ingest};
use crate::{banks::archive::run_in_bank, privacy::sanitize::is_automatic};

/// An index that has not read its bank starts afresh at this size, so that a large import does not stay in memory.
const MAX_RECENT: usize = 65_536;

#[derive(Default)]
struct Claims {
    /// The sequence number of the latest claim that cites a run or a contrasted pair, and the outcome that it assumed.
    taught: BTreeMap<RunDigest, BTreeMap<LessonId, (u64, Outcome)>>,
    /// The sequence number of the latest withdrawal, and whether it is a retraction.
    withdrawn: BTreeMap<LessonId, (u64, bool)>,
    /// The lessons by a model or an agent that cite no run.
    uncited: BTreeSet<LessonId>,
}

impl Claims {
    /// Records may come in any order, and more than once.
    fn add(&mut self, record: &Record) {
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
    fn withdrawal_after(&self, lesson: &LessonId, seq: u64) -> Option<bool> {
        self.withdrawn.get(lesson).filter(|(later, _)| *later > seq).map(|(_, is_retraction)| *is_retraction)
    }
}

#[derive(Default, PartialEq, Eq)]
enum Coverage {
    /// The claims since the runs in `new_runs` were stored.
    #[default]
    Recent,
    Loading,
    Complete,
}

#[derive(Default)]
struct BankIndex {
    claims: Claims,
    coverage: Coverage,
    /// Storage keys.
    new_runs: BTreeSet<RunDigest>,
}

#[derive(Default)]
pub(super) struct ProvenanceIndex(Mutex<BTreeMap<BankId, BankIndex>>);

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

    fn with<T>(&self, bank: BankId, work: impl FnOnce(&mut BankIndex) -> T) -> T {
        work(self.0.lock().entry(bank).or_default())
    }
}

/// The index of one bank. Runs are named by the digests that evidence cites, not by their storage keys.
pub(crate) struct Provenance<'a> {
    pub(super) ingest: &'a Ingest,
    pub(super) bank: BankId,
}

impl Provenance<'_> {
    /// The lessons that cite a run, in any state. Empty unless the run is stored.
    pub fn lessons_of_stored(&self, run: &RunDigest) -> Result<Vec<LessonId>, ReadError> {
        if self.ingest.store.run_outcome(&run_in_bank(&self.bank, run)).is_none() {
            return Ok(Vec::new());
        }
        self.read(Some(run), |claims| claims.taught.get(run).into_iter().flat_map(BTreeMap::keys).copied().collect())
    }

    /// The lessons that this node has not withdrawn, with the outcome that they assumed. `cited` is `run` itself or a
    /// pair that includes it.
    pub(super) fn live(&self, run: &RunDigest, cited: &RunDigest) -> Result<Vec<(LessonId, Outcome)>, ReadError> {
        self.read(Some(run), |claims| {
            let taught = claims.taught.get(cited).into_iter().flatten();
            let live = taught.filter(|(lesson, (seq, _))| claims.withdrawal_after(lesson, *seq).is_none());
            live.map(|(lesson, (_, outcome))| (*lesson, *outcome)).collect()
        })
    }

    /// The lessons from a run that a later label, correction or undo has withdrawn, each with that run.
    pub(super) fn retracted(&self) -> Result<Vec<(LessonId, RunDigest)>, ReadError> {
        self.read(None, |claims| {
            let mut retracted = Vec::new();
            for (run, lessons) in &claims.taught {
                for (lesson, (seq, _)) in lessons {
                    if claims.withdrawal_after(lesson, *seq) == Some(true) {
                        retracted.push((*lesson, *run));
                    }
                }
            }
            retracted
        })
    }

    /// The lessons by a model or an agent that cite no run.
    pub fn uncited(&self) -> Result<Vec<LessonId>, ReadError> {
        self.read(None, |claims| claims.uncited.iter().copied().collect())
    }

    /// Runs `query` once the index has all claims about `run`, or else all claims.
    fn read<T>(&self, run: Option<&RunDigest>, query: impl Fn(&Claims) -> T) -> Result<T, ReadError> {
        let shared = &self.ingest.provenance;
        let key = run.map(|run| run_in_bank(&self.bank, run));
        let answer = shared.with(self.bank, |index| {
            if index.coverage == Coverage::Complete || key.is_some_and(|key| index.new_runs.contains(&key)) {
                return Some(query(&index.claims));
            }
            index.coverage = Coverage::Loading;
            None
        });
        if let Some(answer) = answer {
            return Ok(answer);
        }
        // The lock is taken for each record, so that commits need not wait for the whole pass.
        let me = self.ingest.author();
        self.ingest.store.for_each_record(&self.bank, |record| {
            if record.author() == me {
                shared.with(self.bank, |index| index.claims.add(record));
            }
        })?;
        Ok(shared.with(self.bank, |index| {
            index.coverage = Coverage::Complete;
            index.new_runs.clear();
            query(&index.claims)
        }))
    }
}
