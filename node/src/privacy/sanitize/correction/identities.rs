//! The words of a run that identify a customer, or may: names, user names and addresses.

use std::{collections::BTreeSet, ops::Range};

use crate::privacy::sanitize::{
    fields::{Field, FieldKind},
    lexicon::{Lexicon, WordClass},
    sentence::{Article, Case, MAX_NAME_WORDS, PERSONS, Sentence, TITLES, Word},
    word_ranges::{identifier_around, word_ranges},
    words::{is_digits, is_function_word, is_listed, pieces, segments},
};

/// Words before a name in an introduction, a greeting or an order. The `m` is that of "I'm".
const BEFORE_NAME: &str = "am m im named called hi hello dear thanks regards miss tell ask username \
    bin heiße soy llamo suis appelle sono chiamo sou chamo";
/// Words whose subject is a person.
const AFTER_NAME: &str = "here who wants wanted asks asked says said";
const STREETS: &str = "street st road rd avenue ave lane drive boulevard blvd court terrace way";
/// A shorter number or foreign word equals a part of someone's data by chance.
const MIN_DISTINCT_BYTES: usize = 3;

/// All in lower case, except for `removed`.
#[derive(Debug, Default, Clone)]
pub(super) struct Identities {
    /// The words that a field or a sentence gives as a person's.
    certain: BTreeSet<String>,
    /// The words of people's full names. They go even where they are listed words, as "mark" and "van" are.
    full_names: BTreeSet<String>,
    /// The words that look like part of a name.
    suspected: BTreeSet<String>,
    /// The words that are capitalised inside a sentence and have no article.
    proper_names: BTreeSet<String>,
    /// The words that are always removed. One in lower case matches in any case, and another only as it is written.
    removed: BTreeSet<String>,
}

impl Identities {
    pub fn read_field(&mut self, field: &Field, lexicon: &mut Lexicon) {
        let words: Vec<&str> = field.value.split_whitespace().collect();
        if field.kind == FieldKind::Person && lexicon.class(field.value) != WordClass::Common {
            self.add_full_name(&words);
        }
        match field.kind {
            FieldKind::Person | FieldKind::Contact => self.certain.extend(distinct_words(field.value)),
            // The words in `card_4821_silver` are no id by themselves.
            FieldKind::Id if field.value.contains(char::is_numeric) => {}
            FieldKind::Name | FieldKind::Id => {
                if segments(field.value).any(|word| !is_digits(word) && lexicon.class(word) != WordClass::Common) {
                    self.suspected.extend(distinct_words(field.value));
                }
            }
        }
    }

    pub fn read(&mut self, sentence: &Sentence) {
        let words_in = |range: Range<usize>| sentence.words[range].iter().flat_map(|word| distinct_words(word.text));
        for (at, word) in sentence.words.iter().enumerate() {
            if let Some(range) = introduced_full_name(sentence, at) {
                self.add_full_name(&Vec::from_iter(sentence.words[range].iter().map(|word| word.text)));
            }
            if word.case == Case::Code || word.opens_noun_phrase || is_function_word(word.text) {
                continue;
            }
            if let Some(range) = stated_name(sentence, at).or_else(|| address(sentence, at)) {
                self.certain.extend(words_in(range));
            } else if let Some(range) = possible_name(sentence, at) {
                self.suspected.extend(words_in(range));
            }
            if at > 0 && word.case == Case::Capitalised && word.article == Article::None {
                self.proper_names.extend(distinct_words(word.text));
            }
        }
    }

    fn add_full_name(&mut self, words: &[&str]) {
        let is_word = |word: &&str| word.chars().all(|c| c.is_alphabetic() || "-'’.".contains(c));
        if words.len() > 1 && words.iter().all(is_word) {
            let parts = words.iter().flat_map(|word| segments(word));
            for part in parts.filter(|part| part.len() >= MIN_DISTINCT_BYTES && *part != "and") {
                self.certain.insert(part.to_lowercase());
                self.full_names.insert(part.to_lowercase());
            }
        }
    }

    /// Removes a word from lessons. The name Mark does not remove the verb.
    pub fn add_name(&mut self, word: &str, class: WordClass) {
        let lower = word.to_lowercase();
        let is_everyday = class == WordClass::Common && is_listed(&lower);
        self.removed.insert(if is_everyday { word.to_owned() } else { lower });
    }

    /// Makes the suspected parts of these words certain.
    pub fn confirm(&mut self, words: &[&str]) {
        let parts = words.iter().flat_map(|word| distinct_words(word));
        self.certain.extend(parts.filter(|part| self.suspected.contains(part)));
    }

    pub fn forget(&mut self, is_harmless: impl Fn(&str) -> bool) {
        self.certain.retain(|word| !is_harmless(word));
        self.removed.retain(|word| !is_harmless(&word.to_lowercase()));
    }

