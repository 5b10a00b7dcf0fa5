//! Finds a possible full name in whatever letter case a lesson writes it.
//!
//! Each word of "Summer Winters" is an ordinary one, so only the pair shows a name. The pair may also be a product's
//! name or a status, so the writer can clear it.

use std::{
    collections::{HashMap, HashSet},
    ops::Range,
};

use super::{side::Side, word_key::key_of};
use crate::sanitize::{
    script::{is_inflected, without_case},
    sentence::{Article, Case, MAX_NAME_WORDS, PERSONS, Sentence, Word},
    word_ranges::is_capitalised,
    words::{among, is_digits, is_function_word, is_listed, pieces, segments},
};

/// More words in capitals are a shout.
const MAX_UPPER_CASE_WORDS: usize = 3;
/// The letters that each word of an inflected name has in common with the name.
const MIN_ROOT_LETTERS: usize = 3;
/// Beside [`PERSONS`], the words with which a system prompt says whom the agent serves.
const BEFORE_CALLER: &str = "name serve serving helping assisting speaking talking chatting";

/// Two words [without their case](without_case).
type Pair = (String, String);

fn pair(first: &str, second: &str) -> Pair {
    (without_case(first), without_case(second))
}

#[derive(Debug, Default, Clone)]
pub(super) struct FullNames {
    /// The pairs of each possible name, by the name's [key](key_of).
    candidates: HashMap<String, Vec<Pair>>,
    /// The pairs that the run uses as no name can be: "a gift card", or the field `gift_card`.
    ordinary: HashSet<Pair>,
    /// What [`Self::finish`] has left of the candidates.
    pairs: HashSet<Pair>,
}

impl FullNames {
    /// Notes the adjacent words of a name, and those around a middle name.
    pub fn add(&mut self, name: &str) {
        let is_part = |word: &&str| !is_digits(word) && (!is_function_word(word) || among(word, "will may"));
        let without_initials: Vec<&str> = pieces(name).filter(|word| word.chars().count() > 1).collect();
        let mut pairs: Vec<[&str; 2]> = without_initials.windows(2).map(|it| [it[0], it[1]]).collect();
        if let [first, _, last] = without_initials[..] {
            pairs.push([first, last]);
        }
        pairs.retain(|words| words.iter().all(is_part));
        if !pairs.is_empty() {
            self.candidates.insert(key_of(name), pairs.iter().map(|[first, second]| pair(first, second)).collect());
        }
    }

    pub fn read(&mut self, sentence: &Sentence, side: Side) {
        for range in capitalised_runs(sentence) {
            if may_be_name(sentence, &range, side) {
                self.add_words(&sentence.words[range]);
            }
        }
        for (at, word) in sentence.words.iter().enumerate() {
            if word.is_key() && word.case == Case::Joined && side != Side::Grader {
                let parts: Vec<&str> = pieces(word.text).collect();
                self.ordinary.extend(parts.windows(2).map(|it| pair(it[0], it[1])));
            }
            let Some(next) = sentence.next(at) else { continue };
            if is_noun_phrase(sentence, &(at..at + 2)) {
                self.ordinary.insert(pair(word.text, next.text));
            } else if side == Side::Customer && is_introduced(sentence, at) {
                self.add_words(&sentence.words[at..at + 2]);
            }
        }
    }

    /// A system prompt is full of the operator's headings and products, so only the one whom it serves counts.
    pub fn read_prompt(&mut self, sentence: &str) {
        let words: Vec<&str> = segments(sentence).filter(|word| !["is", "to", "with"].contains(word)).collect();
        for window in words.windows(3) {
            let [before, first, second] = [window[0], window[1], window[2]];
            let is_pair = is_capitalised(first) && is_capitalised(second);
            if is_pair && (among(before, PERSONS) || among(before, BEFORE_CALLER)) {
                self.add(&format!("{first} {second}"));
            }
        }
    }

    fn add_words(&mut self, words: &[Word]) {
        self.add(&Vec::from_iter(words.iter().map(|word| word.text)).join(" "));
    }

    /// Ends the reading. `offered` has the keys of the application's own labels and choices.
    pub fn finish(&mut self, offered: &HashSet<String>) {
        let names = self.candidates.drain().filter(|(key, _)| !offered.contains(key));
        self.pairs = names.flat_map(|(_, pairs)| pairs).filter(|pair| !self.ordinary.contains(pair)).collect();
    }

