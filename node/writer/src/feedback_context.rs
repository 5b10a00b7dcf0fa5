//! What a job knows about the feedback on its runs, beyond their grades: the agent's mistakes, and the operator's
//! questions.

use std::collections::{BTreeMap, BTreeSet};

use folklore_ingest::{KeptQuestion, SourceId};
use folklore_mistakes::KnownMistake;
use folklore_protocol::LessonId;

#[derive(Debug, Clone, Default)]
pub(crate) struct FeedbackContext {
    /// The agent's known mistakes. The prompt calls the first M1.
    pub mistakes: Vec<KnownMistake>,
    /// The agent's changes that wait for the answer to a question.
    pub held: Vec<HeldText>,
    /// The open and the answered questions about the agent's runs.
    pub questions: Vec<KeptQuestion>,
    /// The lessons that each run with feedback was given.
    pub given: BTreeMap<SourceId, BTreeSet<LessonId>>,
}

#[derive(Debug, Clone)]
pub(crate) struct HeldText {
    /// Its id among the waiting lessons.
    pub id: LessonId,
    /// Its new lines, which the writer must not write again. Empty if it waits only for private words.
    pub lines: Vec<String>,
}

impl FeedbackContext {
    pub fn was_given(&self, run: &SourceId, lesson: &LessonId) -> bool {
        self.given.get(run).is_some_and(|given| given.contains(lesson))
    }

    pub fn was_given_any(&self, run: &SourceId, lessons: &BTreeSet<LessonId>) -> bool {
        lessons.iter().any(|lesson| self.was_given(run, lesson))
    }

    pub fn holds(&self, waiting: &LessonId) -> bool {
        self.held.iter().any(|held| held.id == *waiting)
    }
}
