//! Reads the feedback on a run, and adds a complaint to it.

use folklore_api::{ApiResult, Feedback, TimeMs};
use folklore_ingest::SourceId;
use folklore_model_jobs::{InductionPlan, JobPlan};
use folklore_protocol::{BankId, Outcome};
use folklore_run_log::{CaseGrade, Complaint, RunFeedback, StepsLocation};
use folklore_store::run::{MAX_REASON_BYTES, Run, elide};

use super::{
    LessonWriter, Taken,
    case::{CapturedRun, without_secrets},
    case_store::log_id,
    ledger::{self, Ledger},
};

/// A run whose feedback is asked for.
#[derive(Clone, Copy)]
pub enum FeedbackOn<'a> {
    /// A conversation or an open recorded run, by the id of its file in the run log.
    Logged(&'a str),
    /// A recorded or imported run that has ended.
    Finished(BankId, &'a Run),
}

impl LessonWriter {
    /// The kept feedback on a run, oldest first. [`add_current_grade`] adds a grade that has no entry.
    pub fn feedback(&self, run: FeedbackOn<'_>) -> ApiResult<Vec<Feedback>> {
        let ids = match run {
            FeedbackOn::Logged(id) => vec![id.to_owned()],
            FeedbackOn::Finished(bank, run) => {
                self.intake.corrections.ids_of(&CapturedRun::of_any_run(bank, run, 0))?
            }
        };
        let mut all = Vec::new();
        for id in ids {
            all.extend(self.cases.log.feedback(&id)?.iter().cloned());
        }
        all.sort_by_key(Feedback::at);
        Ok(all)
    }

    /// Grows whenever any run's feedback has changed.
    pub fn feedback_changes(&self) -> u64 {
        self.cases.log.feedback_changes()
    }

    /// Durably adds complaints to an open or ended run of any route, and has `model` read the run with them.
    /// A repeated complaint changes nothing, and neither does one about a run that has been erased.
    ///
    /// `run` is the whole case as [`crate::intake::Intake::take`] has got it. The caller holds none of the writer's locks.
    pub(crate) fn add_complaints(
        &self,
        model: &InductionPlan,
        mut run: CapturedRun,
        complaints: &[Complaint],
    ) -> ApiResult<Taken> {
        let _not_erasing = self.erasing.read();
        if !self.still_has(&run)? {
            return Ok(Taken::default());
        }
        let id = log_id(&run);
        let at = TimeMs(self.ingest.now_ms());
        let masked = |text: &str| self.masked_feedback(&run.input.source.bank, text);
        self.cases.log.change_feedback(&id, |feedback| {
            for Complaint { words, rejected_call } in complaints {
                feedback.add_found(match rejected_call {
                    Some(call) => {
                        Feedback::Rejection { at, call: masked(call), reason: masked(words), by_staff: false }
                    }
                    None => Feedback::Complaint { at, words: masked(words) },
                });
            }
        })?;
        if self.intake.has_followed_exception(&run) {
            return self.intake.take(&JobPlan::of_exception(model), run, None);
        }
        // The run may have been graded since the caller got it. Its corrections come from its kept feedback.
        let grade = self.cases.kept(&id, run.input.source.id())?.map_or(run.input.grade, |kept| kept.stored.grade);
        run.input.grade = CaseGrade { correction: None, ..grade };
        self.intake.take(&JobPlan::of_imported_grade(model, false), run, None)
    }

    /// Durably copies the feedback in a recorded run's open `file` to where it outlasts the run's end.
    pub fn keep_feedback(&self, file: &str, bank: BankId, run: &Run, name: &str) -> ApiResult<()> {
        let given = self.cases.log.feedback(file)?;
        if given.is_empty() {
            return Ok(());
        }
        let id = log_id(&CapturedRun::of_recorded(bank, run, Some(name), &self.ingest));
        let add = |feedback: &mut RunFeedback| given.iter().for_each(|it| feedback.add_reported(it.clone()));
        self.cases.log.change_feedback(&id, add).map(drop)
    }

    /// Whether a model's answer about one of these runs has been stored. Earlier releases did not note that.
    pub fn has_read(&self, runs: &[SourceId]) -> bool {
        let ledger = Ledger::new(self.ingest.store());
        runs.iter().any(|run| ledger.get(&ledger::read(run)) != 0)
    }

    /// The words of a rejection or a complaint as they are kept: without secrets, and shortened.
    fn masked_feedback(&self, bank: &BankId, text: &str) -> String {
        elide(&without_secrets(text, self.ingest.library().strictness(bank)), MAX_REASON_BYTES)
    }

    fn still_has(&self, run: &CapturedRun) -> ApiResult<bool> {
        let source = &run.input.source;
        Ok(match (&run.input.location, source.run) {
            (Some(StepsLocation::Log(position)), _) => {
                self.cases.log.read(&source.conversation, |session| session.began_ms)? == Some(position.began_ms)
            }
            (_, Some(digest)) => self.ingest.store().run_outcome(&digest).is_some(),
            (_, None) => self.cases.log.read(&source.conversation, |_| ())?.is_some(),
        })
    }
}

/// Makes a run's feedback agree with its outcome. Passes have no entry, nor have the grades of earlier releases.
pub fn add_current_grade(feedback: &mut Vec<Feedback>, outcome: Outcome, reason: &str, at: TimeMs) {
    let is_kept = |it: &Feedback| matches!(it, Feedback::Grade { outcome: kept, .. } if *kept == outcome);
    if outcome != Outcome::Unknown && !feedback.iter().any(is_kept) {
        feedback.retain(|it| !matches!(it, Feedback::Grade { .. }));
        feedback.push(Feedback::Grade { at, outcome, reason: reason.to_owned() });
        feedback.sort_by_key(Feedback::at);
    }
}
