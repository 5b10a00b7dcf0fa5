//! When an agent's playbook has changed, for the trend of its costs.

use folklore_api::{AgentStats, ApiResult, ChangeMark};
use folklore_banks::Shards;
use folklore_protocol::BankId;
use folklore_store::{example::agent::may_be_same, lesson_class::LessonMark};
use folklore_workspace::project;

use super::{Lessons, handbook::marks_from, timeline::Timeline};

/// The newest versions of a project's playbooks that are read.
const MAX_VERSIONS: usize = 500;

impl Lessons {
    pub(crate) fn playbook_changes(&self, banks: &[BankId], agent: &AgentStats) -> ApiResult<Vec<ChangeMark>> {
        let Some(first) = agent.trend.first() else { return Ok(Vec::new()) };
        let catalogue = &*self.banks.catalogue;
        let project = project::tag(&agent.project);
        let tags = if agent.project.is_empty() {
            vec![LessonMark::PlaybookPart.tag()]
        } else {
            vec![&project, LessonMark::PlaybookPart.tag()]
        };
        let mut versions = Vec::new();
        for id in catalogue.tagged_ids(&tags).into_iter().rev().take(MAX_VERSIONS) {
            if catalogue.lesson(&id)?.is_some_and(|lesson| may_be_same(agent.work.as_slice(), &lesson.tags)) {
                versions.push(id);
            }
        }
        let mut read = Vec::new();
        let mut times_ms = Vec::new();
        for bank in banks {
            let shards = Shards::of(&self.banks.store, bank);
            if !versions.is_empty() && !read.contains(&shards.whole_id()) {
                read.push(shards.whole_id());
                let timeline = Timeline::of_lessons(catalogue, &shards, versions.clone())?;
                times_ms.extend(self.times_in_force(&shards, &timeline.events())?);
            }
        }
        Ok(marks_from(&times_ms, first.start, agent.step_seconds))
    }
}
