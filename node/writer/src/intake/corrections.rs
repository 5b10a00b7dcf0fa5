//! Queues the reflection on a corrected run, which takes the place of every earlier reading of that run.
//!
//! The correction is part of the job's input and not of the stored run, so no peer can fetch it.

use folklore_api::{ApiResult, Ask, OLDEST_LEFT_OUT, QUEUE_FULL};
use folklore_banks::archive::run_in_bank;
use folklore_model_jobs::InductionPlan;
use folklore_protocol::{BankId, RunDigest};
use folklore_run_log::{Correction, RunCorrections};

use super::{Intake, Taken, grades::grade_of};
use crate::{
    case::CapturedRun,
    evidence::{Evidence, State, Urgency},
    input::JobInput,
    ledger::{self, Ledger},
    support,
};

impl Intake {
    /// Prevents the guess and the ordinary reflection on a conversation whose correction is about to be queued.
    pub fn skip(&self, conversation: &CapturedRun) -> ApiResult<()> {
        let bank = conversation.input.source.bank;
        let id = conversation.input.source.id();
        let mut evidence = self.evidence.lock();
        if evidence.entries().any(|it| it.id == id && !it.is_corrected && !it.is_on_track) {
            evidence.erase(&[id])?;
        }
        let _updating = self.queue.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        support::note_reading(&mut ledger, conversation);
        ledger.set(&ledger::covered(&bank, &conversation.identity), conversation.steps.max(1) as u64);
        let graded = ledger::graded(&bank, &conversation.identity);
        if ledger.get(&graded) != 0 {
            // The new grade must not reopen the conversation.
            ledger.set(&graded, 0);
        }
        if self.ingest.library().runs_trials(&bank) {
            ledger.set(&ledger::guessed(&bank, &conversation.identity), 1);
        }
        self.queue.write(bank, &ledger.into_settings())
    }

    /// Durably queues a corrected conversation with all of its corrections, unless the request repeats the latest one.
    pub(super) fn queue_corrected(&self, plan: &InductionPlan, mut conversation: CapturedRun) -> ApiResult<Taken> {
        // A correction is news, however old its run is.
        conversation.input.source.ended_ms = self.ingest.now_ms();
        let Some(mut correction) = conversation.input.grade.correction.take() else {
            return Ok(Taken::default());
        };
        let bank = conversation.input.source.bank;
        let import_stamp_ms = conversation.input.source.import_stamp_ms;
        self.ingest.check_may_write(&bank)?;
        let mut evidence = self.evidence.lock();
        let updating = self.queue.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        let corrected = ledger::corrected(&bank, &conversation.identity);
        let previous = ledger.get(&corrected);
        let fingerprint = fingerprint(&correction);
        if previous == fingerprint {
            return Ok(Taken::default());
        }
        support::note_reading(&mut ledger, &conversation);
        ledger.set(&corrected, fingerprint);
        if conversation.input.source.track.is_some() {
            // A later pass must find that the run was graded, and so take back its checks.
            ledger.set(&ledger::graded(&bank, &conversation.identity), grade_of(&conversation.input.grade));
        }
        ledger.set(&ledger::covered(&bank, &conversation.identity), conversation.steps.max(1) as u64);
        let waiting = self.queue.waiting_inputs(&conversation.input);
        let mut all = match self.corrections.get(&conversation)? {
            Some(kept) => kept,
            None => self.unkept_corrections(&waiting, previous, &correction),
        };
        all.join(&mut correction, import_stamp_ms);
        self.corrections.put(&conversation, all)?;

        conversation.input.grade.correction = Some(correction.clone());
        let id = conversation.input.source.id();
        let mut state = State::Queued;
        if self.mode_of(&conversation.input.source).keeps_all_runs() {
            let urgency = self.urgency_of_correction(&evidence, &conversation.input);
            state = self.keep(&mut evidence, plan, &mut conversation, urgency, &mut ledger)?;
        } else if evidence.entries().any(|it| it.id == id) {
            evidence.erase(&[id])?;
        }
        let mut queued = Vec::new();
        if state == State::Queued {
            queued = self.queue.submit(plan, &conversation, evidence.reference_to(&conversation), ledger)?;
            if queued.is_empty() {
                tracing::warn!("{QUEUE_FULL}");
                return Ok(Taken { jobs: 0, warning: Some(QUEUE_FULL.into()) });
            }
        } else {
            self.queue.write(bank, &ledger.into_settings())?;
        }
        // Only now, so that a full disk does not cost the earlier correction too.
        self.queue.drop_inputs(|other| waiting.iter().any(|it| it == other && !queued.contains(it)))?;
        drop(updating);
        self.release(&mut evidence, |it| it.id == id && it.state == State::Queued)?;
        self.drop_induction_jobs(&bank, &correction)?;
        Ok(Taken { jobs: 1, warning: correction.is_incomplete.then(|| OLDEST_LEFT_OUT.into()) })
    }

    /// A correction that may take back what its run has taught does not wait for others.
    fn urgency_of_correction(&self, evidence: &Evidence, JobInput { source, grade, .. }: &JobInput) -> Urgency {
        let id = source.id();
        // Neither does a correction in words that amends an earlier grade.
        let is_amended = grade.is_corrected_in_words && evidence.entries().any(|it| it.id == id && it.is_graded());
        let has_taught = !self.ingest.sources().lessons_of(&id).is_empty();
        if support::may_take_back(source, grade) && (is_amended || has_taught) { Urgency::Now } else { Urgency::Paced }
    }

    /// What is left of a run's corrections when none is kept: they have expired, or an earlier release got them.
    ///
    /// `previous` is the fingerprint of the last request, or zero if there was none.
    fn unkept_corrections(&self, waiting: &[String], previous: u64, new: &Correction) -> RunCorrections {
        if previous == 0 {
            return RunCorrections::default();
        }
        match waiting.iter().find_map(|id| self.queue.outline(id).ok()?.grade.correction) {
            Some(correction) => RunCorrections::of(&correction),
            None if new.remarks().any(|remark| ledger::fingerprint(&remark.text) == previous) => {
                RunCorrections::default()
            }
            None => RunCorrections::lost(),
        }
    }

    /// Drops the jobs that would read the run without its correction.
    fn drop_induction_jobs(&self, bank: &BankId, correction: &Correction) -> ApiResult<()> {
        let stored: Vec<RunDigest> = correction.runs.iter().map(|run| run_in_bank(bank, run)).collect();
        self.queue.drop_inductions(|work| work.ask != Ask::Contrast && work.runs.iter().any(|run| stored.contains(run)))
    }
}

/// Identifies the corrections of one request.
pub(super) fn fingerprint(correction: &Correction) -> u64 {
    let texts: Vec<&str> = correction.remarks().map(|remark| remark.text.as_str()).collect();
    ledger::fingerprint(&texts.join("\0"))
}
