//! A routine as a lesson: a procedure whose title is the name of a generator function, whose `task` is the description
//! that an agent reads, and whose `content` is the code.

use folklore_fixes::tags::Tags;
use folklore_protocol::{Lesson, LessonDraft, LessonKind};
use folklore_script::Routine;

pub(crate) const ROUTINE_TAG: &str = "routine";
/// The bytes of a lesson's id that a call name has.
const VERSION_BYTES: usize = 3;

pub(crate) fn is_routine(lesson: &LessonDraft) -> bool {
    lesson.kind == LessonKind::Procedure && lesson.tags.has(ROUTINE_TAG)
}

/// The name by which a script calls this version, such as `open_issue_3fa9c1`. So a run keeps the versions that it
/// was given, and a run that was given none knows no name.
pub(crate) fn call_name(lesson: &Lesson) -> String {
    format!("{}_{}", lesson.title, data_encoding::HEXLOWER.encode(&lesson.id().0[..VERSION_BYTES]))
}

pub(super) fn code_of(lesson: &Lesson) -> Routine {
    Routine { call_name: call_name(lesson), name: lesson.title.clone(), code: lesson.content.clone() }
}
