//! Finds the words and the proper names of a text in any script.

use std::ops::Range;

use super::words::is_function_word;

pub(super) fn is_capitalised(word: &str) -> bool {
    word.starts_with(char::is_uppercase)
        && word.chars().nth(1).is_some()
        && word.chars().skip(1).all(char::is_lowercase)
}

/// Extends a range over the ASCII letters, digits and underscores next to it.
pub(super) fn identifier_around(text: &str, part: &Range<usize>) -> Range<usize> {
    let is_inside = |c: char| c.is_ascii_alphanumeric() || c == '_';
    let start = text[..part.start].trim_end_matches(is_inside).len();
    start..text.len() - text[part.end..].trim_start_matches(is_inside).len()
}

/// The capitalised words that stand inside a sentence, or that another one follows.
pub(super) fn proper_names(text: &str) -> Vec<Range<usize>> {
    let words: Vec<Range<usize>> = word_ranges(text).collect();
    let is_candidate = |range: &Range<usize>| {
        let word = &text[range.clone()];
        is_capitalised(word) && !is_function_word(word) && !["Error", "Exception"].contains(&word)
    };
    let is_spaced = |first: &Range<usize>, second: &Range<usize>| &text[first.end..second.start] == " ";
    let mut names = Vec::new();
    for (at, word) in words.iter().enumerate().filter(|(_, word)| is_candidate(word)) {
        let is_inside = at > 0 && is_spaced(&words[at - 1], word);
        let is_followed = words.get(at + 1).is_some_and(|next| is_candidate(next) && is_spaced(word, next));
        if is_inside || is_followed {
            names.push(word.clone());
        }
    }
    names
}

/// The runs of letters and digits outside placeholders. In a script without spaces, each character is a word.
pub(super) fn word_ranges(text: &str) -> impl Iterator<Item = Range<usize>> {
    let is_wide = |c: char| c >= '\u{e00}';
    let mut at = 0;
    std::iter::from_fn(move || {
        loop {
            at += text[at..].find(char::is_alphanumeric)?;
            let (start, rest) = (at, &text[at..]);
            if rest.starts_with("REDACTED:") {
                at += rest.find(']')?;
                continue;
            }
            let first = rest.chars().next()?;
            let end = rest.find(|c: char| !c.is_alphanumeric() || is_wide(c)).unwrap_or(rest.len());
            at += end.max(first.len_utf8());
            return Some(start..at);
        }
    })
}
