//! Which errors a lesson is about.

use folklore_fixes::{Analysis, tags::ERROR_PREFIX};
use folklore_protocol::LessonDraft;

/// The tag of the error of `failure` that the lesson has or quotes. A merely similar error does not count.
pub(crate) fn covered_error(lesson: &LessonDraft, failure: &Analysis) -> Option<String> {
    if let Some(tag) = failure.tags.iter().find(|tag| lesson.tags.contains(tag)) {
        return Some(tag.clone());
    }
    let error = failure.error.as_ref()?;
    let is_quoted = error.occurs_in(&lesson.applies_when) || error.occurs_in(&lesson.task);
    is_quoted.then(|| error.tag())
}

pub(crate) fn error_tags(lesson: &LessonDraft) -> impl Iterator<Item = &String> {
    lesson.tags.iter().filter(|tag| tag.starts_with(ERROR_PREFIX))
}
