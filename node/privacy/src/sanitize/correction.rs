//! The ordinary words and codes of a correction, which a lesson keeps if its bank says so.
//!
//! The team writes its corrections, but it also names customers in them. [`Identifiers`] says which words identify
//! someone, or may. The strict rule trusts the writer less: it cannot clear a number, a possible password, or a word
//! that the conversation writes as a name.

#[cfg(test)]
pub(super) mod tests;

use std::{collections::BTreeSet, ops::Range};

use super::{
    codes::{
        RECORDS, is_about_one_person, is_amount, is_named_code, is_short_term, is_teams_code, is_teams_number,
        is_written_as_code,
    },
    identifiers::{Identifiers, Side},
    judgement::WordJudgement,
    lexicon::{Lexicon, WordClass, stem},
    names::mentions_login,
    operator::Operator,
    scan::{Syntax, scan},
    sentence::{Article, Case, Sentence, Word, sentences, tokens},
    sources::{Sources, plain},
    span::is_within,
    text::range_in,
    usage::{is_in_entered_phrase, may_be_password},
    word_ranges::word_ranges,
    words::{is_function_word, is_listed, segments},
};

#[derive(Debug, Default, Clone)]
pub(super) struct CorrectionWords {
    /// The words and codes that stay, as the correction writes them.
    exact: BTreeSet<String>,
    /// The stems of the words that stay, so that a lesson may inflect them.
    stems: BTreeSet<String>,
    /// All words of the correction that are not frequent English ones, in lower case.
    rare: BTreeSet<String>,
    /// The possible names that the other rules would take for common nouns or acronyms, in lower case.
    removed: BTreeSet<String>,
    /// The phrases that wait for a person, in lower case.
    allowed: Vec<String>,
    rule: Option<Identifiers>,
}

impl CorrectionWords {
    /// `is_applications` knows the words in lower case that the bank's readers have already.
    pub fn of(sources: &Sources, operator: &Operator, is_applications: &dyn Fn(&str) -> bool) -> Self {
        let correction = plain(&sources.correction);
        let rule = Identifiers::for_correction(sources, operator, &correction);
        let judge = Judge {
            names: rule.names_in(&correction),
            doubtful: rule.find(&correction),
            secrets: possible_secrets(&correction),
            is_about_login: mentions_login(&correction),
            correction: &correction,
            judgement: &sources.judgement,
            rule: &rule,
        };
        let mut words = Self { removed: rule.personal_parts().cloned().collect(), ..Self::default() };
        for sentence in &sentences(&correction, &mut Lexicon::default()) {
            for (at, word) in sentence.words.iter().enumerate() {
                if judge.keeps(sentence, at) || operator.has_label(word.text) && !judge.is_name(sentence, at) {
                    words.add(word);
                } else if judge.removes_everywhere(sentence, at) {
                    let parts = segments(&word.lower).filter(|part| *part == word.lower || !is_listed(part));
                    words.removed.extend(parts.filter(|part| !is_applications(part)).map(String::from));
                }
                if word.class != WordClass::Common {
                    words.rare.extend(segments(&word.lower).map(String::from));
                }
            }
        }
        Self { rule: Some(rule), ..words }
    }

    pub fn is_rare(&self, lower: &str) -> bool {
        self.rare.contains(lower)
    }

    fn add(&mut self, word: &Word) {
        self.exact.insert(word.text.to_owned());
        if word.case != Case::Code {
            self.stems.extend(segments(&word.lower).map(stem));
        }
    }

    /// The passages of a lesson's text that consist of the words that stay.
    pub fn find(&self, text: &str) -> Vec<Range<usize>> {
        if self.exact.is_empty() {
            return Vec::new();
        }
        let mut passages: Vec<Range<usize>> = Vec::new();
        for range in tokens(text).filter(|token| self.has(token)).map(|token| range_in(text, token)) {
            match passages.last_mut() {
                Some(last) if &text[last.end..range.start] == " " => last.end = range.end,
                _ => passages.push(range),
            }
        }
        passages
    }

