//! Takes back a run's corrections: the writer loses them, and lessons lose the run's support.

use std::collections::BTreeSet;

use folklore_api::{ApiResult, Grade};
use folklore_ingest::{Relation, is_label_free};
use folklore_protocol::LessonId;

use super::{
    LessonWriter,
    case::{CapturedRun, without_secrets},
    input::JobInput,
    ledger::{self, Ledger},
    support,
};

impl LessonWriter {
    /// Durably leaves a run as if it had never been corrected or read. The caller then takes it in with `grade`.
    ///
    /// Returns the lessons that came from the run and stay in use. `None` if there was nothing to take back, as when
    /// a request is repeated.
    pub fn withdraw_corrections(&self, run: &CapturedRun, grade: &Grade) -> ApiResult<Option<Vec<LessonId>>> {
        let source = &run.input.source;
        let bank = source.bank;
        let keys = [ledger::corrected, ledger::covered, ledger::graded].map(|key| key(&bank, &run.identity));
        // An answer to the old correction is either committed by now, or will find its job dropped.
        let _paused = self.pause();
        let was_corrected = Ledger::new(self.ingest.store()).get(&keys[0]) != 0;
        let kept = self.intake.corrections.of_case(run)?;
        let strictness = self.ingest.library().strictness(&bank);
        let new = Vec::from_iter(grade.correction_text().map(|text| without_secrets(&text, strictness)));
        let is_repeated = was_corrected && !new.is_empty() && kept == new;
        if is_repeated || (!was_corrected && kept.is_empty()) {
            return Ok(None);
        }
        self.ingest.check_may_write(&bank)?;

        let mut evidence = self.intake.evidence.lock();
        evidence.erase(&[source.id()])?;
        let updating = self.queue.updating.lock();
        self.queue.remove_overflow(run)?;
        let waiting = self.queue.waiting_inputs(&run.input);
        self.queue.drop_inputs(|id| waiting.iter().any(|it| it == id))?;
        drop(updating);
        drop(evidence);

        let written = self.written_from(&run.input)?;
        support::retract_lessons_of(&self.ingest, &run.input)?;
        self.erase_questions(&[source.id()])?;
        self.mistakes.take_back(&[source.id().into()])?;
        // Last, so that a request that is repeated after a crash still finds something to take back.
        self.intake.corrections.remove(run)?;
        self.queue.update(bank, keys.map(|key| (key, 0)))?;
        let is_in_use = |id: &LessonId| self.ingest.catalogue().teaches(&self.ingest.shard_of(&bank, id), id);
        Ok(Some(written.into_iter().filter(is_in_use).collect()))
    }

    /// The lessons that may have the words of a run's correction: those that rest on the run, and their later versions.
    fn written_from(&self, input: &JobInput) -> ApiResult<BTreeSet<LessonId>> {
        let catalogue = self.ingest.catalogue();
        let mut lessons = BTreeSet::new();
        for linked in self.ingest.sources().lessons_of(&input.source.id()) {
            let id = linked.lesson;
            if linked.relation == Relation::Wrote
                && !linked.is_taken_back
                && catalogue.lesson(&id)?.is_some_and(|lesson| !is_label_free(&lesson))
            {
                lessons.insert(id);
                lessons.extend(catalogue.later_versions(&self.ingest.shard_of(&linked.bank, &id), &id));
            }
        }
        Ok(lessons)
    }
}
