//! Gives a lesson the task that taught it, by which similar tasks find it.

use folklore_api::ApiResult;
use folklore_ingest::ProjectLesson;
use folklore_privacy::{Strictness, placeholder};
use folklore_protocol::{BankId, LessonId, Outcome};
use folklore_recall::kind_of_work::agent_tags;
use folklore_run_log::Inquiry;

use super::Committer;
use crate::{
    input::JobInput,
    job_context::TaskWording,
    reflection::{MASK, Note},
};

/// A longer text would dilute its embedding.
const MAX_REQUEST_BYTES: usize = 1_000;

impl Committer {
    /// Notes in a job what the model must tell redaction: the doubtful words, and the task in general words.
    pub fn note_redaction(&self, input: &mut JobInput) {
        input.job.judges_words = self.removes_only_identifiers(&input.source);
        input.job.task_wording = self.task_wording(input);
    }

    /// A coding agent's lessons are seldom about its task, and a revision keeps the task of the lesson that it replaces.
    fn task_wording(&self, input: &JobInput) -> TaskWording {
        let source = &input.source;
        if input.job.omits_task {
            return TaskWording::Omitted;
        }
        if !self.mode.is_about_own_task(input) {
            return TaskWording::General;
        }
        let is_graded = input.grade.outcome != Outcome::Unknown || input.grade.correction.is_some();
        let is_revision = matches!(source.inquiry, Some(Inquiry::Revision { .. }));
        if !source.serves_callers || !is_graded || is_revision {
            return TaskWording::Omitted;
        }
        if self.may_share_tasks(&source.bank) { TaskWording::Verbatim } else { TaskWording::General }
    }

    /// Up to release 0.1.2, an owner who declared that there are no customers did not agree to this. So it also takes
    /// a choice that only a newer bank has, or that the owner has made since.
    fn may_share_tasks(&self, bank: &BankId) -> bool {
        let library = self.ingest.library();
        let Some(info) = library.bank_info(bank).filter(|info| !info.is_public()) else { return false };
        let keeps_words = library.decisions(&info).is_ok_and(|decisions| decisions.corrections.keeps_words());
        library.strictness(bank) == Strictness::SecretsOnly && (keeps_words || library.has_examples(bank))
    }

    /// The task for `lesson`, without what redaction takes from it. It is never a reason for the lesson to wait.
    pub(super) fn source_task(
        &self,
        input: &JobInput,
        note: &Note,
        lesson: &ProjectLesson,
        replaced: &[LessonId],
    ) -> ApiResult<String> {
        // The bank's policy may have changed while the model was answering.
        let mut wording = self.task_wording(input);
        if wording == TaskWording::General && note.task.is_empty() && self.may_share_tasks(&input.source.bank) {
            wording = TaskWording::Verbatim;
        }
        let task = match wording {
            TaskWording::Omitted => String::new(),
            TaskWording::Verbatim => {
                let agents = agent_tags(&input.source.work, &input.source.projects);
                let templates = &self.ingest.library().templates;
                input.transcript.request(MAX_REQUEST_BYTES, |prompt| templates.task(&agents, prompt))
            }
            TaskWording::General => note.task.replace(MASK, ""),
        };
        if task.is_empty() {
            let old = self.mode.earlier_versions(replaced).first();
            let old = old.map(|id| self.ingest.catalogue().lesson(id)).transpose()?.flatten();
            return Ok(old.map(|old| old.task.clone()).unwrap_or_default());
        }
        let (mut draft, supplied) = self.draft_of(lesson, replaced)?;
        let mut alone = draft.clone();
        alone.fields.content.clone_from(&task);
        let redacted =
            self.ingest.redaction().damage(&lesson.bank, &alone, &supplied).map_or(task, |damage| damage.text);
        draft.fields.task = placeholder::replace_all(&redacted, "").trim().to_owned();
        // A task that mentions a password, for example, makes redaction stricter with the advice too.
        if self.ingest.redaction().damage(&lesson.bank, &draft, &supplied).is_some() {
            return Ok(String::new());
        }
        Ok(draft.fields.task)
    }
}
