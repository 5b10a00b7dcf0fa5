//! Counts ended runs for their lessons, and publishes the totals when they are due.

use std::collections::BTreeMap;

use folklore_api::ApiResult;
use folklore_fixes::tags::Tags;
use folklore_formats::session_id;
use folklore_protocol::{
    BankId, LessonId, Outcome, RunDigest,
    results::{LessonResults, is_graded_run_due, is_ungraded_run_due},
};
use folklore_recall::{BankView, results_key, verdicts_key};
use folklore_scripts::ScriptReport;
use folklore_stats::{BankLesson, CallOutcome, Counted, RunKey};
use folklore_store::{run::Run, storage::runs::RunRow};

use super::{Ingest, IngestError, error::Result};

/// This node's counts of runs for their lessons.
pub struct Results<'a> {
    pub(crate) ingest: &'a Ingest,
}

impl Results<'_> {
    /// Counts a run for the lessons that it got or was denied. One that follows this site's exception counts for no
    /// shared lesson. Idempotent.
    pub fn count_run(
        &self,
        run: &RunKey,
        given: &[BankLesson],
        outcome: Outcome,
        digest: Option<RunDigest>,
    ) -> Result<()> {
        let published = |lesson: &BankLesson| self.published(lesson);
        let mut given = self.ingest.library.without_later_versions(given);
        let ids = Vec::from_iter(given.iter().map(|(_, id)| *id));
        if self.ingest.library.follows_exception(&ids, &self.ingest.library.ledger.unrelated(run)) {
            let local = self.ingest.library.local_bank();
            given.retain(|(bank, _)| Some(*bank) == local);
            self.ingest.library.ledger.leave_trials(run).map_err(IngestError::Ledger)?;
        }
        given.retain(|(_, id)| self.ingest.library.may_count(run, id));
        let counted =
            self.ingest.library.ledger.end(run, &given, outcome, digest, published).map_err(IngestError::Ledger)?;
        self.publish_due(&counted);
        Ok(())
    }

    /// Notes how a script of a run has ended, and counts the routines that it has called. Its step is recorded even if this
    /// fails.
    pub fn count_script(&self, run: &RunKey, bank: &BankId, report: &ScriptReport) {
        if report.has_stopped
            && let Err(error) = self.ingest.library.ledger.set_script_stopped(run)
        {
            tracing::warn!(%error, "cannot note that a script has stopped");
        }
        let mut outcomes = BTreeMap::new();
        for call in &report.routine_calls {
            self.ingest.usage().routine_calls.count(call.outcome);
            if outcomes.get(&call.routine) != Some(&CallOutcome::Warned) {
                outcomes.insert(call.routine, call.outcome);
            }
        }
        for (id, outcome) in outcomes {
            if outcome.is_conclusive()
                && let Some(routine) = self.with_banks(bank, &[id]).first()
                && let Err(error) = self.count_routine(run, routine, outcome)
            {
                tracing::warn!(%error, routine = %id, "cannot count or publish the use of a routine");
            }
        }
    }

    /// Durably counts how a run's latest call of a routine has ended, in place of any earlier call in that run.
    ///
    /// An error may be the model's, which a later call corrects. A warning is about the routine, so it stands.
    fn count_routine(&self, run: &RunKey, (bank, routine): &BankLesson, call: CallOutcome) -> ApiResult<()> {
        let library = &self.ingest.library;
        if !library.may_count(run, routine) {
            return Ok(());
        }
        let results = (*bank, results_key(routine));
        let was_failing = library.fails_here(&results);
        let published = |lesson: &BankLesson| self.published(lesson);
        let key = run.for_routine(routine);
        if call == CallOutcome::Warned {
            library.ledger.set_warned(&key)?;
        }
        let outcome = if call == CallOutcome::Returned { Outcome::Success } else { Outcome::Failure };
        let counted = library.ledger.end(&key, &[results], outcome, None, published)?;
        if library.fails_here(&results) == was_failing {
            self.publish_due(&counted);
        } else {
            // The other sites must learn of a suspension, and of its end, without waiting for a batch.
            self.publish_all(bank, |results| graded_runs(results) > 0)?;
        }
        Ok(())
    }

    /// Durably counts a run that `went_wrong` against each routine that it has called, or else takes that back.
    pub fn count_verdict(&self, run: &RunKey, went_wrong: bool) -> ApiResult<()> {
        let ledger = &self.ingest.library.ledger;
        for (bank, results) in ledger.called_routines(run) {
            let key = run.for_verdict(&results);
            if went_wrong || !ledger.arms(&key).is_empty() {
                let outcome = if went_wrong { Outcome::Failure } else { Outcome::Success };
                let published = |lesson: &BankLesson| self.published(lesson);
                self.publish_due(&ledger.end(&key, &[(bank, verdicts_key(&results))], outcome, None, published)?);
            }
        }
        Ok(())
    }

    /// This node's latest published totals.
    fn published(&self, (bank, lesson): &BankLesson) -> Option<LessonResults> {
        let me = self.ingest.author();
        let own = |view: BankView<'_>| view.results().of_member(lesson, &me, view.roster).cloned();
        self.ingest.library.read_results(bank, own).ok().flatten()
    }

    /// The bank of each lesson that a run of `bank` was given: that bank, or else the first that has the lesson.
    pub fn with_banks(&self, bank: &BankId, given: &[LessonId]) -> Vec<BankLesson> {
        let bank_of = |id: &LessonId| {
            let bank = &self.ingest.shard_of(bank, id);
            let stored =
                self.ingest.catalogue.standing(id, Some(bank)).or_else(|| self.ingest.catalogue.standing(id, None));
            // A query-only member stores no lesson of its bank.
            stored.map(|(bank, ..)| bank).or_else(|| self.ingest.catalogue.query_only(bank).map(|_| *bank))
        };
        given.iter().filter_map(|id| Some((bank_of(id)?, *id))).collect()
    }

    /// Lets the label of an imported transcript count for the lessons that hooks gave its conversation.
    pub(crate) fn link_transcript(&self, digest: RunDigest, run: &Run) {
        // A subagent's transcript has the session's id, but not its outcome.
        let Some(session) = session_id(run).filter(|_| !run.tags.has("subagent")) else { return };
        if let Err(error) = self.ingest.library.ledger.link_session(session, digest) {
            tracing::warn!(%error, "an imported run will not count for the lessons that it got");
        }
    }

    /// Recounts the runs that get an outcome with these rows.
    pub(crate) fn recount(&self, rows: &[RunRow]) -> Result<()> {
        for row in rows {
            // The store keeps an outcome that the row does not expect to replace.
            let stored = self.ingest.store.run_outcome(&row.digest).unwrap_or(Outcome::Unknown);
            if stored == Outcome::Unknown || stored == row.over {
                self.ingest.usage().ended.regrade(&row.digest, row.outcome);
                let counted =
                    self.ingest.library.ledger.relabel(&row.digest, row.outcome).map_err(IngestError::Ledger)?;
                self.publish_due(&counted);
            }
        }
        Ok(())
    }

    /// Publishes the totals of all lessons with graded runs, without waiting for a batch to fill.
    pub fn publish_graded(&self) -> ApiResult<()> {
        for bank in self.ingest.store.banks() {
            self.publish_all(&bank.id, |results| graded_runs(results) > 0)?;
        }
        Ok(())
    }

    /// Publishes all that a bank lacks, for a node that may never start again. Returns whether it lacked anything.
    pub fn publish_last(&self, bank: &BankId) -> ApiResult<bool> {
        let has_readers = self.has_other_authors(bank);
        self.publish_all(bank, |results| has_readers || graded_runs(results) > 0)
    }

    /// Continues from the results that have returned from peers after a restore, and publishes the sums. Returns whether
    /// there were any to publish.
    pub fn recover(&self) -> ApiResult<bool> {
        let mut has_published = false;
        for bank in self
            .ingest
            .store
            .banks()
            .into_iter()
            .filter(|bank| self.ingest.library.ledger.lost_seqs(&bank.id).is_some())
        {
            if self.catch_up(&bank.id)? {
                has_published |= self.publish_all(&bank.id, |_| true)?;
            }
        }
        Ok(has_published)
    }

    /// Returns whether the bank lacked any of the wanted totals.
    fn publish_all(&self, bank: &BankId, is_wanted: impl Fn(&LessonResults) -> bool) -> ApiResult<bool> {
        if !self.ingest.library.shares_results(bank) {
            return Ok(false);
        }
        let _publishing = self.ingest.publishing.lock();
        self.catch_up(bank)?;
        self.publish(bank, is_wanted, usize::MAX)
    }

    /// The caller holds the lock for publishing, and has caught up.
    fn publish(
        &self,
        bank: &BankId,
        is_wanted: impl Fn(&LessonResults) -> bool,
        max_records: usize,
    ) -> ApiResult<bool> {
        let me = self.ingest.author();
        let mut own = self.ingest.library.ledger.totals_in(bank);
        own.retain(|_, results| is_wanted(results));
        if own.is_empty() {
            return Ok(false);
        }
        let unpublished = |view: BankView<'_>| view.results().unpublished(&me, &own, view.roster, view.is_public);
        let mut claims = self.ingest.library.read_results(bank, unpublished)?;
        if claims.is_empty() {
            return Ok(false);
        }
        claims.truncate(max_records);
        // After a power cut, the ledger must still have every run that was published.
        self.ingest.library.ledger.flush()?;
        self.ingest.claim(bank, claims)?;
        Ok(true)
    }

    /// Gives the ledger the runs that this node has published and since lost. Returns whether there were any.
    fn catch_up(&self, bank: &BankId) -> ApiResult<bool> {
        let me = self.ingest.author();
        let ledger = &self.ingest.library.ledger;
        let lost_seqs = ledger.lost_seqs(bank).unwrap_or_default();
        let lessons = ledger.totals_in(bank);
        if lessons.is_empty() {
            return Ok(false);
        }
        let mut lost = Vec::new();
        let mut latest = Vec::new();
        self.ingest.library.read_results(bank, |view| {
            for id in lessons.keys() {
                let entry = |results: &LessonResults| ((*bank, *id), results.clone());
                lost.extend(view.results().latest_within(id, &me, &lost_seqs).map(entry));
                latest.extend(view.results().of_member(id, &me, view.roster).map(entry));
            }
        })?;
        let mut has_recovered = false;
        for (lesson, results) in lost {
            has_recovered |= ledger.recover_lost(lesson, results)?;
        }
        for (lesson, results) in latest {
            has_recovered |= ledger.recover_latest(lesson, results)?;
        }
        Ok(has_recovered)
    }

    fn has_other_authors(&self, bank: &BankId) -> bool {
        self.ingest.catalogue.authors(bank).keys().any(|key| *key != self.ingest.author())
    }

    /// The runs are counted already, so after a failure their results only wait for the next batch.
    fn publish_due(&self, counted: &[Counted]) {
        for counted in counted.iter().filter(|counted| self.ingest.library.shares_results(&counted.bank)) {
            if let Err(error) = self.publish_if_due(counted) {
                tracing::warn!(%error, "cannot publish the results of runs yet");
            }
        }
    }

    fn publish_if_due(&self, counted: &Counted) -> ApiResult<()> {
        let bank = &counted.bank;
        if counted.is_graded && counted.lessons.iter().any(|id| self.ingest.library.would_turn_worse(bank, id)) {
            // The finding also rests on the last runs of the earlier versions.
            return self.publish_all(bank, |results| graded_runs(results) > 0).map(drop);
        }
        let is_due = if counted.is_graded {
            is_graded_run_due(counted.runs.graded) || self.turns_lesson_bad(counted)?
        } else {
            // Uses without an outcome decide nothing. They only tell other members that their lessons are used.
            is_ungraded_run_due(counted.runs.ungraded) && self.has_other_authors(bank)
        };
        if !is_due {
            return Ok(());
        }
        let _publishing = self.ingest.publishing.lock();
        // Totals that a restore has rewound must not wait for later batches.
        let max_records = if self.catch_up(bank)? { usize::MAX } else { 1 };
        self.publish(bank, |_| true, max_records).map(drop)
    }

    fn turns_lesson_bad(&self, Counted { bank, lessons, .. }: &Counted) -> ApiResult<bool> {
        let me = self.ingest.author();
        let totals = |id: &LessonId| Some((*id, self.ingest.library.ledger.totals(&(*bank, *id))?));
        let own: Vec<(LessonId, LessonResults)> = lessons.iter().filter_map(totals).collect();
        self.ingest.library.read_results(bank, |view| {
            own.iter().any(|(id, results)| view.results().would_turn_bad(id, &me, results, view.roster, view.is_public))
        })
    }
}

fn graded_runs(results: &LessonResults) -> u64 {
    results.all.total().runs + results.withheld.total().runs
}
