//! Ends a run, whichever route has recorded it. A grade that comes after the end goes the same way.

use folklore_api::{ApiResult, NoExample};
use folklore_ingest::{GradedRun, Ingest, PipelineReport};
use folklore_model_jobs::JobPlan;
use folklore_protocol::{BankId, Outcome, RunDigest};
use folklore_recall::TrialRun;
use folklore_stats::{BankLesson, EndedKind, EndedRun, LessonUses};
use folklore_store::{run::Run, storage::runs::log::EndOfRun};
use folklore_writer::{CapturedRun, LessonWriter, Taken};

/// A run that ends or is graded, as its route has translated it.
pub struct RunEnd<'a> {
    pub bank: BankId,
    pub plan: &'a JobPlan,
    pub trial: TrialRun<'a>,
    /// `None` if its end has been counted before.
    pub tally: Option<RunTally>,
    /// `None` if the bank has no use for it.
    pub finished: Option<FinishedRun<'a>>,
    /// What the writer gets, with its grade. `None` if the plan has no reflection, or if nothing is new.
    pub case: Option<CapturedRun>,
}

/// What the statistics keep of a run.
pub struct RunTally {
    pub row: EndedRun,
    /// The lessons that its outcome counts for.
    pub given: Vec<BankLesson>,
}

/// A run as the bank stores it.
pub struct FinishedRun<'a> {
    /// Its storage key.
    pub digest: RunDigest,
    pub run: &'a Run,
    /// The checkpoint that it replaces, in the same atomic write.
    pub checkpoint: Option<&'a EndOfRun>,
    pub score: Option<f64>,
    /// Present if its answers may become examples or precedents.
    pub answers: Option<GradedRun<'a>>,
}

pub struct Conclusion {
    /// The lessons and the jobs of the stored run.
    pub report: PipelineReport,
    /// Why an example was left out.
    pub no_example: Option<NoExample>,
    /// The run has ended even if the writer could not take it, as with a full queue.
    pub taken: ApiResult<Taken>,
}

/// Counts a run, stores it and gives it to the writer. Every step is idempotent, so a repeated request completes an
/// end that a crash has interrupted.
pub fn end_run(ingest: &Ingest, writer: &LessonWriter, end: RunEnd<'_>) -> ApiResult<Conclusion> {
    let RunEnd { bank, plan, trial, tally, finished, case } = end;
    let digest = finished.as_ref().map(|it| it.digest);
    let has_tally = tally.is_some();
    let stored_outcome = finished.as_ref().map(|it| Outcome::from(it.run.outcome.status));
    let outcome = tally.as_ref().map(|it| it.row.outcome).or(stored_outcome).unwrap_or(Outcome::Unknown);
    // The node that has taken a run over counts it.
    if let Some(RunTally { row, given }) = tally.as_ref().filter(|it| it.row.kind != EndedKind::Replaced) {
        ingest.results().count_run(&trial.key, given, row.outcome, digest)?;
    }
    let mut report = finished.as_ref().map(|it| store(ingest, &bank, it, plan)).transpose()?.unwrap_or_default();
    if let Some(RunTally { row, given }) = tally {
        let ledger = &ingest.library().ledger;
        let lessons = LessonUses::new(given.iter().map(|(_, id)| id), |id| ledger.has_routine_worked(&trial.key, id));
        ingest.usage().ended.note(&trial.key, EndedRun { digest, lessons, ..row });
    }
    let mut no_example = None;
    if let Some(FinishedRun { digest, score, answers, .. }) = &finished {
        if let Some(score) = score {
            ingest.usage().ended.set_score(digest, *score)?;
        }
        if let Some(answers) = answers {
            no_example = ingest.examples().grade(&bank, answers, None)?;
        }
    }
    let is_corrected = case.as_ref().is_some_and(|case| case.input.grade.correction.is_some());
    if is_corrected || outcome != Outcome::Unknown {
        // A late grade may know its run only by the digest.
        let ended = digest.and_then(|digest| ingest.library().ledger.key_of_ended(&digest));
        let key = if has_tally { &trial.key } else { ended.as_ref().unwrap_or(&trial.key) };
        ingest.results().count_verdict(key, is_corrected || outcome != Outcome::Success)?;
    }
    let taken = case.map_or_else(|| Ok(Taken::default()), |case| writer.intake.take(plan, case, Some(&trial)));
    if let Some(FinishedRun { run, .. }) = &finished
        && plan.contrasts
        && ingest.check_may_write(&bank).is_ok()
    {
        report.extend(ingest.runs().contrast_task(&bank, &run.task_key)?);
    }
    Ok(Conclusion { report, no_example, taken })
}

/// Stores a run with its induction jobs, unless it is stored and has no new outcome.
fn store(ingest: &Ingest, bank: &BankId, finished: &FinishedRun<'_>, plan: &JobPlan) -> ApiResult<PipelineReport> {
    let FinishedRun { digest, run, checkpoint, .. } = finished;
    if let Some(checkpoint) = checkpoint {
        return Ok(ingest.runs().close_checkpoint(bank, run, checkpoint, plan)?);
    }
    let outcome = Outcome::from(run.outcome.status);
    Ok(match ingest.store().run_outcome(digest) {
        Some(stored) if stored == outcome || outcome == Outcome::Unknown => PipelineReport::default(),
        None | Some(Outcome::Unknown) => ingest.runs().relabel(bank, *digest, run, plan)?,
        Some(_) => ingest.runs().relabel(bank, *digest, run, &plan.without_inductions())?,
    })
}
