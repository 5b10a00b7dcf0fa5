//! Episodes: rules detect that an error recurs or was overcome, and a model writes the lesson. See
//! `docs/concepts/learning.md#episodes`.
//!
//! A caller reports each step with its [`StepContext`], and passes on the request that may come back. Nothing here knows
//! how the agent is connected. All calls block.

pub(crate) mod answer;
mod archive;
mod asking;
pub(crate) mod deferred;
mod draft;
#[cfg(test)]
mod fixtures;
pub(crate) mod record;
mod request;
pub(crate) mod trial;
mod upkeep;
pub(crate) mod watch;

use std::{cmp::Reverse, collections::BTreeMap, path::Path, sync::Arc};

use folklore_api::{ApiResult, OtherBanks, Reason, UsageCounts};
use folklore_config::private_files;
use folklore_fixes::{Dismissal, EPISODE_STEPS, Progress};
use folklore_ingest::{Ingest, Teacher};
use folklore_protocol::{BankId, LessonId, Verdict};
use folklore_recall::Audience;
use folklore_stats::learnable_tags;
use folklore_store::run::{Run, Step};

use self::archive::Archive;
pub(crate) use self::{
    deferred::DeferredWrites,
    record::{Episode, EpisodeState},
    watch::Watch,
};

/// The directory in a home.
pub const DIR: &str = "episodes";
/// The requests that one conversation may get, its subagents included. It also limits the episodes of an open run.
pub const MAX_REQUESTS: usize = 3;

/// The episode service. Cheap to clone.
#[derive(Clone)]
pub struct Episodes(Arc<Inner>);

struct Inner {
    ingest: Ingest,
    teacher: Teacher,
    archive: Archive,
}

/// The conversation that a step belongs to.
pub struct StepContext<'a> {
    pub conversation: &'a str,
    pub agent: &'a str,
    /// The bank that gets its lessons.
    pub bank: BankId,
    /// Which lessons count as known.
    pub audience: Audience<'a>,
    /// Whether the agent can be asked now. If not, episodes only wait for a background author.
    pub may_ask: bool,
    /// Whether it is in the control group. It has seen no lesson, so it neither revises nor retires one.
    pub is_control: bool,
    /// Takes the writes that wait for the disk. Without it they are done at once.
    pub deferred: Option<&'a DeferredWrites>,
    /// The conversation's ratings, which may not be committed yet.
    pub verdicts: Vec<(LessonId, Verdict)>,
}

/// A request for a lesson.
pub struct Request {
    pub episode: String,
    /// The text for the agent.
    pub note: String,
}

impl Episodes {
    pub fn open(home: &Path, ingest: Ingest, teacher: Teacher) -> Self {
        Self(Arc::new(Inner { ingest, teacher, archive: Archive(home.join(DIR).join("records")) }))
    }

    /// The same service, with [`Ingest::for_write_token`].
    pub fn for_write_token(&self) -> Self {
        let Inner { ingest, teacher, archive } = &*self.0;
        let archive = Archive(archive.0.clone());
        Self(Arc::new(Inner { ingest: ingest.for_write_token(), teacher: teacher.for_write_token(), archive }))
    }

    /// Acts on the last step of `watch`, which made `progress`. Returns at most one request.
    ///
    /// `unasked` gets each overcome or recurring error that leads to no request, with the reason.
    /// [`Reason::OtherRequest`] also stands for a scene that may not ask.
    pub fn stepped(
        &self,
        step_context: &StepContext<'_>,
        watch: &Watch,
        progress: &Progress,
        unasked: &mut dyn FnMut(&str, Reason),
    ) -> ApiResult<Option<Request>> {
        let Some(step) = watch.recent().next_back() else { return Ok(None) };
        self.0.teacher.remember_step(step);
        self.0.teacher.approvals().note_command(&step.action)?;
        self.count(step_context, progress)?;
        if !step_context.is_control {
            self.end_notes(step_context, &progress.passed)?;
        }
        if step_context.may_ask && request::is_statement(step) {
            return self
                .ask(step_context, &Episode::of_statement(step_context, watch, self.0.ingest.now_ms()), 1)
                .map(Some);
        }
        match self.ask_about_ended(step_context, watch, progress, unasked)? {
            None => self.ask_about_unresolved(step_context, watch, progress, unasked),
            request => Ok(request),
        }
    }

    /// Whether a step met an error that is new to its conversation, but not to the main one of `projects`.
    /// Call it before [`Self::stepped`], which notes the error.
    pub fn is_repeat(&self, projects: &[String], conversation: &str, progress: &Progress) -> bool {
        let project = projects.first().map_or("", String::as_str);
        learnable_tags(&progress.causes)
            .any(|tag| self.0.teacher.history().get(project, tag).is_repeated_by(conversation))
    }

    fn count(&self, step_context: &StepContext<'_>, progress: &Progress) -> ApiResult<()> {
        let project = step_context.project();
        let now_ms = self.0.ingest.now_ms();
        let is_repeat = self.is_repeat(&step_context.audience.projects, step_context.conversation, progress);
        for tag in learnable_tags(&progress.causes) {
            let new_total =
                self.0.teacher.history().update(project, tag, |seen| seen.occur(step_context.conversation, now_ms));
            if let Some(conversations @ 2..) = new_total {
                self.report_cost(step_context, tag, conversations)?;
            }
        }
        for (cause, dismissal) in &progress.dismissed {
            if matches!(dismissal, Dismissal::OwnBug | Dismissal::Slip) && Dismissal::of_kind(cause.kind).is_none() {
                self.0.teacher.history().update(project, cause.id(), |seen| seen.was_dismissed = true);
            }
        }
        self.0
            .ingest
            .usage()
            .add(step_context.bank, UsageCounts { repeated: is_repeat.into(), ..UsageCounts::default() });
        Ok(())
    }

