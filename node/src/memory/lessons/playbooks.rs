//! A project's playbooks, each as its agent gets it, with the lines that it does not get.

use folklore_fixes::tags::Tags;
use folklore_protocol::{BankId, Lesson, LessonId};
use folklore_store::{example::agent::may_be_same, phrases};

use super::Lessons;
use crate::{
    advisor::{Advisor, CHARS_PER_TOKEN},
    api::{self, ApiResult, OtherBanks},
    banks::shards::Shards,
    learning::ingest::WaitingLesson,
    privacy::sanitize::redacted,
    recall::{
        Audience, Candidate, compact,
        kind_of_work::{has_name, work_tags},
        rules::PLAYBOOK_TAG,
    },
};

const MAX_PLAYBOOKS: usize = 32;

/// The project whose playbooks are read.
#[derive(Clone, Copy)]
pub(super) struct Project<'a> {
    pub bank: BankId,
    pub shards: &'a Shards,
    /// The project's tags. Empty for the lessons without one.
    pub tags: &'a [String],
}

impl Lessons {
    /// `current` are the project's current lessons, oldest first. Waiting lines may have a customer's words.
    pub(super) fn playbooks(
        &self,
        project: Project<'_>,
        current: &[LessonId],
        shows_waiting: bool,
    ) -> ApiResult<Vec<api::Playbook>> {
        let mut stored: Vec<Lesson> = Vec::new();
        for id in current {
            stored.extend(self.banks.catalogue.lesson(id)?.filter(|lesson| lesson.tags.has(PLAYBOOK_TAG)));
        }
        let mut waiting = if shows_waiting { self.ingest.waiting().all()? } else { Vec::new() };
        waiting.retain(|it| it.fields.tags.has(PLAYBOOK_TAG) && project.has(it));

        let tags = stored.iter().map(|it| &it.tags[..]).chain(waiting.iter().map(|it| &it.fields.tags[..]));
        let mut playbooks = Vec::new();
        for work in agents(tags) {
            let is_agents = |tags: &[String]| may_be_same(&work, tags);
            let given = self.given_playbook(project, &work);
            let is_given = |id: &LessonId| given.iter().any(|it| it.lesson.id() == *id);
            let left_out = stored.iter().filter(|it| is_agents(&it.tags) && !is_given(&it.id()));
            let size: usize = given.iter().map(|it| compact::size(it.lesson.fields())).sum();
            playbooks.push(api::Playbook {
                sections: given.iter().map(|it| section(it, project.shards)).collect(),
                tokens: size.div_ceil(CHARS_PER_TOKEN),
                left_out: left_out.map(|it| it.id().to_string()).collect(),
                waiting: waiting.iter().filter(|it| is_agents(&it.fields.tags)).map(waiting_lines).collect(),
                given_whole: self.ingest.library().has_playbooks,
                agent_name: self.ingest.library().agents.name_of(&work),
                agent: work.first().cloned(),
            });
        }
        Ok(playbooks)
    }

    /// Asks the advisor as the gateway does, so that the order and the size limit are those of real runs.
    fn given_playbook(&self, project: Project<'_>, work: &[String]) -> Vec<Candidate> {
        let audience = Audience {
            projects: project.tags.to_vec(),
            work: work.to_vec(),
            is_fleet: true,
            has_fixed_part: true,
            // Exceptions are in the local bank, which a token for one bank may not read.
            gets_exceptions: self.banks.view.bank.is_none(),
            ..Audience::new(Some(project.bank), OtherBanks::None)
        };
        let mut advisor = Advisor::new(&self.teacher, &self.ingest, audience);
        advisor.counts_usage = false;
        advisor.audience.gets_playbook = true;
        advisor.playbook("").map(|advice| advice.selection.injected).unwrap_or_default()
    }
}

impl Project<'_> {
    fn has(&self, lesson: &WaitingLesson) -> bool {
        let tags = lesson.placement.as_ref().map_or(&lesson.fields.tags, |it| &it.projects);
        let is_named = tags.iter().any(|tag| self.tags.contains(tag));
        self.shards.contains(&lesson.bank) && if self.tags.is_empty() { !tags.has_project() } else { is_named }
    }
}

/// The work tags of each agent that lessons with these tags are for. Lessons without any are for every agent.
fn agents<'a>(lessons: impl Iterator<Item = &'a [String]>) -> Vec<Vec<String>> {
    let mut all = Vec::from_iter(lessons.map(|tags| Vec::from_iter(work_tags(tags).cloned())));
    // A description may fit several named agents, so it must not stand for them.
    all.sort_by_key(|work| (!has_name(work), work.is_empty()));
    let mut agents: Vec<Vec<String>> = Vec::new();
    for work in all {
        if agents.len() < MAX_PLAYBOOKS && !agents.iter().any(|known| may_be_same(known, &work)) {
            agents.push(work);
        }
    }
    agents
}

fn section(Candidate { lesson, bank, .. }: &Candidate, shards: &Shards) -> api::PlaybookSection {
    api::PlaybookSection {
        id: lesson.id().to_string(),
        title: redacted(&lesson.title),
        text: redacted(&lesson.content),
        applies_when: redacted(&phrases::condition(lesson)),
        not_when: redacted(&lesson.not_when),
        site_exception: !shards.contains(bank),
    }
}

fn waiting_lines(lesson: &WaitingLesson) -> api::WaitingLines {
    api::WaitingLines {
        id: lesson.id().to_string(),
        title: lesson.fields.title.clone(),
        text: lesson.fields.content.clone(),
        private_words: lesson.words.clone(),
        concern: lesson.concern.clone(),
    }
}
