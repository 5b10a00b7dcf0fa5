//! Converts between a lesson and the part of it that a file has.

use folklore_api::{ApiError, ApiResult, ExportedRule, RuleText};
use folklore_fixes::tags::TRIGGERS;
use folklore_privacy::redacted;
use folklore_protocol::{
    Lesson, LessonDraft,
    canonical::{Lines, normalise},
};
use folklore_recall::{Agents, kind_of_work::work_tags, triggers};
use folklore_scope::{self as scope, Place};
use folklore_store::{lesson_class::Classified, phrases};

/// The text as it is stored, which may have what a file must not.
pub(crate) fn unredacted(lesson: &LessonDraft) -> RuleText {
    RuleText {
        title: lesson.title.clone(),
        content: lesson.content.clone(),
        description: if lesson.class().is_routine() { lesson.task.clone() } else { String::new() },
        when: phrases::phrases(lesson).map(str::to_owned).collect(),
        applies_when: phrases::condition(lesson),
        not_when: scope::own_not_when(lesson),
    }
}

/// The text of a lesson's file.
pub(crate) fn of(lesson: &LessonDraft) -> RuleText {
    redact(&unredacted(lesson))
}

pub(super) fn redact(text: &RuleText) -> RuleText {
    // An invisible character could hide a secret from the patterns.
    let redacted = |text: &str| redacted(&normalise(text, Lines::Many));
    RuleText {
        title: redacted(&text.title),
        content: redacted(&text.content),
        description: redacted(&text.description),
        when: text.when.iter().map(|phrase| redacted(phrase)).collect(),
        applies_when: redacted(&text.applies_when),
        not_when: redacted(&text.not_when),
    }
}

pub(super) fn exported(lesson: &Lesson, file: Option<String>, agents: &Agents) -> ExportedRule {
    let text = of(lesson);
    let agent = work_tags(&lesson.tags).next().cloned();
    let agent_name = agents.name_of(&lesson.tags);
    let place = place_line(lesson);
    ExportedRule { file, version: lesson.id().to_string(), checksum: text.checksum(), agent, agent_name, place, text }
}

/// Replaces the phrases, the condition and the exceptions that a draft has inherited. Its scope stays.
pub(super) fn set_conditions(draft: &mut LessonDraft, text: &RuleText) -> ApiResult<()> {
    let inherited = unredacted(draft);
    if (&inherited.when, &inherited.applies_when) != (&text.when, &text.applies_when) {
        draft.tags.retain(|tag| tag != TRIGGERS);
        draft.applies_when = text.applies_when.clone();
        if let Some(phrase) = triggers::set_phrases(draft, &text.when)?.first() {
            return Err(ApiError::bad_request(format!("the phrase '{phrase}' is too general: give more of its words")));
        }
    }
    let scope_lines = draft.not_when.lines().filter(|line| !inherited.not_when.lines().any(|own| own == *line));
    draft.not_when = Vec::from_iter(text.not_when.lines().chain(scope_lines)).join("\n");
    Ok(())
}

/// All fields in one text, for a diff.
pub(super) fn shown(text: &RuleText) -> String {
    let mut shown = format!("# {}\n{}", text.title, text.content);
    let phrases = Vec::from_iter(text.when.iter().map(|phrase| format!("\"{phrase}\""))).join(", ");
    for (label, field) in [
        ("description", &text.description),
        ("when", &phrases),
        ("applies_when", &text.applies_when),
        ("not_when", &text.not_when),
    ] {
        if !field.is_empty() {
            shown += &format!("\n{label}: {field}");
        }
    }
    shown
}

/// `None` for an agent's own part, whose folder says whose it is.
pub(super) fn place_line(lesson: &Lesson) -> Option<String> {
    line_of(&Place::of(&lesson.tags))
}

pub(super) fn line_of(place: &Place) -> Option<String> {
    match place {
        Place::Agent => None,
        Place::Tools(tools) => Some(format!("tools {}", tools.names().join(", "))),
        Place::Host(host) => Some(format!("host {host}")),
    }
}
