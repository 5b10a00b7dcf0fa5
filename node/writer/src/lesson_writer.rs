//! [`LessonWriter`], which opens the writer's state and holds its parts together.

use std::{path::Path, sync::Arc, time::Duration};

use folklore_api::ApiResult;
use folklore_ingest::{ExtractorBackend, Ingest, Questions, Teacher};
use folklore_mistakes::Mistakes;
use folklore_model_jobs::{Induction, InductionPlan, Models};
use folklore_run_log::{Episodes, RunLog};
use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};

use crate::{
    case_store::CaseStore, complaints::WaitingReplies, evidence::Evidence, intake::Intake,
    kept_corrections::KeptCorrections, known::KnownLessons, queue::Queue, sample::Sample,
};

/// Holds the parts of reflection together. Cheap to clone.
#[derive(Clone)]
pub struct LessonWriter {
    pub intake: Arc<Intake>,
    pub queue: Arc<Queue>,
    pub questions: Arc<Questions>,
    pub(crate) known: Arc<KnownLessons>,
    pub mistakes: Mistakes,
    pub(crate) ingest: Ingest,
    pub(crate) cases: CaseStore,
    /// Only for the jobs about episodes that earlier releases have queued.
    pub(crate) episodes: Episodes,
    models: Arc<Models>,
    /// Jobs share it while they load and commit, and an erasure has it alone.
    pub(crate) erasing: Arc<RwLock<()>>,
}

impl LessonWriter {
    pub fn open(
        home: &Path,
        ingest: Ingest,
        log: Arc<RunLog>,
        induction: Arc<Induction>,
        teacher: Teacher,
        episodes: Episodes,
    ) -> Self {
        let models = Arc::new(configured_models(&induction));
        let window = induction.window_setting().unwrap_or(1);
        let cases = CaseStore { log: log.clone(), ingest: ingest.clone() };
        let queue = Arc::new(Queue::new(home, cases.clone(), induction));
        let evidence = Evidence::open(home, cases.clone(), queue.clone(), window);
        let mistakes = Mistakes::open(home, ingest.store(), ingest.library(), teacher.approvals(), ingest.engine());
        let intake = Arc::new(Intake {
            ingest: ingest.clone(),
            mistakes: mistakes.clone(),
            queue: queue.clone(),
            evidence: Mutex::new(evidence),
            sample: Sample::open(home),
            replies: WaitingReplies::new(ingest.clone(), queue.clone(), models.reflection.clone()),
            corrections: KeptCorrections::new(log),
            author: models.author().cloned(),
        });
        let lineage = teacher.approvals().leftovers().lineage.clone();
        let known = Arc::new(KnownLessons { ingest: ingest.clone(), teacher, lineage });
        let questions = Arc::new(Questions::new(home));
        Self { intake, queue, questions, known, mistakes, ingest, cases, episodes, models, erasing: Arc::default() }
    }

    /// The log that has its cases.
    pub fn run_log(&self) -> &Arc<RunLog> {
        &self.cases.log
    }

    /// The configured models for the runs that end on this node.
    pub fn models(&self) -> Models {
        Models::clone(&self.models)
    }

    /// The model for the conversations and runs of this node. `None` unless the user has turned reflection on.
    pub fn plan(&self) -> Option<&InductionPlan> {
        self.models.reflection.as_ref()
    }

    /// The model that reads the corrections of this node's runs.
    pub fn correction_plan(&self) -> Option<InductionPlan> {
        self.models.author().cloned()
    }

    /// Whether `induction.window` lets the writer read different tasks together.
    pub fn has_wide_window(&self) -> bool {
        self.queue.induction.has_wide_window()
    }

    /// How long an unanswered episode is left to its agent. `None` if reflection is off.
    pub fn episode_wait(&self) -> Option<Duration> {
        self.queue.induction.reflection_wait()
    }

    /// Keeps jobs from loading runs and storing lessons, so that an erasure finds all that came from its runs.
    pub fn pause(&self) -> RwLockWriteGuard<'_, ()> {
        self.erasing.write()
    }

    /// Held during a commit, so that an undo or an erasure finds either the job or its lessons.
    pub(crate) fn committing(&self) -> (RwLockReadGuard<'_, ()>, RwLockReadGuard<'_, ()>) {
        (self.ingest.imports.running.read(), self.erasing.read())
    }

    /// Queues the corrections that have waited for room, and deletes what has expired or belongs to no job.
    pub fn sweep(&self) -> ApiResult<()> {
        let queued = self.models.author().map_or(Ok(()), |plan| self.queue.queue_overflow(plan));
        let corrections = self.intake.corrections.sweep();
        let evidence = self.intake.evidence.lock().sweep();
        self.queue.delete_unused_inputs().and(queued).and(corrections).and(evidence)
    }

    /// Writes the counts of the sample.
    pub fn save_sample(&self) -> ApiResult<()> {
        Ok(self.intake.sample.save()?)
    }
}

fn configured_models(settings: &Induction) -> Models {
    let reflection = settings.reflection_wait().and_then(|_| InductionPlan::of(&settings.configured).ok());
    let mut induction = ExtractorBackend::for_ended_runs(settings).plan().cloned();
    if reflection.is_some()
        && let Some(model) = &mut induction
    {
        // A reflection needs no verdict, which would be a further call.
        model.judge = settings.configured.judge == Some(true);
    }
    Models { induction, reflection, is_requested: false }
}

pub(crate) fn short_hash(text: &str) -> String {
    blake3::hash(text.as_bytes()).to_hex()[..16].to_owned()
}
