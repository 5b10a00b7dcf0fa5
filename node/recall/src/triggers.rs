//! Trigger phrases: the words that a lesson's author expects where the lesson is needed. See
//! `docs/concepts/learning.md`.
//!
//! This module decides which phrases a lesson may have. Their stored form, and how they are found in a text, is in
//! [`folklore_store::phrases`].

use std::{cell::LazyCell, collections::BTreeSet};

use folklore_api::{ApiError, ApiResult};
use folklore_fixes::tags::{ONE_SUBJECT_TAG, Tags};
use folklore_privacy::placeholder;
use folklore_protocol::{
    LessonDraft, MAX_CONDITION_BYTES,
    canonical::{Lines, normalise},
};
pub use folklore_store::phrases::{comparable, condition, has_words, is_too_general, phrases, without_phrases};
use folklore_store::{
    phrases::{Haystack, MAX_PHRASES, add_phrase, without_escapes},
    search::index::tokens::tokenize,
};

const MAX_PHRASE_BYTES: usize = 200;
/// A reflection's limits are lower, so that any phrases within them fit a lesson's condition together.
pub const MAX_REFLECTED_PHRASES: usize = 4;
const MAX_REFLECTED_PHRASE_BYTES: usize = 120;

/// Adds an author's phrases to a lesson. Returns those that were left out because they are too general.
///
/// A phrase that breaks a limit refuses the whole lesson, with a reason, so that its author can try again.
pub fn set_phrases(lesson: &mut LessonDraft, given: &[String]) -> ApiResult<Vec<String>> {
    if given.len() > MAX_PHRASES {
        return Err(ApiError::bad_request(format!("a lesson takes at most {MAX_PHRASES} phrases")));
    }
    let mut too_general = Vec::new();
    for phrase in given {
        if phrase.len() > MAX_PHRASE_BYTES {
            return Err(ApiError::bad_request(format!(
                "a phrase has {} bytes, the limit is {MAX_PHRASE_BYTES}: give only its distinctive words",
                phrase.len()
            )));
        }
        let phrase = normalise(&folklore_store::run::clean(&without_escapes(phrase)), Lines::One);
        if is_too_general(&phrase) {
            too_general.push(phrase);
        } else if !add_phrase(lesson, &phrase) {
            return Err(ApiError::bad_request(format!(
                "the phrases and applies_when together exceed {MAX_PHRASES} phrases or {MAX_CONDITION_BYTES} bytes: \
                 give fewer or shorter ones"
            )));
        }
    }
    Ok(too_general)
}

/// The phrases of a reflection that [`set_phrases`] will not refuse. A reflection cannot try again.
pub fn reflected_phrases(mut phrases: Vec<String>) -> Vec<String> {
    phrases.retain(|phrase| {
        !phrase.trim().is_empty() && phrase.len() <= MAX_REFLECTED_PHRASE_BYTES && !placeholder::occurs_in(phrase)
    });
    phrases.truncate(MAX_REFLECTED_PHRASES);
    phrases
}

/// Gives a replacement the phrases of the lesson that it replaces, as far as they fit. A task that still uses the old
/// names then finds the new lesson.
pub fn inherit_phrases(lesson: &mut LessonDraft, old: &LessonDraft) {
    for phrase in phrases(old) {
        add_phrase(lesson, phrase);
    }
}

/// Whether one of a lesson's phrases occurs in `text`. This finds no lesson, so a general phrase counts too.
pub fn has_phrase_in(lesson: &LessonDraft, text: &str) -> bool {
    let text = LazyCell::new(|| Haystack::new(text));
    phrases(lesson).any(|phrase| text.contains(phrase))
}

/// Whether a lesson for [one subject](ONE_SUBJECT_TAG) has no phrase whose words all occur in `task`. Their order and
/// endings do not matter: "rounded amounts" names the subject "amount rounding".
pub(crate) fn is_for_another_subject(lesson: &LessonDraft, task: &str) -> bool {
    if !lesson.tags.has(ONE_SUBJECT_TAG) || phrases(lesson).next().is_none() {
        return false;
    }
    let in_task = stems(task);
    !phrases(lesson).any(|phrase| stems(&placeholder::replace_all(phrase, " ")).is_subset(&in_task))
}

fn stems(text: &str) -> BTreeSet<String> {
    tokenize(text).into_iter().filter(|token| token.parts == 0).map(|token| token.term).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn empty_lesson() -> LessonDraft {
        LessonDraft {
            kind: folklore_protocol::LessonKind::Strategy,
            title: String::new(),
            applies_when: String::new(),
            not_when: String::new(),
            content: String::new(),
            task: String::new(),
            domain: String::new(),
            tags: Vec::new(),
        }
    }

    #[test]
    fn a_phrase_needs_a_topic_word_or_a_name() {
        for phrase in ["error", "Error:", "the tests", "failed", "ls", "...", "", "it is not", "[REDACTED:token]"] {
            assert!(is_too_general(phrase), "{phrase}");
        }
        for phrase in ["tsc", "E0463", "changelog", "release notes", "go test", "--update", "部署"] {
            assert!(!is_too_general(phrase), "{phrase}");
        }
    }

    #[test]
    fn the_phrases_of_a_reflection_are_never_refused() {
        let longest =
            ["p", "q", "r", "s", "t"].map(|letter| format!("--{}", letter.repeat(MAX_REFLECTED_PHRASE_BYTES - 2)));
        let unusable = [" ".to_owned(), "x".repeat(MAX_PHRASE_BYTES + 1), "log in as [REDACTED:email]".to_owned()];
        let kept = reflected_phrases([&unusable[..], &longest].concat());
        let mut lesson = empty_lesson();
        assert!(set_phrases(&mut lesson, &kept).unwrap().is_empty());
        assert_eq!(phrases(&lesson).collect::<Vec<_>>(), longest[..MAX_REFLECTED_PHRASES]);
    }

    #[test]
    fn a_phrase_that_redaction_cut_to_a_word_counts_only_if_there_is_no_better_one() {
        let text = Haystack::new("My gift voucher fails with E0463.");
        let mut lesson = empty_lesson();
        add_phrase(&mut lesson, "[REDACTED:value] voucher");
        assert_eq!(text.phrases_of(&lesson), ["[REDACTED:value] voucher"]);
        add_phrase(&mut lesson, "reissue_voucher");
        assert!(text.phrases_of(&lesson).is_empty());
        add_phrase(&mut lesson, "[REDACTED:value] E0463");
        assert_eq!(text.phrases_of(&lesson), ["[REDACTED:value] E0463"]);
    }

    #[test]
    fn a_redacted_phrase_is_matched_by_its_literal_parts() {
        for phrase in ["user [REDACTED:email] is not authorized", "user [REDACTED_EMAIL] is not authorized"] {
            assert!(Haystack::new("user kim is not authorized").contains(phrase));
            assert!(!Haystack::new("role admin is not authorized").contains(phrase));
        }
    }
}
