//! Takes back what the runs of a [period that is set aside](SetAside) count for examples, and counts it again after an undo.

use std::collections::{BTreeMap, BTreeSet};

use folklore_precedents::SetAside;
use folklore_protocol::{BankId, LessonId, RunDigest};
use folklore_store::catalogue::RemoteHits;

use super::{
    Examples,
    change::Change,
    ledger::{self, Graded},
};
use crate::error::Result;

const RUNS_PER_COMMIT: usize = 256;

impl Graded {
    fn must_change(&self, periods: &SetAside) -> bool {
        periods.has_grade(&self.bank, self.project.as_ref(), self.at_ms) != self.set_aside.is_some()
    }
}

impl Examples<'_> {
    /// Safe to repeat.
    pub(crate) fn set_aside(&self, periods: &SetAside) -> Result<()> {
        for (bank, runs) in self.runs_to_change(periods) {
            if self.ingest.check_may_write(&bank).is_ok() {
                runs.chunks(RUNS_PER_COMMIT).try_for_each(|runs| self.change_runs(&bank, runs, periods))?;
            }
        }
        Ok(())
    }

    /// The examples whose grades from this site would change if `periods` were set aside.
    pub fn changed_by(&self, periods: &SetAside) -> BTreeSet<LessonId> {
        let mut examples = BTreeSet::new();
        for run in self.runs_to_change(periods).values().flatten() {
            let made = self.of_run(run);
            let resting = made.graded.iter().filter_map(|it| it.set_aside.as_ref()).flatten().copied();
            examples.extend(made.counts().chain(resting).map(|(id, _)| id));
        }
        examples
    }

    /// Those to take back come first, and the others follow in the order of their grades, so the latest answer leads.
    fn runs_to_change(&self, periods: &SetAside) -> BTreeMap<BankId, Vec<RunDigest>> {
        let graded = |run| Some((ledger::graded(&self.ingest.store, &run).filter(|it| it.must_change(periods))?, run));
        let mut runs = Vec::from_iter(self.ingest.store.run_digests().into_iter().filter_map(graded));
        runs.sort_by_key(|(graded, _)| (graded.set_aside.is_some(), graded.at_ms));
        let mut by_bank = BTreeMap::<BankId, Vec<RunDigest>>::new();
        for (graded, run) in runs {
            by_bank.entry(graded.bank).or_default().push(run);
        }
        by_bank
    }

    fn change_runs(&self, bank: &BankId, runs: &[RunDigest], periods: &SetAside) -> Result<()> {
        let mut change = Change::new(self.ingest, bank, RemoteHits::default());
        for run in runs {
            // Read under the change's lock, because the run may have been graded again.
            let mut made = self.of_run(run);
            let Some(mut graded) = made.graded.take().filter(|it| it.must_change(periods)) else { continue };
            if let Some(counts) = graded.set_aside.take() {
                for (id, source) in counts {
                    if change.count_again(&id, source) {
                        made.note(id, source);
                    }
                }
            } else {
                let counts = made.take_counts();
                counts.iter().for_each(|(id, source)| change.release(id, *source));
                graded.set_aside = Some(counts);
            }
            made.graded = Some(graded);
            change.settings.extend(ledger::run_settings(&self.ingest.store, run, &made));
        }
        change.commit(None)
    }
}
