//! Splits a text into sentences and words, with the little grammar that tells a name from a common noun.

use std::{ops::Range, sync::LazyLock};

use regex::Regex;

use super::lexicon::{Lexicon, WordClass};
use crate::sanitize::{
    script::is_caseless,
    terms::is_term,
    text::range_in,
    words::{among, is_english_function_word, is_function_word, is_listed, pieces},
};

/// Nouns that a person's name may follow, in a sentence or as the key of a field.
pub(super) const PERSONS: &str = "customer client user caller patient passenger traveller traveler guest member \
    employee holder cardholder owner recipient sender requester applicant payee beneficiary student tenant person \
    wife husband spouse partner son daughter mother father friend colleague doctor nurse kunde kundin cliente clienta paciente";
pub(super) const TITLES: &str = "mr mrs ms mx dr prof herr herrn frau sr sra señor señora monsieur madame mme";
const ENGLISH_GENERIC_ARTICLES: &str = "a an any each every";
/// All German articles are here, because only an article tells a German noun from a name.
const OTHER_GENERIC_ARTICLES: &str =
    "un une una um uma een ein eine einen einem einer eines der die das dem den des im zum zur";
const DEFINITE_ARTICLES: &str = "the my our your their its el la le les los las il het";
/// A longer word in capitals may be a name or a booking's reference.
pub(super) const MAX_ACRONYM_BYTES: usize = 4;
/// Bounds the words that are read around each word.
pub(super) const MAX_NAME_WORDS: usize = 6;
/// So few unfamiliar words do not show that a text is in another language.
const MAX_AMBIGUOUS_WORDS: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Case {
    Lower,
    Capitalised,
    Upper,
    /// Several words that are joined as in source code.
    Joined,
    /// It has a digit.
    Code,
    /// Its script has no capitals, so any word may be a name.
    None,
}

impl Case {
    fn of(token: &str) -> Self {
        if token.contains(char::is_numeric) {
            Self::Code
        } else if token.starts_with(is_caseless) {
            Self::None
        } else if token.contains('_') {
            Self::Joined
        } else if !token.contains(char::is_uppercase) {
            Self::Lower
        } else if !token.trim_end_matches('s').contains(char::is_lowercase) {
            Self::Upper
        } else if token.split(['-', '/']).any(|part| pieces(part).count() > 1) {
            Self::Joined
        } else {
            Self::Capitalised
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Article {
    None,
    /// A name can follow it, as in "the Smith invoice".
    Definite,
    /// It speaks of a kind of thing.
    Generic,
}

impl Article {
    fn of(word: &str, is_english: bool) -> Self {
        if among(word, if is_english { ENGLISH_GENERIC_ARTICLES } else { OTHER_GENERIC_ARTICLES }) {
            Self::Generic
        } else if among(word, DEFINITE_ARTICLES) {
            Self::Definite
        } else {
            Self::None
        }
    }
}

pub(super) struct Word<'t> {
    pub text: &'t str,
    pub lower: String,
    /// The text between the previous word and this one.
    pub gap: &'t str,
    /// All text after it.
    pub rest: &'t str,
    pub case: Case,
    pub class: WordClass,
    /// The article before it, or before its adjective.
    pub article: Article,
    /// Whether no adjective stands between its article and itself.
    pub follows_article: bool,
    /// Whether it is an article itself.
    pub opens_noun_phrase: bool,
}

impl Word<'_> {
    /// Whether it is in a space-separated list.
    pub fn is(&self, list: &str) -> bool {
        among(&self.lower, list)
    }

    /// Whether it has an ending that makes English words. Some names have one too.
    pub fn is_derived(&self) -> bool {
        is_term(&self.lower)
    }

    /// Whether it is a function word, a pronoun, or the start of a contraction such as "don't".
    pub fn is_grammatical(&self) -> bool {
        let is_negated = ["'t ", "’t "].iter().any(|ending| self.rest.starts_with(ending));
        is_negated || self.is("he she") || is_function_word(self.text)
    }

    /// Whether it is a function word of another language. In English, "Della" and "van" are not grammar.
    pub fn is_foreign_grammar(&self) -> bool {
        self.text.len() > 2 && is_function_word(self.text) && !is_english_function_word(self.text)
    }

    /// Whether it names a field, a variable or a function.
    pub fn is_key(&self) -> bool {
        self.rest.trim_start_matches(['"', '\'']).starts_with([':', '=', '('])
    }

    pub fn is_possessive(&self) -> bool {
        ["'s ", "’s "].iter().any(|ending| self.rest.starts_with(ending))
    }

    fn starts_sentence(&self, previous: &Self) -> bool {
        let is_abbreviated = previous.is(TITLES) || previous.case == Case::Upper && previous.text.len() == 1;
        self.gap.contains('\n') || !is_abbreviated && [". ", "? ", "! "].iter().any(|end| self.gap.contains(end))
    }

    /// Takes its article from the word before it.
    fn follow(&mut self, previous: &Self, is_english: bool) {
        // In "John A Doe", the letter is an initial.
        let is_initial = previous.text == "A" && previous.gap == " ";
        if self.gap != " " || is_initial {
            return;
        }
        let may_be_adjective =
            previous.case == Case::Lower && !previous.is(PERSONS) && !is_function_word(previous.text);
        if previous.opens_noun_phrase {
            self.article = Article::of(&previous.lower, is_english);
            self.follows_article = true;
        } else if previous.follows_article && may_be_adjective && (self.case == Case::Lower || !is_english) {
            self.article = previous.article;
        }
    }
}

/// It has at least one word.
pub(super) struct Sentence<'t> {
    pub words: Vec<Word<'t>>,
    pub is_english: bool,
}

