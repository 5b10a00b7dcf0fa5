//! Takes in a run without a correction, and undoes its reading when its grade changes.

use folklore_api::ApiResult;
use folklore_model_jobs::InductionPlan;
use folklore_protocol::{Outcome, results::Arm};
use folklore_recall::TrialRun;
use folklore_run_log::{CaseGrade, Inquiry};

use super::Intake;
use crate::{
    case::CapturedRun,
    evidence::{Evidence, State, Urgency},
    input::JobInput,
    interest::{Interest, interest},
    ledger::{self, Ledger},
    run_selection::RunSelection,
    sample::kinds_of,
    support,
};

/// The values of [`ledger::graded`].
const UNGRADED: u64 = 1;
const PASSED: u64 = 2;
const FAILED: u64 = 3;

/// What a grade means for the evidence.
#[derive(Default)]
struct GradeEffect {
    /// The evidence keeps runs of its kind.
    is_kept: bool,
    /// The evidence lacks this grade, even if the run's steps were read before.
    is_missing: bool,
    /// It replaces a grade that other runs may have been compared with.
    overturns: bool,
    /// It is better or worse than all other attempts at its task.
    is_extreme: bool,
}

impl GradeEffect {
    fn of(run: &CapturedRun, mode: &dyn RunSelection, evidence: &Evidence, ledger: &Ledger<'_>) -> Self {
        let input = &run.input;
        let source = &input.source;
        if input.grade.outcome == Outcome::Unknown || !source.is_unattended || source.is_private {
            return Self::default();
        }
        let id = source.id();
        let earlier = evidence.entries().find(|it| it.id == id && it.is_graded());
        let is_regraded = earlier.is_some_and(|it| it.is_regraded_by(&input.grade));
        // A correction says more than any other grade.
        if !is_regraded && ledger.get(&ledger::corrected(&source.bank, &run.identity)) != 0 {
            return Self::default();
        }
        let attempts = evidence.attempts_beside(run);
        let is_compared = mode.keeps_all_runs() || (!attempts.is_empty() && (earlier.is_none() || is_regraded));
        let is_kept = is_compared || is_regraded || input.grade.score.is_some();
        let is_first =
            input.grade.score.is_some() || ledger.get(&ledger::graded(&source.bank, &run.identity)) == UNGRADED;
        let orders = Vec::from_iter(attempts.iter().map(|other| input.grade.rank().compare(&other.rank)));
        Self {
            is_kept,
            is_missing: is_regraded || (is_kept && earlier.is_none() && is_first),
            overturns: is_regraded && (is_compared || earlier.is_some_and(|it| it.state != State::Settled)),
            is_extreme: is_kept
                && orders.first().is_some_and(|first| first.is_ne() && orders.iter().all(|it| it == first)),
        }
    }
}

impl Intake {
    /// Durably takes in a run that no induction reads, and returns the number of its jobs. `trial` is given for a
    /// failure whose cause the writer may guess.
    ///
    /// A routine run that is not drawn counts as covered too, so a repeated end does not draw again.
    pub(super) fn queue_graded(
        &self,
        plan: &InductionPlan,
        mut run: CapturedRun,
        trial: Option<&TrialRun<'_>>,
        keeps_evidence: bool,
    ) -> ApiResult<u64> {
        let bank = run.input.source.bank;
        let mut evidence = self.evidence.lock();
        let mut ledger = Ledger::new(self.ingest.store());
        let mode = self.mode_of(&run.input.source);
        let effect =
            if keeps_evidence { GradeEffect::of(&run, mode, &evidence, &ledger) } else { GradeEffect::default() };
        self.reopen_if_regraded(&run, effect.overturns)?;

        let guessed = ledger::guessed(&bank, &run.identity);
        let has_guessed = trial.is_some() && ledger.get(&guessed) != 0;
        if has_guessed && !effect.is_kept && self.queue.induction.reflection_wait().is_some() {
            // A conversation that goes on after its one guess is read like any other.
            return self.queue_routine(plan, bank, vec![run]);
        }
        let updating = self.queue.updating.lock();
        let covered = ledger.get(&ledger::covered(&bank, &run.identity)) as usize;
        let is_covered = if trial.is_none() || (has_guessed && effect.is_kept) {
            covered >= run.steps.max(1)
        } else {
            has_guessed || ledger.get(&ledger::corrected(&bank, &run.identity)) != 0
        };
        if is_covered && !effect.is_missing {
            return Ok(0);
        }
        prepare(&mut run.input, trial, if effect.is_kept { 0 } else { covered });
        let urgency = match (trial, interest(&run.input, &run.input.transcript)) {
            _ if effect.overturns => Urgency::Now,
            _ if effect.is_extreme => Urgency::Paced,
            _ if is_covered => Urgency::Never,
            (Some(trial), _) if self.is_explained_by_trial(trial) => Urgency::Never,
            (_, Interest::Trivial) => return Ok(0),
            (_, Interest::Routine) if !self.draw(&mut run.input) => Urgency::Never,
            _ => Urgency::Paced,
        };

        support::note_reading(&mut ledger, &run);
        let source = &run.input.source;
        ledger.set(&ledger::covered(&bank, &run.identity), run.steps.max(1) as u64);
        if trial.is_none() || effect.is_kept {
            ledger.set(&ledger::graded(&bank, &run.identity), grade_of(&run.input.grade));
        }
        if urgency != Urgency::Never && source.import_stamp_ms.is_none() {
            ledger.set(&ledger::followed(&bank, &source.session), 1);
        }
        if trial.is_some() {
            ledger.set(&guessed, 1);
        }
        let is_due = if effect.is_kept {
            self.keep(&mut evidence, plan, &mut run, urgency, &mut ledger)? == State::Queued
        } else {
            urgency != Urgency::Never
        };
        if !is_due {
            return self.queue.write(bank, &self.queue.undoable(run.input.source.import_stamp_ms, ledger)?).map(|()| 0);
        }
        if !effect.is_kept && trial.is_none() && !run.input.source.serves_callers {
            run.input.shorten_outputs();
        }
        let jobs = self.queue.submit(plan, &run, evidence.reference_to(&run), ledger)?.len() as u64;
        drop(updating);
        self.release(&mut evidence, |it| it.graded_ms == run.input.grade.graded_ms).map(|()| jobs)
    }

