//! Lists a project's agents: those that have run at this site, and those that only have a playbook here.

use std::collections::HashSet;

use folklore_api::ApiResult;
use folklore_event_handlers::NextConversation;
use folklore_ingest::Ingest;
use folklore_protocol::{BankId, Lesson};
use folklore_recall::{
    AgentSetup, KnownSetup,
    kind_of_work::{added_tags, has_name, work_tags},
};
use folklore_scope::{
    PLACED_TAG, USUAL_HOST_TAG,
    environment::{self, environment_of, names_project},
};
use folklore_store::{
    example::agent::{are_same_name, may_be_same},
    lesson_class::LessonMark,
};
use folklore_workspace::project;

/// The newest parts of a project's playbooks that are read to find its agents.
const MAX_PARTS: usize = 2_000;

pub(crate) struct Agent {
    /// Empty if its runs neither name nor describe it.
    pub name: String,
    pub next: NextConversation,
}

pub(crate) struct ProjectAgents<'a> {
    ingest: &'a Ingest,
    /// It may name an environment.
    project: &'a str,
    agents: Vec<Agent>,
}

impl<'a> ProjectAgents<'a> {
    /// The agents that work with any of `banks`.
    pub fn find(ingest: &'a Ingest, project: &'a str, banks: &[BankId]) -> ApiResult<Self> {
        let mut found = Self { ingest, project, agents: Vec::new() };
        for known in ingest.library().setups.of_project(project) {
            if known.setup.is_in(banks) {
                found.add_setup(known);
            }
        }
        let mut parts = found.parts(banks)?;
        // A description may fit several named agents, so it must not stand for them.
        parts.sort_by_key(|(_, part)| (!has_name(&part.tags), work_tags(&part.tags).next().is_none()));
        for (bank, part) in parts {
            found.add_author_of(&part.tags, bank);
        }
        Ok(found)
    }

    /// Adds the agent that a lesson with these tags is for, unless it is known. A lesson without any is for every agent.
    pub fn add_author_of(&mut self, tags: &[String], bank: BankId) {
        let work = Vec::from_iter(work_tags(tags).cloned());
        let gets_it = |it: &Agent| work.is_empty() || (!it.next.work.is_empty() && may_be_same(&it.next.work, &work));
        if !has_name(&work) && self.agents.iter().any(gets_it) {
            return;
        }
        let setup = AgentSetup { bank: Some(bank.to_string()), work, ..AgentSetup::default() };
        let name = self.name_of(&setup.work);
        if self.position(&name).is_none() {
            self.agents.push(Agent { name, next: NextConversation::of_agent(self.project, setup) });
        }
    }

    /// In the order of their names.
    pub fn into_sorted(mut self) -> Vec<Agent> {
        self.agents.sort_by_cached_key(|it| it.name.to_lowercase());
        self.agents
    }

    fn add_setup(&mut self, known: KnownSetup) {
        let name = self.name_of(&known.setup.work);
        if let Some(at) = self.position(&name) {
            // The operator has joined two agents, whose next runs get the lessons of both.
            let work = &mut self.agents[at].next.work;
            if !may_be_same(work, &known.setup.work) {
                let joined = [work.clone(), added_tags(work, &known.setup.work)].concat();
                *work = work_tags(&joined).cloned().collect();
            }
            return;
        }
        let operator = known.operator();
        let next = NextConversation::of_agent(self.project, known.setup);
        self.agents.push(Agent { name, next: NextConversation { offered: Some(known.offered), operator, ..next } });
    }

    fn name_of(&self, work: &[String]) -> String {
        self.ingest.library().agents.name_of(work).unwrap_or_default()
    }

    fn position(&self, name: &str) -> Option<usize> {
        self.agents.iter().position(|it| are_same_name(&it.name, name))
    }

    /// The current parts that runs in the project may begin with whatever their tools, each with its bank.
    fn parts(&self, banks: &[BankId]) -> ApiResult<Vec<(BankId, Lesson)>> {
        let catalogue = self.ingest.catalogue();
        let (name, own_environment) = environment::split(self.project);
        let mut ids = Vec::new();
        if name.is_empty() {
            ids = catalogue.tagged_ids(&[LessonMark::PlaybookPart.tag()]);
        } else {
            for tag in [project::tags(self.project, &[]), project::shared_tags(self.project, &[])].concat() {
                ids.extend(catalogue.tagged_ids(&[&tag, LessonMark::PlaybookPart.tag()]));
            }
        }
        let mut placed = HashSet::<_>::from_iter(catalogue.tagged_ids(&[PLACED_TAG]));
        for usual in catalogue.tagged_ids(&[PLACED_TAG, USUAL_HOST_TAG]) {
            placed.remove(&usual);
        }
        let unplaced = ids.into_iter().rev().filter(|id| !placed.contains(id));
        let current = unplaced.filter_map(|id| Some((*banks.iter().find(|bank| catalogue.teaches(bank, &id))?, id)));
        let is_wanted = |part: &Lesson| {
            names_project(&part.tags) != name.is_empty()
                && environment_of(&part.tags).is_none_or(|it| Some(it) == own_environment)
        };
        let mut parts = Vec::new();
        for (bank, id) in current.take(MAX_PARTS) {
            parts.extend(catalogue.lesson(&id)?.filter(is_wanted).map(|part| (bank, part)));
        }
        Ok(parts)
    }
}
