//! Finds the parts of playbooks that belong to a job's tools and hosts, whichever agent they were learned from.

use std::collections::BTreeSet;

use super::KnownLessons;
use crate::{
    learning::{
        run_log::source::{Inquiry, Source},
        writer::{input::JobInput, visits::Visits},
    },
    scope::{Host, HostKey, Place, ToolSet},
};

/// The places that a job is about.
pub(in crate::learning::writer) struct JobPlaces<'a> {
    source: &'a Source,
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

    /// Whether the job's runs would get a rule with these tags. A merge is about one place.
    pub fn has(&self, tags: &[String]) -> bool {
        let place = Place::of(tags);
        let offered = &self.source.tool_fingerprints;
        match &place {
            Place::Agent if self.source.is_merge() && self.asked.iter().any(|it| *it != Place::Agent) => false,
            Place::Agent => self.source.gets_rule(tags),
            _ if self.asked.contains(&place) => true,
            Place::Tools(tools) => offered.has(tools) || (offered.has_names_of(tools) && self.source.gets_rule(tags)),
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