    /// Stores an episode. It can be answered at once, and becomes durable with the scene's other writes.
    fn store(&self, step_context: &StepContext<'_>, episode: &Episode) -> ApiResult<()> {
        let path = self.0.archive.put_unsynced(episode)?;
        self.write(step_context, move |_| Ok(private_files::sync(&path)?))
    }

    fn ask(&self, step_context: &StepContext<'_>, episode: &Episode, conversations: u32) -> ApiResult<Request> {
        self.store(step_context, episode)?;
        self.0.ingest.usage().add(episode.bank, UsageCounts { requests: 1, ..UsageCounts::default() });
        Ok(Request { episode: episode.id.clone(), note: request::note(episode, conversations) })
    }

    /// Counts the errors of an imported conversation, by which lessons and cures are ranked.
    pub fn count_errors(&self, bank: BankId, conversation: &str, projects: &[String], steps: &[Step]) -> ApiResult<()> {
        let run = Run { tags: projects.to_vec(), ..Run::default() };
        let step_context = StepContext::of_run(bank, conversation, &run);
        let mut watch = Watch::default();
        steps.iter().try_for_each(|step| self.count(&step_context, &watch.push(step)))
    }

    /// The request that the last step of an open run calls for, if any. `conversation` identifies the run.
    pub fn request_for_run(&self, bank: BankId, conversation: &str, run: &Run) -> ApiResult<Option<Request>> {
        let may_ask = self.0.archive.ids_of(conversation)?.len() < MAX_REQUESTS;
        let step_context = StepContext { may_ask, ..StepContext::of_run(bank, conversation, run) };
        let mut watch = Watch::default();
        let recent = &run.steps[run.steps.len().saturating_sub(EPISODE_STEPS + 1)..];
        let Some((last, earlier)) = recent.split_last() else { return Ok(None) };
        earlier.iter().try_for_each(|step| self.count(&step_context, &watch.push(step)))?;
        let progress = watch.push(last);
        if self.0.ingest.values.note_step(conversation, last, watch.previous_error()) {
            self.sync_values()?;
        }
        self.stepped(&step_context, &watch, &progress, &mut |_, _| ())
    }

    /// The open episodes about errors that still lack a lesson and are older than `before_ms`, one for each error.
    /// Those of the most frequent errors come first. An unresolved one shows no remedy, and is left out.
    pub fn unanswered(&self, before_ms: u64) -> ApiResult<Vec<Episode>> {
        let mut latest: BTreeMap<(String, String), Episode> = BTreeMap::new();
        for id in self.0.archive.ids()? {
            let Some(episode) = self.0.archive.get(&id)? else { continue };
            let Some(error) = &episode.error else { continue };
            if error.is_unresolved && episode.state == EpisodeState::Open {
                continue;
            }
            let key = (episode.project().to_owned(), error.id.clone());
            if latest.get(&key).is_none_or(|other| other.at_ms <= episode.at_ms) {
                latest.insert(key, episode);
            }
        }
        let mut open: Vec<_> =
            latest.into_iter().filter(|(_, it)| it.state == EpisodeState::Open && it.at_ms <= before_ms).collect();
        open.sort_by_cached_key(|((project, error), episode)| {
            Reverse((self.0.teacher.history().conversations(project, error), episode.at_ms))
        });
        Ok(open.into_iter().map(|(_, episode)| episode).collect())
    }

    /// Closes an episode in which a background author found nothing reusable, and backs off from its error.
    pub fn decline(&self, mut episode: Episode) -> ApiResult<()> {
        if let Some(error) = &episode.error {
            self.0.teacher.history().update(episode.project(), &error.id, |seen| seen.asked());
        }
        episode.state = EpisodeState::Declined;
        Ok(self.0.archive.put(&episode)?)
    }

    /// The stored episodes of a conversation.
    pub fn of_conversation(&self, conversation: &str) -> ApiResult<Vec<Episode>> {
        let mut episodes = Vec::new();
        for id in self.0.archive.ids_of(conversation)? {
            episodes.extend(self.0.archive.get(&id)?.filter(|episode| episode.conversation == conversation));
        }
        Ok(episodes)
    }

    pub fn erase_conversation(&self, conversation: &str) -> ApiResult<()> {
        self.0.archive.remove_conversation(conversation)?;
        Ok(self.0.ingest.values.erase(conversation)?)
    }

    /// Makes the values that steps have supplied durable.
    pub fn sync_values(&self) -> ApiResult<()> {
        Ok(self.0.ingest.values.sync()?)
    }

    /// Deletes old episodes.
    pub fn sweep(&self) -> ApiResult<()> {
        Ok(self.0.archive.sweep()?)
    }
}

impl<'a> StepContext<'a> {
    /// The main project's tag, or empty without a project.
    fn project(&self) -> &str {
        self.audience.projects.first().map_or("", String::as_str)
    }

    /// The scene of a recorded run, whose agent is not asked.
    pub(crate) fn of_run(bank: BankId, conversation: &'a str, run: &'a Run) -> Self {
        let projects = run.tags.iter().filter(|tag| tag.starts_with(folklore_fixes::tags::PROJECT_PREFIX)).cloned();
        let audience = Audience { projects: projects.collect(), ..Audience::new(Some(bank), OtherBanks::None) };
        Self {
            conversation,
            agent: &run.agent,
            bank,
            audience,
            may_ask: false,
            is_control: false,
            deferred: None,
            verdicts: Vec::new(),
        }
    }
}