impl<'t> Sentence<'t> {
    pub fn previous(&self, at: usize) -> Option<&Word<'t>> {
        self.words.get(at.checked_sub(1)?)
    }

    /// The next word, unless punctuation comes first.
    pub fn next(&self, at: usize) -> Option<&Word<'t>> {
        self.words.get(at + 1).filter(|next| next.gap == " ")
    }

    /// Whether a neighbour of a word is in a script without capitals.
    pub fn is_beside_caseless(&self, at: usize) -> bool {
        self.previous(at).into_iter().chain(self.words.get(at + 1)).any(|word| word.case == Case::None)
    }

    /// Whether its article shows a word to be no name.
    pub fn is_common_noun(&self, at: usize) -> bool {
        let word = &self.words[at];
        let ends_phrase = self.next(at).is_none_or(|next| is_function_word(next.text));
        match word.article {
            Article::None => false,
            Article::Definite => word.class == WordClass::Common || word.follows_article && ends_phrase,
            Article::Generic => word.class != WordClass::Name || word.follows_article || ends_phrase,
        }
    }

    /// As in "Offer ottilie a voucher", but not in "Always reimage a laptop".
    pub fn is_recipient(&self, at: usize) -> bool {
        let follows_verb = at == 1 && self.words[0].is("offer give send grant refund pay show");
        follows_verb && self.next(at).is_some_and(|next| next.opens_noun_phrase)
    }

    /// Whether the first word may be a whole subject in the singular, as in "Hammond needed a refund".
    pub fn starts_with_singular_subject(&self) -> bool {
        let is_verb = |word: &Word| word.is("is was has had should must can will gets got needs paid");
        let is_past = |word: &Word| word.lower.ends_with("ed") && !word.is("need");
        let has_object = self.next(1).is_none_or(|word| is_function_word(word.text));
        self.next(0).is_none_or(|next| is_verb(next) || is_past(next) && has_object)
    }

    /// As in "Rebates are taxed" and "Toner problems go to the supplier".
    pub fn starts_with_plural_subject(&self) -> bool {
        let is_plural = |word: &Word| word.lower.ends_with('s') && !is_function_word(word.text);
        is_plural(&self.words[0]) && self.has_plural_verb_at(1)
            || self.next(0).is_some_and(|next| next.case == Case::Lower && is_plural(next))
                && self.has_plural_verb_at(2)
    }

    fn has_plural_verb_at(&self, at: usize) -> bool {
        self.next(at - 1).is_some_and(|word| word.is("are were have do go get need require"))
    }

    /// The positions of the adjacent words around `at` that `belongs` accepts, and `at` itself.
    pub fn run_around(&self, at: usize, belongs: impl Fn(usize, &Word) -> bool) -> Range<usize> {
        let is_attached = |at: usize| [" ", "'", "’"].contains(&self.words[at].gap);
        let before = (0..at).rev().take_while(|it| is_attached(it + 1) && belongs(*it, &self.words[*it]));
        let after = (at + 1..self.words.len()).take_while(|it| is_attached(*it) && belongs(*it, &self.words[*it]));
        at - before.take(MAX_NAME_WORDS).count()..at + 1 + after.take(MAX_NAME_WORDS).count()
    }

    /// The capitalised words around `at`, without an article or a verb that only begins the sentence.
    pub fn capitalised_around(&self, at: usize) -> Range<usize> {
        self.run_around(at, |position, word| {
            let only_begins = position == 0 && (word.opens_noun_phrase || word.class == WordClass::Common);
            word.case == Case::Capitalised && !only_begins
        })
    }
}