    /// Whether a lesson's word joins the words of a name, or forms one with its neighbour.
    pub fn includes(&self, sentence: &Sentence, at: usize) -> bool {
        if self.pairs.is_empty() {
            return false;
        }
        let joins_name = sentence.words[at].text.split('/').any(|part| {
            let words: Vec<&str> = pieces(part).collect();
            words.windows(2).any(|it| self.has(it[0], it[1]))
        });
        joins_name || self.begins_at(sentence, at) || at > 0 && self.begins_at(sentence, at - 1)
    }

    fn begins_at(&self, sentence: &Sentence, at: usize) -> bool {
        let first = pieces(sentence.words[at].text).last();
        let second = sentence.next(at).and_then(|next| pieces(next.text).next());
        let Some((first, second)) = first.zip(second) else { return false };
        self.has(first, second) && !is_noun_phrase(sentence, &(at..at + 2))
    }

    fn has(&self, first: &str, second: &str) -> bool {
        let written = pair(first, second);
        let is_form_of = |name: &Pair| {
            is_inflected(&written.0, &name.0, MIN_ROOT_LETTERS) && is_inflected(&written.1, &name.1, MIN_ROOT_LETTERS)
        };
        self.pairs.contains(&written) || !written.0.is_ascii() && self.pairs.iter().any(is_form_of)
    }
}

/// The runs of several words with capitals, without a first word whose capital only begins the sentence.
fn capitalised_runs(sentence: &Sentence) -> Vec<Range<usize>> {
    let has_capital = |word: &Word| matches!(word.case, Case::Capitalised | Case::Upper);
    let are_attached = |word: &Word, next: &Word| {
        let is_initial = word.text.chars().count() == 1;
        has_capital(word) && has_capital(next) && (next.gap == " " || is_initial && next.gap == ". ")
    };
    let mut runs = Vec::new();
    let mut end = 0;
    for words in sentence.words.chunk_by(are_attached) {
        let mut start = end;
        end += words.len();
        if start == 0 && words.len() > 1 && (!sentence.is_english || is_listed(&words[0].lower)) {
            start += 1;
        }
        if (2..=MAX_NAME_WORDS).contains(&(end - start)) {
            runs.push(start..end);
        }
    }
    runs
}

/// Outside a person's prose, capitals are also those of statuses and errors, which have the plainest words.
fn may_be_name(sentence: &Sentence, range: &Range<usize>, side: Side) -> bool {
    let words = &sentence.words[range.clone()];
    let first = &words[0];
    if is_noun_phrase(sentence, range) || is_heading(sentence, range) {
        return false;
    }
    let has_rarer_word = words.iter().any(|word| !is_listed(&word.lower));
    if words.iter().all(|word| word.case == Case::Upper) {
        return side == Side::Customer && words.len() <= MAX_UPPER_CASE_WORDS && has_rarer_word;
    }
    let is_in_prose = first.gap == " " && sentence.previous(range.start).is_some_and(|word| word.case == Case::Lower);
    has_rarer_word || is_in_prose && side != Side::Program
}

/// Whether some words have a line to themselves, with more text below. A signature follows a comma.
fn is_heading(sentence: &Sentence, range: &Range<usize>) -> bool {
    let rest = sentence.words[range.end - 1].rest.trim_start_matches([' ', '*', ':']);
    let begins_line = range.start == 0 && !sentence.words[0].gap.contains(',');
    begins_line && rest.starts_with(['\r', '\n']) && rest.contains(char::is_alphanumeric)
}

/// As in "a gift card balance" and "the gift card", but not in "the summer winters account".
fn is_noun_phrase(sentence: &Sentence, range: &Range<usize>) -> bool {
    let first = &sentence.words[range.start];
    let ends_phrase = || sentence.next(range.end - 1).is_none_or(|next| is_function_word(next.text));
    first.follows_article && (first.article == Article::Generic || ends_phrase())
}

/// Whether the two words at `at` are all that follows "this is" or "I am", as they are for one who types no capitals.
fn is_introduced(sentence: &Sentence, at: usize) -> bool {
    let Some(previous) = sentence.previous(at) else { return false };
    let follows = |list: &str| sentence.previous(at - 1).is_some_and(|word| word.is(list));
    if !(previous.is("im") || previous.is("am m") && follows("i") || previous.is("is s") && follows("this it")) {
        return false;
    }
    let is_phrase = sentence.words[at..at + 2].iter().all(Word::is_derived);
    !is_phrase && sentence.next(at + 1).is_none_or(|next| next.is("and here from speaking"))
}
