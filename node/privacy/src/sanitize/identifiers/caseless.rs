//! Finds the possible names in scripts without capitals.
//!
//! No spelling marks a name there, so a word is judged by who supplied it. One that only the correction has is the
//! team's, unless the writer lists it as a name. One that the conversation has may be a customer's.

use std::{collections::HashSet, ops::Range, sync::LazyLock};

use regex::Regex;
use unicode_segmentation::UnicodeSegmentation;

use crate::sanitize::{
    judgement::WordJudgement,
    script::{is_caseless, is_stop_word},
    sentence::tokens,
    text::range_in,
};

/// In an alphabet, a name of fewer letters occurs inside other words by chance.
const MIN_INFIX_LETTERS: usize = 4;

/// The scripts without spaces. The group has those in which two characters can be a name.
static UNSPACED: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(\p{Han}+|[\p{Katakana}ー]+)|\p{Hiragana}+|[\p{Thai}\p{Lao}\p{Khmer}\p{Myanmar}]+")
        .expect("the pattern is valid")
});

#[derive(Debug, Default, Clone)]
pub(super) struct CaselessWords {
    /// The words of people's and customers' names, and of addresses.
    names: HashSet<String>,
    /// The [`units`] of the conversation, and those of the correction.
    said: HashSet<String>,
    corrected: HashSet<String>,
}

impl CaselessWords {
    pub fn read(&mut self, token: &str, is_correction: bool) {
        let known = if is_correction { &mut self.corrected } else { &mut self.said };
        known.extend(units(token).into_iter().map(String::from));
    }

    /// For a text that is the application's own.
    pub fn forget(&mut self, token: &str) {
        for unit in units(token) {
            self.said.remove(unit);
            self.corrected.remove(unit);
        }
    }

    /// A part of a word is only doubtful, because a company's name and an address have ordinary words.
    pub fn add_name(&mut self, name: &str) {
        let words: Vec<&str> = tokens(name).filter(|token| token.starts_with(is_caseless)).collect();
        let joined = words.concat();
        for word in words.into_iter().chain([joined.as_str()]).filter(|word| word.chars().count() > 1) {
            self.read(word, false);
            self.names.insert(word.to_owned());
        }
    }

    pub fn names_in<'t>(&self, token: &'t str) -> Vec<&'t str> {
        let joins_words = UNSPACED.is_match(token) || token.starts_with(is_hangul);
        let is_distinct =
            |name: &&str| joins_words || name.chars().count() >= MIN_INFIX_LETTERS || units(token).contains(name);
        self.names.iter().flat_map(|name| token.matches(name.as_str())).filter(is_distinct).collect()
    }

    /// The parts of a token that need the writer's clearance. `is_foreign` says that its sentence is in another script,
    /// which is how a name is quoted.
    pub fn doubtful_in<'t>(&self, token: &'t str, is_foreign: bool, judgement: &WordJudgement) -> Vec<&'t str> {
        if is_stop_word(token) {
            return Vec::new();
        }
        let is_unspaced = UNSPACED.is_match(token);
        let (grammar, mut units): (Vec<&str>, Vec<&str>) = units(token).into_iter().partition(|it| is_stop_word(it));
        // Without spaces, a unit may reach from one word into the next.
        let grammar = if is_unspaced { grammar } else { Vec::new() };
        let terms = judgement.caseless_terms().flat_map(|term| token.matches(term));
        let cleared: Vec<Range<usize>> = terms.chain(grammar).map(|word| range_in(token, word)).collect();
        let is_copied = |unit: &str| self.said.contains(unit) || is_foreign && self.corrected.contains(unit);
        units.retain(|unit| {
            let range = range_in(token, unit);
            let mut overlapping = cleared.iter().filter(|word| word.start < range.end && range.start < word.end);
            // In a lesson, half of a short name and its neighbour may spell a word that the conversation never had.
            let is_chance = |word: &Range<usize>| {
                let rest =
                    [&token[range.start..word.start.max(range.start)], &token[word.end.min(range.end)..range.end]]
                        .concat();
                let parts = self::units(&token[word.clone()]);
                let is_new = !parts.is_empty() && !parts.into_iter().any(is_copied);
                is_new && unit.chars().count() == 2 && !rest.is_empty() && !is_stop_word(&rest)
            };
            let is_cleared = overlapping.any(|word| !is_chance(word));
            is_copied(unit) && !is_cleared && !judgement.caseless_terms().any(|term| term.contains(unit))
        });
        if units.is_empty() || is_unspaced { units } else { vec![token] }
    }
}

/// The parts by which two texts are compared. They are the same for a name wherever it stands.
pub(super) fn units(token: &str) -> Vec<&str> {
    if token.starts_with(is_hangul) {
        // Particles follow a word, and a given name follows a surname of one syllable.
        return windows(token, 2).into_iter().take(2).collect();
    }
    if UNSPACED.is_match(token) {
        let units = UNSPACED.captures_iter(token).flat_map(|run| match run.get(1).map(|dense| dense.as_str()) {
            // Between kana, one character can be a name.
            Some(dense) if dense.chars().count() == 1 && dense != token => vec![dense],
            Some(dense) => windows(dense, 2),
            None => windows(run.get_match().as_str(), 3),
        });
        return units.collect();
    }
    // Arabic and Hebrew join a preposition of one letter to its word.
    let forms = token.grapheme_indices(true).take(2).map(|(at, _)| &token[at..]);
    forms.filter(|form| form.graphemes(true).count() > 1).collect()
}

/// Each run of `length` graphemes.
fn windows(text: &str, length: usize) -> Vec<&str> {
    let edges: Vec<usize> = text.grapheme_indices(true).map(|(at, _)| at).chain([text.len()]).collect();
    edges.windows(length + 1).map(|window| &text[window[0]..window[length]]).collect()
}

fn is_hangul(c: char) -> bool {
    ('가'..='힣').contains(&c)
}
