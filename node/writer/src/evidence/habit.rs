//! Tells an agent that works in many steps from one that makes single decisions, where one short run cannot.

use folklore_recall::kind_of_work::work_tags;
use folklore_run_log::CaseSource;
use folklore_store::{example::agent::may_be_same, lesson_class::LessonMark};

use super::Evidence;

/// A run with fewer steps may be a decision that has yet to get its grade.
const MIN_STEPS: usize = 2;

/// How an agent usually works, which decides who reads its short runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Habit {
    Unknown,
    HasPlaybook,
    MakesDecisions,
}

/// Some runs of one agent, by who reads them.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct RunCounts {
    pub on_track: usize,
    pub decisions: usize,
}

impl Evidence {
    /// What most of an agent's runs show: the kept ones, and the `further` ones of an import. A site that has none
    /// goes by the playbook that other sites have written.
    pub fn habit(&self, source: &CaseSource, further: RunCounts) -> Habit {
        let RunCounts { mut on_track, mut decisions } = further;
        for agent in self.agents.iter().filter(|it| is_same_agent(&it.source, source)) {
            if agent.source.track.is_some() {
                on_track += agent.runs.iter().filter(|run| run.steps >= MIN_STEPS).count();
            } else {
                decisions += agent.runs.len();
            }
        }
        for file in self.imported.files.iter().filter(|it| is_same_agent(&it.agent, source)) {
            if file.agent.track.is_some() {
                on_track += file.cases.len();
            } else {
                decisions += file.cases.len();
            }
        }
        if decisions > on_track {
            Habit::MakesDecisions
        } else if on_track > 0 || self.has_playbook(source) {
            Habit::HasPlaybook
        } else {
            Habit::Unknown
        }
    }

    fn has_playbook(&self, source: &CaseSource) -> bool {
        let tags = Vec::from_iter(
            source.projects.first().map(String::as_str).into_iter().chain([LessonMark::PlaybookPart.tag()]),
        );
        let ids = self.ingest.catalogue().tagged_ids(&tags);
        let mut parts = ids.iter().rev().filter_map(|id| self.ingest.library().current(&source.bank, id));
        parts.any(|part| {
            let tags = &part.lesson.tags;
            source.gets_rule(tags) && source.work.is_empty() == work_tags(tags).next().is_none()
        })
    }
}

/// Runs that do not describe their agent say nothing about one that is described.
fn is_same_agent(one: &CaseSource, other: &CaseSource) -> bool {
    one.bank == other.bank
        && one.projects.first() == other.projects.first()
        && one.work.is_empty() == other.work.is_empty()
        && may_be_same(&one.work, &other.work)
}
