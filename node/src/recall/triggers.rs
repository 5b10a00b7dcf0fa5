//! Trigger phrases: the words that a lesson's author expects where the lesson is needed. See
//! `docs/concepts/learning.md`.
//!
//! This module decides which phrases a lesson may have, and [`index`] finds them in a text. Their stored form is in
//! [`folklore_store::phrases`].

mod index;

use std::cell::LazyCell;

use folklore_protocol::{
    LessonDraft,
    canonical::{Lines, normalise},
    lesson::MAX_CONDITION_BYTES,
};
pub(crate) use folklore_store::phrases::{comparable, condition, has_words, phrases, without_phrases};
use folklore_store::{
    index::{lexical::specificity, tokens::tokenize},
    phrases::{FILLER, MAX_PHRASES, MIN_CONTENT_SPECIFICITY, add_phrase},
};

pub(crate) use self::index::{Trigger, TriggerIndex};
use crate::{
    api::{Answer, ApiError},
    privacy::sanitize::placeholder,
};

const MAX_PHRASE_BYTES: usize = 200;
/// A shorter phrase occurs by chance. Two Chinese or Japanese characters have six bytes.
const MIN_PHRASE_BYTES: usize = 3;
/// A reflection's limits are lower, so that any phrases within them fit a lesson's condition together.
pub(crate) const MAX_REFLECTED_PHRASES: usize = 4;
const MAX_REFLECTED_PHRASE_BYTES: usize = 120;

/// Adds an author's phrases to a lesson. Returns those that were left out because they are too general.
///
/// A phrase that breaks a limit refuses the whole lesson, with a reason, so that its author can try again.
pub(crate) fn set_phrases(lesson: &mut LessonDraft, given: &[String]) -> Answer<Vec<String>> {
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
        let phrase = normalise(&folklore_store::run::clean(phrase), Lines::One);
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
pub(crate) fn reflected_phrases(mut phrases: Vec<String>) -> Vec<String> {
    phrases.retain(|phrase| {
        !phrase.trim().is_empty() && phrase.len() <= MAX_REFLECTED_PHRASE_BYTES && !placeholder::occurs_in(phrase)
    });
    phrases.truncate(MAX_REFLECTED_PHRASES);
    phrases
}

/// Gives a replacement the phrases of the lesson that it replaces, as far as they fit. A task that still uses the old
/// names then finds the new lesson.
pub(crate) fn inherit_phrases(lesson: &mut LessonDraft, old: &LessonDraft) {
    for phrase in phrases(old) {
        add_phrase(lesson, phrase);
    }
}

/// Whether a phrase is at most one word that most conversations have, such as "error" or "the tests".
///
/// A request may well be about such a word, as in "release", but then search finds the lesson by the task.
pub(crate) fn is_too_general(phrase: &str) -> bool {
    let phrase = literal_part(phrase);
    let weights: Vec<f32> = tokenize(phrase).iter().map(|token| specificity(&token.term)).collect();
    let is_long_enough = phrase.len() >= MIN_PHRASE_BYTES && phrase.contains(char::is_alphanumeric);
    let has_topic_word = weights.iter().any(|weight| *weight >= 1.0);
    let content_words = weights.iter().filter(|weight| **weight >= MIN_CONTENT_SPECIFICITY).count();
    // Common words can make a name, a command or a message, as in "release notes", "go test" and "does not implement".
    let words = phrase.split(' ').filter(|word| !FILLER.contains(&word.to_lowercase().as_str())).count();
    let is_expression = content_words >= 2 || (content_words == 1 && words >= 2);
    !is_long_enough || !(has_topic_word || is_expression || phrase.starts_with("--"))
}

/// The parts of a phrase between the placeholders that redaction left in it.
fn literal_parts(phrase: &str) -> impl Iterator<Item = &str> {
    placeholder::split(phrase).map(str::trim).filter(|part| !part.is_empty())
}

/// The longest of the [`literal_parts`], which is the one that is searched for.
fn literal_part(phrase: &str) -> &str {
    literal_parts(phrase).max_by_key(|part| part.len()).unwrap_or_default()
}

/// Whether one of a lesson's phrases occurs in `text`. This finds no lesson, so a general phrase counts too.
pub(crate) fn has_phrase_in(lesson: &LessonDraft, text: &str) -> bool {
    let text = LazyCell::new(|| comparable(text));
    phrases(lesson).any(|phrase| has_words(&text, &comparable(literal_part(phrase))))
}

#[cfg(test)]
mod tests {
    use super::*;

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
        let mut lesson = LessonDraft {
            kind: folklore_protocol::LessonKind::Strategy,
            title: String::new(),
            applies_when: String::new(),
            not_when: String::new(),
            content: String::new(),
            task: String::new(),
            domain: String::new(),
            tags: Vec::new(),
        };
        assert!(set_phrases(&mut lesson, &kept).unwrap().is_empty());
        assert_eq!(phrases(&lesson).collect::<Vec<_>>(), longest[..MAX_REFLECTED_PHRASES]);
    }

    #[test]
    fn a_redacted_phrase_is_matched_by_its_longest_literal_part() {
        assert_eq!(literal_part("user [REDACTED:email] is not authorized"), "is not authorized");
        assert_eq!(literal_part("user [REDACTED_EMAIL] is not authorized"), "is not authorized");
        assert_eq!(literal_part("no placeholder"), "no placeholder");
    }
}
