//! Collects the replies of an import's runs, and queues their calls once all have arrived.

use std::collections::BTreeSet;

use folklore_api::ApiResult;
use folklore_ingest::SourceId;
use folklore_model_jobs::InductionPlan;
use folklore_models::chat::estimate_tokens;

use super::{
    batch::{Batch, Owner, UnreadSteps},
    question,
};
use crate::{LessonWriter, case::CapturedRun, ledger::Ledger};

pub struct ImportedReplies<'a> {
    lesson_writer: &'a LessonWriter,
    plan: InductionPlan,
    stamp_ms: u64,
    batches: Vec<Batch>,
    /// A file may have a run twice.
    seen: BTreeSet<SourceId>,
    reply_tokens: u64,
}

impl<'a> ImportedReplies<'a> {
    pub fn new(lesson_writer: &'a LessonWriter, plan: InductionPlan, stamp_ms: u64) -> Self {
        Self { lesson_writer, plan, stamp_ms, batches: Vec::new(), seen: BTreeSet::new(), reply_tokens: 0 }
    }

    /// Notes the replies of a run, unless an earlier import has queued them.
    pub fn add(&mut self, run: &CapturedRun) {
        let ingest = &self.lesson_writer.ingest;
        let Some((steps, replies)) = UnreadSteps::of(run, ingest, &Ledger::new(ingest.store())) else { return };
        if !self.seen.insert(run.input.source.id()) {
            return;
        }
        self.reply_tokens += replies.iter().map(|reply| estimate_tokens(&reply.shown)).sum::<u64>();
        let owner = Owner::of(run);
        match self.batches.iter_mut().rfind(|batch| batch.owner == owner) {
            Some(batch) if !batch.is_full() => batch.add(steps, &replies),
            _ => {
                let mut batch = Batch::new(owner);
                batch.add(steps, &replies);
                self.batches.push(batch);
            }
        }
    }

    pub fn calls(&self) -> u64 {
        self.batches.len() as u64
    }

    /// An estimate for the prompts of all calls.
    pub fn tokens(&self) -> u64 {
        self.reply_tokens + self.calls() * estimate_tokens(question::INSTRUCTIONS)
    }

    /// Durably queues the calls. The import must be listed for an undo, and its runs must be stored.
    pub fn queue(&self) -> ApiResult<()> {
        let LessonWriter { ingest, queue, .. } = self.lesson_writer;
        for batch in &self.batches {
            let bank = batch.owner.bank;
            let _updating = queue.updating.lock();
            let mut ledger = Ledger::new(ingest.store());
            for steps in &batch.runs {
                steps.cover(&bank, &mut ledger);
            }
            queue.queue_jobs(bank, vec![batch.to_job(&self.plan)], queue.undoable(Some(self.stamp_ms), ledger)?)?;
        }
        Ok(())
    }
}
