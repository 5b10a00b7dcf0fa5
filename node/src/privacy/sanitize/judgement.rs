//! What the model that writes a lesson says about its words, and about those of its correction.
//!
//! No rule tells "for winters" from "for infants", or "Intune" from a surname. The writer reads the correction anyway.

use super::words::{is_english_function_word, segments};

/// The most entries that are read of each list.
const MAX_ENTRIES: usize = 256;

/// Empty if the writer said nothing.
#[derive(Debug, Default, Clone, PartialEq)]
pub(crate) struct WordJudgement {
    /// People's and customers' names, as the writer spells them.
    names: Vec<String>,
    /// The words that identify no customer, in lower case.
    terms: Vec<String>,
}

impl WordJudgement {
    pub fn new(names: &[impl AsRef<str>], terms: &[impl AsRef<str>]) -> Self {
        Self {
            names: names.iter().take(MAX_ENTRIES).map(|name| name.as_ref().to_owned()).collect(),
            terms: terms
                .iter()
                .take(MAX_ENTRIES)
                .flat_map(|term| segments(term.as_ref()))
                .map(str::to_lowercase)
                .collect(),
        }
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.whole_names().flat_map(name_parts)
    }

    pub(super) fn whole_names(&self) -> impl Iterator<Item = &str> {
        self.names.iter().map(String::as_str)
    }

    /// Whether the writer says that a word or a number identifies no customer. Singular and plural are alike.
    pub(super) fn clears(&self, word: &str) -> bool {
        let lower = word.to_lowercase();
        let other_form =
            lower.strip_suffix('s').filter(|it| !it.is_empty()).map_or_else(|| format!("{lower}s"), String::from);
        self.is_term(&lower) || self.is_term(&other_form)
    }

    /// A text in a script without spaces, with a space for each term in it.
    pub(super) fn without_terms(&self, text: &str) -> String {
        self.terms.iter().fold(text.to_lowercase(), |rest, term| rest.replace(term, " "))
    }

    /// Whether a word is part of a name. The name Will does not make "will" one.
    pub(super) fn is_name(&self, word: &str) -> bool {
        let lower = word.to_lowercase();
        !is_english_function_word(word) && self.names().any(|name| name.to_lowercase() == lower)
    }

    pub(super) fn is_term(&self, lower: &str) -> bool {
        segments(lower).all(|word| self.terms.iter().any(|term| term == word))
    }
}

/// The words of a name, without initials, and without the others in "the Brandvold family".
fn name_parts(name: &str) -> impl Iterator<Item = &str> {
    let has_capitals = name.contains(char::is_uppercase);
    let is_phrase = name.contains(' ');
    segments(name).filter(|word| word.len() > 1).filter(move |word| {
        if has_capitals { word.contains(char::is_uppercase) } else { !is_phrase || !is_english_function_word(word) }
    })
}
