//! Tells English from other languages. The built-in vectors and the lists of common words only apply to English.

use std::sync::{Arc, LazyLock};

use parking_lot::Mutex;

use crate::search::{
    embed::BuiltinEmbedder,
    index::lexical::{
        FUNCTION_SPECIFICITY, LexicalIndex, LexicalQuery, TermCounts, TermList, background_words, specificity,
    },
    index::tokens::{is_unspaced, tokenize},
};

/// The number of words from which a query's language is estimated.
const SAMPLE_WORDS: usize = 256;
/// A text is English up to this many [`Votes`] per word.
const MAX_ENGLISH_VOTES: f32 = 0.15;
/// Fewer votes than this may be jargon, as in "kubectl rollout".
const MIN_FOREIGN_VOTES: f32 = 3.0;
/// A lesson is English above this weighted share of [`ENGLISH_WORDS`].
const MIN_ENGLISH_SHARE: f32 = 0.25;

/// Frequent English words, as a query whose terms an index can count in a lesson.
static ENGLISH_WORDS: LazyLock<LexicalQuery> = LazyLock::new(|| LexicalQuery::new(&background_words()));

/// The language of a query or of one of its sentences.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Language {
    /// English or code.
    English,
    /// Jargon, or a few words of another language. It is taken to be in the language of the lesson at hand.
    Unclear,
    Foreign,
}

/// Whether a text is clearly in another language than English.
pub(crate) fn is_foreign(text: &str) -> bool {
    Votes::count(text).language() == Language::Foreign
}

/// The evidence that a text is not English.
#[derive(Clone, Copy)]
pub(super) struct Votes {
    sum: f32,
    words: f32,
}

impl Votes {
    pub fn count(text: &str) -> Self {
        let (mut sum, mut words) = (0.0, 0.0);
        for chunk in text.split_whitespace().take(SAMPLE_WORDS) {
            let count = (chunk.chars().filter(|c| is_unspaced(*c)).count() / 2).max(1) as f32;
            sum += count * vote(chunk);
            words += count;
        }
        Self { sum, words }
    }

    /// The language of a whole query.
    pub fn language(self) -> Language {
        if self.per_word(0.0) <= MAX_ENGLISH_VOTES {
            Language::English
        } else if self.sum < MIN_FOREIGN_VOTES {
            Language::Unclear
        } else {
            Language::Foreign
        }
    }

    /// The language of a sentence of `query`. Within English text, a line of unknown words is often code.
    pub fn language_within(self, query: Self) -> Language {
        match query.language() {
            _ if self.per_word(query.per_word(0.0)) <= MAX_ENGLISH_VOTES => Language::English,
            Language::English if self.sum >= MIN_FOREIGN_VOTES => Language::Unclear,
            language => language,
        }
    }

    /// Smoothed towards `prior` by two virtual words.
    fn per_word(self, prior: f32) -> f32 {
        (self.sum + 2.0 * prior) / (self.words + 2.0)
    }
}

/// Positive for a word of another language, negative for an English function word or shell syntax.
fn vote(chunk: &str) -> f32 {
    let word = chunk.trim_start_matches(['¿', '¡']).trim_end_matches(['.', ',', '?', '!', ':', ';']);
    let is_plain = word.starts_with(char::is_alphabetic) && word.chars().skip(1).all(char::is_lowercase);
    if word.contains(|c: char| c.is_alphabetic() && !c.is_ascii()) {
        // A capitalised word may be a name in English text.
        if word.starts_with(char::is_uppercase) { 1.0 } else { 2.0 }
    } else if word.starts_with(['-', '|', '$', '/', '<', '>', '&']) {
        -1.0
    } else if !is_plain {
        0.0
    } else if word_specificity(word) <= FUNCTION_SPECIFICITY {
        // Many languages have "a", "in" or "no".
        -f32::from(word.len() > 2)
    } else {
        // The vocabulary has nearly every pair of letters.
        f32::from(word.len() == 2 || BuiltinEmbedder::new().tokens(word).is_ok_and(|pieces| pieces != 1))
    }
}

pub(super) fn word_specificity(word: &str) -> f32 {
    tokenize(word).first().map_or(1.0, |token| specificity(&token.term))
}