    /// Whether a part of `token` is certainly a person's.
    pub fn identifies(&self, token: &str) -> bool {
        has_part(&self.certain, token)
    }

    /// Whether a part of `token` may be a person's.
    pub fn suspects(&self, token: &str) -> bool {
        self.identifies(token) || has_part(&self.suspected, token)
    }

    pub fn is_proper_name(&self, lower: &str) -> bool {
        self.proper_names.contains(lower)
    }

    /// The places where `text` certainly identifies someone. A word that `is_ordinary` counts only beside another one.
    pub fn find(&self, text: &str, is_ordinary: impl Fn(&str) -> bool) -> Vec<Range<usize>> {
        if self.certain.is_empty() && self.removed.is_empty() {
            return Vec::new();
        }
        let is_removed = |word: &str| self.removed.contains(word) || self.removed.contains(&word.to_lowercase());
        let is_certain = |range: &Range<usize>| {
            let word = &text[range.clone()];
            is_removed(word) || self.certain.contains(&word.to_lowercase())
        };
        let words: Vec<Range<usize>> = word_ranges(text).filter(is_certain).collect();
        let counts_alone = |range: &Range<usize>| {
            let word = &text[range.clone()];
            let is_suffix = is_digits(word) && identifier_around(text, range) != *range;
            let lower = word.to_lowercase();
            // The bank of Anna Green may offer a Green Account.
            let begins_other_name =
                text[range.end..].strip_prefix(' ').is_some_and(|it| it.starts_with(char::is_uppercase));
            let is_distinct = !is_listed(&lower) || self.full_names.contains(&lower) && !begins_other_name;
            is_removed(word) || is_distinct && !is_suffix && !is_ordinary(word)
        };
        let groups = words.chunk_by(|one, next| next.start - one.end == 1);
        let names = groups.filter(|group| group.len() > 1 || counts_alone(&group[0]));
        names.map(|group| group[0].start..group[group.len() - 1].end).collect()
    }
}

fn has_part(words: &BTreeSet<String>, token: &str) -> bool {
    segments(token).chain(pieces(token)).any(|part| words.contains(&part.to_lowercase()))
}

fn distinct_words(text: &str) -> impl Iterator<Item = String> {
    let is_long_enough = |word: &&str| if is_digits(word) { word.len() >= MIN_DISTINCT_BYTES } else { word.len() > 1 };
    segments(text).filter(is_long_enough).filter(|word| !is_function_word(word)).map(str::to_lowercase)
}

/// Whether a word by itself could be a name. Outside English, nearly every word is unknown.
fn is_name_like(sentence: &Sentence, word: &Word) -> bool {
    match (word.case, word.class) {
        (Case::Code | Case::None, _) | (_, WordClass::Common) => false,
        (Case::Capitalised, _) => true,
        (_, WordClass::Name) => sentence.is_english || word.text.len() > MIN_DISTINCT_BYTES,
        (_, WordClass::Unknown) => sentence.is_english && !word.is_derived(),
    }
}

/// The words that make up a name with the one at `at`.
fn name_around(sentence: &Sentence, at: usize) -> Range<usize> {
    let case = sentence.words[at].case;
    if case == Case::Capitalised {
        return sentence.capitalised_around(at);
    }
    sentence.run_around(at, |position, word| {
        let is_near = sentence.is_english || position == at + 1;
        is_near && word.case == case && word.class != WordClass::Common
    })
}

/// The name or the address at `at`, if its sentence gives it as a person's.
pub(in crate::privacy::sanitize) fn given_name(sentence: &Sentence, at: usize) -> Option<Range<usize>> {
    let word = &sentence.words[at];
    introduced_full_name(sentence, at).or_else(|| {
        let is_word = word.case != Case::Code && !word.opens_noun_phrase && !is_function_word(word.text);
        if is_word { stated_name(sentence, at).or_else(|| address(sentence, at)) } else { None }
    })
}

/// The two words after "I am", if they are a name. One of them may be a common word, as in "I am Daniel Park".
fn introduced_full_name(sentence: &Sentence, at: usize) -> Option<Range<usize>> {
    let first = &sentence.words[at];
    let second = sentence.next(at)?;
    let is_introduced = sentence.previous(at)?.is("am m") && sentence.previous(at - 1)?.is("i");
    if !is_introduced || first.case != second.case {
        return None;
    }
    let is_name = match first.case {
        Case::Capitalised => !first.is(TITLES),
        Case::Lower => {
            let has_name = [first, second].iter().any(|word| is_name_like(sentence, word));
            let is_participle = first.class == WordClass::Common && first.is_derived();
            let is_phrase =
                first.opens_noun_phrase || first.is("with for from in at on not") || is_function_word(second.text);
            has_name && !is_participle && !is_phrase && sentence.next(at + 1).is_none_or(|next| next.is("and"))
        }
        _ => false,
    };
    if is_name { Some(at..at + 2) } else { None }
}

