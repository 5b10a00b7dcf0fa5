//! Splits a task into the words by which cases are compared, and remembers where each one stands.

use std::{ops::Range, sync::LazyLock};

use folklore_privacy::{find as find_markers, is_function_word, is_listed, placeholder};
use folklore_store::search::index::tokens::tokenize;
use regex::Regex;

/// A shorter number is a quantity, which unrelated cases share by chance. A longer one may be a code.
const MIN_DIGITS: usize = 4;

/// Letters and digits, with the marks that join the parts of a code, an address or a number.
static PIECE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"[\p{L}\p{N}\p{M}]+(?:[-_./@'’][\p{L}\p{N}\p{M}]+|,[0-9]{3}\b)*").expect("the pattern is valid")
});
static DATE: LazyLock<Regex> = LazyLock::new(|| {
    let date = r"[0-9]{4}[-/.][01]?[0-9][-/.][0-3]?[0-9](?:T.*)?|[0-3]?[0-9][-/.][0-3]?[0-9][-/.](?:[0-9]{2}){1,2}";
    Regex::new(&format!("^(?:{date})$")).expect("the pattern is valid")
});

/// A hash of a word's search term, which ignores case, accents and endings.
pub(crate) type WordKey = u32;

pub(crate) struct Word {
    pub key: WordKey,
    /// In a script without spaces, the ranges of neighbours overlap.
    pub range: Range<usize>,
    pub is_number: bool,
}

impl Word {
    /// Whether it could identify a person, unlike a dictionary's word in lower case.
    pub fn may_be_name(&self, text: &str) -> bool {
        let word = &text[self.range.clone()];
        !(word.bytes().all(|byte| byte.is_ascii_lowercase()) && is_listed(word))
    }
}

/// The words of a text in their order, without masked values, dates, short numbers and function words.
pub(crate) fn words(text: &str) -> Vec<Word> {
    let mut masked = placeholder::ranges(text);
    masked.extend(find_markers(text));
    let mut words = Vec::new();
    for piece in PIECE.find_iter(text) {
        let is_masked = masked.iter().any(|range| range.start < piece.end() && piece.start() < range.end);
        if !is_masked && !is_function_word(piece.as_str()) {
            add_words(piece.as_str(), piece.start(), &mut words);
        }
    }
    words
}

fn add_words(piece: &str, offset: usize, words: &mut Vec<Word>) {
    let is_number = !piece.contains(char::is_alphabetic);
    let is_short_number = is_number && piece.chars().filter(|it| it.is_numeric()).count() < MIN_DIGITS;
    if is_short_number || (piece.starts_with(|it: char| it.is_ascii_digit()) && DATE.is_match(piece)) {
        return;
    }
    let tokens = tokenize(piece);
    let mut next = 0;
    // A code counts as a whole, because another code may share any of its parts.
    while let Some(token) = tokens.get(next) {
        let is_whole = next == 0 && token.parts + 1 == tokens.len();
        let start = if is_whole { None } else { piece.find(&token.term) };
        let within = start.map_or(0..piece.len(), |start| start..start + token.term.len());
        let range = offset + within.start..offset + within.end;
        words.push(Word { key: hash(&token.term) as WordKey, range, is_number });
        next += token.parts + 1;
    }
}

/// The parts of `text` at some ranges, in their order. Ranges that overlap or touch are joined.
pub(crate) fn excerpt(text: &str, mut ranges: Vec<Range<usize>>) -> String {
    ranges.sort_by_key(|range| range.start);
    let mut joined: Vec<Range<usize>> = Vec::new();
    for range in ranges {
        match joined.last_mut() {
            Some(last) if range.start <= last.end => last.end = last.end.max(range.end),
            _ => joined.push(range),
        }
    }
    Vec::from_iter(joined.into_iter().map(|range| &text[range])).join(" ")
}

/// Cases store such hashes, so it must never change.
pub(crate) fn hash(text: &str) -> u64 {
    u64::from_le_bytes(blake3::hash(text.as_bytes()).as_bytes().first_chunk().copied().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kept(text: &str) -> String {
        excerpt(text, words(text).into_iter().map(|word| word.range).collect())
    }

    fn shared(text: &str, other: &str) -> String {
        let keys = Vec::from_iter(words(other).into_iter().map(|word| word.key));
        excerpt(text, words(text).into_iter().filter(|it| keys.contains(&it.key)).map(|it| it.range).collect())
    }

    #[test]
    fn dates_quantities_and_masked_values_are_no_words() {
        assert_eq!(kept("3 of the valves on 12/10/2016 or 2016-10-12T09, for [REDACTED:email]"), "valves");
    }

    #[test]
    fn a_code_matches_only_as_a_whole() {
        assert_eq!(shared("XK-4471-B 88-120-455 4010", "xk-4471-b, 88-120-455, 4010"), "XK-4471-B 88-120-455 4010");
        assert_eq!(shared("XK-4471-B 88-120-455", "XK-4471-C 88-120-456"), "");
    }

    #[test]
    fn words_match_in_any_script() {
        assert_eq!(shared("山田商事からの請求書", "山田商事、四月分"), "山田商事");
        assert_eq!(shared("Счёт от Ромашка", "РОМАШКА: оплата"), "Ромашка");
        assert_eq!(shared("शर्मा ट्रेडर्स का बिल", "शर्मा ट्रेडर्स"), "शर्मा ट्रेडर्स");
        assert_eq!(shared("Müller GmbH", "MULLER AG"), "Müller");
    }
}