    fn has(&self, token: &str) -> bool {
        let is_form = |word: &str| {
            let lower = word.to_lowercase();
            let may_be_name = word != lower && self.rule.as_ref().is_some_and(|rule| rule.has_proper_name(&lower));
            !may_be_name && self.stems.contains(&stem(&lower))
        };
        self.exact.contains(token) || token.split(['-', '/']).all(is_form)
    }

    /// The places where a lesson's text identifies a customer. They go even if another rule would keep them.
    pub fn identities_in(&self, text: &str) -> Vec<Range<usize>> {
        let Some(rule) = &self.rule else { return Vec::new() };
        let mut found = rule.names_in(text);
        found.extend(word_ranges(text).filter(|word| self.removed.contains(&text[word.clone()].to_lowercase())));
        found.retain(|name| !self.allowed.iter().any(|phrase| phrase.contains(&text[name.clone()].to_lowercase())));
        found
    }

    /// Stops treating the words of `phrase` as a customer's, so that a person can review them.
    pub fn allow(&mut self, phrase: &str) {
        self.allowed.push(phrase.to_lowercase());
    }
}

/// Decides about each word of a correction.
struct Judge<'a> {
    correction: &'a str,
    rule: &'a Identifiers,
    judgement: &'a WordJudgement,
    names: Vec<Range<usize>>,
    doubtful: Vec<Range<usize>>,
    secrets: Vec<Range<usize>>,
    is_about_login: bool,
}

impl Judge<'_> {
    fn keeps(&self, sentence: &Sentence, at: usize) -> bool {
        let word = &sentence.words[at];
        match word.case {
            _ if self.may_be_secret(sentence, at) || touches_at_sign(word) || sentence.is_beside_caseless(at) => false,
            Case::None => false,
            Case::Code => self.keeps_code(sentence, at),
            _ if word.text.contains('.') && segments(word.text).any(|part| part.len() > 1) => false,
            _ if self.may_be_name(sentence, at) => false,
            Case::Joined => word.class == WordClass::Common,
            Case::Capitalised if at > 0 => self.is_cleared(sentence, at) || names_thing(self.rule, sentence, at),
            _ => true,
        }
    }

    /// Whether a word must go although another rule would take it for a common noun or an acronym.
    fn removes_everywhere(&self, sentence: &Sentence, at: usize) -> bool {
        let word = &sentence.words[at];
        match word.case {
            _ if touches_at_sign(word) => word.text.contains('.'),
            Case::Lower | Case::Upper => !word.text.contains('.') && self.may_be_name(sentence, at),
            Case::Capitalised => word.class != WordClass::Common && is_listed(&word.lower),
            Case::Code | Case::Joined | Case::None => false,
        }
    }

    fn is_in(&self, word: &Word, ranges: &[Range<usize>]) -> bool {
        is_within(&range_in(self.correction, word.text), ranges)
    }

    fn is_name(&self, sentence: &Sentence, at: usize) -> bool {
        let word = &sentence.words[at];
        let is_frequent_name = word.class == WordClass::Name && sentence.is_english && !sentence.is_common_noun(at);
        is_frequent_name || self.is_in(word, &self.names)
    }

    fn may_be_name(&self, sentence: &Sentence, at: usize) -> bool {
        let is_doubtful = self.is_in(&sentence.words[at], &self.doubtful);
        self.is_name(sentence, at)
            || is_doubtful && !self.is_cleared(sentence, at) && !is_ordinary(self.rule, sentence, at)
    }

    fn is_cleared(&self, sentence: &Sentence, at: usize) -> bool {
        let word = &sentence.words[at];
        self.judgement.clears(word.text) && !self.rule.is_said_as_name(word) && !self.may_be_secret(sentence, at)
    }

    fn may_be_secret(&self, sentence: &Sentence, at: usize) -> bool {
        self.is_in(&sentence.words[at], &self.secrets)
            || is_made_like_password(sentence, at)
            || (self.is_about_login || is_in_entered_phrase(sentence, at)) && may_be_password(sentence, at)
    }

    fn keeps_code(&self, sentence: &Sentence, at: usize) -> bool {
        let word = &sentence.words[at];
        if self.rule.is_id(sentence, at) || !is_written_as_code(sentence, at) {
            return false;
        }
        let is_teams = match self.rule.supplier_of(word) {
            Side::Customer => self.rule.is_offered(word) && !is_amount(word),
            Side::Program => is_teams_code(sentence, at),
            Side::Grader => self.rule.is_offered(word) || is_teams_number(sentence, at),
        };
        let is_name = |it: usize| {
            let other = &sentence.words[it];
            let is_rare = matches!(other.case, Case::Lower | Case::Capitalised) && other.class != WordClass::Common;
            self.is_in(other, &self.names) || is_rare && self.may_be_name(sentence, it)
        };
        is_named_code(sentence, at) || (is_teams || is_short_term(word)) && !is_about_one_person(sentence, at, is_name)
    }
}

