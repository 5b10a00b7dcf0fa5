//! Gives a lesson the task that taught it, by which similar tasks find it.

use folklore_protocol::{BankId, LessonId, Outcome};

use super::Committer;
use crate::{
    api::Answer,
    learning::{
        reflections::{
            digest::Digest,
            job_context::TaskWording,
            source::Inquiry,
            writer::{MASK, Note},
        },
        teaching::ProjectLesson,
    },
    privacy::sanitize::{Strictness, placeholder},
    recall::kind_of_work::agent_tags,
};

/// A longer text would dilute its embedding.
const MAX_REQUEST_BYTES: usize = 1_000;

impl Committer {
    /// A coding agent's lessons are seldom about its task, and a revision keeps the task of the lesson that it replaces.
    pub fn task_wording(&self, digest: &Digest) -> TaskWording {
        let source = &digest.source;
        if digest.job.writes_rules && (!digest.job.others.is_empty() || digest.grade.graded_ms == 0) {
            // No single run stands for a rule.
            return TaskWording::General;
        }
        let is_graded = digest.grade.outcome != Outcome::Unknown || digest.grade.correction.is_some();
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
        digest: &Digest,
        note: &Note,
        lesson: &ProjectLesson,
        replaced: &[LessonId],
    ) -> Answer<String> {
        // The bank's policy may have changed while the model was answering.
        let mut wording = self.task_wording(digest);
        if wording == TaskWording::General && note.task.is_empty() && self.may_share_tasks(&digest.source.bank) {
            wording = TaskWording::Verbatim;
        }
        let task = match wording {
            TaskWording::Omitted => String::new(),
            TaskWording::Verbatim => {
                let agents = agent_tags(&digest.source.work, &digest.source.projects);
                let templates = &self.ingest.library().templates;
                digest.transcript.request(MAX_REQUEST_BYTES, |prompt| templates.task(&agents, prompt))
            }
            TaskWording::General => note.task.replace(MASK, ""),
        };
        if task.is_empty() {
            let old = replaced.first().filter(|_| digest.job.writes_rules);
            let old = old.map(|id| self.ingest.catalogue().lesson(id)).transpose()?.flatten();
            return Ok(old.map(|old| old.task.clone()).unwrap_or_default());
        }
        let (mut draft, supplied) = self.draft_of(lesson, replaced)?;
        let mut alone = draft.clone();
        alone.fields.content.clone_from(&task);
        let redacted = self.ingest.damage(&lesson.bank, &alone, &supplied).map_or(task, |damage| damage.text);
        draft.fields.task = placeholder::replace_all(&redacted, "").trim().to_owned();
        // A task that mentions a password, for example, makes redaction stricter with the advice too.
        if self.ingest.damage(&lesson.bank, &draft, &supplied).is_some() {
            return Ok(String::new());
        }
        Ok(draft.fields.task)
    }
}
