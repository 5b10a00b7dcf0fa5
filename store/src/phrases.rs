//! How trigger phrases are stored in a lesson, and how they are compared with a text.
//!
//! A lesson with phrases has the tag [`TRIGGERS`], and each phrase is a line in double quotes in its `applies_when`.
//! That field is redacted and searched like any other text, also by nodes that do not know about phrases.

mod folding;
mod hashes;
mod haystack;
mod terminal;

use folklore_fixes::tags::{TRIGGERS, Tags};
use folklore_protocol::{LessonDraft, MAX_CONDITION_BYTES};

pub(crate) use self::hashes::PhraseHash;
pub use self::{folding::fold, haystack::Haystack, terminal::without_escapes};
use crate::search::index::{lexical::specificity, tokens::tokenize};

/// A shorter phrase occurs by chance. Two Chinese or Japanese characters have six bytes.
const MIN_PHRASE_BYTES: usize = 3;
/// The most phrases that a lesson has.
pub const MAX_PHRASES: usize = 8;
/// Words that neither add to an instruction nor restrict it.
pub const FILLER: [&str; 8] = ["a", "an", "the", "please", "always", "we", "you", "here"];
/// A term of lower [`specificity`] is a function word.
pub const MIN_CONTENT_SPECIFICITY: f32 = 0.2;

/// The phrases of a lesson, as its author wrote them.
pub fn phrases(lesson: &LessonDraft) -> impl Iterator<Item = &str> {
    let text = if lesson.tags.has(TRIGGERS) { lesson.applies_when.as_str() } else { "" };
    text.lines().filter_map(as_phrase).take(MAX_PHRASES)
}

/// The lesson with only its [`condition`] in `applies_when`.
pub fn without_phrases(lesson: &LessonDraft) -> LessonDraft {
    LessonDraft { applies_when: condition(lesson), ..lesson.clone() }
}

/// A lesson's `applies_when` without its phrases.
pub fn condition(lesson: &LessonDraft) -> String {
    if !lesson.tags.has(TRIGGERS) {
        return lesson.applies_when.clone();
    }
    lesson.applies_when.lines().filter(|line| as_phrase(line).is_none()).collect::<Vec<_>>().join("\n")
}

fn as_phrase(line: &str) -> Option<&str> {
    line.strip_prefix('"')?.strip_suffix('"')
}

/// Adds a phrase that the lesson lacks. Returns false if there is no room for it.
pub fn add_phrase(lesson: &mut LessonDraft, phrase: &str) -> bool {
    if phrases(lesson).any(|known| comparable(known) == comparable(phrase)) {
        return true;
    }
    let text = format!("{}\n\"{phrase}\"", lesson.applies_when);
    let text = text.trim_start();
    if text.len() > MAX_CONDITION_BYTES || phrases(lesson).count() == MAX_PHRASES {
        return false;
    }
    lesson.applies_when = text.to_owned();
    if !lesson.tags.has(TRIGGERS) {
        lesson.tags.push(TRIGGERS.into());
    }
    true
}

/// Whether a phrase is at most one word that most conversations have, such as "error" or "the tests".
///
/// A request may well be about such a word, as in "release", but then search finds the lesson by the task.
pub fn is_too_general(phrase: &str) -> bool {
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
    let mut pieces = phrase.split("[REDACTED");
    let first = pieces.next();
    let later = pieces.filter_map(|piece| piece.split_once(']')).map(|(_, after)| after);
    first.into_iter().chain(later).map(str::trim).filter(|part| !part.is_empty())
}

/// The longest of the [`literal_parts`], which is the one that is searched for.
fn literal_part(phrase: &str) -> &str {
    literal_parts(phrase).max_by_key(|part| part.len()).unwrap_or_default()
}

/// The form in which a phrase and a text are compared: lower case, single spaces, and one kind of quotation mark.
/// A shell or JSON adds backslashes to the same words, so they are dropped, and `\n` counts as a line break.
pub fn comparable(text: &str) -> String {
    let mut normal = String::with_capacity(text.len());
    let mut characters = text.trim().chars().peekable();
    while let Some(mut character) = characters.next() {
        if character == '\\' && characters.next_if(|next| matches!(next, 'n' | 'r' | 't')).is_some() {
            character = ' ';
        }
        match character {
            '\\' => {}
            '"' | '`' | '‘' | '’' | '“' | '”' => normal.push('\''),
            _ if character.is_whitespace() => {
                if !normal.ends_with(' ') {
                    normal.push(' ');
                }
            }
            _ if character.is_ascii() => normal.push(character.to_ascii_lowercase()),
            _ => normal.extend(character.to_lowercase()),
        }
    }
    normal
}

/// A phrase or a line in [`comparable`] form, without the borders of boxes.
fn normal_form(line: &str) -> String {
    let normal = if line.is_ascii() { comparable(line) } else { comparable(&line.replace(terminal::is_border, " ")) };
    normal.trim().to_owned()
}

/// Whether `text[start..end]` neither begins nor ends inside a word.
pub fn is_whole_words(text: &str, start: usize, end: usize) -> bool {
    let splits_word = |at: usize| text[..at].ends_with(is_word_letter) && text[at..].starts_with(is_word_letter);
    !splits_word(start) && !splits_word(end)
}

/// From Thai onwards, scripts either have no spaces or attach particles to a word.
fn is_word_letter(character: char) -> bool {
    character.is_alphanumeric() && character < '\u{0e00}'
}

/// Whether `text` has `words` word for word. Both must be [`comparable`].
pub fn has_words(text: &str, words: &str) -> bool {
    !words.is_empty() && text.match_indices(words).any(|(at, _)| is_whole_words(text, at, at + words.len()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_match_whole_but_in_any_case_spacing_and_quotes() {
        let has = |text: &str, phrase: &str| has_words(&comparable(text), &comparable(phrase));
        assert!(has("Error: Cannot find\n  module \\\"./gen\\\"", "cannot find module './gen'"));
        assert!(has("run tsc.", "tsc"));
        assert!(has(r#"{"log": "building\nCannot find module"}"#, "cannot find module"));
        assert!(has("请先部署服务", "部署"));
        assert!(!has("see tsconfig.json", "tsc"));
        assert!(!has("error E04631", "E0463"));
        assert!(!has("find module, cannot", "cannot find module"));
    }
}
