//! Takes runs from the writer: erased ones at once, and expiring ones only after their jobs have their steps.

use std::{collections::BTreeSet, path::PathBuf};

use folklore_api::ApiResult;
use folklore_ingest::{Reflected, SourceId};
use folklore_precedents::{CaseId, CaseOrigin};
use folklore_protocol::{BankId, RunDigest};
use folklore_stats::EndedKind;
use folklore_store::run::Run;

use super::{LessonWriter, case::CapturedRun, complaints::Batch, evidence::EvidenceEntry};
use crate::lesson_writer::short_hash;

impl LessonWriter {
    /// Drops the jobs of an import, and lets a later import reflect on its runs again. Returns the number of jobs.
    pub fn forget_import(&self, bank: BankId, stamp_ms: u64) -> ApiResult<u64> {
        let is_of_import =
            |id: &str| self.queue.outline(id).is_ok_and(|input| input.source.import_stamp_ms == Some(stamp_ms));
        let mut dropped = self.queue.drop_inputs(is_of_import)?;
        for (job, _) in self.queue.induction.jobs.list() {
            if Batch::of_job(&job).is_some_and(|batch| batch.is_of_import(stamp_ms)) {
                dropped += u64::from(self.queue.induction.jobs.drop_job(&job.id())?);
            }
        }
        self.erase_evidence(|run| run.import_stamp_ms == Some(stamp_ms))?;
        let precedents = &self.ingest.library().precedents;
        precedents.erase(&precedents.select(|case| case.origin == CaseOrigin::Import { stamp_ms }))?;
        self.intake.evidence.lock().imported.remove_damaged(|of_file| of_file == stamp_ms)?;
        let updating = self.queue.updating.lock();
        self.intake.corrections.forget_import(stamp_ms)?;
        drop(updating);
        self.ingest.waiting().erase_all(|lesson| lesson.import_stamp_ms == Some(stamp_ms))?;
        self.questions.erase_all(|question| question.import_stamp_ms == Some(stamp_ms))?;
        let changes =
            self.queue.import_history().reflected(stamp_ms)?.into_iter().rev().filter_map(|entry| match entry {
                Reflected::Ledger { key, before } => Some((key, before)),
                Reflected::Lesson { .. } => None,
            });
        self.queue.update(bank, changes).map(|()| dropped)
    }

    /// Deletes a conversation's feedback, its evidence, its waiting lessons and inputs, and their jobs.
    pub fn erase_conversation(&self, conversation: &str) -> ApiResult<()> {
        let name = short_hash(conversation);
        let logs = self.cases.log.latest_first(|id| id == conversation || id.starts_with(&name))?;
        self.erase_sources(&[SourceId::conversation(conversation)])?;
        self.queue.erase(conversation)?;
        logs.iter().try_for_each(|(id, _)| self.cases.log.erase_feedback(id))
    }

    /// Takes finished runs out of the evidence and the queue, and the conversations that they were stored from.
    pub fn erase_finished(&self, runs: &[RunDigest]) -> ApiResult<()> {
        let mut ids = Vec::from_iter(runs.iter().copied().map(SourceId::Run));
        let runs = BTreeSet::from_iter(runs);
        for ended in self.ingest.usage().ended.newest_first() {
            if ended.kind == EndedKind::Conversation && ended.digest.is_some_and(|digest| runs.contains(&digest)) {
                ids.push(SourceId::conversation(&ended.id));
                self.cases.log.erase_feedback(&ended.id)?;
                self.queue.erase(&ended.id)?;
            }
        }
        self.erase_sources(&ids)?;
        self.queue.drop_jobs_about(&runs)
    }

    /// Erases the feedback on a finished run, under whichever name it was given.
    pub fn erase_feedback(&self, bank: BankId, run: &Run) -> ApiResult<()> {
        let ids = self.intake.corrections.ids_of(&CapturedRun::of_any_run(bank, run, 0))?;
        ids.iter().try_for_each(|id| self.cases.log.erase_feedback(id))
    }

