//! A project's playbooks, each as its agent gets it, with the lines that it does not get.

use folklore_api::{self as api, ApiResult, OtherBanks};
use folklore_banks::Shards;
use folklore_event_handlers::{Conversations, NextConversation};
use folklore_fixes::tags::Tags;
use folklore_ingest::WaitingLesson;
use folklore_privacy::redacted;
use folklore_protocol::{BankId, Lesson, LessonId};
use folklore_recall::{Candidate, may_be_persons_word};
use folklore_run_lifecycle::{AdviceSearch, Advisor, CHARS_PER_TOKEN};
use folklore_scope::{
    PLACED_TAG, Place,
    environment::{self, environment_of},
};
use folklore_scripts::routine::call_name;
use folklore_store::{example::agent::may_be_same, lesson_class::Classified, phrases};
use folklore_writer::MAX_CHARS as PLACE_CHARS;

use super::{Lessons, place_label::place_label};
use crate::agents::{Agent, ProjectAgents};

const MAX_PLAYBOOKS: usize = 32;

/// Reads the playbooks of one project, in one environment and bank.
pub(super) struct PlaybookReader<'a> {
    pub lessons: &'a Lessons,
    pub conversations: &'a Conversations,
    pub bank: BankId,
    pub shards: &'a Shards,
    /// The project's name, which may name an environment.
    pub project: &'a str,
    /// The project's tags. Empty for the lessons without one.
    pub tags: &'a [String],
    /// The bank's lines that the caller may see.
    pub waiting: Vec<WaitingLesson>,
}

impl Lessons {
    /// The lines of a bank's playbooks that wait in `review`. They may have a customer's words.
    pub(super) fn waiting_lines(&self, shards: &Shards) -> ApiResult<Vec<WaitingLesson>> {
        let mut waiting = self.ingest.waiting().all()?;
        waiting.retain(|it| it.fields.class().is_playbook_part() && shards.contains(&it.bank));
        Ok(waiting)
    }
}

