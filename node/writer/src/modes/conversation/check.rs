//! The limits and checks of an answer about one conversation.

use super::Conversation;
use crate::{
    input::JobInput,
    reflection::{
        Action, AnswerForm, Change, Checker, Checks, LessonShape, Limits, NOT_DISPUTABLE, NOT_RETIRABLE, NoteKind,
        Operation,
    },
};

pub(super) const LIMITS: Limits = Limits { operations: 3, words: 120, chars: 1_400 };

impl Checks for Conversation {
    fn form(&self, _: &JobInput) -> AnswerForm {
        AnswerForm {
            limits: LIMITS,
            actions: &["add", "confirm", "replace"],
            kinds: &["strategy", "pitfall", "convention", "decision"],
            fields: Vec::new(),
            objects_to_every_refusal: false,
            lesson_shape: LessonShape::Whole,
            asks_about_words: false,
        }
    }

    fn operation(&self, checker: &Checker<'_>, change: &Change<'_>) -> Result<Operation, String> {
        match change.action {
            Action::Retire => {
                checker.check_authority(NoteKind::Strategy, &change.voices).and(Err(NOT_RETIRABLE.into()))
            }
            Action::Dispute => Err(NOT_DISPUTABLE.into()),
            _ => Ok(Operation::Write(Box::new(checker.note(change, None)?))),
        }
    }
}