    /// Counts a routine run, and returns whether it falls into the sample.
    fn draw(&self, input: &mut JobInput) -> bool {
        let kinds = kinds_of(input);
        self.sample.draw(input.source.sampled_kinds.insert(kinds))
    }

    /// Whether a failed run got no lesson because a trial denied it one.
    fn is_explained_by_trial(&self, run: &TrialRun<'_>) -> bool {
        let library = self.ingest.library();
        let unrelated = library.ledger.unrelated(&run.key);
        run.given.iter().all(|id| unrelated.contains(id))
            && (library.ledger.arms(&run.key).into_iter())
                .any(|((bank, id), arm)| arm == Arm::Withheld && !library.evaluation(&bank, &id).finding.is_bad())
    }

    /// Lets a run be read again if it has turned out to be a failure or no failure after all, or if its grade
    /// `overturns` one in the evidence.
    pub(super) fn reopen_if_regraded(
        &self,
        CapturedRun { identity, input, .. }: &CapturedRun,
        overturns: bool,
    ) -> ApiResult<()> {
        let source = &input.source;
        let ledger = Ledger::new(self.ingest.store());
        let [graded, covered, corrected] =
            [ledger::graded, ledger::covered, ledger::corrected].map(|key| key(&source.bank, identity));
        let earlier_grade = ledger.get(&graded);
        let is_news = matches!((earlier_grade, grade_of(&input.grade)), (UNGRADED | PASSED, FAILED) | (FAILED, PASSED));
        if !overturns && (!is_news || ledger.get(&corrected) != 0) {
            return Ok(());
        }
        if overturns || earlier_grade == FAILED {
            self.mistakes.take_back(&[source.id().into()])?;
        }
        // What a member of the team has said holds whatever the grade is.
        if source.is_unattended {
            let waiting = self.queue.waiting_inputs(input);
            self.queue.drop_inputs(|id| waiting.iter().any(|it| it == id))?;
            if earlier_grade != UNGRADED {
                support::retract_lessons_of(&self.ingest, input)?;
            }
        }
        self.queue.update(source.bank, [(graded, 0), (covered, 0), (corrected, 0)])
    }
}

/// A guess reads the whole run, and any other reflection the steps after the `covered` ones.
fn prepare(input: &mut JobInput, trial: Option<&TrialRun<'_>>, covered: usize) {
    input.source.replaces_induction = true;
    match trial {
        Some(trial) => input.source.inquiry = Some(Inquiry::Guess { given: trial.given.to_vec() }),
        None => input.transcript = std::mem::take(&mut input.transcript).after(covered),
    }
}

pub(super) fn grade_of(grade: &CaseGrade) -> u64 {
    match grade.outcome {
        Outcome::Unknown => UNGRADED,
        Outcome::Success => PASSED,
        Outcome::Failure | Outcome::Partial => FAILED,
    }
}
