//! Jobs about episodes: queues them, and passes between the worker and the episode service.
//!
//! An episode is closed before its job is removed. After a crash in between, the job finds nothing to ask about.

use std::{collections::BTreeSet, time::Duration};

use folklore_protocol::BankId;
use folklore_store::{bank::Batch, jobs::JobId, run::Run};

use super::Jobs;
use crate::{
    api::{Answer, ErrorCode, OtherBanks},
    episodes::{Authored, Episode, State},
    formats::session_id,
    induction::{
        Ask, Plan, Work,
        author::Excerpt,
        worker::{Completion, EpisodeOutput},
    },
    ingest::IngestError,
    recall::{Audience, Errors},
};

/// Starts the name of an imported conversation. Only an import queues its episodes, for its model and its budget.
const IMPORTED: &str = "import:";

/// The conversation that an imported run's episodes belong to. `digest` is the run's, in hex.
pub(in crate::memory) fn imported_conversation(run: &Run, digest: &str) -> String {
    format!("{IMPORTED}{}", session_id(run).unwrap_or(digest))
}

impl Jobs {
    /// Queues the episodes of live conversations for the configured model.
    pub(super) fn queue_live_episodes(&self, wait: Duration) -> Answer<()> {
        let Ok(plan) = Plan::of(&self.induction.configured) else { return Ok(()) };
        let before_ms = self.ingest.now_ms().saturating_sub(wait.as_secs() * 1000);
        self.queue_episodes(&plan, before_ms, |episode| !episode.conversation.starts_with(IMPORTED)).map(drop)
    }

    /// Queues the `wanted` ones of the unanswered episodes that have no job yet. Returns their number.
    pub(in crate::memory) fn queue_episodes(
        &self,
        plan: &Plan,
        before_ms: u64,
        wanted: impl Fn(&Episode) -> bool,
    ) -> Answer<u64> {
        let mut episodes = self.episodes.unanswered(before_ms)?;
        episodes.retain(wanted);
        if !episodes.is_empty() {
            let jobs = self.induction.jobs.list();
            let queued: BTreeSet<_> =
                jobs.iter().filter_map(|(job, _)| Some(Work::from_episode_bytes(&job.work)?.1)).collect();
            episodes.retain(|episode| !queued.contains(&episode.id));
        }
        for group in episodes.chunk_by(|a, b| a.bank == b.bank) {
            let work = plan.work(group[0].bank, Ask::Lessons, Vec::new());
            self.queue(work.bank, group.iter().map(|episode| work.to_episode_bytes(&episode.id)).collect())?;
        }
        Ok(episodes.len() as u64)
    }

    /// Adds jobs to the queue durably.
    pub(super) fn queue(&self, bank: BankId, jobs: Vec<Vec<u8>>) -> Answer<()> {
        let now_ms = self.ingest.now_ms();
        let queued = self.induction.jobs.queue(jobs, now_ms).map_err(IngestError::from)?;
        self.banks.store.write_with(bank, &self.banks.key, now_ms, Batch::default(), &queued.settings())?;
        queued.keep();
        self.induction.wake();
        Ok(())
    }

    pub(super) fn excerpt(&self, id: &str) -> Answer<Option<Excerpt>> {
        let Some(episode) = self.open_episode(id)?.filter(|episode| !self.has_lesson(episode)) else { return Ok(None) };
        let revised = episode.revises.map(|(id, _)| self.ingest.catalogue().lesson(&id)).transpose()?.flatten();
        Ok(episode.error.map(|error| Excerpt {
            error: error.line,
            steps: episode.steps,
            was_broken: error.was_broken,
            revises: revised.map(|lesson| lesson.content.clone()),
        }))
    }

    /// Whether the rules, an agent or a peer have taught a lesson for the error while its job waited.
    pub(in crate::memory) fn has_lesson(&self, episode: &Episode) -> bool {
        let (Some(failed), Some(error)) = (episode.steps.first(), &episode.error) else { return false };
        let Some(errors) = Errors::of_step(&failed.action, &failed.observation) else { return false };
        let Some(cause) = errors.causes.iter().find(|cause| cause.id() == error.id).cloned() else { return false };
        let audience =
            Audience { projects: episode.projects.clone(), ..Audience::new(Some(episode.bank), OtherBanks::None) };
        let known = self.episodes.selector(audience).working(&failed.observation, &errors.about(&cause));
        known.is_some_and(|known| episode.revises.is_none_or(|(old, _)| old != known.lesson.id()))
    }

    fn open_episode(&self, id: &str) -> Answer<Option<Episode>> {
        match self.episodes.find(id) {
            Err(error) if error.code == ErrorCode::NotFound => Ok(None),
            found => Ok(Some(found?).filter(|episode| episode.state == State::Open)),
        }
    }

    /// Closes an open episode without a lesson.
    pub(super) fn decline(&self, id: &str) -> Answer<()> {
        self.open_episode(id)?.map_or(Ok(()), |episode| self.episodes.decline(episode))
    }

    pub(super) fn finish_episode(&self, job: &JobId, output: &EpisodeOutput) -> Answer<Completion> {
        // The agent's own answer, if it came meanwhile, is the better one.
        match self.open_episode(&output.episode)?.zip(output.lesson.as_deref()) {
            Some((episode, content)) => {
                let authored =
                    Authored { content, author: &output.author, tags: Vec::new(), when: &[], supersedes: None };
                match self.episodes.answer(episode, authored) {
                    Err(error) if matches!(error.code, ErrorCode::BadRequest | ErrorCode::Refused) => {
                        return Ok(Completion::Fail(error.message));
                    }
                    answered => drop(answered?),
                }
            }
            None => self.decline(&output.episode)?,
        }
        self.episodes.save()?;
        self.induction.keep_spending()?;
        let clear = |slots: Vec<(String, Vec<u8>)>| {
            slots.iter().try_for_each(|(name, value)| self.banks.store.set_setting(name, value))
        };
        self.induction.jobs.done(job, clear)?;
        Ok(Completion::Done)
    }
}
