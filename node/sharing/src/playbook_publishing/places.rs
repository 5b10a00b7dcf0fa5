//! The tools and hosts whose playbooks a request asks to publish.

use std::collections::BTreeSet;

use folklore_api::{ApiError, ApiResult, SharePlaybookRequest};
use folklore_formats::brief;
use folklore_ingest::Ingest;
use folklore_protocol::LessonId;
use folklore_scope::{Host, PLACED_TAG, Place, ToolSet};
use folklore_store::catalogue::Catalogue;

pub(super) struct ChosenPlaces {
    tools: BTreeSet<String>,
    hosts: BTreeSet<Host>,
}

impl ChosenPlaces {
    pub fn of(ingest: &Ingest, request: &SharePlaybookRequest) -> ApiResult<Self> {
        if request.tools.is_empty() && request.hosts.is_empty() && !request.all_tools {
            return Err(ApiError::bad_request("name the tools or the hosts whose playbook is to be shared"));
        }
        if request.agent.is_some() && !request.all_tools {
            return Err(ApiError::bad_request("an agent only limits --all-tools: add that, or leave the agent out"));
        }
        let hosts = request.hosts.iter().map(|name| public_host(name)).collect::<ApiResult<_>>()?;
        let mut places = Self { tools: request.tools.iter().cloned().collect(), hosts };
        // A misspelt name among others would otherwise go unnoticed.
        if let Some(name) = places.without_parts(ingest.catalogue()) {
            return Err(ApiError::not_found(format!(
                "no playbook entry belongs to '{}'. An agent's own entries and those of a customer's host are never \
                 shared",
                brief(&name)
            )));
        }
        if request.all_tools {
            places.tools.extend(tools_with_parts(ingest, request.agent.as_deref())?);
        }
        Ok(places)
    }

    /// The name of a tool or a host that no stored lesson belongs to.
    fn without_parts(&self, catalogue: &Catalogue) -> Option<String> {
        let is_unknown = |tag: &str| catalogue.tagged_ids(&[PLACED_TAG, tag]).is_empty();
        let tool = self.tools.iter().find(|name| is_unknown(&ToolSet::tag_of(name))).cloned();
        tool.or_else(|| self.hosts.iter().find(|host| is_unknown(&host.tag())).map(Host::to_string))
    }

    /// The lessons that name any of these places, in any bank and state.
    pub fn lesson_ids(&self, catalogue: &Catalogue) -> BTreeSet<LessonId> {
        let tags = self.tools.iter().map(|name| ToolSet::tag_of(name)).chain(self.hosts.iter().map(Host::tag));
        tags.flat_map(|tag| catalogue.tagged_ids(&[PLACED_TAG, &tag])).collect()
    }

    /// A part about two tools would reveal the one that was not chosen.
    pub fn check(&self, place: &Place) -> Result<(), String> {
        let Place::Tools(tools) = place else { return Ok(()) };
        match tools.names().iter().find(|name| !self.tools.contains(*name)) {
            Some(other) => Err(format!("it is also about the tool `{other}`: add that with --tool")),
            None => Ok(()),
        }
    }
}

fn public_host(name: &str) -> ApiResult<Host> {
    match Host::parse(name) {
        Some(host) if host.is_public() => Ok(host),
        Some(_) => Err(ApiError::refused("the playbook of an internal or a local host is never shared")),
        None => Err(ApiError::bad_request(format!("'{}' is no host: give its name or a URL", brief(name)))),
    }
}

/// Withdrawn parts count too, because their public copies must be withdrawn.
fn tools_with_parts(ingest: &Ingest, agent: Option<&str>) -> ApiResult<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    for id in ingest.catalogue().tagged_ids(&[PLACED_TAG]) {
        if let Some(lesson) = ingest.catalogue().lesson(&id)?
            && let Place::Tools(tools) = Place::of(&lesson.tags)
            && agent.is_none_or(|name| ingest.library().agents.is_called(&lesson.tags, name))
        {
            names.extend(tools.names().iter().cloned());
        }
    }
    match agent {
        Some(name) if names.is_empty() => Err(ApiError::not_found(format!(
            "no agent called '{}' has learned about a tool: see 'folklore stats' for the agents' names",
            brief(name)
        ))),
        _ => Ok(names),
    }
}
