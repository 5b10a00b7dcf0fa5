//! Splits a query into passages, so that a question is recognised inside chat, an issue report or a log.
//!
//! The first passage is the whole query. The others are its informative sentences.

use std::{
    collections::{BTreeSet, HashMap},
    sync::OnceLock,
};

use super::{
    language::{Language, Votes, word_specificity},
    stop_words,
    surprisal::Prior,
};
use crate::search::{
    embed::{EmbedError, Embedder, EmbedderIdentity},
    index::{
        lexical::{FUNCTION_SPECIFICITY, LexicalQuery, TermCounts, specificity},
        tokens::is_unspaced_alphabet,
    },
};

/// Bounds the work for a long query. Requests usually open or close a prompt, so sentences are taken from both ends.
const MAX_SENTENCES: usize = 48;
/// A sentence needs a little more than one topic word to stand for the query.
const MIN_SENTENCE_MASS: f32 = 1.2;
/// A comma ends a clause of at least this many words.
const MIN_CLAUSE_WORDS: usize = 8;
/// A query of at most this many words may be a search for [keywords](super::keywords).
const MAX_KEYWORDS: usize = 3;
/// Unless one of them is an identifier, they must say as much as one topic word, which "fix bug" does not.
const MIN_KEYWORD_MASS: f32 = 1.0;
/// An external embedder is slow, so it gets at most this many sentences of at most this total size.
const EXTERNAL_SENTENCES: usize = 20;
const EXTERNAL_BYTES: usize = 1536;

/// The whole query, or one of its sentences.
#[derive(Clone, Debug)]
pub(super) struct Passage {
    text: String,
    pub words: Vec<Word>,
    /// The information content, in topic words. It does not depend on the bank.
    pub mass: f32,
    pub language: Language,
}

/// A distinct word of a passage, other than a function word.
#[derive(Clone, Copy, Debug)]
pub(super) struct Word {
    /// The index among the whole query's terms.
    pub term: usize,
    /// See [`specificity`].
    pub specificity: f32,
    pub prior: Prior,
}

/// A vector for each passage that the embedder knows a token of.
type Vectors = Vec<Option<Vec<f32>>>;

/// A query's terms and passages.
#[derive(Clone, Debug)]
pub(crate) struct Passages {
    pub(super) terms: LexicalQuery,
    pub(super) all: Vec<Passage>,
    /// The vectors from the first embedder that was asked. One search ranks its query several times.
    embedded: OnceLock<(EmbedderIdentity, Vectors)>,
    is_keyword_search: bool,
}

impl Passages {
    /// The query as its only passage.
    pub fn whole(text: &str) -> Self {
        Self::unsplit(text, Votes::count(text)).with_stop_words()
    }

    fn unsplit(text: &str, votes: Votes) -> Self {
        let terms = LexicalQuery::new(text);
        let all = vec![Passage::new(text, terms.words(), votes.language())];
        Self { terms, all, embedded: OnceLock::new(), is_keyword_search: false }
    }

    /// The query and its informative sentences.
    pub fn split(text: &str) -> Self {
        Self::split_redacted(text, text)
    }

    /// The query, and the sentences of its `redacted` form. An embedding service's client redacts each text alone, and
    /// would miss a secret that was cut off from its label.
    pub fn split_redacted(text: &str, redacted: &str) -> Self {
        let context = Votes::count(text);
        let Self { terms, mut all, embedded, is_keyword_search } = Self::unsplit(text, context);
        let sentences = sentences(redacted);
        if sentences.len() > 1 {
            let positions: HashMap<&str, usize> = terms.words().map(|(at, term)| (term, at)).collect();
            let mut seen = BTreeSet::new();
            let from_both_ends = sentences.iter().zip(sentences.iter().rev()).flat_map(|(first, last)| [*first, *last]);
            let passages = from_both_ends.filter(|sentence| seen.insert(*sentence)).map(|sentence| {
                let own = LexicalQuery::new(sentence);
                let words = own.words().filter_map(|(_, term)| Some((*positions.get(term)?, term)));
                Passage::new(sentence, words, Votes::count(sentence).language_within(context))
            });
            all.extend(passages.filter(|passage| passage.mass >= MIN_SENTENCE_MASS).take(MAX_SENTENCES));
        }
        Self { terms, all, embedded, is_keyword_search }.with_stop_words()
    }

    fn with_stop_words(mut self) -> Self {
        if !self.is_english() {
            let found = stop_words::find(self.terms.words());
            let words = self.all.iter_mut().flat_map(|passage| &mut passage.words);
            words.filter(|word| found.contains(&word.term)).for_each(|word| word.prior = Prior::STOP_WORD);
        }
        self
    }

    /// Sets whether the query is matched literally, if it is only a few [keywords](super::keywords).
    pub fn with_literal_matching(mut self, is_allowed: bool) -> Self {
        let is_short = self.text().split_whitespace().nth(MAX_KEYWORDS).is_none();
        let has_identifier = self.terms.words().count() < self.terms.len();
        let is_specific = has_identifier || self.all.first().is_some_and(|whole| whole.mass >= MIN_KEYWORD_MASS);
        self.is_keyword_search = is_allowed && is_short && is_specific;
        self
    }

