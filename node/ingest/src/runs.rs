//! Stores finished runs, and extracts the lessons that runs yield without a model.

use std::slice;

use folklore_banks::archive;
use folklore_model_jobs::JobPlan;
use folklore_privacy::{Redactions, restore_proposed};
use folklore_protocol::{BankId, Lesson, LessonId, Outcome, RunDigest};
use folklore_store::{
    run::{MAX_STEP_TEXT_BYTES, Run},
    storage::{
        jobs::Settings,
        runs::{RunRow, log::EndOfRun},
    },
};

use super::{commit::Ingest, error::Result, extract::ExtractorBackend, pipeline::PipelineReport, relabel, unattended};

/// Takes sanitized runs through the pipeline.
pub struct RunIngest<'a> {
    pub(crate) ingest: &'a Ingest,
}

impl RunIngest<'_> {
    /// Learns the recoveries and corrections of a live session without storing its run. Idempotent per `session`.
    /// Returns the new lessons, then the known ones that it repeated.
    pub fn learn(&self, bank: &BankId, session: &str, mut run: Run) -> Result<Vec<LessonId>> {
        restore_proposed(&mut run.steps);
        // Most runs have no fix, and to look for one costs far less than to redact their steps again.
        if unattended::fixes_in(&run, &|id| self.ingest.injected_lesson(id)).is_empty() {
            return Ok(Vec::new());
        }
        run.tidy();
        Redactions::default().sanitize_run(&mut run, MAX_STEP_TEXT_BYTES);
        let mut pipeline = self.ingest.pipeline(*bank);
        pipeline.extract_label_free(&run, Some(session));
        let PipelineReport { lessons, strengthened, .. } = pipeline.finish()?;
        // A first claim on a peer's lesson appears in both lists.
        let new: Vec<_> = lessons.iter().map(Lesson::id).filter(|id| !strengthened.contains(id)).collect();
        Ok([new, strengthened].concat())
    }

    /// Erases a run's checkpoint, and commits the sanitized run with its lessons. Neither a changed policy nor a full job
    /// queue prevents the run from ending.
    pub fn close_checkpoint(
        &self,
        bank: &BankId,
        run: &Run,
        ending: &EndOfRun,
        plan: &JobPlan,
    ) -> Result<PipelineReport> {
        let mut pipeline = self.ingest.pipeline(*bank);
        let row = archive::row(bank, ending.digest, run);
        if let Err(error) = self.ingest.check_may_write(bank) {
            pipeline.add_row(row);
            pipeline.report.explain(&run.source, error);
        } else {
            let backend = ExtractorBackend::for_ended_runs(&self.ingest.induction);
            pipeline.add_runs(vec![row], slice::from_ref(run), slice::from_ref(plan), &backend);
        }
        pipeline.reserve_run_jobs(&run.source);
        pipeline.commit(Settings::new(), Some(ending))?;
        Ok(pipeline.report)
    }

    /// Stores a run under `digest` with its present label, and with the induction that `plan` calls for. Retracts
    /// what rested on an earlier label.
    pub fn relabel(&self, bank: &BankId, digest: RunDigest, run: &Run, plan: &JobPlan) -> Result<PipelineReport> {
        let old = self.ingest.store.run_outcome(&digest).unwrap_or(Outcome::Unknown);
        let row = RunRow { over: old, ..archive::row(bank, digest, run) };
        if old != Outcome::Unknown && old != row.outcome {
            let change = relabel::Relabel { run: run.digest(), task: row.task_key.clone(), old, new: row.outcome };
            self.ingest.claim(bank, relabel::Retractions::new(self.ingest, *bank, false).retract(&change)?)?;
        }
        let mut pipeline = self.ingest.pipeline(*bank);
        pipeline.add_row(row);
        plan.works(*bank, digest).for_each(|work| pipeline.add_job(work, &[]));
        pipeline.reserve_run_jobs(&run.source);
        if plan.extracts {
            pipeline.extract_labelled(run);
        }
        pipeline.finish()
    }

    /// Contrasts a task's stored runs after one of them ended, or queues that for the model. Idempotent.
    pub fn contrast_task(&self, bank: &BankId, task_key: &str) -> Result<PipelineReport> {
        let mut pipeline = self.ingest.pipeline(*bank);
        let task = archive::task_in_bank(bank, task_key);
        if let ExtractorBackend::Model(plan) = ExtractorBackend::for_ended_runs(&self.ingest.induction) {
            if let Some(work) = pipeline.contrast_job(&task, &plan).filter(|work| !pipeline.was_done(work)) {
                pipeline.add_job(work, &[]);
            }
        } else {
            pipeline.contrast_task(&task)?;
        }
        if pipeline.staged_items() == 0 {
            return Ok(pipeline.report);
        }
        pipeline.reserve_run_jobs(task_key);
        pipeline.finish()
    }
}
