//! Commits the output of a model job together with the job's removal from the queue.

use std::cell::LazyCell;

use folklore_api::{self as api, Ask};
use folklore_banks::archive;
use folklore_model_jobs::{Completion, InductionPlan, Work};
use folklore_protocol::{Outcome, RunDigest};
use folklore_store::{
    learn::Draft,
    run::Run,
    storage::jobs::{JobId, Settings},
};

use super::{commit::Ingest, error::Result, pipeline::Pipeline, waiting::WaitingLesson};
use crate::SourceId;

/// A model's output. A job on an unlabelled run yields a verdict first, and lessons on its second pass.
#[derive(Clone)]
pub struct JobOutput {
    pub work: Work,
    pub drafts: Vec<Draft>,
    pub judged: Option<Run>,
    /// The runs' outcomes at the time of the model call.
    pub outcomes: Vec<Outcome>,
}

/// Commits nothing if the job was dropped while the model was answering.
pub(crate) fn complete(ingest: &Ingest, id: &JobId, output: JobOutput) -> Result<Completion> {
    let JobOutput { work, drafts, judged, outcomes } = output;
    let relabelled = |(run, assumed)| ingest.store.run_outcome(run).is_some_and(|now| now != assumed);
    if work.runs.iter().zip(outcomes.iter().copied()).any(relabelled) {
        return Ok(Completion::Requeue);
    }
    let mut pipeline = Pipeline::new(ingest, work.bank);
    let runs = pipeline.load_runs(&work.runs)?;
    let (drafts, waiting) = without_ruined(ingest, &work, drafts, &runs);
    pipeline.add_drafts(drafts, &runs);
    for api::Replaced { title, by, .. } in &pipeline.report.replaced {
        tracing::info!(job = %id, title, by, "model lesson merged into an existing one");
    }
    for api::NoLesson { reason, .. } in &pipeline.report.no_lesson {
        tracing::warn!(job = %id, reason, "model lesson is invalid after redaction");
    }
    if pipeline.staged_items() > 0
        && let Err(refused) = ingest.check_may_write(&work.bank)
    {
        return Ok(Completion::Fail(refused.to_string()));
    }
    if let (Some(run), Some(digest)) = (&judged, work.runs.first()) {
        stage_verdict(&mut pipeline, &work, *digest, run);
    }
    let induction = &ingest.induction;
    let mut commit = |mut settings: Settings| {
        waiting.iter().try_for_each(|lesson| ingest.waiting().put(lesson))?;
        if judged.is_none() {
            settings.extend(induction.with_compared(&work, &outcomes));
        }
        settings.push(induction.spending());
        pipeline.commit(settings, None)
    };
    // The verdict is made durable first; the same job then asks for the lessons.
    if judged.is_some() && work.ask == Ask::Lessons {
        if induction.jobs.list().iter().any(|(job, _)| job.id() == *id) {
            commit(Settings::new())?;
        }
        return Ok(Completion::Requeue);
    }
    if induction.jobs.done(id, commit)?.is_some() && judged.is_none() {
        induction.note_compared(&work, &outcomes);
    }
    Ok(Completion::Done)
}

/// Takes out the lessons that would lose more than credentials.
fn without_ruined(ingest: &Ingest, work: &Work, drafts: Vec<Draft>, runs: &[Run]) -> (Vec<Draft>, Vec<WaitingLesson>) {
    let supplied = LazyCell::new(|| ingest.redaction().supplied(&work.bank, runs).induced_from(runs));
    let mut whole = Vec::new();
    let mut waiting = Vec::new();
    for draft in drafts {
        match ingest.redaction().damage(&work.bank, &draft, &supplied) {
            Some(damage) if !damage.words.is_empty() => {
                let mut lesson = ingest.redaction().waiting_lesson(work.bank, draft, supplied.clone(), damage.words);
                lesson.sources = work.runs.iter().copied().map(SourceId::Run).collect();
                waiting.push(lesson);
            }
            _ => whole.push(draft),
        }
    }
    (whole, waiting)
}

/// Stages a newly judged run and the jobs that its label makes possible.
fn stage_verdict(pipeline: &mut Pipeline<'_>, work: &Work, digest: RunDigest, run: &Run) {
    let plan = InductionPlan::from(work);
    let row = archive::row(&work.bank, digest, run);
    if row.outcome == Outcome::Success && plan.procedures {
        pipeline.add_job(plan.work(work.bank, Ask::Procedures, vec![digest]), &[]);
    }
    let task = row.task_key.clone();
    pipeline.add_row(row);
    if let Some(contrast) = pipeline.contrast_job(&task, &plan).filter(|job| !pipeline.was_done(job)) {
        pipeline.add_job(contrast, &[]);
    }
    if let Err(error) = pipeline.reserve_jobs() {
        tracing::warn!(%error, "follow-up jobs of a verdict were not queued; use 'folklore induce'");
    }
}