    /// Erases the cases and the corrections for which `has_words` holds from a run's file. Its steps stay.
    pub fn erase_annotations_with(&self, log: &str, has_words: impl Fn(&str) -> bool) -> ApiResult<()> {
        let mut ids = Vec::new();
        for case in self.cases.log.cases(log)? {
            if serde_json::to_string(&case).is_ok_and(|text| has_words(&text)) {
                ids.push(case.source_id());
            }
        }
        self.erase_sources(&ids)?;
        Ok(self.cases.log.erase_annotations_with(log, has_words)?)
    }

    /// Drops the jobs whose inputs are in the files at `paths`.
    pub fn erase_files(&self, paths: &[PathBuf]) -> ApiResult<()> {
        self.queue.drop_inputs(|id| paths.contains(&self.queue.path(id))).map(drop)
    }

    fn erase_evidence(&self, is_unwanted: impl Fn(&EvidenceEntry) -> bool) -> ApiResult<()> {
        let ids = Vec::from_iter(self.intake.evidence.lock().entries().filter(|it| is_unwanted(it)).map(|it| it.id));
        self.erase_sources(&ids)
    }

    /// Erases runs and imported rows from the evidence, and their cases for precedents.
    pub fn erase_sources(&self, ids: &[SourceId]) -> ApiResult<()> {
        self.erase_precedents(ids)?;
        self.mistakes.take_back(&Vec::from_iter(ids.iter().copied().map(CaseId::from)))?;
        self.intake.evidence.lock().erase(ids)?;
        self.ingest.waiting().erase(ids)?;
        self.erase_questions(ids)?;
        self.queue.erase_from_comparisons(ids)
    }

    fn erase_precedents(&self, ids: &[SourceId]) -> ApiResult<()> {
        Ok(self.ingest.library().precedents.erase(&Vec::from_iter(ids.iter().copied().map(CaseId::from)))?)
    }

    /// Deletes the evidence of a conversation that expires. If it is held, the writer gets it first.
    pub fn expire_conversation(&self, conversation: &str) -> ApiResult<()> {
        let id = SourceId::conversation(conversation);
        let mut evidence = self.intake.evidence.lock();
        let released = self.intake.release(&mut evidence, |it| it.id == id && it.state.held_until().is_some());
        evidence.expire(|it| it.id == id).and(released)?;
        self.questions.expire(&[id])?;
        self.queue.detach_from_conversation(conversation)
    }

    /// Like [`Self::expire_conversation`], for finished runs that retention is about to erase.
    pub fn expire_finished(&self, runs: &[RunDigest]) -> ApiResult<()> {
        let ids = BTreeSet::from_iter(runs.iter().copied().map(SourceId::Run));
        let mut evidence = self.intake.evidence.lock();
        let is_unread_feedback = |it: &EvidenceEntry| it.has_feedback && it.state.held_until().is_some();
        self.intake.release(&mut evidence, |it| ids.contains(&it.id) && is_unread_feedback(it))?;
        evidence.expire(|it| ids.contains(&it.id))?;
        self.questions.expire(&Vec::from_iter(ids.iter().copied()))?;
        self.queue.detach_from(|source| ids.contains(&source.id()))?;
        // An induction has no input of its own, and would wait for its run for ever.
        self.queue.drop_inductions(|work| work.runs.iter().any(|run| ids.contains(&SourceId::Run(*run))))
    }

    /// Replaces a long conversation's entries by a snapshot. The caller holds the conversation's lock for learning.
    pub fn compact_conversation(&self, conversation: &str) -> ApiResult<()> {
        let _evidence = self.intake.evidence.lock();
        self.cases.detach_kept(conversation)?;
        self.queue.detach_from_conversation(conversation)?;
        Ok(self.cases.log.compact(conversation)?)
    }
}
