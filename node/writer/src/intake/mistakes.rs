//! Consults the ledger of mistakes about a run with feedback, and lists the feedback that no writer may learn from.

use folklore_api::ApiResult;
use folklore_model_jobs::InductionPlan;

use super::{Intake, feedback::objections_fingerprint};
use crate::{
    case::CapturedRun,
    input::JobInput,
    ledger::{self, Ledger},
};

const NO_PLAYBOOK: &str = "a user has complained, and only the writer of a playbook reads complaints; \
                           correct the run if the user is right";
const FOLLOWS_EXCEPTION: &str = "a call was rejected or a user has complained, but the run followed this site's \
                                 exception to a shared rule; change that with 'folklore edit' if it is wrong";

impl Intake {
    /// Whether a run has gone wrong although it was given the fix of a known mistake. Every other site gives that fix
    /// too, so the writer must find out at once whether it has failed.
    pub(super) fn may_have_failed_fix(&self, JobInput { source, grade, .. }: &JobInput) -> ApiResult<bool> {
        if !grade.has_feedback() || source.given.is_empty() {
            return Ok(false);
        }
        let known = self.mistakes.known(&source.bank, &source.mistakes_agent())?;
        Ok(known.iter().any(|mistake| source.given.iter().any(|id| mistake.fix_versions.contains(id))))
    }

    /// Takes the complaints out of a case that is on no track, and lists them for a person. A decision has no steps that
    /// could bear a complaint out, so a rule from one would rest on the user's word alone.
    pub(super) fn leave_complaints_to_person(&self, case: &mut CapturedRun) -> ApiResult<()> {
        let JobInput { source, grade, .. } = &mut case.input;
        let complaints = std::mem::take(&mut grade.complaints);
        // A repeated end must not replace what the writer has found since.
        let is_new = Ledger::new(self.ingest.store()).get(&ledger::covered(&source.bank, &case.identity)) == 0;
        // A correction is the answer that the person would be asked for.
        if complaints.is_empty() || grade.correction.is_some() || !is_new {
            return Ok(());
        }
        self.mistakes.record_unused(&source.bank, &source.mistaken_run(), NO_PLAYBOOK)
    }

    /// Lists the rejections and complaints of a run that was given its site's exception, and so teaches no shared lesson.
    pub(super) fn list_feedback_on_exception(&self, case: &CapturedRun, model: &InductionPlan) -> ApiResult<()> {
        let source = &case.input.source;
        if self.ingest.check_may_write(&source.bank).is_err() {
            return Ok(());
        }
        let feedback = self.keep_feedback_in(case)?;
        let fingerprint = objections_fingerprint(&feedback);
        let listed = ledger::follows_exception(&source.bank, &case.identity);
        let ledger = Ledger::new(self.ingest.store());
        if ledger.get(&listed) != fingerprint {
            // The writer may have read them before the run was given the exception.
            let was_read = ledger.get(&ledger::objected(&source.bank, &case.identity)) == fingerprint;
            if feedback.objections().next().is_some() && !was_read {
                self.mistakes.record_unused(&source.bank, &source.mistaken_run(), FOLLOWS_EXCEPTION)?;
            }
            self.queue.update(source.bank, [(listed, fingerprint)])?;
        }
        // Last, so that a complaint among the replies finds the run marked.
        self.replies.add(case, model)
    }

    /// Whether a run has come as one that was given its site's exception.
    pub(crate) fn has_followed_exception(&self, case: &CapturedRun) -> bool {
        Ledger::new(self.ingest.store()).get(&ledger::follows_exception(&case.input.source.bank, &case.identity)) != 0
    }
}
