//! What the model that writes a lesson says about its words, and about those of its correction.
//!
//! No rule tells "for winters" from "for infants", or "Intune" from a surname. The writer reads the correction anyway.

use std::collections::BTreeSet;

use super::{
    script::{fold, is_caseless},
    sentence::tokens,
    words::segments,
};

/// The most entries that are read of each list.
const MAX_ENTRIES: usize = 1_024;

/// Empty if the writer said nothing. All words are [folded](fold).
#[derive(Debug, Default, Clone, PartialEq)]
pub struct WordJudgement {
    /// People's and customers' names, as the writer spells them.
    names: BTreeSet<String>,
    /// The words that identify no customer, in lower case.
    terms: BTreeSet<String>,
}

impl WordJudgement {
    pub fn new(names: &[impl AsRef<str>], terms: &[impl AsRef<str>]) -> Self {
        Self {
            names: names.iter().take(MAX_ENTRIES).map(|name| fold(name.as_ref())).collect(),
            terms: terms.iter().take(MAX_ENTRIES).flat_map(|term| words_of(term.as_ref())).collect(),
        }
    }

    /// Adds the lists of another answer about the same runs.
    pub fn extend(&mut self, other: &Self) {
        self.names.extend(other.names.iter().cloned());
        self.terms.extend(other.terms.iter().cloned());
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.names.iter().map(String::as_str)
    }

    /// Whether the writer says that a word or a number identifies no customer. Singular and plural are alike.
    pub fn clears(&self, word: &str) -> bool {
        let lower = word.to_lowercase();
        let other_form =
            lower.strip_suffix('s').filter(|it| !it.is_empty()).map_or_else(|| format!("{lower}s"), String::from);
        self.is_term(&lower) || self.is_term(&other_form)
    }

    pub(super) fn caseless_terms(&self) -> impl Iterator<Item = &str> {
        self.terms.iter().map(String::as_str).filter(|term| term.starts_with(is_caseless))
    }

    fn is_term(&self, text: &str) -> bool {
        words_of(text).iter().all(|word| self.terms.contains(word))
    }
}

fn words_of(text: &str) -> Vec<String> {
    let text = fold(text).to_lowercase();
    // A mark inside a word, as Hindi and Thai have, would end a segment.
    let (caseless, others): (Vec<&str>, Vec<&str>) = tokens(&text).partition(|token| token.starts_with(is_caseless));
    others.into_iter().flat_map(segments).chain(caseless).map(String::from).collect()
}
