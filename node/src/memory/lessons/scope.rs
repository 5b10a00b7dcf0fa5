//! Settles the scope of a lesson before it is taught: personal, or with `mcp.all_projects` every project.

use folklore_fixes::tags::{CORRECTION, FACT, PROJECT_PREFIX, SUPERSEDES_PREFIX, Tags};
use folklore_protocol::{History, Lesson};
use folklore_store::bank::BankInfo;

use super::{Lessons, readers::visit_behind};
use crate::{
    api::{Answer, ApiError, MCP_AGENT, SupersedeRequest},
    banks::engine::local_bank,
    conversations::Conversations,
    privacy::personal::{self, PERSONAL_TAG},
    scope::{Reach, Scope, StatedScope, exception_tag},
};

impl Lessons {
    /// Records the scope in the lesson's tags, from which its [destination](Self::destination) follows.
    pub(super) fn settle_scope(
        &self,
        conversations: Option<&Conversations>,
        request: &mut SupersedeRequest,
    ) -> Answer<()> {
        if self.is_for_all_projects(request) && visit_behind(conversations, &request.lesson, &request.when)?.is_none() {
            request.lesson.tags.retain(|tag| tag != FACT && !tag.starts_with(PROJECT_PREFIX));
        }
        let mut replaced = Vec::new();
        for old in self.replaced(request.supersedes.as_deref(), None)? {
            replaced.extend(self.banks.catalogue.lesson(&old.id)?);
        }
        let is_inherited = replaced.iter().any(|old| self.inherits_personal(request, old));
        if !request.personal && !request.lesson.tags.has(PERSONAL_TAG) && !is_inherited {
            return Ok(());
        }
        if self.banks.view.bank.is_some() {
            return Err(ApiError::refused(
                "a token for one bank cannot store a personal lesson, because the bank's members would get it: teach \
                 it on your own node",
            ));
        }
        let mut fields = request.lesson.draft();
        let stated = stated_scope(request);
        stated.apply(&mut fields)?;
        // The lesson stays on this node, so it may inherit from a lesson of any bank.
        stated.inherit(&mut fields, &replaced)?;
        let scope = Scope::of(&fields);
        // The answer to an episode takes its paths from the request alone.
        if !scope.paths.is_empty() {
            request.paths = scope.paths.iter().map(|it| it.as_str().to_owned()).collect();
        }
        let lesson = &mut request.lesson;
        lesson.not_when = fields.not_when;
        lesson.tags = fields.tags;
        lesson.tags.push(PERSONAL_TAG.into());
        for old in &replaced {
            // The tag replaces the old lesson for this node's agents, even where its other readers keep it.
            let is_covered = scope.covers_places_of(&Scope::of(old));
            lesson.tags.push(if is_covered { History::tag(&old.id()) } else { exception_tag(&old.id()) });
            if old.tags.has(PERSONAL_TAG) {
                lesson.tags.extend(personal::scope_tags(&old.tags).cloned());
                lesson.tags.extend(old.tags.iter().filter(|tag| self.overrides_shared(tag)).cloned());
            }
        }
        // Personal lessons are withdrawn only by a lesson that is sent to their bank, as one without a bank is.
        let replaces_personal = !replaced.is_empty() && replaced.iter().all(|old| old.tags.has(PERSONAL_TAG));
        if replaces_personal && lesson.bank.is_some() {
            lesson.bank = Some(local_bank::SELECTOR.into());
        }
        Ok(())
    }

    /// What the author of a stored lesson is told about its scope. `None` for the whole project, or for all projects.
    pub(super) fn describe_scope(&self, lesson: &Lesson, bank: &BankInfo) -> Option<String> {
        let scope = Scope::of(lesson);
        let mut parts = Vec::from_iter(scope.places().map(|places| format!("only {places}")));
        if scope.reach == Reach::Team {
            let has_team = self.mailboxes.of_bank(&bank.id).is_some() || personal::names_bank(&lesson.tags);
            parts.push(if has_team {
                "in all of the team's repositories".to_owned()
            } else {
                "in other projects only if their hooks name this bank, because it is no team's".to_owned()
            });
        }
        if parts.is_empty() { None } else { Some(parts.join(", ")) }
    }

    /// Whether a personal lesson's tag replaces a lesson that is not personal. That one is still in force, and would
    /// return with the tag's withdrawal.
    fn overrides_shared(&self, tag: &str) -> bool {
        let catalogue = &self.banks.catalogue;
        let id = tag.strip_prefix(SUPERSEDES_PREFIX).and_then(|prefix| catalogue.find(prefix).ok());
        id.and_then(|id| catalogue.lesson(&id).ok()?).is_some_and(|lesson| !lesson.tags.has(PERSONAL_TAG))
    }

    /// Whether `mcp.all_projects` is set and applies to the request.
    fn is_for_all_projects(&self, request: &SupersedeRequest) -> bool {
        let is_projects = request.decision || request.episode.is_some() || request.lesson.tags.has(CORRECTION);
        self.banks.home.config().mcp.all_projects && is_by_tool(request) && !is_projects
    }

    /// A correction repeats much of the old lesson, so it stays personal unless the user names a bank for it.
    ///
    /// Nobody has judged a rule from a prompt yet. An author who sends its replacement to the project's bank does so.
    fn inherits_personal(&self, request: &SupersedeRequest, old: &Lesson) -> bool {
        if !old.tags.has(PERSONAL_TAG) {
            return false;
        }
        let bank = request.lesson.bank.as_ref();
        if personal::words_from_prompt(old).is_some() {
            return bank.is_none() && request.episode.is_none();
        }
        is_by_tool(request) || !self.banks.all().iter().any(|known| Some(&known.name) == bank)
    }
}

/// The paths, system and team that a request names.
pub(super) fn stated_scope(request: &SupersedeRequest) -> StatedScope {
    StatedScope { paths: request.paths.clone(), os: request.os.clone(), team: request.team }
}

fn is_by_tool(request: &SupersedeRequest) -> bool {
    request.lesson.evidence.as_ref().is_some_and(|evidence| evidence.agent == MCP_AGENT)
}
