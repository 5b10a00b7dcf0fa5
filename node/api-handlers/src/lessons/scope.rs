//! Reads what a `teach` request says about its lesson's scope, and describes the scope of a stored lesson.

use folklore_api::{ApiError, ApiResult, MCP_AGENT, SupersedeRequest};
use folklore_banks::local_bank;
use folklore_event_handlers::Conversations;
use folklore_fixes::tags::{ALL_PROJECTS, PROJECT_PREFIX, Tags};
use folklore_ingest::{ProjectSource, Role, Sharing, Stated};
use folklore_protocol::Lesson;
use folklore_scope::{
    Reach, Scope, StatedScope, environment,
    personal::{self, PERSONAL_TAG},
};
use folklore_store::{
    lesson_class::{LessonMark, LessonRoles},
    storage::bank::BankInfo,
};
use folklore_workspace::project;

use super::{Lessons, readers::visit_behind, teach::is_by_agent};

impl Lessons {
    /// Turns the request's options into tags, from which the lesson's [destination](Self::destination) follows.
    pub(super) fn tag_request(
        &self,
        conversations: Option<&Conversations>,
        request: &mut SupersedeRequest,
    ) -> ApiResult<()> {
        if self.is_for_all_projects(request) && visit_behind(conversations, &request.lesson, &request.when)?.is_none() {
            request.lesson.tags.retain(|tag| tag != LessonMark::Fact.tag() && !tag.starts_with(PROJECT_PREFIX));
        }
        let tags = &mut request.lesson.tags;
        if request.personal {
            tags.push(PERSONAL_TAG.into());
        }
        if request.episode.is_some() {
            return Ok(());
        }
        if let Some(name) = &request.project {
            if name.trim().is_empty() {
                return Err(ApiError::bad_request("the project is empty: give its name or git remote"));
            }
            let tag = project::tags(name, &[]).into_iter().next().filter(|tag| !tags.has(tag));
            tags.extend(tag);
        }
        if let Some(name) = self.banks.view.environment.name() {
            environment::enter(tags, name);
        }
        environment::mark_if_outside_production(tags);
        if request.decision {
            tags.push(LessonMark::Decision.tag().into());
        } else if !LessonRoles::of(tags).is_instruction && (request.project.is_some() || !request.when.is_empty()) {
            tags.push(LessonMark::Fact.tag().into());
        }
        Ok(())
    }

    /// What the author of a [tagged](Self::tag_request) request has said, as opposed to its client's defaults.
    pub(super) fn stated(&self, request: &SupersedeRequest) -> Stated {
        let lesson = &request.lesson;
        // The command line tags all plain text as a rule. An agent means that, and so does `--all-projects`.
        let means_rule = is_by_agent(lesson) || lesson.tags.has(ALL_PROJECTS);
        let role = Role::of(&lesson.tags).filter(|role| *role == Role::Decision || (*role == Role::Rule && means_rule));
        let project = if request.project.is_some() {
            ProjectSource::Named
        } else if is_by_agent(lesson) {
            ProjectSource::Conversation
        } else {
            ProjectSource::Checkout
        };
        // Clients pass a project's bank by its id.
        let is_bank_name = |text: &String| self.banks.all().iter().any(|bank| bank.name == *text);
        let sharing = match &lesson.bank {
            Some(bank) if is_bank_name(bank) && !is_by_tool(request) => Sharing::ChosenBank,
            None if request.episode.is_none() => Sharing::Unsaid,
            _ => Sharing::ProjectBank,
        };
        let scope = StatedScope {
            paths: request.paths.clone(),
            os: request.os.clone(),
            team: request.team,
            package: request.package.clone(),
        };
        Stated { is_rewording: false, scope, has_place: false, role, project, sharing }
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
        if local_bank::is_local(bank) && personal::is_exception(lesson) {
            parts.push(
                "an exception for this site's agents, which outlasts the shared rule's later versions".to_owned(),
            );
        }
        if parts.is_empty() { None } else { Some(parts.join(", ")) }
    }

    /// Whether `mcp.all_projects` is set and applies to the request.
    fn is_for_all_projects(&self, request: &SupersedeRequest) -> bool {
        let is_projects =
            request.decision || request.episode.is_some() || LessonRoles::of(&request.lesson.tags).is_instruction;
        self.banks.home.config().mcp.all_projects && is_by_tool(request) && !is_projects
    }
}

fn is_by_tool(request: &SupersedeRequest) -> bool {
    request.lesson.evidence.as_ref().is_some_and(|evidence| evidence.agent == MCP_AGENT)
}
