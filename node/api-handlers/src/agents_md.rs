//! Words a lesson as a line for AGENTS.md.

use folklore_protocol::{
    LessonDraft,
    canonical::{Lines, normalise},
};
use folklore_store::lesson_class::Classified;

pub(crate) fn agents_md_line(lesson: &LessonDraft) -> String {
    list_item(&advice(lesson))
}

/// The content, with its condition unless it states one itself, and its exception.
pub(crate) fn advice(lesson: &LessonDraft) -> String {
    let LessonDraft { applies_when, content, not_when, .. } = lesson;
    let has_condition = ["If ", "When "].iter().any(|start| content.starts_with(start))
        || content.contains(applies_when.as_str())
        || lesson.class().is_instruction();
    let condition = if has_condition { String::new() } else { format!("{}: ", applies_when.trim_end_matches('.')) };
    let exception = if not_when.is_empty() { String::new() } else { format!("\nNot when: {not_when}") };
    format!("{condition}{content}{exception}")
}

/// One line that can add no heading, HTML, link or `@file` import. Plain code spans stay as they are.
fn list_item(text: &str) -> String {
    let line = normalise(text, Lines::One).replace("!`", "! `");
    let keeps_spans = line.matches('`').count().is_multiple_of(2) && !line.contains("``");
    let mut item = "- ".to_owned();
    let mut in_span = false;
    for (at, c) in line.char_indices() {
        if c == '`' && keeps_spans {
            in_span = !in_span;
        } else if !in_span && ("\\`<[@".contains(c) || at == 0 && c.is_ascii_punctuation()) {
            item.push('\\');
        }
        item.push(c);
    }
    item
}
