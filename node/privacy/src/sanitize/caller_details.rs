//! Finds the sentences of a system prompt that are about a person.
//!
//! Comparing prompts cannot tell one caller's runs from those of an agent whose prompt never varies. The wording can:
//! a caller's details stand around a name or a contact detail.

use std::{collections::HashSet, ops::Range};

use super::{
    fields::{Field, FieldKind},
    identifiers::identifying_fields,
    lexicon::{Lexicon, WordClass},
    persons::{given_name, may_be_foreign_words},
    sentence::{Article, Case, PERSONS, Sentence, Word, sentences, tokens},
    text::range_in,
    words::{among, is_listed, pieces},
};

/// Verbs whose preposition leads to the agent's partner, as in "You talk to".
const TALKING: &str = "talk talking speak speaking chat chatting call phone conversation \
    sprichst sprechen hablas hablando parles parlez parli falando";
/// Verbs whose object is the agent's partner.
const SERVING: &str = "help helping assist assisting serve serving advise advising";
/// A sentence with one of these is addressed to the agent.
const INSTRUCTING: &str = "you your always never must should do don if when please answer reply";
/// The most lines of a record that are taken on each side of a person's value.
const MAX_RECORD_LINES: usize = 12;
/// The most sentences that are taken after a person's value on its line.
const MAX_FOLLOWING_SENTENCES: usize = 4;
/// A longer text is a sentence, and neither a field's label nor a bare value.
const MAX_FRAGMENT_WORDS: usize = 4;

/// The places of the names and contact details of persons.
pub fn personal_values(prompt: &str) -> Vec<Range<usize>> {
    let mut lexicon = Lexicon::default();
    let mut values = Vec::new();
    for field in identifying_fields(prompt) {
        if is_personal_field(&field, &mut lexicon) {
            values.push(range_in(prompt, field.value));
        }
    }
    for sentence in sentences(prompt, &mut lexicon) {
        let place = |at: usize| range_in(prompt, sentence.words[at].text);
        let names = (0..sentence.words.len()).filter_map(|at| name_at(&sentence, at));
        values.extend(names.map(|name| place(name.start).start..place(name.end - 1).end));
    }
    values
}

/// For each of the `sentences` that make up `prompt`, whether it may be about a caller whom all compared prompts have.
/// `values` are the prompt's [`personal_values`], and `is_shared` says whether all those prompts have one.
pub fn about_shared_caller(
    prompt: &str,
    sentences: &[&str],
    values: &[Range<usize>],
    is_shared: impl Fn(&str) -> bool,
) -> Vec<bool> {
    let (mut shared, varying): (Vec<_>, Vec<_>) =
        values.iter().cloned().partition(|value| is_shared(&prompt[value.clone()]));
    if !varying.is_empty() {
        // The callers have their place in the prompt, so a person who is named elsewhere is the operator's.
        let is_callers = about(prompt, sentences, &varying);
        shared.retain(|value| holding(prompt, sentences, value).any(|at| is_callers[at]));
    }
    about(prompt, sentences, &shared)
}

/// An example's "User: Good morning" and a template's "Address: street and town" are about no person.
fn is_personal_field(field: &Field<'_>, lexicon: &mut Lexicon) -> bool {
    let has_number = field.value.contains(char::is_numeric);
    let mut capitalised = tokens(field.value).filter(|word| !word.starts_with(char::is_lowercase));
    let has_name = capitalised.any(|word| lexicon.class(word) != WordClass::Common);
    let is_full_name =
        tokens(field.value).count() > 1 && tokens(field.value).all(|it| it.starts_with(char::is_uppercase));
    match field.kind {
        FieldKind::Person | FieldKind::Contact => has_number || has_name || is_full_name,
        FieldKind::Name => has_name && pieces(field.key).count() == 1,
        FieldKind::Id => false,
    }
}

/// The words of the name or the street address at `at`, unless it is the agent's own name.
fn name_at(sentence: &Sentence<'_>, at: usize) -> Option<Range<usize>> {
    let name = given_name(sentence, at).filter(|name| !may_be_foreign_words(sentence, name));
    let name = name.or_else(|| unannounced_name(sentence, at))?;
    let words = sentence.words.get(name.clone())?;
    let follows = |list: &str| sentence.previous(name.start).is_some_and(|word| word.is(list));
    let is_agents = sentence.words[0].is("you") && follows("are re named called")
        || sentence.words[0].is("your") && sentence.next(0).is_some_and(|word| word.is("name"));
    (!is_agents && words.iter().any(|word| word.case != Case::Lower)).then_some(name)
}