    /// Whether this is a search for keywords that all occur in `text`.
    pub fn are_keywords_of(&self, text: &str) -> bool {
        if !self.is_keyword_search {
            return false;
        }
        let terms = TermCounts::new(&[text]);
        let joined = |text: &str| text.to_lowercase().replace(['_', '-'], "");
        let text = joined(text);
        self.text().split_whitespace().all(|keyword| {
            let wanted = LexicalQuery::new(keyword);
            let present = wanted.present(&wanted.counts_in(&terms));
            // `page_limit` is no term of `options.page_limit`, although both of its words are.
            let is_part_of_a_path = wanted.words().all(|(at, _)| present[at])
                && text.contains(&joined(keyword.trim_matches(|c: char| !c.is_alphanumeric())));
            is_part_of_a_path || !present.contains(&false)
        })
    }

    /// A cheap precondition of [`Self::are_keywords_of`], given which of the query's terms a lesson has.
    pub(super) fn may_be_keywords_of(&self, present: &[bool]) -> bool {
        self.is_keyword_search && self.terms.words().all(|(at, _)| present.get(at) == Some(&true))
    }

    /// The whole query.
    pub fn text(&self) -> &str {
        self.all.first().map_or("", |whole| &whole.text)
    }

    pub fn terms(&self) -> &LexicalQuery {
        &self.terms
    }

    /// The text of each passage.
    pub fn texts(&self) -> Vec<&str> {
        self.all.iter().map(|passage| passage.text.as_str()).collect()
    }

    /// Embeds the passages, unless this embedder has done so before.
    pub fn embed(&self, embedder: &dyn Embedder) -> Result<Vectors, EmbedError> {
        if let Some((identity, vectors)) = self.embedded.get()
            && identity == embedder.identity()
        {
            return Ok(vectors.clone());
        }
        let vectors = embedder.embed(&self.texts())?;
        self.embedded.get_or_init(|| (embedder.identity().clone(), vectors.clone()));
        Ok(vectors)
    }

    /// The leading [texts](Self::texts) that are worth an external embedder's time.
    pub fn external_texts(&self) -> Vec<&str> {
        let mut bytes = 0;
        let sentences = self.texts().into_iter().skip(1).take(EXTERNAL_SENTENCES).take_while(|sentence| {
            bytes += sentence.len();
            bytes <= EXTERNAL_BYTES
        });
        std::iter::once(self.text()).chain(sentences).collect()
    }

    /// Whether the query as a whole is clearly in another language than English.
    pub fn is_foreign(&self) -> bool {
        self.all.first().is_some_and(|whole| whole.language == Language::Foreign)
    }

    /// Whether every passage is English, so that the lessons' languages do not matter.
    pub(super) fn is_english(&self) -> bool {
        self.all.iter().all(|passage| passage.language == Language::English)
    }
}

impl Passage {
    fn new<'t>(text: &str, terms: impl Iterator<Item = (usize, &'t str)>, language: Language) -> Self {
        let word = |(term, spelling)| Word { term, specificity: specificity(spelling), prior: Prior::of(spelling) };
        let mut words: Vec<Word> = terms.map(word).collect();
        let mass = words.iter().map(|word| word.specificity).sum();
        words.retain(|word| word.specificity > FUNCTION_SPECIFICITY);
        Self { text: text.to_owned(), words, mass, language }
    }
}

/// The lines, sentences and long clauses of `text`.
fn sentences(text: &str) -> Vec<&str> {
    let mut sentences = Vec::new();
    for line in text.split_inclusive(['\n', '。', '\u{ff1f}', '\u{ff01}', '\u{ff1a}', '\u{ff1b}']) {
        let mut words = line.split_inclusive(' ').peekable();
        let (mut start, mut end, mut count) = (0, 0, 0);
        while let Some(word) = words.next() {
            end += word.len();
            count += usize::from(word != " ");
            if words.peek().is_none_or(|next| ends_sentence(word.trim_end(), next.trim_end(), count)) {
                sentences.extend(line.get(start..end).map(str::trim));
                (start, count) = (end, 0);
            }
        }
    }
    sentences.retain(|sentence| sentence.contains(char::is_alphanumeric));
    sentences
}

/// Whether a sentence of `count` words ends between `word` and `next`.
fn ends_sentence(word: &str, next: &str, count: usize) -> bool {
    // Pasted text often lacks its full stop. A capitalised word that is too common to be a name marks the boundary.
    let is_capitalised = next.starts_with(char::is_uppercase) && next.chars().nth(1).is_some_and(char::is_lowercase);
    word.trim_end_matches(['"', '”', '»']).ends_with(['.', '?', '!', ':', ';', '…', '؟', '।'])
        // Thai and its neighbours use a space as their full stop.
        || (word.ends_with(is_unspaced_alphabet) && next.starts_with(is_unspaced_alphabet))
        || matches!(word, "-" | "–" | "—")
        || (count >= MIN_CLAUSE_WORDS && word.ends_with(','))
        || (count >= MIN_CLAUSE_WORDS / 2 && is_capitalised && word_specificity(next) < 1.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sentences_end_at_punctuation_and_before_a_capitalised_common_word() {
        let text = "Hi! open a.txt in Notepad now Let me know\n\n你好。取消订单";
        assert_eq!(sentences(text), ["Hi!", "open a.txt in Notepad now", "Let me know", "你好。", "取消订单"]);
    }

    #[test]
    fn a_long_query_keeps_a_bounded_number_of_sentences_from_both_ends() {
        let text: String = (0..5000).map(|n| format!("Compiling crate{n} quietly. ")).collect();
        let passages = Passages::split(&format!("{text}Rotate the certificate. Can you do it?"));
        assert_eq!(passages.texts().len(), 1 + MAX_SENTENCES);
        let external = passages.external_texts();
        assert_eq!(external.len(), 1 + EXTERNAL_SENTENCES);
        assert!(external.contains(&"Rotate the certificate.") && !external.contains(&"Can you do it?"));
    }
}
