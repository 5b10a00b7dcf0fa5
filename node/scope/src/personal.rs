//! The personal scope: lessons that stay on their user's node, in the local bank.
//!
//! A lesson is personal if its author says so, or if the rules took it from a prompt: code cannot tell whether a
//! user's sentence is about the project or about the user. The tags are stored in signed lessons, so their spelling is
//! fixed.

use folklore_fixes::{lesson_text::rule_in, tags::Tags};
use folklore_protocol::{BankId, History, LessonDraft};
use folklore_store::lesson_class::Classified;

/// The start of the tags that record a lesson's scope.
pub const SCOPE_PREFIX: &str = "scope:";
/// Marks a personal lesson.
pub const PERSONAL_TAG: &str = "scope:personal";
/// Marks a personal lesson that replaces a fleet's shared rule for all of this site's agents.
pub const EXCEPTION_TAG: &str = "scope:site-exception";
/// Followed by the start of the id of the bank that would have got the lesson, had it not been personal.
const BANK_PREFIX: &str = "scope:personal:";
/// Enough to tell banks apart, but not to join one.
const BANK_ID_CHARS: usize = 16;

/// Whether a lesson must stay on this node. Earlier releases did not tag the rules from prompts.
pub fn is_personal(lesson: &LessonDraft) -> bool {
    lesson.tags.has(PERSONAL_TAG) || words_from_prompt(lesson).is_some()
}

/// Whether a lesson of the local bank is its site's exception to a shared rule.
pub fn is_exception(lesson: &LessonDraft) -> bool {
    lesson.tags.has(EXCEPTION_TAG) && lesson.tags.iter().any(|tag| History::is_tag(tag))
}

/// The user's sentence, if the rules took this lesson from a prompt.
pub fn words_from_prompt(lesson: &LessonDraft) -> Option<&str> {
    rule_in(&lesson.content).filter(|_| lesson.class().is_instruction())
}

/// Tags a lesson as personal. It goes to the bank `local` in place of `intended`.
pub fn mark(tags: &mut Vec<String>, intended: &BankId, local: &BankId) {
    if !tags.has(PERSONAL_TAG) {
        tags.push(PERSONAL_TAG.into());
    }
    if intended != local && !names_bank(tags) {
        tags.push(bank_tag(intended));
    }
}

/// The tag of the personal lessons that this node's agents get together with the lessons of `bank`.
pub fn bank_tag(bank: &BankId) -> String {
    format!("{BANK_PREFIX}{:.BANK_ID_CHARS$}", bank.to_string())
}

/// Whether a personal lesson was kept out of another bank.
pub fn names_bank(tags: &[String]) -> bool {
    tags.iter().any(|tag| tag.starts_with(BANK_PREFIX))
}

/// The tags that say who gets a personal lesson.
pub fn scope_tags(tags: &[String]) -> impl Iterator<Item = &String> {
    tags.iter().filter(|tag| *tag == PERSONAL_TAG || *tag == EXCEPTION_TAG || tag.starts_with(BANK_PREFIX))
}