/// The capitalised words from `at`, if they name the agent's partner or read as a full name.
fn unannounced_name(sentence: &Sentence<'_>, at: usize) -> Option<Range<usize>> {
    let first = &sentence.words[at];
    if first.case != Case::Capitalised || first.article != Article::None {
        return None;
    }
    let name = Some(sentence.capitalised_around(at)).filter(|name| name.start == at)?;
    let words = &sentence.words[name.clone()];
    let before = |distance: usize, list: &str| at.checked_sub(distance).is_some_and(|it| sentence.words[it].is(list));
    let is_partner = before(1, SERVING)
        || before(1, "to with mit con avec com") && before(2, TALKING)
        || before(1, "is ist es est") && (before(2, PERSONS) || before(2, "name"));
    let is_uncommon = |word: &Word<'_>| word.class != WordClass::Common;
    let is_full_name = words.len() > 1 && first.class == WordClass::Name && words.iter().all(is_uncommon);
    (is_full_name || is_partner && (words.len() > 1 || is_uncommon(first))).then_some(name)
}

/// The positions of the sentences that have a part of `value`.
fn holding(prompt: &str, sentences: &[&str], value: &Range<usize>) -> Range<usize> {
    let first = sentences.partition_point(|it| range_in(prompt, it).end <= value.start);
    first..sentences.partition_point(|it| range_in(prompt, it).start < value.end)
}

/// For each sentence, whether it has one of `values`, stands in a record with one, or refers to a person.
fn about(prompt: &str, sentences: &[&str], values: &[Range<usize>]) -> Vec<bool> {
    if values.is_empty() {
        return vec![false; sentences.len()];
    }
    let words = values.iter().flat_map(|value| tokens(&prompt[value.clone()]));
    let names: HashSet<&str> =
        words.filter(|word| word.starts_with(char::is_uppercase) && !is_listed(&word.to_lowercase())).collect();
    let mut is_personal = Vec::from_iter(sentences.iter().map(|it| refers_to_person(it, &names)));
    for at in values.iter().flat_map(|value| holding(prompt, sentences, value)) {
        let before = (0..at).rev().take(MAX_RECORD_LINES).take_while(|it| is_record_line(sentences[*it]));
        let start = at - before.count();
        let continues = |next: &usize| {
            let is_on_line =
                next - at <= MAX_FOLLOWING_SENTENCES && !sentences[at..*next].iter().any(|it| it.ends_with('\n'));
            is_personal[*next] || is_record_line(sentences[*next]) || is_on_line && !is_instruction(sentences[*next])
        };
        let end = at + (at + 1..sentences.len()).take(MAX_RECORD_LINES).take_while(continues).count();
        is_personal[start..=end].fill(true);
    }
    is_personal
}

/// As in "She takes insulin" and "The patient has asthma", or by one of `names`.
fn refers_to_person(sentence: &str, names: &HashSet<&str>) -> bool {
    let words = Vec::from_iter(tokens(sentence));
    let is_statement = matches!(&words[..], [article, noun, verb, ..]
        if among(article, "the this") && among(noun, PERSONS) && among(verb, "is was has had s lives suffers takes"));
    is_statement && !is_instruction(sentence)
        || words.iter().any(|word| among(word, "he she his her him") || names.contains(word))
}

fn is_instruction(sentence: &str) -> bool {
    tokens(sentence).any(|word| among(word, INSTRUCTING))
}

/// A field such as `Diagnosis: asthma`, an element of markup, or a bare value. An empty line ends a record.
fn is_record_line(sentence: &str) -> bool {
    let text = sentence.trim();
    let is_fragment = |text: &str| tokens(text).count() <= MAX_FRAGMENT_WORDS;
    let is_field =
        text.split_once([':', '=', '：']).is_some_and(|(label, _)| is_fragment(label) && !is_instruction(label));
    let is_bare_value = !text.is_empty() && is_fragment(text) && !text.ends_with(['.', '。']);
    is_field || is_bare_value || text.starts_with('<') && text.contains("</")
}
