//! Lists feedback as having changed nothing if its question goes without an answer.
//!
//! A question and its drafts may have words of any run in their prompt, so they are deleted with any of those runs.

use folklore_api::ApiResult;
use folklore_ingest::{KeptQuestion, SourceId};
use folklore_mistakes::{IneffectiveFeedback, WriterResponse};
use folklore_protocol::BankId;

use crate::{LessonWriter, feedback_context::FeedbackContext};

const LOST: &str = "its question was deleted before the answer, because a run or a lesson that the writer had read with it \
                    was erased or regraded; correct the run in new words to have it read again";

impl LessonWriter {
    /// The feedback on this site's runs that has changed nothing, the latest first.
    pub fn unused_feedback(&self, bank: &BankId) -> ApiResult<Vec<IneffectiveFeedback>> {
        // An obsolete question is no longer listed, and the journal learns of that only at the writer's next commit.
        let mut lost = Vec::new();
        for question in self.obsolete_questions()? {
            lost.extend(question.runs().map(|run| (run.into(), question.mistake)));
        }
        Ok(self.mistakes.unused_feedback(bank, &lost, LOST))
    }

    /// Deletes the questions that may have words of any of `sources`.
    pub(crate) fn erase_questions(&self, sources: &[SourceId]) -> ApiResult<()> {
        let is_unwanted = |question: &KeptQuestion| question.sources.iter().any(|source| sources.contains(source));
        for question in self.questions.all()?.iter().filter(|it| it.is_open() && is_unwanted(it)) {
            self.resolve(question, &WriterResponse::Nothing(LOST.into()))?;
        }
        self.questions.erase_all(is_unwanted)
    }

    /// Follows the commit of a job that has had this `context`.
    pub(super) fn remove_obsolete_questions(&self, context: &FeedbackContext) -> ApiResult<()> {
        let obsolete = self.obsolete_questions()?;
        if obsolete.is_empty() {
            return Ok(());
        }
        for question in &obsolete {
            // A draft that the job has seen waiting is not lost: its commit has replaced that draft.
            if !question.held.iter().any(|id| context.holds(id)) {
                self.resolve(question, &WriterResponse::Nothing(LOST.into()))?;
            }
        }
        let ids = Vec::from_iter(obsolete.iter().map(KeptQuestion::id));
        let waiting = self.ingest.waiting().all()?;
        self.questions.erase_all(|it| ids.contains(&it.id()) && it.is_obsolete(&waiting))
    }

    fn obsolete_questions(&self) -> ApiResult<Vec<KeptQuestion>> {
        let mut questions = self.questions.all()?;
        if questions.iter().all(|it| it.held.is_empty()) {
            return Ok(Vec::new());
        }
        let waiting = self.ingest.waiting().all()?;
        questions.retain(|it| it.is_obsolete(&waiting));
        Ok(questions)
    }
}
