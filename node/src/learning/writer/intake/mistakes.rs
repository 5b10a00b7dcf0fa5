//! Consults the ledger of mistakes about a run with feedback, and lists the complaints that no writer may learn from.

use super::Intake;
use crate::{
    api::ApiResult,
    learning::writer::{
        case::CapturedRun,
        input::JobInput,
        ledger::{self, Ledger},
    },
    mistakes::{Effect, Occurrence},
};

const NO_PLAYBOOK: &str = "a user has complained, and only the writer of a playbook reads complaints; \
                           correct the run if the user is right";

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
        let effect = Effect::Nothing(NO_PLAYBOOK.to_owned());
        let occurrence = Occurrence { mistake: None, had_fix: false, effect, line: None };
        self.mistakes.record(&source.bank, &source.mistaken_run(), vec![occurrence]).map(drop)
    }
}
