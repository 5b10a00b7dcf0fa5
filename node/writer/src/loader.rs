//! Finds the mode of each job that the worker takes.

use std::{path::PathBuf, sync::Arc};

use folklore_api::Ask;
use folklore_banks::{Banks, BlockingPool, RemoteRuns};
use folklore_ingest::upload;
use folklore_model_jobs::{InductionPlan, JobLoadError, JobLoader, JobMaterial, LoadedJob, Work};
use folklore_store::storage::jobs::Job;

use super::{
    LessonWriter,
    complaints::{Batch, ComplaintsJob, ConversationCases},
    modes::induction::Inductions,
};

pub struct Loader {
    lesson_writer: Arc<LessonWriter>,
    inductions: Arc<Inductions>,
    conversations: Arc<dyn ConversationCases>,
    scratch_dir: PathBuf,
    pool: BlockingPool,
}

impl Loader {
    pub fn new(
        lesson_writer: LessonWriter,
        conversations: Arc<dyn ConversationCases>,
        banks: Arc<Banks>,
        remote: Arc<RemoteRuns>,
        pool: BlockingPool,
    ) -> Self {
        let scratch_dir = banks.home.dir().join(upload::DIR);
        let inductions = Arc::new(Inductions::new(lesson_writer.ingest.clone(), banks, remote, pool.clone()));
        Self { lesson_writer: Arc::new(lesson_writer), inductions, conversations, scratch_dir, pool }
    }
}

impl JobLoader for Loader {
    async fn load(&self, job: &Job, work: &Work) -> Result<Box<dyn LoadedJob>, JobLoadError> {
        let work = work.clone();
        // The policy may have changed while the job waited. A verdict is local and needs no write access.
        if work.ask != Ask::Judge {
            let bank = work.bank;
            self.pool.run(&self.lesson_writer, move |it| Ok(it.ingest.check_may_write(&bank)?)).await?;
        }
        let Some(subject) = Work::subject(&job.work) else { return self.inductions.load(job.id(), work).await };
        if let JobMaterial::Replies(batch) = &subject {
            let batch = Batch::decode(batch)?;
            let conversations = self.conversations.clone();
            let plan = InductionPlan::from(&work);
            let load = move |it: &LessonWriter| ComplaintsJob::load(it.clone(), conversations, plan, batch);
            let loaded: Box<dyn LoadedJob> = Box::new(self.pool.run(&self.lesson_writer, load).await?);
            return Ok(loaded);
        }
        loop {
            let subject = subject.clone();
            let delay = self.pool.run(&self.lesson_writer, move |it| it.delay(&subject)).await?;
            if delay.is_zero() {
                break;
            }
            tokio::time::sleep(delay).await;
        }
        let pool = self.pool.clone();
        Ok(self.pool.run(&self.lesson_writer, move |it| it.load(subject, work, pool)).await?)
    }

    fn scratch_dir(&self) -> PathBuf {
        self.scratch_dir.clone()
    }

    fn forget_old(&self) {
        self.inductions.forget_old();
    }
}
