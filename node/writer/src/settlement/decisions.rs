//! Carries the operator's decisions over to the questions, and to the ledger of mistakes.

use folklore_api::ApiResult;
use folklore_ingest::{Answer, KeptQuestion};
use folklore_mistakes::WriterResponse;
use folklore_protocol::LessonId;

use crate::LessonWriter;

const REFUSED: &str = "the operator has answered no";

impl LessonWriter {
    /// Follows the approval of a waiting lesson, which is now `stored`.
    pub fn note_approval(&self, waiting: &LessonId, stored: LessonId) -> ApiResult<()> {
        let questions = self.questions.note_decision(waiting, &Answer::Yes)?;
        questions.iter().try_for_each(|question| self.resolve(question, &WriterResponse::Fixed(vec![stored])))
    }

    /// Follows the rejection of a waiting lesson.
    pub fn note_rejection(&self, waiting: &LessonId) -> ApiResult<()> {
        let questions = self.questions.note_decision(waiting, &Answer::No)?;
        let mut closed = questions.iter().filter(|question| !question.is_open());
        closed.try_for_each(|question| self.resolve(question, &WriterResponse::Nothing(REFUSED.into())))
    }

    /// After any other answer than no, the run's fix is stored already, or the writer reads the run again.
    pub fn close_question(&self, question: &KeptQuestion, answer: &Answer) -> ApiResult<()> {
        if *answer == Answer::No {
            self.resolve(question, &WriterResponse::Nothing(REFUSED.into()))?;
        }
        self.questions.close(&question.id(), answer)
    }

    pub(super) fn resolve(&self, question: &KeptQuestion, effect: &WriterResponse) -> ApiResult<()> {
        question.runs().try_for_each(|run| self.mistakes.resolve(run.into(), question.mistake, effect.clone()))
    }
}