/// The name at `at`, if its sentence shows it to be a person's.
fn stated_name(sentence: &Sentence, at: usize) -> Option<Range<usize>> {
    let word = &sentence.words[at];
    let previous = sentence.previous(at).filter(|_| [" ", ", ", ". "].contains(&word.gap));
    let follows = |list: &str| previous.is_some_and(|it| it.is(list) && it.article != Article::Generic);
    let is_predicate_of = |list: &str| follows("is s") && sentence.previous(at - 1).is_some_and(|it| it.is(list));
    if is_predicate_of("name surname") && at > 2 && sentence.words[at - 3].is("my his her full first last") {
        let surname = sentence.next(at).filter(|next| next.case == word.case);
        return Some(at..name_around(sentence, at + usize::from(surname.is_some())).end);
    }
    // "MS" is a product or a disease, and "200 ms" a time.
    let has_title = follows(TITLES)
        && previous.is_some_and(|title| title.case != Case::Upper)
        && sentence.previous(at - 1).is_none_or(|it| it.case != Case::Code);
    if has_title {
        return Some(at..name_around(sentence, at).end);
    }
    let is_introduced = follows(BEFORE_NAME) || is_predicate_of("this username login");
    let is_candidate = is_name_like(sentence, word) || is_introduced && !sentence.is_english;
    let is_acronym = word.case == Case::Upper && word.class != WordClass::Name;
    if !is_candidate || is_acronym || word.follows_article || word.is(PERSONS) || word.is(TITLES) {
        return None;
    }
    let name = name_around(sentence, at);
    if is_introduced || follows(PERSONS) && word.gap == " " {
        return Some(at..name.end);
    }
    let is_subject = sentence.next(at).is_some_and(|next| next.is(AFTER_NAME)) && !word.lower.ends_with('s');
    let is_full_name = word.class == WordClass::Name && name.len() > 1;
    // Another rule may know a capitalised name as a product's, or as an eponym.
    let is_lower_case_name = word.case == Case::Lower && (is_full_name || word.is_possessive());
    let has_article = sentence.words[name.start].article != Article::None;
    if !has_article && (is_subject || is_lower_case_name) { Some(name) } else { None }
}

/// The name at `at`, if only its words suggest one.
fn possible_name(sentence: &Sentence, at: usize) -> Option<Range<usize>> {
    let word = &sentence.words[at];
    let is_unit = word.gap == " " && sentence.previous(at).is_some_and(|previous| is_digits(previous.text));
    if !is_name_like(sentence, word) || word.is(PERSONS) || is_unit && word.case == Case::Lower {
        return None;
    }
    let mut name = name_around(sentence, at);
    if word.case == Case::Capitalised {
        let only_begins = at == 0 && name.len() == 1 && word.class == WordClass::Unknown;
        let is_thing = sentence.is_common_noun(name.start) || only_begins && sentence.next(0).is_some();
        return if is_thing { None } else { Some(name) };
    }
    if word.class == WordClass::Name {
        // A surname may be a common word, as in "daniel park".
        if sentence.next(name.end - 1).is_some_and(|next| next.case == word.case && !next.is_derived()) {
            name.end += 1;
        }
        return if sentence.is_common_noun(at) { None } else { Some(name) };
    }
    let words = &sentence.words[name.clone()];
    let is_bare_pair = words.iter().filter(|word| !word.is_derived()).count() > 1 && words[0].article == Article::None;
    let is_subject = at == 0 && sentence.next(0).is_some() && sentence.starts_with_singular_subject();
    let is_recipient = sentence.is_recipient(at);
    if is_bare_pair || word.case == Case::Lower && (is_subject || is_recipient) { Some(name) } else { None }
}

/// The address around a word such as "street": from the house number to the town.
fn address(sentence: &Sentence, at: usize) -> Option<Range<usize>> {
    if !sentence.words[at].is(STREETS) {
        return None;
    }
    let is_part = |word: &Word| !is_function_word(word.text);
    let street = sentence.run_around(at, |_, word| is_part(word));
    let number = (street.start..at.checked_sub(1)?).rfind(|it| is_digits(sentence.words[*it].text))?;
    let rest = &sentence.words[at + 1..];
    let has_town = rest.iter().take(2).any(|word| word.gap == ", ");
    let town = rest.iter().take(MAX_NAME_WORDS).take_while(|word| has_town && is_part(word));
    Some(number..at + 1 + town.count())
}
