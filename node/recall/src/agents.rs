//! Decides which agent a run belongs to, on every route, and what each agent is called.
//!
//! A run may name its agent. Otherwise the agent is inferred from its system prompt and tools, and gets a generated
//! name. Either way the result is a list of [work tags](crate::kind_of_work), which the run's lessons inherit.

mod given_names;
mod jobs;
pub(crate) mod name;
mod prompts;

use std::{path::Path, sync::Arc};

use folklore_api::{ApiError, ApiResult, ErrorCode, RenameAgentRequest, RenamedAgent};
use folklore_config::private_files::FileError;
use folklore_formats::brief;
use folklore_privacy::{PromptAndTools, redacted};
use folklore_scope::environment::{self, environment_of};
use folklore_store::example::agent::{UNDESCRIBED, are_same_name, is_description, name_in};

pub(crate) use self::name::AgentName;
use self::{given_names::GivenNames, prompts::KnownPrompts};
use super::kind_of_work::work_tags;

/// The agents that this site knows.
pub struct Agents {
    prompts: KnownPrompts,
    names: Arc<GivenNames>,
}

impl Agents {
    pub(crate) fn open(home: &Path) -> Self {
        let dir = home.join("episodes");
        Self {
            prompts: KnownPrompts::open(dir.join("prompts.json")),
            names: Arc::new(GivenNames::open(dir.join("agent-names.json"))),
        }
    }

    /// An import's prompts are compared only with each other, so that a repeated import finds the same agents.
    pub fn for_import(&self, is_dry_run: bool) -> Self {
        let names = if is_dry_run { Arc::new(self.names.copy_in_memory()) } else { self.names.clone() };
        Self { prompts: KnownPrompts::for_import(), names }
    }

    /// The work tags of a run, its agent's own first. Empty if nothing names or describes the agent.
    ///
    /// `run` is any text that tells this run from others. A bad name is repaired, so that its agent goes on working.
    pub fn identify(&self, operator: &PromptAndTools, run: &str, now_ms: u64) -> Vec<String> {
        let inferred = self.prompts.note(operator, run, now_ms);
        let Some(sent) = operator.agent_name() else { return self.names.tags_of_unnamed(inferred) };
        let parsed = AgentName::parse(sent);
        let name = parsed.clone().unwrap_or_else(|_| AgentName::repaired(sent));
        let is_news = self.names.note(&name, inferred.first(), now_ms);
        if is_news && let Err(error) = parsed {
            tracing::warn!("{error}; this agent is called '{name}' instead");
        }
        self.names.tags_of_named(&name, inferred)
    }

    /// Like [`Self::identify`], for a run in a trace or a log. Those may name an agent that sends no name to a gateway.
    pub fn identify_logged(&self, operator: &PromptAndTools, run: &str, now_ms: u64) -> Vec<String> {
        let mut tags = self.identify(operator, run, now_ms);
        if !tags.is_empty() && !tags.iter().any(|tag| is_description(tag)) {
            tags.push(UNDESCRIBED.to_owned());
        }
        tags
    }

    /// The name of the agent that a run or a lesson with these tags belongs to.
    pub fn name_of(&self, tags: &[String]) -> Option<String> {
        self.names_of(tags).into_iter().next()
    }

    /// Whether a lesson with these tags belongs to the agent called `name`.
    pub fn is_called(&self, tags: &[String], name: &str) -> bool {
        self.is_called_in(environment_of(tags), tags, name)
    }

    /// Like [`Self::is_called`], for a run. A name selects its agent in every environment, unless it ends with one.
    pub fn is_called_in(&self, environment: Option<&str>, work: &[String], name: &str) -> bool {
        let (name, wanted) = environment::split(name.trim());
        (wanted.is_none() || wanted == environment) && self.names_of(work).iter().any(|own| are_same_name(own, name))
    }

    /// A lesson may be for several agents.
    fn names_of(&self, tags: &[String]) -> Vec<String> {
        let given = work_tags(tags).filter_map(|tag| name_in(tag));
        let names = Vec::from_iter(given.map(|name| redacted(&self.names.current(name))));
        if !names.is_empty() {
            return names;
        }
        let descriptions = work_tags(tags).filter(|tag| is_description(tag));
        descriptions.map(|tag| self.names.of_description(tag).unwrap_or_else(|| self.prompts.name_of(tag))).collect()
    }

    /// Durably renames an agent. If another agent has the new name, the two become one, but only on request.
    pub fn rename(&self, request: &RenameAgentRequest) -> ApiResult<RenamedAgent> {
        let old = request.old.trim();
        let new = AgentName::parse(&request.new).map_err(|error| ApiError::bad_request(error.to_string()))?;
        if !self.is_known(old) {
            let message = format!("no agent called '{}' has run at this site: see 'folklore stats'", brief(old));
            return Err(ApiError::not_found(message));
        }
        let is_own_name = are_same_name(&self.names.current(old), &self.names.current(new.as_str()));
        let joined = self.is_known(new.as_str()) && !is_own_name;
        if joined && !request.join {
            let message = format!(
                "another agent is called '{new}', and joining it with '{}' cannot be undone, so nothing was renamed",
                brief(old)
            );
            return Err(ApiError::new(ErrorCode::Conflict, message));
        }
        let descriptions = [self.inferred_as(old), self.inferred_as(new.as_str())].concat();
        let name = self.names.rename(old, &new, descriptions);
        self.names.save()?;
        Ok(RenamedAgent { name, joined })
    }

    fn is_known(&self, name: &str) -> bool {
        self.names.has(name) || !self.inferred_as(name).is_empty()
    }

    /// The descriptions of the agent whose generated name is `name`.
    fn inferred_as(&self, name: &str) -> Vec<String> {
        let mut tags = self.prompts.tags();
        tags.retain(|tag| self.names.of_description(tag).is_none() && are_same_name(&self.prompts.name_of(tag), name));
        tags
    }

    pub fn save(&self) -> Result<(), FileError> {
        self.prompts.save()?;
        self.names.save()
    }
}