/// The words, codes and numbers of a text. A run of letters without case is one token, whatever it touches.
pub(super) fn tokens(text: &str) -> impl Iterator<Item = &str> {
    static TOKEN: LazyLock<Regex> = LazyLock::new(|| {
        let caseless = r"[\p{Lo}--\p{Cased}][\p{Lo}\p{Lm}\p{M}]*";
        let part = r"[\p{Cased}\p{Lm}\p{M}\p{N}--\p{S}]+";
        let grouped_number = r"[0-9]+(?:,[0-9]{3})+(?:\.[0-9]+)?";
        Regex::new(&format!("{caseless}|{grouped_number}|{part}(?:(?:_+|[./-]){part})*")).expect("the pattern is valid")
    });
    TOKEN.find_iter(text).map(|token| token.as_str())
}

pub(super) fn sentences<'t>(text: &'t str, lexicon: &mut Lexicon) -> Vec<Sentence<'t>> {
    let words = words(text, lexicon);
    let is_english = is_english(&words);
    let mut sentences = Vec::new();
    let mut current: Vec<Word> = Vec::new();
    for mut word in words {
        word.opens_noun_phrase = Article::of(&word.lower, is_english) != Article::None;
        if is_english && word.is_foreign_grammar() {
            word.class = WordClass::Unknown;
        }
        match current.last() {
            Some(previous) if word.starts_sentence(previous) => sentences.push(std::mem::take(&mut current)),
            Some(previous) => word.follow(previous, is_english),
            None => {}
        }
        current.push(word);
    }
    if !current.is_empty() {
        sentences.push(current);
    }
    sentences.into_iter().map(|words| Sentence { words, is_english }).collect()
}

fn words<'t>(text: &'t str, lexicon: &mut Lexicon) -> Vec<Word<'t>> {
    let mut words = Vec::new();
    let mut end = 0;
    for token in tokens(text) {
        let range = range_in(text, token);
        let case = Case::of(token);
        let mut word = Word {
            text: token,
            lower: token.to_lowercase(),
            gap: &text[end..range.start],
            rest: &text[range.end..],
            case,
            class: if matches!(case, Case::Code | Case::None) { WordClass::Unknown } else { lexicon.class(token) },
            article: Article::None,
            follows_article: false,
            opens_noun_phrase: false,
        };
        if word.is_grammatical() {
            word.class = WordClass::Common;
        }
        words.push(word);
        end = range.end;
    }
    words
}

/// Whether a text has English grammar, or else no article of another language and some English words.
fn is_english(words: &[Word]) -> bool {
    let has_introduction = words.windows(2).any(|pair| pair[0].is("i") && pair[1].is("am m"));
    if has_introduction || words.iter().any(|word| word.is("the and with should not please")) {
        return true;
    }
    // A name can be the only long word, as in "pay okoro now".
    let is_foreign =
        |word: &Word| !word.text.is_ascii() || is_function_word(word.text) && !is_english_function_word(word.text);
    let unlisted = words.iter().filter(|word| word.case != Case::Code && !is_listed(&word.lower)).count();
    if unlisted <= MAX_AMBIGUOUS_WORDS && !words.iter().any(is_foreign) {
        return true;
    }
    let has_other_article = words.iter().any(|word| word.is(OTHER_GENERIC_ARTICLES) || word.is("el la le les los il"));
    let long = || words.iter().filter(|word| word.case != Case::Code && word.text.len() > 3);
    !has_other_article && long().filter(|word| word.class == WordClass::Common).count() * 3 >= long().count()
}