fn touches_at_sign(word: &Word) -> bool {
    word.gap.ends_with('@') || word.rest.starts_with('@')
}

/// Whether the use of a word shows it to be no name, so that it needs no clearance.
fn is_ordinary(rule: &Identifiers, sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    match word.case {
        Case::Capitalised if at > 0 => names_thing(rule, sentence, at),
        Case::Capitalised if sentence.starts_with_plural_subject() => !rule.is_said_as_name(word),
        Case::Upper => sentence.is_common_noun(at) || word.rest.starts_with('('),
        _ => rule.is_said_as_word(word) && !rule.is_in_full_name(sentence, at),
    }
}

/// Whether a capitalised word inside a sentence names a thing, as in "a Schengen visa" and "the Network team".
fn names_thing(rule: &Identifiers, sentence: &Sentence, at: usize) -> bool {
    let range = sentence.capitalised_around(at);
    let name = &sentence.words[range.clone()];
    let first = &name[0];
    if name.iter().any(|word| word.class != WordClass::Common) {
        return first.article == Article::Generic && name.len() == 1 && first.class != WordClass::Name;
    }
    // A company's name can be a common word, as in "the Boeing account".
    let may_own_record = sentence.next(range.end - 1).is_some_and(|next| next.is(RECORDS) || next.is("account"));
    if may_own_record && !name.iter().all(Word::is_derived) {
        return first.article == Article::Generic;
    }
    let is_means = sentence.previous(range.start).is_some_and(|word| word.is("on via use using"));
    let is_noun = name.len() == 1 && (is_means || rule.is_said_as_word(first));
    first.article == Article::Generic || first.follows_article || is_noun
}

/// The unfamiliar values of a correction that may be passwords: all but codes in capitals, and the strings of a call.
fn possible_secrets(correction: &str) -> Vec<Range<usize>> {
    let mut spans = scan(correction, Syntax::Prose, false);
    spans.retain(|span| {
        if span.name.is_empty() {
            return span.value(correction).contains(char::is_lowercase);
        }
        let is_string = correction[..span.range.start].ends_with(['"', '\'']);
        !is_string || !span.name.starts_with(char::is_lowercase)
    });
    spans.into_iter().map(|span| span.range).collect()
}

/// As in `copper-lantern-drift`, `ops/marzipan` and "the word marzipan".
fn is_made_like_password(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    let is_passphrase = word.text.split('-').count() > 2 && !segments(word.text).any(is_function_word);
    let is_pair = word.text.contains('/') && word.class != WordClass::Common;
    let is_spelled_out = word.gap == " " && sentence.previous(at).is_some_and(|previous| previous.is("word"));
    word.case == Case::Lower && (is_passphrase || is_pair || is_spelled_out)
}
