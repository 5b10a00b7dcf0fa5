//! The inbox service: episodes that await a lesson, for a person to answer or dismiss.

use std::{cmp::Reverse, sync::Arc};

use folklore_api::{self as api, ApiError, ApiResult, OtherBanks, RunSummary, TimeMs};
use folklore_banks::Banks;
use folklore_event_handlers::Conversations;
use folklore_fixes::{Analysis, corrections, step::Step};
use folklore_ingest::Teacher;
use folklore_privacy::redacted;
use folklore_recall::Audience;
use folklore_run_log::{Authored, Episode, EpisodeState, Episodes, unknown_episode};
use folklore_scope::StatedScope;
use folklore_workspace::project;

use super::runs::to_detail;

pub struct Inbox {
    pub(crate) banks: Arc<Banks>,
    pub(crate) episodes: Episodes,
    pub(crate) teacher: Teacher,
}

impl Inbox {
    /// One episode for each error without a lesson, most frequent first, and then the user's statements.
    pub fn list(&self, conversations: &Conversations, request: &api::EpisodesRequest) -> ApiResult<api::EpisodeList> {
        let banks = self.banks.within(self.banks.search_filter(request.bank.as_deref())?);
        let mut statements = self.episodes.all()?;
        statements.retain(|it| it.error.is_none() && it.state == EpisodeState::Open && !is_learned_by_rules(it));
        statements.sort_by_key(|it| Reverse(it.at_ms));
        let mut open = self.episodes.unanswered(u64::MAX)?;
        open.extend(statements);
        open.retain(|it| banks.iter().any(|bank| bank.id == it.bank));
        open.retain(|it| !self.has_lesson(it));
        let page = open.iter().skip(request.offset).take(api::RUN_PAGE);
        let runs = live_runs(&self.banks, conversations, |id| page.clone().any(|it| it.conversation == id))?;
        Ok(api::EpisodeList { episodes: page.map(|it| to_view(&self.teacher, it, &runs)).collect(), total: open.len() })
    }

    /// Whether the rules, an agent, a reflection or a peer have taught a lesson for the episode's error since.
    fn has_lesson(&self, episode: &Episode) -> bool {
        let (Some(failed), Some(error)) = (episode.steps.first(), &episode.error) else { return false };
        let Some(errors) = Analysis::of_failure(&failed.action, &failed.observation) else { return false };
        let Some(cause) = errors.causes.iter().find(|cause| cause.id() == error.id).cloned() else { return false };
        let audience =
            Audience { projects: episode.projects.clone(), ..Audience::new(Some(episode.bank), OtherBanks::None) };
        let known = self.teacher.selector(audience).working(&failed.observation, &errors.about(&cause));
        known.is_some_and(|known| episode.revises.is_none_or(|(old, _)| old != known.lesson.id()))
    }

    /// Teaches a person's lesson for an episode, or without one dismisses it.
    pub fn close(&self, request: &api::CloseEpisodeRequest) -> ApiResult<api::ClosedEpisode> {
        let episode = self.episodes.find(&request.id)?;
        if self.banks.all().iter().all(|bank| bank.id != episode.bank) {
            return Err(unknown_episode(&request.id));
        }
        if let EpisodeState::Answered(id) = episode.state {
            return Err(ApiError::refused(format!("the episode already has lesson {id}: correct or remove that")));
        }
        let taught = match (&request.lesson, episode.state) {
            (Some(content), _) => {
                let authored = Authored {
                    content,
                    author: "person",
                    tags: Vec::new(),
                    when: &[],
                    scope: StatedScope::default(),
                    supersedes: Vec::new(),
                };
                Some(self.episodes.answer(episode, authored)?)
            }
            (None, EpisodeState::Open) => self.episodes.decline(episode).map(|()| None)?,
            (None, _) => None,
        };
        self.teacher.save()?;
        Ok(api::ClosedEpisode { taught })
    }
}

/// Whether the user's words are a standing rule, which needs no author.
fn is_learned_by_rules(episode: &Episode) -> bool {
    let last = episode.steps.last();
    last.is_some_and(|step| !corrections("", &[Step::from(step)]).is_empty())
}

/// The recorded runs and the hook conversations whose id is wanted, open or finished.
pub(crate) fn live_runs(
    banks: &Banks,
    conversations: &Conversations,
    is_wanted: impl Fn(&str) -> bool,
) -> ApiResult<Vec<RunSummary>> {
    let stored = banks.view.runs(&banks.store).into_iter().map(super::runs::to_summary);
    Ok(stored
        .chain(conversations.listing.list(banks.view.bank, |id, _| is_wanted(id))?.into_iter().map(|(_, run)| run))
        .collect())
}

/// The run that an episode happened in. A hook conversation is named by its id, a recorded run by its name.
pub(crate) fn run_of<'a>(episode: &Episode, runs: &'a [RunSummary]) -> Option<&'a RunSummary> {
    runs.iter().find(|run| run.id == episode.conversation || run.name == episode.conversation)
}

pub(crate) fn to_view(teacher: &Teacher, episode: &Episode, runs: &[RunSummary]) -> api::EpisodeView {
    let error = episode.error.as_ref();
    api::EpisodeView {
        id: episode.id.clone(),
        project: episode.projects.first().map(|tag| project::name_in(tag).to_owned()),
        agent: episode.agent.clone(),
        bank: episode.bank.to_string(),
        at: TimeMs(episode.at_ms),
        error: error.map(|it| redacted(&it.line)),
        conversations: error.map_or(1, |it| teacher.history().conversations(episode.project(), &it.id).max(1)),
        steps: episode.steps.iter().enumerate().map(|(position, step)| to_detail(position + 1, step)).collect(),
        revises: episode.revises.map(|(id, _)| id.to_string()),
        run: run_of(episode, runs).map(|run| run.id.clone()),
    }
}
