//! Takes in the runs that a mode has claimed for its [track](crate::learning::writer::run_selection::RunSelection::track).
//! They need no grade, and the mode alone decides when they are read.

use folklore_protocol::Outcome;

use super::{Intake, grades::grade_of};
use crate::{
    api::ApiResult,
    learning::{
        live_run::RunTools,
        worker::Plan,
        writer::{
            case::{CapturedRun, without_secrets},
            evidence::{State, Urgency},
            ledger::{self, Ledger},
            modes::{self, Mode},
            support,
        },
    },
};

impl Intake {
    /// Whether a run will be kept on a track, and read together with its agent's others.
    pub fn is_claimed(&self, run: &CapturedRun) -> bool {
        self.claiming_mode(run).is_some()
    }

    /// A run that was ever corrected stays with the mode that can take the correction back.
    fn claiming_mode(&self, run: &CapturedRun) -> Option<&'static Mode> {
        let bank = &run.input.source.bank;
        let mode = modes::claiming(&self.queue.induction, &run.input)?;
        let was_corrected = Ledger::new(self.ingest.store()).get(&ledger::corrected(bank, &run.identity)) != 0;
        let may_claim = run.input.grade.correction.is_none() && !was_corrected;
        if may_claim && self.ingest.library().is_fleet_bank(bank) { Some(mode) } else { None }
    }

    /// Puts a run on the track of the mode that claims it, and returns whether one does.
    pub(super) fn assign_track(&self, run: &mut CapturedRun, tools: impl FnOnce() -> RunTools) -> bool {
        let Some(mode) = self.claiming_mode(run) else { return false };
        let input = &mut run.input;
        if input.source.track.is_none() {
            input.source.track = mode.runs.track().map(String::from);
            input.source.replaces_induction = true;
            mode.runs.prepare(input, tools());
            let strictness = self.ingest.library().strictness(&input.source.bank);
            for definition in input.source.tools.values_mut() {
                *definition = without_secrets(definition, strictness);
            }
        }
        true
    }

    /// Durably keeps a run that has a track, unless it has neither new steps nor a new grade. Returns its jobs' number.
    pub(super) fn queue_on_track(&self, plan: &Plan, mut run: CapturedRun) -> ApiResult<u64> {
        let bank = run.input.source.bank;
        let id = run.input.source.id();
        let mut evidence = self.evidence.lock();
        let updating = self.queue.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        let [covered, graded] = [ledger::covered, ledger::graded].map(|key| key(&bank, &run.identity));
        let grade = &run.input.grade;
        let has_new_steps = ledger.get(&covered) < run.steps.max(1) as u64;
        let has_new_grade = grade.outcome != Outcome::Unknown && ledger.get(&graded) != grade_of(grade);
        if !has_new_steps && !has_new_grade {
            return Ok(0);
        }
        let was_read = evidence.entries().any(|it| it.id == id && !it.is_graded() && it.state == State::Settled);
        let only_passes = was_read && !has_new_steps && grade.outcome == Outcome::Success;
        let urgency = if only_passes { Urgency::Never } else { Urgency::Paced };

        support::note_reading(&mut ledger, &run);
        ledger.set(&covered, run.steps.max(1) as u64);
        ledger.set(&graded, grade_of(grade));
        if self.keep(&mut evidence, plan, &mut run, urgency, &mut ledger)? != State::Queued {
            return self.queue.write(bank, &self.queue.undoable(run.input.source.import_stamp_ms, ledger)?).map(|()| 0);
        }
        let jobs = self.queue.submit(plan, &run, evidence.reference_to(&run), ledger)?.len() as u64;
        drop(updating);
        self.release(&mut evidence, |it| it.graded_ms == run.input.grade.graded_ms).map(|()| jobs)
    }
}
