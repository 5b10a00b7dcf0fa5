//! Makes texts comparable across scripts, by Unicode's properties.

use std::{collections::HashSet, ops::Range, sync::LazyLock};

use unicode_general_category::{GeneralCategory, get_general_category};
use unicode_normalization::{UnicodeNormalization, char::is_combining_mark};
use unicode_segmentation::UnicodeSegmentation;

const MAX_ENDING_LETTERS: usize = 3;

/// Whether a character is a letter of a script without capitals.
pub(super) fn is_caseless(c: char) -> bool {
    !c.is_ascii() && get_general_category(c) == GeneralCategory::OtherLetter && !c.is_lowercase()
}

/// Whether a [folded](fold) word is a function word of some language.
pub(super) fn is_stop_word(word: &str) -> bool {
    static WORDS: LazyLock<HashSet<String>> = LazyLock::new(|| {
        stop_words::available_languages().iter().flat_map(stop_words::get).map(|it| fold(it)).collect()
    });
    WORDS.contains(word)
}

/// A text with ASCII's digits and punctuation, and with one form of each letter.
pub(super) fn fold(text: &str) -> String {
    if text.is_ascii() { text.to_owned() } else { text.graphemes(true).map(fold_grapheme).collect() }
}

/// A form that is equal for a word in any letter case. Capitals drop accents in Greek, and do not keep `ß` or `ı`.
pub(super) fn without_case(word: &str) -> String {
    if word.is_ascii() {
        return word.to_ascii_lowercase();
    }
    word.to_uppercase().nfd().filter(|c| !is_combining_mark(*c)).flat_map(char::to_lowercase).collect()
}

/// Whether a word in an alphabet such as Cyrillic or Greek is `name` with any ending: ольге for ольга.
pub(super) fn is_inflected(word: &str, name: &str, min_root_letters: usize) -> bool {
    let root = name.chars().zip(word.chars()).take_while(|(one, other)| one == other).count();
    root >= min_root_letters
        && name.chars().count().max(word.chars().count()) <= root + MAX_ENDING_LETTERS
        && !word.contains(|c: char| c.is_ascii())
}

/// Searches the [folded](fold) text, and returns the ranges of the original.
pub(super) fn find_folded(text: &str, find: impl FnOnce(&str) -> Vec<Range<usize>>) -> Vec<Range<usize>> {
    let mut folded = String::new();
    let mut offsets = Vec::new();
    for (at, grapheme) in text.grapheme_indices(true) {
        folded += &fold_grapheme(grapheme);
        offsets.resize(folded.len(), at..at + grapheme.len());
    }
    find(&folded).into_iter().map(|range| offsets[range.start].start..offsets[range.end - 1].end).collect()
}

fn fold_grapheme(grapheme: &str) -> String {
    match grapheme.chars().next().unwrap_or_default() {
        // These need no space after them, unlike their ASCII forms.
        '。' | '！' | '？' | '।' => ". ".into(),
        '，' | '、' => ", ".into(),
        '：' => ": ".into(),
        c if !c.is_ascii() && is_decimal_digit(c) => {
            // Unicode encodes the digits of each script in a row, from zero to nine.
            let earlier = ('\0'..c).rev().take_while(|it| is_decimal_digit(*it)).count();
            (earlier % 10).to_string()
        }
        // Hebrew and Arabic are written with or without vowel marks.
        '\u{590}'..='\u{6ff}' => grapheme.nfkc().filter(|c| !is_combining_mark(*c)).collect(),
        // Such a sign would become a part of the word before it, as `™` would.
        c if !c.is_alphabetic() && c < '\u{3000}' => grapheme.into(),
        _ => grapheme.nfkc().collect(),
    }
}

fn is_decimal_digit(c: char) -> bool {
    get_general_category(c) == GeneralCategory::DecimalNumber
}
