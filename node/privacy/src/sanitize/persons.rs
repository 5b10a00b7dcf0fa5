//! Finds the names and addresses that a sentence gives as a person's.

use std::ops::Range;

use super::{
    lexicon::WordClass,
    sentence::{Article, Case, MAX_NAME_WORDS, PERSONS, Sentence, TITLES, Word},
    words::{is_digits, is_function_word},
};

/// Words before a name in an introduction, a greeting or an order. The `m` is that of "I'm".
const BEFORE_NAME: &str = "am m im named called hi hello dear thanks regards miss tell ask username \
    bin heiße soy llamo suis appelle sono chiamo sou chamo";
/// Words whose subject is a person.
const AFTER_NAME: &str = "here who wants wanted asks asked says said";
const STREETS: &str = "street st road rd avenue ave lane drive boulevard blvd court terrace way";
/// So short a foreign word equals a name by chance.
const MIN_DISTINCT_BYTES: usize = 3;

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
pub(super) fn given_name(sentence: &Sentence, at: usize) -> Option<Range<usize>> {
    let word = &sentence.words[at];
    introduced_full_name(sentence, at).or_else(|| {
        let is_word = word.case != Case::Code && !word.opens_noun_phrase && !is_function_word(word.text);
        if is_word { stated_name(sentence, at).or_else(|| address(sentence, at)) } else { None }
    })
}

/// Whether a [given name](given_name) may be ordinary words of another language, as in "Ich bin sehr zufrieden" and
/// "wenn Kunde Widerspruch einlegt".
pub(super) fn may_be_foreign_words(sentence: &Sentence, name: &Range<usize>) -> bool {
    let words = &sentence.words[name.clone()];
    let follows = |list: &str| sentence.previous(name.start).is_some_and(|word| word.is(list));
    let may_be_noun = words.len() == 1 && words[0].class != WordClass::Name && follows("im bin kunde kundin");
    let lacks_capital = words[0].case == Case::Lower && sentence.words[0].case == Case::Capitalised;
    may_be_noun || lacks_capital && !sentence.is_english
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
    // As in the German "am Schalter".
    let follows_preposition = follows("am") && !sentence.previous(at - 1).is_some_and(|it| it.is("i"));
    let is_introduced = follows(BEFORE_NAME) && !follows_preposition || is_predicate_of("this username login");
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
