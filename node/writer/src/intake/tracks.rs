//! Takes in the runs that a mode has claimed for its [track](crate::run_selection::RunSelection::track).
//! They need no grade, and the mode alone decides when they are read.

use folklore_api::ApiResult;
use folklore_model_jobs::InductionPlan;
use folklore_protocol::Outcome;
use folklore_run_log::{CaseGrade, CaseSource, RunTools};

use super::{Intake, grades::grade_of};
use crate::{
    case::{CapturedRun, without_secrets},
    evidence::{Habit, RunCounts, State, Urgency},
    ledger::{self, Ledger},
    modes::{self, Mode},
    support,
};

impl Intake {
    /// Whether a run will be kept on a track whatever its agent's other runs are, and read together with those.
    pub fn is_claimed(&self, run: &CapturedRun) -> bool {
        self.claiming_mode(run, Habit::Unknown).is_some()
    }

    fn claiming_mode(&self, run: &CapturedRun, habit: Habit) -> Option<&'static Mode> {
        let mode = modes::claiming(&self.queue.induction, &run.input, habit)?;
        self.ingest.library().is_fleet_bank(&run.input.source.bank).then_some(mode)
    }

    /// Puts a run on the track of the mode that claims it, and returns whether one does.
    pub(super) fn assign_track(&self, run: &mut CapturedRun, habit: Habit, tools: impl FnOnce() -> RunTools) -> bool {
        let Some(mode) = self.claiming_mode(run, habit) else { return false };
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

    /// Like [`Self::assign_track`], for a run that comes by itself and may be kept already.
    pub(super) fn assign_live_track(&self, run: &mut CapturedRun) -> ApiResult<bool> {
        if !self.queue.induction.has_playbooks() || !run.input.source.is_comparable() {
            return Ok(false);
        }
        let id = run.input.source.id();
        let evidence = self.evidence.lock();
        let kept = evidence.entries().find(|it| it.id == id).map(|it| it.read()).transpose()?.flatten();
        let kept = kept.map(|kept| kept.input);
        // A decision stays with its rules when it is ended again without its right answer.
        if run.input.grade.correction.is_none() && kept.as_ref().is_some_and(|it| it.grade.expected.is_some()) {
            return Ok(false);
        }
        let kept = kept.map(|it| it.source).filter(|it| it.track.is_some());
        let habit = evidence.habit(kept.as_ref().unwrap_or(&run.input.source), RunCounts::default());
        drop(evidence);
        let setup = run.setup.clone();
        if !self.assign_track(run, habit, || setup.tools()) {
            return Ok(false);
        }
        if let Some(kept) = kept {
            fill_gaps(&mut run.input.source, kept);
        }
        Ok(true)
    }

    /// Durably keeps a run that has a track, unless it has neither new steps nor a new grade. Returns its jobs' number.
    pub(super) fn queue_on_track(&self, plan: &InductionPlan, mut run: CapturedRun) -> ApiResult<u64> {
        let bank = run.input.source.bank;
        let id = run.input.source.id();
        let mut evidence = self.evidence.lock();
        let kept = evidence.entries().find(|it| it.id == id);
        let is_overturned = run.input.grade.outcome == Outcome::Success
            && kept.is_some_and(|it| matches!(it.rank.outcome, Outcome::Failure | Outcome::Partial));
        if is_overturned {
            self.reopen_if_regraded(&run, true)?;
        } else if let Some(kept) = kept.filter(|it| it.has_feedback)
            && let Some(kept) = kept.read()?
        {
            keep_feedback(&mut run.input.grade, kept.input.grade);
        }
        let updating = self.queue.updating.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        let [covered, graded] = [ledger::covered, ledger::graded].map(|key| key(&bank, &run.identity));
        let grade = &run.input.grade;
        let has_new_steps = ledger.get(&covered) < run.steps.max(1) as u64;
        // A correction says more than any other grade.
        let is_corrected = ledger.get(&ledger::corrected(&bank, &run.identity)) != 0;
        let has_new_grade =
            !is_corrected && grade.outcome != Outcome::Unknown && ledger.get(&graded) != grade_of(grade);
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

/// Late feedback may come without the run's setup, which the `kept` case of that run still has.
fn fill_gaps(source: &mut CaseSource, kept: CaseSource) {
    if source.work.is_empty() {
        source.work = kept.work;
    }
    if source.projects.is_empty() {
        source.projects = kept.projects;
    }
    if source.tools.is_empty() {
        source.tools = kept.tools;
    }
    if source.instructions.is_empty() {
        source.instructions = kept.instructions;
    }
    if source.given.is_empty() {
        source.given = kept.given;
    }
    if source.hidden_hosts.is_empty() {
        source.hidden_hosts = kept.hidden_hosts;
    }
    source.tool_fingerprints.add_missing(kept.tool_fingerprints);
}

/// A run that goes on after the team's word keeps that word, which the writer may not have read yet.
fn keep_feedback(grade: &mut CaseGrade, kept: CaseGrade) {
    if grade.outcome == Outcome::Unknown {
        grade.outcome = kept.outcome;
    }
    if grade.reason.is_empty() && grade.outcome == kept.outcome {
        grade.reason = kept.reason;
    }
    if grade.correction.is_none() {
        grade.correction = kept.correction;
        grade.is_corrected_in_words = kept.is_corrected_in_words;
    }
}
