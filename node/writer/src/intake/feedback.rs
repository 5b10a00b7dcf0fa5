//! Brings a run's kept feedback to its case, so that every route and every later reading has all of it.

use folklore_api::{ApiResult, Approver, Feedback, TimeMs};
use folklore_events::rejection_in;
use folklore_fixes::is_rejected_call;
use folklore_model_jobs::{JobPlan, ReflectionKind};
use folklore_protocol::Outcome;
use folklore_recall::TrialRun;
use folklore_run_log::{CaseGrade, Correction, RunFeedback};

use super::{Intake, Taken};
use crate::{
    case::CapturedRun,
    case_store::log_id,
    input::JobInput,
    ledger::{self, Ledger},
};

impl Intake {
    /// The way in for every case: durably keeps it and queues its reflection, as far as `plan` has one. A run is read
    /// again if it has a rejection or a complaint that the writer has not had.
    ///
    /// `trial` says which lessons the run was given or denied. Without it, a failure gets a selective reflection in
    /// place of a guess, and the run's failed routines are not known.
    pub fn take(&self, plan: &JobPlan, mut case: CapturedRun, trial: Option<&TrialRun<'_>>) -> ApiResult<Taken> {
        let Some((_, model)) = &plan.reflection else { return Ok(Taken::default()) };
        if plan.only_lists_feedback {
            return self.list_feedback_on_exception(&case, model).map(|()| Taken::default());
        }
        self.replies.add(&case, model)?;
        let feedback = self.keep_feedback_in(&case)?;
        case.input.grade.complaints = feedback.complaints();
        let bank = case.input.source.bank;
        let objected = ledger::objected(&bank, &case.identity);
        let fingerprint = objections_fingerprint(&feedback);
        if feedback.objections().next().is_none() || Ledger::new(self.ingest.store()).get(&objected) == fingerprint {
            return self.take_planned(plan, case, trial);
        }

        let mut plan = plan.clone();
        attach_corrections(&mut case.input.grade, &feedback);
        if case.input.grade.correction.is_some() {
            plan.reflection = Some((ReflectionKind::Correction, model.clone()));
        }
        let readings = [ledger::covered, ledger::graded, ledger::guessed, ledger::corrected];
        self.queue.update(bank, readings.map(|key| (key(&bank, &case.identity), 0)))?;
        let taken = self.take_planned(&plan, case, trial)?;
        // Last, so that a crash leads to a second reading and not to none.
        self.queue.update(bank, [(objected, fingerprint)])?;
        Ok(taken)
    }

    /// Keeps the case's grade and the rejections that its steps show, and returns all feedback on its run.
    ///
    /// A pass is kept only in the place of another grade, because most runs would otherwise cost a write.
    pub(super) fn keep_feedback_in(&self, case: &CapturedRun) -> ApiResult<RunFeedback> {
        let log = &self.corrections.log;
        let id = log_id(case);
        // An import can be undone, and leaves nothing behind then.
        if case.input.source.import_stamp_ms.is_some() {
            return Ok(log.feedback(&id)?);
        }
        let at = TimeMs(self.ingest.now_ms());
        let CaseGrade { outcome, reason, .. } = &case.input.grade;
        let rejections = self.rejections_in(case, at);
        log.change_feedback(&id, |feedback| {
            let has_grade = feedback.iter().any(|it| matches!(it, Feedback::Grade { .. }));
            if matches!(outcome, Outcome::Failure | Outcome::Partial) || (*outcome == Outcome::Success && has_grade) {
                feedback.set_grade(Feedback::Grade { at, outcome: *outcome, reason: reason.clone() });
            }
            for rejection in &rejections {
                feedback.add_found(rejection.clone());
            }
        })
    }

    /// The calls whose result is a framework's wording for a rejection. Any tool can return that, so none is staff's.
    fn rejections_in(&self, case: &CapturedRun, at: TimeMs) -> Vec<Feedback> {
        let JobInput { source, transcript, .. } = &case.input;
        // A user who sits with their agent interrupts it all the time, and their next prompt says why.
        if !source.is_unattended {
            return Vec::new();
        }
        let strictness = self.ingest.library().strictness(&source.bank);
        let rejected = transcript.steps.iter().filter(|step| step.is_call() && is_rejected_call(&step.observation));
        rejected.map(|step| rejection_in(step, Approver::Anyone, strictness, at)).collect()
    }
}

/// Gives a grade that has no correction of its own the run's kept ones.
fn attach_corrections(grade: &mut CaseGrade, feedback: &RunFeedback) {
    if grade.correction.is_some() {
        return;
    }
    let mut earlier = Vec::from_iter(feedback.corrections().unwrap_or_default().into_remarks());
    if let Some(latest) = earlier.pop() {
        let correction = Correction { latest, earlier, is_incomplete: false, runs: Vec::new() };
        grade.is_corrected_in_words = correction.is_in_words();
        grade.correction = Some(correction);
    }
}

/// The ledger's value for a run's rejections and complaints.
pub(super) fn objections_fingerprint(feedback: &RunFeedback) -> u64 {
    let objections = Vec::from_iter(feedback.objections().map(ToString::to_string));
    ledger::fingerprint(&objections.join("\0"))
}
