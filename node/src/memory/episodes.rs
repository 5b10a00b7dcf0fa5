//! The API's side of episodes: requests for recorded runs, and agents' answers.

use folklore_protocol::LessonId;

use super::{Memory, services::Services};
use crate::{
    api::{self, Answer, LessonRequest, LessonRequestResponse},
    episodes::{Authored, add_expiry, unknown_episode},
    project,
};

/// The author in the evidence of a lesson that the working agent wrote.
const AGENT: &str = "agent";

impl Services {
    pub(super) fn answer_episode(&self, id: &str, request: api::SupersedeRequest) -> Answer<api::SupersedeResponse> {
        let episode = self.episodes.find(id)?;
        if self.banks.all().iter().all(|bank| bank.id != episode.bank) {
            return Err(unknown_episode(id));
        }
        let in_bank = |id: LessonId| self.banks.of_lesson(&id, None).map(|bank| (id, bank.id));
        let supersedes =
            request.supersedes.map(|prefix| self.lessons.resolve(&prefix).and_then(in_bank)).transpose()?;
        let api::TeachRequest { content, tags, .. } = request.lesson;
        self.episodes.answer(episode, Authored { content: &content, author: AGENT, tags, supersedes })
    }

    /// Adds the tags that follow from a lesson without an episode: its last day, and an agent's unused link.
    pub(super) fn with_tags(&self, mut request: api::SupersedeRequest) -> api::SupersedeRequest {
        let lesson = &mut request.lesson;
        add_expiry(&mut lesson.tags, self.ingest.now_ms());
        if lesson.evidence.as_ref().is_some_and(|evidence| evidence.agent == api::MCP_AGENT) {
            let text = [&lesson.title, &lesson.applies_when, &lesson.content, &lesson.not_when].map(String::as_str);
            lesson.tags.extend(self.episodes.link_tag(&text.join("\n")));
        }
        request
    }
}

impl Memory {
    /// The request for a lesson that the last step of an open run calls for. Blocks.
    pub(crate) fn lesson_request(&self, request: &LessonRequest) -> Answer<LessonRequestResponse> {
        let (mut run, bank, lease) = self.0.attempts.run_to_refine(&request.run)?;
        let Some(lease) = lease else { return Ok(LessonRequestResponse::default()) };
        self.0.ingest.check_may_write(&bank)?;
        run.tags = request.project.as_ref().map(|name| project::tags(name, &[])).unwrap_or(run.tags);
        let found = self.0.episodes.request_for_run(bank, &lease.name, &run)?;
        Ok(found.map(|it| LessonRequestResponse { episode: Some(it.episode), text: it.note }).unwrap_or_default())
    }
}
