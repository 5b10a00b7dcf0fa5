//! The job that reads one batch of replies, and adds the complaints among them to their runs.

use std::{collections::BTreeSet, sync::Arc};

use folklore_api::ApiResult;
use folklore_banks::archive::run_in_bank;
use folklore_ingest::SourceId;
use folklore_model_jobs::{Completion, InductionPlan, LoadedJob, ModelCalls, ModelError};
use folklore_privacy::recorded_name;
use folklore_run_log::Complaint;
use folklore_stats::AgentKey;
use folklore_store::storage::jobs::JobId;
use folklore_workspace::project;
use futures::future::BoxFuture;

use super::{
    batch::{Batch, StoredRun, UnreadSteps, load_finished},
    question,
    replies::Reply,
};
use crate::{LessonWriter, case::CapturedRun};

/// Makes cases of conversations, which only their own service can do.
pub trait ConversationCases: Send + Sync {
    /// `None` if the conversation has no file. Blocks.
    fn case_of(&self, id: &str) -> ApiResult<Option<CapturedRun>>;
}

pub(crate) struct ComplaintsJob {
    lesson_writer: LessonWriter,
    conversations: Arc<dyn ConversationCases>,
    /// The job's model and budget, which also read the runs that have complaints.
    plan: InductionPlan,
    batch: Batch,
    /// Those of each of the batch's runs.
    replies: Vec<Vec<Reply>>,
    /// The replies that the model has called complaints, as they were shown.
    complaints: BTreeSet<String>,
}

impl ComplaintsJob {
    /// Blocks.
    pub fn load(
        lesson_writer: LessonWriter,
        conversations: Arc<dyn ConversationCases>,
        plan: InductionPlan,
        batch: Batch,
    ) -> ApiResult<Self> {
        let erasing = lesson_writer.erasing.read();
        let read = |steps: &UnreadSteps| steps.read(&batch.owner.bank, &lesson_writer.cases);
        let replies = batch.runs.iter().map(read).collect::<ApiResult<Vec<_>>>()?;
        drop(erasing);
        Ok(Self { lesson_writer, conversations, plan, batch, replies, complaints: BTreeSet::new() })
    }

    /// A run that was erased while the model was answering gets none, so its words do not come back.
    fn add_complaints(&self) -> ApiResult<()> {
        for (steps, replies) in self.batch.runs.iter().zip(&self.replies) {
            let found = replies.iter().filter(|reply| self.complaints.contains(&reply.shown));
            let complaints =
                Vec::from_iter(found.map(|reply| Complaint { words: reply.words.clone(), rejected_call: None }));
            if !complaints.is_empty()
                && let Some(case) = self.case_of(&steps.run)?
            {
                self.lesson_writer.add_complaints(&self.plan, case, &complaints)?;
            }
        }
        Ok(())
    }

    fn case_of(&self, run: &StoredRun) -> ApiResult<Option<CapturedRun>> {
        match run {
            StoredRun::Conversation { id, began_ms } => {
                Ok(self.conversations.case_of(id)?.filter(|case| case.input.source.began_ms == *began_ms))
            }
            StoredRun::Finished(hex) => self.case_of_finished(hex),
        }
    }

    /// A kept case is preferred, because the stored run lacks its tools and its system prompt.
    fn case_of_finished(&self, hex: &str) -> ApiResult<Option<CapturedRun>> {
        let LessonWriter { ingest, intake, .. } = &self.lesson_writer;
        let owner = &self.batch.owner;
        let Some(run) = load_finished(hex, ingest)? else { return Ok(None) };
        let id = SourceId::Run(run_in_bank(&owner.bank, &run.digest()));
        let evidence = intake.evidence.lock();
        if let Some(entry) = evidence.entries().find(|entry| entry.id == id)
            && let Some(kept) = entry.read()?
        {
            return Ok(Some(kept));
        }
        drop(evidence);
        let mut case = CapturedRun::of_recorded(owner.bank, &run, recorded_name(&run), ingest);
        let source = &mut case.input.source;
        source.drops_personal = true;
        // An import may have given the run its project and its agent.
        source.import_stamp_ms = owner.import_stamp_ms;
        source.projects.clone_from(&owner.projects);
        if source.work.is_empty() {
            source.work.extend(owner.work.clone());
        }
        Ok(Some(case))
    }
}

impl LoadedJob for ComplaintsJob {
    fn has_question(&self) -> bool {
        self.replies.iter().any(|replies| !replies.is_empty())
    }

    fn agent(&self) -> Option<AgentKey> {
        let owner = &self.batch.owner;
        Some(AgentKey { project: project::main_name(&owner.projects), work: owner.work.clone() })
    }

    fn ask<'a>(&'a mut self, calls: &'a ModelCalls<'_>) -> BoxFuture<'a, Result<(), ModelError>> {
        Box::pin(async move {
            let mut shown = Vec::new();
            for replies in &self.replies {
                for reply in replies {
                    shown.push(reply.shown.as_str());
                }
            }
            self.complaints = question::ask(calls, shown).await?;
            Ok(())
        })
    }

    /// The job is removed last, so a crash repeats the call and loses no complaint.
    fn commit(&self, id: &JobId) -> ApiResult<Completion> {
        let queue = &self.lesson_writer.queue;
        if queue.has_job(id) {
            self.add_complaints()?;
        }
        queue.induction.jobs.done(id, |mut settings| {
            settings.push(queue.induction.spending());
            queue.write(self.batch.owner.bank, &settings)
        })?;
        Ok(Completion::Done)
    }
}
