//! The text of a lesson that its readers see.

use std::sync::LazyLock;

use folklore_protocol::{Lesson, LessonDraft, LessonId, canonical::single_spaced};
use folklore_store::{
    lesson_class::Classified,
    memo::Memo,
    redact::{Classes, redact},
};

use super::triggers;

const MAX_SCANNED_LESSONS: usize = 4_096;

/// A lesson as it is shown. A peer's lesson may hold personal data that this node would have removed.
pub fn redacted(lesson: &Lesson) -> LessonDraft {
    // Nearly every lesson is clean, and each briefing shows the same ones.
    static IS_CLEAN: LazyLock<Memo<LessonId, bool>> = LazyLock::new(|| Memo::new(MAX_SCANNED_LESSONS));
    let scan = || {
        let mut view = lesson.fields().clone();
        for field in [&mut view.title, &mut view.applies_when, &mut view.content, &mut view.not_when] {
            *field = redact(field, Classes::ALL).text.into_owned();
        }
        if lesson.class().is_routine() {
            view.task = redact(&view.task, Classes::ALL).text.into_owned();
        }
        view
    };
    let is_clean = IS_CLEAN.get_or_compute(lesson.id(), || scan() == *lesson.fields());
    if is_clean { lesson.fields().clone() } else { scan() }
}

/// All the text of a lesson that an agent may be given, without a title that only repeats it.
pub fn shown_text(lesson: &Lesson) -> String {
    let mut view = redacted(lesson);
    // The title of a lesson in plain text is the start of its content.
    let words = single_spaced(&view.content);
    if !lesson.class().is_routine() && words.starts_with(view.title.trim_end_matches('…')) {
        view.title.clear();
    }
    given_text(&view)
}

/// Agents are not shown the trigger phrases, which quote errors and commands that the lesson may warn of.
/// A routine's text has its code, which agents run without reading it.
pub fn given_text(lesson: &LessonDraft) -> String {
    if lesson.class().is_routine() {
        return format!("{}\n{}\n\n{}", lesson.title, lesson.task, lesson.content);
    }
    let fields = [&lesson.title, &triggers::condition(lesson), &lesson.content, &lesson.not_when];
    fields.into_iter().map(String::as_str).filter(|field| !field.is_empty()).collect::<Vec<_>>().join("\n")
}
