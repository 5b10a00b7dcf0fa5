//! A placeholder that points into a system prompt, such as `[REDACTED:prompt-40213-6-2]`.
//!
//! A system prompt may name the operator's products and the caller alike, and no count of conversations tells which is
//! which, because one caller may have had them all. A lesson therefore stores only where the words stand: 16 bits of
//! the sentence's hash, the first word, and the number of words. The gateway and the Python client put them back
//! for a caller whose own system prompt has that sentence, so nobody gets a word that they did not have.

use std::{borrow::Cow, collections::HashMap, ops::Range, sync::LazyLock};

use regex::{Captures, NoExpand, Regex};

use super::{placeholder, word_ranges::word_ranges};

/// The most words of one reference.
pub(super) const MAX_WORDS: usize = 8;

static REFERENCE: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\[REDACTED:prompt-([0-9]{1,5})-([0-9]{1,5})-([1-8])\]").expect("the pattern is valid")
});

/// The lines and sentences of a system prompt.
pub(super) fn sentences(prompt: &str) -> impl Iterator<Item = &str> {
    let parts = prompt.split(['\n', '。']).flat_map(|line| line.split(". "));
    parts.map(|part| part.trim().trim_end_matches('.')).filter(|sentence| !sentence.is_empty())
}

fn id_of(sentence: &str) -> u16 {
    let [low, high, ..] = *blake3::hash(sentence.as_bytes()).as_bytes();
    u16::from_le_bytes([low, high])
}

/// The kind of the placeholder for `words`, if `sentence` has exactly these.
pub(super) fn kind_for(words: &str, sentence: &str) -> Option<String> {
    if !sentence.contains(words) {
        return None;
    }
    let count = word_ranges(words).count().max(1);
    let ranges: Vec<Range<usize>> = word_ranges(sentence).collect();
    let first = ranges.windows(count).position(|run| &sentence[run[0].start..run[count - 1].end] == words)?;
    Some(format!("prompt-{}-{first}-{count}", id_of(sentence)))
}

/// The placeholders of `text`, apart from references, which their readers get filled in.
pub fn count_holes(text: &str) -> usize {
    text.matches(placeholder::START).count() - REFERENCE.find_iter(text).count()
}

pub(super) fn is_kind(name: &str) -> bool {
    let placeholder = placeholder::of_kind(name);
    REFERENCE.find(&placeholder).is_some_and(|found| found.len() == placeholder.len())
}

/// Replaces each reference by the words of the reader's system prompt, or else by a plain placeholder.
pub fn resolve_references(text: &str, prompt: impl FnOnce() -> String) -> Cow<'_, str> {
    if !REFERENCE.is_match(text) {
        return text.into();
    }
    let prompt = prompt();
    let by_id = sentences_by_id(&prompt);
    let words = |found: &Captures<'_>| {
        let sentence = (*by_id.get(&found[1].parse::<u16>().ok()?)?)?;
        let mut ranges = word_ranges(sentence).skip(found[2].parse().ok()?).take(found[3].parse().ok()?);
        let first = ranges.next()?;
        let end = ranges.last().map_or(first.end, |last| last.end);
        Some(sentence[first.start..end].to_owned())
    };
    REFERENCE.replace_all(text, |found: &Captures<'_>| {
        words(found).unwrap_or_else(|| placeholder::of_kind(placeholder::UNNAMED))
    })
}

/// An id that two different sentences have stands for neither.
fn sentences_by_id(prompt: &str) -> HashMap<u16, Option<&str>> {
    let mut by_id = HashMap::new();
    for sentence in sentences(prompt) {
        let known = by_id.entry(id_of(sentence)).or_insert(Some(sentence));
        if *known != Some(sentence) {
            *known = None;
        }
    }
    by_id
}

/// `text` with a plain placeholder for each reference.
pub(super) fn without_references(text: &str) -> Cow<'_, str> {
    REFERENCE.replace_all(text, NoExpand(&placeholder::of_kind(placeholder::UNNAMED)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reference_resolves_only_in_a_prompt_with_its_sentence() {
        let kind = kind_for("Skerry Flex", "Our fares are Harbour Lite and Skerry Flex").unwrap();
        let lesson = format!("Book {}.", placeholder::of_kind(&kind));
        for (prompt, expected) in [
            ("You serve Ada. Our fares are Harbour Lite and Skerry Flex.\nBe brief.", "Book Skerry Flex."),
            ("Our fares are Harbour Lite and Fjord Saver.", "Book [REDACTED:value]."),
        ] {
            assert_eq!(resolve_references(&lesson, || prompt.to_owned()), expected);
        }
        assert_eq!(kind_for("Skerry", "Our fare is SkerryFlex"), None);
    }
}
