//! Finds the parts of playbooks that belong to a job's tools and hosts, whichever agent they were learned from.

use std::collections::BTreeSet;

use folklore_run_log::{CaseSource, Inquiry};
use folklore_scope::{Host, HostKey, Place, ToolSet, environment::environment_of};

use super::KnownLessons;
use crate::{input::JobInput, visits::Visits};

/// The places that a job is about.
pub(crate) struct JobPlaces<'a> {
    source: &'a CaseSource,
    /// The visited hosts, and the domains above them.
    hosts: BTreeSet<Host>,
    key: Option<HostKey>,
    /// The places of the lessons that the job was queued for.
    asked: BTreeSet<Place>,
}

impl KnownLessons {
    pub fn places<'a>(&self, input: &'a JobInput) -> JobPlaces<'a> {
        let source = &input.source;
        let asked = source.inquiry.as_ref().map_or(&[][..], Inquiry::lessons);
        let asked = asked.iter().filter_map(|id| self.ingest.catalogue().lesson(id).ok()?);
        JobPlaces {
            source,
            hosts: Visits::of(input).hosts.iter().flat_map(|visit| visit.host.and_parents()).collect(),
            key: self.ingest.library().host_key(&source.bank),
            asked: asked.map(|lesson| Place::of(&lesson.tags)).collect(),
        }
    }
}

impl JobPlaces<'_> {
    /// A tag of each of its places, apart from the agent.
    pub fn tags(&self) -> BTreeSet<String> {
        let hosts = self.hosts.iter().flat_map(|host| host.forms(self.key)).map(|host| host.tag());
        let tools = self.source.tool_fingerprints.names().map(ToolSet::tag_of);
        hosts.chain(tools).chain(self.asked.iter().filter_map(|place| place.tags().pop())).collect()
    }

    /// Whether a rule with these tags is of the job's environment, and its runs would get it.
    pub fn has(&self, tags: &[String]) -> bool {
        self.source.shares_environment(tags) && self.reaches_runs(tags, self.source.gets_rule(tags))
    }

    /// Whether a rule with these tags is production's, and the job's runs get it in another environment.
    pub fn inherits(&self, tags: &[String]) -> bool {
        let is_inherited = self.source.environment().is_some() && environment_of(tags).is_none();
        is_inherited && self.reaches_runs(tags, self.source.inherits_rule(tags))
    }

    /// `is_from_agent` says whether the rule was learned from the job's agent. A merge is about one place.
    fn reaches_runs(&self, tags: &[String], is_from_agent: bool) -> bool {
        let place = Place::of(tags);
        let offered = &self.source.tool_fingerprints;
        match &place {
            Place::Agent if self.source.is_merge() && self.asked.iter().any(|it| *it != Place::Agent) => false,
            Place::Agent => is_from_agent,
            _ if place.is_projects_own() && self.source.is_of_other_project(tags) => false,
            _ if self.asked.contains(&place) => true,
            Place::Tools(tools) => offered.has(tools) || (offered.has_names_of(tools) && is_from_agent),
            Place::Host(host) => self.visited_form(host).is_some(),
        }
    }

    /// A lesson's place, with a hidden host's name if a run shows it.
    pub fn place_of(&self, tags: &[String]) -> Place {
        match Place::of(tags) {
            Place::Host(host) => Place::Host(self.visited_form(&host).cloned().unwrap_or(host)),
            place => place,
        }
    }

    fn visited_form(&self, stored: &Host) -> Option<&Host> {
        let is_hidden_as = |host: &Host| self.key.is_some_and(|key| key.hide(&host.digest()) == *stored);
        self.hosts.get(stored).or_else(|| self.hosts.iter().find(|host| stored.name().is_none() && is_hidden_as(host)))
    }
}
