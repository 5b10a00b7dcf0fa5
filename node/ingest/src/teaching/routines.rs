//! Keeps a routine code when a person writes or corrects it. The playbook's writer has checks of its own.

use folklore_api::{self as api, ApiError, ApiResult};
use folklore_privacy::Redactions;
use folklore_protocol::{Evidence, Lesson, LessonDraft};
use folklore_recall::LessonAuthor;
use folklore_scripts::routine;
use folklore_store::{
    lesson_class::{Classified, LessonMark},
    run::one_line,
};

use super::Teacher;

/// What a person's routine must keep, whatever a successor inherits.
pub(super) struct PersonsRoutine {
    name: String,
    description: String,
}

impl PersonsRoutine {
    /// `None` unless a person's draft is a routine, or replaces one. An agent may do neither, because this site's own
    /// code is not screened.
    pub fn of(fields: &LessonDraft, evidence: &Evidence, old: &[&Lesson]) -> ApiResult<Option<Self>> {
        let earlier = old.iter().find(|old| old.class().is_routine());
        if earlier.is_none() && !fields.class().is_routine() {
            return Ok(None);
        }
        let writer = LessonAuthor::named(&evidence.induced_by);
        let is_from_agent = [api::MCP_AGENT, api::SHELL_AGENT].contains(&evidence.agent.as_str());
        if writer == LessonAuthor::Agent || (writer == LessonAuthor::Person && is_from_agent) {
            return Err(ApiError::refused("an agent cannot write or replace a routine: report it as wrong instead"));
        }
        if writer != LessonAuthor::Person {
            return Ok(None);
        }
        let mut stated = Self { name: fields.title.clone(), description: fields.task.clone() };
        if let Some(earlier) = earlier {
            // Clients fill in a missing title or task with the start of the content.
            let is_unsaid = |text: &str| one_line(&fields.content).starts_with(text.trim_end_matches(['.', '…']));
            if is_unsaid(&stated.name) {
                stated.name.clone_from(&earlier.title);
            }
            if is_unsaid(&stated.description) {
                stated.description.clone_from(&earlier.task);
            }
        }
        Ok(Some(stated))
    }

    pub fn apply(self, fields: &mut LessonDraft) -> ApiResult<()> {
        fields.content =
            routine::stored_code(&fields.content).map_err(|error| ApiError::bad_request(error.to_string()))?;
        fields.title = self.name;
        fields.task = self.description;
        fields.tags.retain(|tag| tag != LessonMark::Instruction.tag());
        if !fields.class().is_routine() {
            LessonMark::Routine.mark(fields);
        }
        Ok(())
    }
}

impl Teacher {
    /// Fails unless a script could call the routine as it would be stored.
    pub(super) fn check_routine(&self, fields: &LessonDraft) -> ApiResult<()> {
        let mut redactions = Redactions::default();
        let stored = redactions.lesson(fields.clone()).map_err(|error| ApiError::bad_request(error.to_string()))?;
        if let Some(found) = redactions.report().first() {
            return Err(ApiError::bad_request(format!(
                "redaction would change the routine ({}): make that value an argument",
                found.rule
            )));
        }
        if !routine::is_well_formed(&stored) {
            return Err(ApiError::bad_request("a routine needs its function's name as its title, and a description"));
        }
        match self.0.ingest.library().scripts.load_error(&stored)? {
            Some(error) => Err(ApiError::bad_request(format!(
                "a routine must be JavaScript that declares `function* {}`, and {error}",
                stored.title
            ))),
            None => Ok(()),
        }
    }
}
