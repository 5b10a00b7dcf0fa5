//! Finds the private values that a stored lesson still contains, for `doctor --secrets` and for holding the lesson.

use folklore_fixes::tags::TRACKED_TAG;
use folklore_protocol::{Evidence, LessonDraft};
use folklore_store::lesson_class::Classified;

use super::{
    placeholder, routine,
    scan::{Syntax, is_labelled_id, scan},
    shape::is_wording,
    span::{PrivacyReason, Span},
    tool_form::has_form_of_tool,
};

/// Whether rules, a model or an agent made a lesson. What a person taught or imported was meant to be shared as it is.
pub fn is_automatic(evidence: &Evidence) -> bool {
    evidence.agent == folklore_api::MCP_AGENT
        || !["person", "imported", "exported"].contains(&evidence.induced_by.as_str())
}

/// The reason for each private value in a stored lesson.
///
/// Values are withheld only from automatic lessons and from notes, so any other lesson has none to report.
pub fn private_values_of(lesson: &LessonDraft, is_automatic_or_note: bool) -> Vec<PrivacyReason> {
    if lesson.class().is_routine() {
        return private_values_of(&routine::in_words(lesson), is_automatic_or_note);
    }
    // An import from an export keeps these tags, but not the evidence.
    let is_by_rules = lesson.class().is_fix() || lesson.class().is_instruction();
    if !is_automatic_or_note && !is_by_rules {
        return Vec::new();
    }
    let LessonDraft { kind: _, title, applies_when, not_when, content, task, domain, tags } = lesson;
    let is_tracked = tags.iter().any(|tag| tag == TRACKED_TAG);
    [title, applies_when, not_when, content, task, domain]
        .into_iter()
        .flat_map(|text| private_values(text, content, is_tracked))
        .collect()
}

/// The reason for each private value in one field of a lesson. The lesson's `content` may label a value as an id.
fn private_values(text: &str, content: &str, is_tracked: bool) -> Vec<PrivacyReason> {
    let text = placeholder::replace_all(text, "<>");
    let is_supplied = |span: &Span| {
        let value = span.value(&text);
        if is_tracked && (span.reason != PrivacyReason::Credential || is_wording(value) || has_form_of_tool(value)) {
            return false;
        }
        // An id in a quoted error is opaque too, but it is not a supplied value.
        let is_bare_id = span.reason == PrivacyReason::Opaque
            && span.name.is_empty()
            && value.bytes().all(|b| b.is_ascii_hexdigit() || b == b'-');
        let is_labelled = span.reason != PrivacyReason::Credential
            && content.match_indices(value).any(|(at, _)| is_labelled_id(&content[..at], value));
        !value.contains("<>") && !is_labelled && !is_bare_id
    };
    scan(&text, Syntax::Prose, false).into_iter().filter(is_supplied).map(|span| span.reason).collect()
}
