//! Answers which of this node's lessons cite a run, from the [index](crate::provenance_index).

use std::collections::BTreeMap;

use folklore_banks::{Shards, archive::run_in_bank};
use folklore_protocol::{BankId, LessonId, Outcome, RunDigest};
use folklore_store::storage::error::ReadError;

use super::{
    commit::Ingest,
    provenance_index::{Claims, Coverage},
};

/// The index of one bank. Runs are named by the digests that evidence cites, not by their storage keys.
pub struct Provenance<'a> {
    pub(crate) ingest: &'a Ingest,
    pub(crate) bank: BankId,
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
    pub(crate) fn live(&self, run: &RunDigest, cited: &RunDigest) -> Result<Vec<(LessonId, Outcome)>, ReadError> {
        self.read(Some(run), |claims| {
            let taught = claims.taught.get(cited).into_iter().flatten();
            let live = taught.filter(|(lesson, (seq, _))| claims.withdrawal_after(lesson, *seq).is_none());
            live.map(|(lesson, (_, outcome))| (*lesson, *outcome)).collect()
        })
    }

    /// The lessons from a run that a later label, correction or undo has withdrawn, each with that run.
    pub(crate) fn retracted(&self) -> Result<Vec<(LessonId, RunDigest)>, ReadError> {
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

    /// Runs `query` in each shard, because a run's lessons are spread over them.
    fn read<T>(&self, run: Option<&RunDigest>, query: impl Fn(&Claims) -> Vec<T>) -> Result<Vec<T>, ReadError> {
        let mut found = Vec::new();
        for shard in Shards::of(&self.ingest.store, &self.bank).ids() {
            found.extend(self.read_shard(*shard, run, &query)?);
        }
        Ok(found)
    }

    /// Runs `query` once the index has all claims about `run`, or else all claims.
    fn read_shard<T>(
        &self,
        shard: BankId,
        run: Option<&RunDigest>,
        query: impl Fn(&Claims) -> T,
    ) -> Result<T, ReadError> {
        let shared = &self.ingest.provenance;
        let key = run.map(|run| run_in_bank(&self.bank, run));
        let answer = shared.with(shard, |index| {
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
        self.ingest.store.for_each_record(&shard, |record| {
            if record.author() == me {
                shared.with(shard, |index| index.claims.add(record));
            }
        })?;
        Ok(shared.with(shard, |index| {
            index.coverage = Coverage::Complete;
            index.new_runs.clear();
            query(&index.claims)
        }))
    }
}