impl PlaybookReader<'_> {
    /// In the order of their agents' names. `current` are the project's current lessons that have no place.
    pub fn playbooks(&self, current: &[LessonId]) -> ApiResult<Vec<api::Playbook>> {
        let mut stored: Vec<Lesson> = Vec::new();
        for id in current {
            stored.extend(self.lessons.banks.catalogue.lesson(id)?.filter(|lesson| lesson.class().is_playbook_part()));
        }
        let waiting = Vec::from_iter(self.waiting.iter().filter(|it| !it.fields.tags.has(PLACED_TAG) && self.has(it)));
        let mut agents = ProjectAgents::find(&self.lessons.ingest, self.project, self.shards.ids())?;
        for lines in &waiting {
            agents.add_author_of(&lines.fields.tags, self.bank);
        }
        let mut playbooks = Vec::new();
        for agent in agents.into_sorted() {
            let playbook = self.playbook(agent, &stored, &waiting)?;
            if !playbook.sections.is_empty() || !playbook.left_out.is_empty() || !playbook.waiting.is_empty() {
                playbooks.push(playbook);
            }
            if playbooks.len() == MAX_PLAYBOOKS {
                break;
            }
        }
        Ok(playbooks)
    }

    fn playbook(&self, agent: Agent, stored: &[Lesson], waiting: &[&WaitingLesson]) -> ApiResult<api::Playbook> {
        let Agent { name, next } = agent;
        let mut bytes = 0;
        let given = self.given(&next, |advisor| {
            advisor.audience.gets_playbook = true;
            let advice = advisor.playbook("")?;
            bytes = advice.fixed.followed_by(advice.text.as_deref()).map_or(0, |text| text.len());
            Some(advice)
        })?;
        let is_agents = |tags: &[String]| may_be_same(&next.work, tags);
        let own = Vec::from_iter(stored.iter().filter(|it| is_agents(&it.tags)));
        Ok(api::Playbook {
            sections: given.iter().map(|it| self.section(it)).collect(),
            tokens: bytes.div_ceil(CHARS_PER_TOKEN),
            room: self.room(&Place::Agent, own.iter().copied()),
            left_out: left_out(own.iter().copied(), &given),
            waiting: waiting.iter().filter(|it| is_agents(&it.fields.tags)).map(|it| waiting_lines(it)).collect(),
            given_whole: self.lessons.ingest.library().has_playbooks,
            tools_known: next.offered.is_some(),
            agent_name: if name.is_empty() { None } else { Some(name) },
            agent: next.work.first().cloned(),
        })
    }

    /// The parts that a conversation's advisor gives, in their order.
    pub(super) fn given(
        &self,
        next: &NextConversation,
        ask: impl FnOnce(&mut Advisor<'_>) -> Option<AdviceSearch>,
    ) -> ApiResult<Vec<Candidate>> {
        self.conversations.with_advisor(next, |mut advisor| {
            // No conversation has a public bank, but its playbooks can be read too.
            advisor.audience.bank = Some(self.bank);
            advisor.audience.sees_all_routines = next.offered.is_none();
            if self.lessons.banks.view.bank.is_some() {
                // A token for one bank reads neither the followed banks nor the local one, which has the exceptions.
                advisor.audience.other_banks = OtherBanks::None;
                advisor.audience.gets_exceptions = false;
            }
            if self.tags.is_empty() {
                advisor.audience.projects.clear();
            }
            Ok(ask(&mut advisor).map(|advice| advice.selection.injected).unwrap_or_default())
        })
    }

    pub(super) fn environment(&self) -> Option<&str> {
        environment::split(self.project).1
    }

    /// What a place's parts take of the writer's room in this environment. A person's notes on a tool or a host take none.
    pub(super) fn room<'l>(&self, place: &Place, parts: impl Iterator<Item = &'l Lesson>) -> api::PlaceRoom {
        let library = self.lessons.ingest.library();
        let takes_room = |part: &&Lesson| {
            let Some(Candidate { lesson, standing, .. }) = library.current(&self.bank, &part.id()) else {
                return false;
            };
            environment_of(&lesson.tags) == self.environment()
                && (*place == Place::Agent || !may_be_persons_word(&lesson, &standing))
        };
        let used_chars =
            parts.filter(|it| !it.class().is_routine()).filter(takes_room).map(|it| it.content.chars().count()).sum();
        api::PlaceRoom { used_chars, limit_chars: PLACE_CHARS }
    }

    pub(super) fn section(&self, Candidate { lesson, bank, .. }: &Candidate) -> api::PlaybookSection {
        let info = self.lessons.ingest.library().bank_info(bank);
        let public_bank = info.filter(|it| it.is_public() && !self.shards.contains(bank));
        api::PlaybookSection {
            id: lesson.id().to_string(),
            title: redacted(&lesson.title),
            text: redacted(&lesson.content),
            call_name: lesson.class().is_routine().then(|| redacted(&call_name(lesson))),
            description: lesson.class().is_routine().then(|| redacted(&lesson.task)),
            applies_when: redacted(&phrases::condition(lesson)),
            not_when: redacted(&lesson.not_when),
            site_exception: !self.shards.contains(bank) && public_bank.is_none(),
            public_bank: public_bank.as_ref().map(Into::into),
            place: place_label(&Place::of(&lesson.tags)),
            environment: environment_of(&lesson.tags).map(String::from),
        }
    }

    fn has(&self, lines: &WaitingLesson) -> bool {
        let tags = projects_of(lines);
        if self.tags.is_empty() { !tags.has_project() } else { tags.iter().any(|tag| self.tags.contains(tag)) }
    }
}

/// Tags that have the projects of the lesson which these lines would join.
pub(super) fn projects_of(lines: &WaitingLesson) -> &[String] {
    lines.placement.as_ref().map_or(&lines.fields.tags, |it| &it.projects)
}

/// The ids of the `stored` parts that are not `given`.
pub(super) fn left_out<'a>(stored: impl Iterator<Item = &'a Lesson>, given: &[Candidate]) -> Vec<String> {
    let missing = stored.filter(|part| given.iter().all(|it| it.lesson.id() != part.id()));
    missing.map(|it| it.id().to_string()).collect()
}

pub(super) fn waiting_lines(lesson: &WaitingLesson) -> api::WaitingLines {
    api::WaitingLines {
        id: lesson.id().to_string(),
        title: lesson.fields.title.clone(),
        text: lesson.fields.content.clone(),
        private_words: lesson.words.clone(),
        concern: lesson.concern.clone(),
    }
}