/// What a term of [`ENGLISH_WORDS`] says about a lesson's language.
#[derive(Clone, Copy)]
enum Hint {
    None,
    Strong,
    /// A lesson in any language may repeat a loanword such as "server".
    Weak,
}

/// The weight of the term at this position in [`ENGLISH_WORDS`], in a lesson that has it `count` times.
fn english_weight(at: usize, count: u32) -> f32 {
    static HINTS: LazyLock<Vec<Hint>> = LazyLock::new(|| {
        let mut hints = vec![Hint::None; ENGLISH_WORDS.len()];
        for (at, term) in ENGLISH_WORDS.words().filter(|(_, term)| term.len() > 1) {
            let is_strong = term.len() > 2 && specificity(term) <= FUNCTION_SPECIFICITY;
            hints[at] = if is_strong { Hint::Strong } else { Hint::Weak };
        }
        hints
    });
    match HINTS.get(at) {
        Some(Hint::Strong) => 2.0 * count as f32,
        Some(Hint::Weak) => count.min(2) as f32,
        Some(Hint::None) | None => 0.0,
    }
}

/// Whether a lesson outside the index is written in English.
pub(super) fn has_english_terms(lesson: &TermCounts) -> bool {
    let counts = ENGLISH_WORDS.counts_in(lesson);
    let weight: f32 = counts.iter().enumerate().map(|(at, count)| english_weight(at, *count)).sum();
    weight > MIN_ENGLISH_SHARE * lesson.length() as f32
}

/// Caches the ids of [`ENGLISH_WORDS`] in one index, because looking them up takes as long as a search.
#[derive(Default)]
pub(super) struct EnglishTerms(Mutex<Arc<TermList>>);

impl EnglishTerms {
    /// Like [`has_english_terms`], for the slot and the length of an indexed lesson.
    pub fn detector<'i>(&self, index: &'i LexicalIndex) -> impl Fn(u32, u32) -> bool + use<'i> {
        let mut cached = self.0.lock();
        if cached.is_outdated(index) {
            *cached = Arc::new(TermList::new(index, ENGLISH_WORDS.terms()));
        }
        let terms = Arc::clone(&cached);
        move |slot, length| {
            let mut weight = 0.0;
            terms.count_in(index, slot, |at, count| weight += english_weight(at, count));
            weight > MIN_ENGLISH_SHARE * length as f32
        }
    }
}

/// Whether a query has several terms in a script other than Latin, and by their document `frequencies` no lesson has
/// any. Every lesson then counts as English, even one that is too terse for [`has_english_terms`].
pub(super) fn lacks_script(terms: &[String], frequencies: &[f32]) -> bool {
    let mut other = terms.iter().zip(frequencies).filter(|(term, _)| !term.contains(|c: char| c.is_ascii()));
    other.clone().count() > 1 && other.all(|(_, frequency)| *frequency < 1.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jargon_and_commands_are_not_foreign() {
        for (text, language) in [
            ("why does kubectl reject the StatefulSet with E0502", Language::English),
            ("find . -mtime +31 | xargs rm -f", Language::English),
            ("book the hotel in Zürich", Language::English),
            ("install zoxide", Language::Unclear),
            ("Wie kann ich meine Bestellung stornieren", Language::Foreign),
            ("как отменить заказ", Language::Foreign),
            ("怎样取消订单", Language::Foreign),
        ] {
            assert_eq!(Votes::count(text).language(), language, "{text}");
        }
    }

    #[test]
    fn loanwords_do_not_make_a_lesson_english() {
        let is_english = |text| has_english_terms(&TermCounts::new(&[text]));
        assert!(is_english("Restart the server with systemctl"));
        assert!(!is_english("Server neu laden: erst den Server anhalten, dann den Server hochfahren"));
    }

    #[test]
    fn indexed_lessons_get_the_same_language_while_the_vocabulary_grows() {
        let (mut index, terms) = (LexicalIndex::new(), EnglishTerms::default());
        let lessons = [
            ("Den Server nach jedem Absturz sofort wieder hochfahren", false),
            ("Restart the server when it has crashed", true),
        ];
        for (slot, (text, is_english)) in (0..).zip(lessons) {
            index.add(slot, &[text]);
            let counts = TermCounts::new(&[text]);
            assert_eq!(has_english_terms(&counts), is_english);
            assert_eq!(terms.detector(&index)(slot, counts.length()), is_english);
        }
    }
}
