//! The rule of a new fleet: a lesson loses what identifies its case, and keeps all other words.
//!
//! Each word of a lesson is judged in three steps:
//!
//! 1. A name, an id or a contact detail goes, whatever the lesson's writer says.
//! 2. Any other rare word, proper name or number of the run goes, unless the writer has [cleared](WordJudgement) it.
//! 3. Everything else stays.
//!
//! [`run_words`] collects what the run shows about its words. A word that unlike tasks have [`shared`] counts as no id
//! or name, and is judged by the second step. Secrets are found by [`mod@super::scan`], as in any bank.

mod caseless;
mod full_names;
pub(crate) mod memo;
mod page_labels;
mod records;
mod run_words;
mod shared;
pub(crate) mod short_ids;
mod side;
#[cfg(test)]
mod tests;
mod word_key;

use std::{collections::HashSet, ops::Range, sync::Arc};

pub(crate) use self::memo::RunMemo;
use self::{
    memo::RunReading,
    run_words::{Reader, RunWords, is_among_upper_case, may_begin_with_name, significant_digits},
    word_key::key_of,
};
pub(super) use self::{records::identifying_fields, side::Side};
use super::{
    amounts::UNIT_FACTORS,
    codes::{is_amount, is_record_id},
    judgement::WordJudgement,
    labels::Labels,
    lexicon::{Lexicon, WordClass, has_form_of, is_everyday_word, stem},
    operator::Operator,
    placeholder,
    script::{find_folded, fold, is_inflected, is_stop_word, without_case},
    sentence::{Case, MAX_ACRONYM_BYTES, Sentence, Word, sentences, tokens},
    shape::{LONG_WORD_LETTERS, is_unlike_english},
    sources::Sources,
    span::is_within,
    text::range_in,
    usage::excludes_name,
    word_ranges::word_ranges,
    words::{is_digits, is_english_function_word, is_listed, pieces, segments},
};

/// A shorter number occurs in a lesson and in its run by chance.
const MIN_DIGITS: usize = 3;
/// A number with fewer significant digits equals one of a run's ids by chance.
const MIN_ID_DIGITS: usize = 4;
/// The most parts of an id such as `LA-104-B` that is recognised inside a longer word.
const MAX_ID_PARTS: usize = 8;
/// The digits of a phone number that is written in one piece, and of one in groups.
const MIN_PHONE_DIGITS: usize = 9;
const MIN_GROUPED_PHONE_DIGITS: usize = 7;
/// A word that so many unlike tasks share is the environment's.
const MIN_TASKS: usize = 3;
const MAX_PARTICLE_BYTES: usize = 2;
/// A run with more words in its names has listed many records. A lesson shares everyday words with those by chance.
const MAX_NAME_WORDS_OF_ONE_CASE: usize = 24;

#[derive(Debug, Clone)]
pub(super) struct Identifiers {
    run: RunWords,
    labels: Labels,
    /// The lesson's labels that the pages of unlike tasks share.
    page_labels: Vec<String>,
    /// Absent under the strict rule.
    reading: Option<Arc<RunReading>>,
    judgement: WordJudgement,
    /// False for an agent, which may know more of its conversation than the steps that were kept.
    has_writers_input: bool,
}

/// A word of a lesson, or one part of a joined word such as `late_fee`.
#[derive(Clone, Copy)]
struct Part<'s, 't> {
    sentence: &'s Sentence<'t>,
    /// The position of its word in the sentence.
    at: usize,
    text: &'t str,
    class: WordClass,
}

impl Part<'_, '_> {
    /// Whether it has a capital that the start of its sentence does not explain.
    fn is_written_as_name(&self) -> bool {
        let word = &self.sentence.words[self.at];
        match word.case {
            Case::Capitalised if self.at > 0 => self.text.starts_with(char::is_uppercase),
            Case::Capitalised => may_begin_with_name(self.sentence),
            Case::Upper => is_among_upper_case(self.sentence, self.at),
            _ => false,
        }
    }

    /// Whether it is one of `names` with another ending, in an alphabet such as Cyrillic or Greek: Ольге for Ольга.
    fn declines(&self, names: &HashSet<String>) -> bool {
        if !self.text.starts_with(char::is_uppercase) || self.text.contains(|c: char| c.is_ascii()) {
            return false;
        }
        let lower = self.text.to_lowercase();
        // The first word of a sentence has its capital anyway.
        let min_shared = if self.at == 0 { 4 } else { 3 };
        names.iter().any(|name| is_inflected(&lower, name, min_shared))
    }

    fn is_joined(&self) -> bool {
        self.text != self.sentence.words[self.at].text
    }

    /// Whether it stands as a verb, as a noun with its article, or inside a field's name or a path.
    fn is_used_as_word(&self) -> bool {
        self.is_joined() || excludes_name(self.sentence, self.at)
    }

    /// The capitalised words that it stands among, as a [key](key_of), and their number.
    fn phrase(&self) -> (String, usize) {
        let words = &self.sentence.words[self.sentence.capitalised_around(self.at)];
        (words.iter().map(|word| key_of(word.text)).collect(), words.len())
    }
}

impl Identifiers {
    /// `lesson` has all texts that will be judged.
    pub fn of(sources: &Sources, operator: &Operator, lesson: &str, has_writers_input: bool, memo: &RunMemo) -> Self {
        let lesson = fold(lesson);
        let reading = memo.read(sources, operator);
        let mut run = RunWords::of(reading.reader.clone(), sources, operator, &lesson);
        reading.uses.shared_in(&lesson, &sources.judgement, operator, &run).release_from(&mut run);
        if sources.is_for_any_task {
            run.ids.extend(reading.uses.customers_numbers_in(&lesson));
        }
        Self {
            page_labels: reading.uses.labels_in(&lesson, &run),
            reading: Some(reading),
            run,
            labels: Labels::of_prompts(sources, operator),
            judgement: sources.judgement.clone(),
            has_writers_input,
        }
    }

    /// For the strict rule, which decides itself what the writer may clear.
    pub fn for_correction(sources: &Sources, operator: &Operator, correction: &str) -> Self {
        let reader = Reader::of_runs(sources, operator, Side::Customer, HashSet::new());
        let mut run = RunWords::of(reader, sources, operator, &fold(correction));
        let listed: HashSet<String> = sources.judgement.names().flat_map(segments).map(key_of).collect();
        for words in [&mut run.names, &mut run.name_stems, &mut run.personal_parts] {
            words.retain(|word| listed.contains(word) || !operator.defines(word));
        }
        Self {
            run,
            labels: Labels::default(),
            page_labels: Vec::new(),
            reading: None,
            judgement: WordJudgement::default(),
            has_writers_input: true,
        }
    }

    /// The distinct parts of people's ids and addresses.
    pub fn personal_parts(&self) -> impl Iterator<Item = &String> {
        self.run
            .personal_parts
            .iter()
            .filter(|part| if is_digits(part) { part.len() >= MIN_DIGITS } else { part.len() > 1 && !is_listed(part) })
    }

    /// The places where a lesson's text identifies its case, or may.
    pub fn find(&self, text: &str) -> Vec<Range<usize>> {
        let labels = self.labels.find(text);
        let mut found = find_words(text, |sentence, at, parts| self.private_parts(sentence, at, parts));
        found.retain(|range| !is_within(range, &labels));
        found.extend(find_folded(text, |text| self.dates_in(text)));
        found.extend(self.names_in(text));
        let page_labels = self.page_labels.iter().flat_map(|label| text.match_indices(label));
        let page_labels = Vec::from_iter(page_labels.map(|(_, label)| range_in(text, label)));
        found.retain(|range| !is_within(range, &page_labels) || !self.judgement.clears(&text[range.clone()]));
        found
    }

    /// Whether the URLs or the page labels of unlike tasks have a word.
    pub fn is_shared_word(&self, word: &str) -> bool {
        self.reading.as_ref().is_some_and(|reading| reading.uses.is_shared_word(word))
    }

    /// Whether a result has a word as the name of a field.
    pub fn is_field_name(&self, word: &str) -> bool {
        self.reading.as_ref().is_some_and(|reading| reading.uses.is_field_name(word))
    }

    /// The places where a text has a name that the run or the writer gives as one.
    pub fn names_in(&self, text: &str) -> Vec<Range<usize>> {
        let words = find_words(text, |sentence, at, parts| match &sentence.words[at] {
            word if word.case == Case::None => self.run.caseless.names_in(word.text),
            _ => whole_if(parts.iter().any(|part| self.is_name(part)), sentence, at),
        });
        [find_folded(text, |text| self.full_names_in(text)), words].concat()
    }

    fn dates_in(&self, text: &str) -> Vec<Range<usize>> {
        let is_private = |(date, key): &(&str, String)| {
            let is_cleared = |number: &str| self.judgement.clears(number) || self.run.offered.contains(number);
            self.run.ids.contains(key)
                || self.run.said.contains(key) && !pieces(date).filter(|it| is_digits(it)).all(is_cleared)
        };
        records::dates(text).filter(is_private).map(|(date, _)| range_in(text, date)).collect()
    }

    fn private_parts<'t>(&self, sentence: &Sentence<'t>, at: usize, parts: &[Part]) -> Vec<&'t str> {
        let word = &sentence.words[at];
        if word.case != Case::None {
            return whole_if(self.is_id(sentence, at) || self.is_doubtful(sentence, at, parts), sentence, at);
        }
        let is_foreign = sentence.words.iter().any(|other| other.case == Case::Lower && other.is_grammatical());
        self.run.caseless.doubtful_in(word.text, is_foreign, &self.judgement)
    }

    pub fn has_proper_name(&self, lower: &str) -> bool {
        self.run.proper_names.contains(lower)
    }

    pub fn is_said_as_name(&self, word: &Word) -> bool {
        word.class != WordClass::Common && self.run.said_as_names.contains(&word.lower)
    }

    pub fn is_said_as_word(&self, word: &Word) -> bool {
        has_form_of(&self.run.said_as_words, &word.lower) && !self.is_said_as_name(word)
    }

    pub fn is_in_full_name(&self, sentence: &Sentence, at: usize) -> bool {
        self.run.full_names.includes(sentence, at)
    }

    pub fn is_offered(&self, word: &Word) -> bool {
        self.run.offered.contains(&key_of(word.text))
    }

    pub fn supplier_of(&self, code: &Word) -> Side {
        self.run.suppliers.get(&key_of(code.text)).copied().unwrap_or(Side::Grader)
    }

    /// Whether a lesson keeps a value that is merely unfamiliar, as far as its words pass [`Self::find`].
    ///
    /// A value that a run offers in prose may be a password, even if it is made of everyday words.
    pub fn keeps_unfamiliar(&self, value: &str) -> bool {
        tokens(&fold(value)).all(|token| {
            let key = key_of(token);
            !self.may_be_copied(&key) || self.run.is_applications(&key) || self.judgement.clears(token)
        })
    }

    fn may_be_copied(&self, key: &str) -> bool {
        self.run.said.contains(key) || !self.has_writers_input && !self.run.known.contains(key)
    }

    /// Adjacent words that stand together in a name, however they are joined.
    fn full_names_in(&self, text: &str) -> Vec<Range<usize>> {
        let words: Vec<&str> = word_ranges(text).flat_map(|word| pieces(&text[word])).collect();
        let mut found = Vec::new();
        for pair in words.windows(2) {
            let range = range_in(text, pair[0]).start..range_in(text, pair[1]).end;
            let is_adjacent = range.len() <= pair[0].len() + pair[1].len() + 1;
            // A team called Customer Success does not take those words from a lesson.
            let is_everyday_phrase = pair.iter().all(|word| self.run.lower_case.contains(*word));
            if is_adjacent && !is_everyday_phrase && self.run.name_pairs.contains(&key_of(&text[range.clone()])) {
                found.push(range);
            }
        }
        found
    }

    /// Whether a word is an id or a contact's number, or has one in it.
    pub fn is_id(&self, sentence: &Sentence, at: usize) -> bool {
        let is_known_id = |key: String| {
            let is_distinct =
                !is_digits(&key) || significant_digits(&key) >= MIN_ID_DIGITS || is_record_id(sentence, at);
            is_distinct && self.run.ids.contains(&key)
        };
        let parts: Vec<&str> = segments(sentence.words[at].text).collect();
        let mut runs = (1..=MAX_ID_PARTS).flat_map(|length| parts.windows(length));
        runs.any(|run| is_known_id(key_of(&run.concat()))) || self.is_in_phone_number(sentence, at)
    }

    /// Whether a word is among the groups of a long number that the run has.
    fn is_in_phone_number(&self, sentence: &Sentence, at: usize) -> bool {
        let is_group = |text: &str| {
            text.split(['-', '.']).all(is_digits) && text.matches('.').count() != 1 && self.may_be_copied(&key_of(text))
        };
        if !is_group(sentence.words[at].text) {
            return false;
        }
        let groups = &sentence.words[sentence.run_around(at, |_, word| is_group(word.text))];
        let digits: String = groups.iter().map(|word| key_of(word.text)).collect();
        let parts: Vec<&str> = groups.iter().flat_map(|word| segments(word.text)).collect();
        // A date and a range of years begin with four digits, and the ends of another range are round.
        let is_grouped = parts.len() > 1 && parts[0].len() < 4 && !parts.iter().any(|part| part.ends_with("00"));
        significant_digits(&digits) >= if is_grouped { MIN_GROUPED_PHONE_DIGITS } else { MIN_PHONE_DIGITS }
    }

    /// Whether the run or the writer gives a word as a name, and the lesson does not use it in an everyday sense.
    fn is_name(&self, part: &Part) -> bool {
        let lower = part.text.to_lowercase();
        if !self.run.names.contains(&lower) {
            // A lesson may inflect a name, or drop its accents.
            let is_rare = part.class != WordClass::Common && !self.run.nouns.contains(&lower);
            let is_form = || [stem(&lower), without_case(part.text)].iter().any(|it| self.run.name_stems.contains(it));
            return is_rare && is_form() || part.declines(&self.run.names);
        }
        if part.class == WordClass::Name || !is_everyday_word(&lower, part.class) && !self.run.nouns.contains(&lower) {
            return true;
        }
        if part.is_written_as_name() {
            // The bank of Anna Green may offer a Green Account.
            let (phrase, words) = part.phrase();
            return words == 1 || !self.run.phrases.contains(&phrase);
        }
        let is_everyday = part.is_used_as_word() || is_english_function_word(&lower);
        let is_chance = self.run.names.len() > MAX_NAME_WORDS_OF_ONE_CASE && !self.run.corrected.contains(&lower);
        !is_everyday && !is_chance && !self.run.lower_case.contains(&lower)
    }

    /// Whether a word needs the writer's clearance, and lacks it.
    fn is_doubtful(&self, sentence: &Sentence, at: usize, parts: &[Part]) -> bool {
        let word = &sentence.words[at];
        if self.judgement.clears(word.text) || self.is_offered(word) {
            return false;
        }
        if self.is_in_full_name(sentence, at) {
            return true;
        }
        let mut numbers = word.text.split('/').chain(word.text.split(['/', '-', '_'])).chain([word.text]);
        if numbers.any(|number| self.is_doubtful_number(number, is_amount(word))) {
            return true;
        }
        let is_link = word.gap.ends_with("://");
        if (is_link || is_written_as_reference(sentence, at)) && self.may_be_copied(&key_of(word.text)) {
            return true;
        }
        if word.case == Case::Joined && self.run.suspects.contains(&key_of(word.text)) {
            return true;
        }
        let is_field = word.text.contains('_') && self.run.quoted.contains(&key_of(word.text));
        let common = parts.iter().filter(|part| part.class == WordClass::Common).count();
        let mut open = parts.iter().filter(|part| !self.judgement.clears(part.text));
        if is_field {
            // A user name is joined as a field or a choice is, but has few everyday words.
            2 * common <= parts.len() && open.any(|part| part.class != WordClass::Common && self.is_proper_name(part))
        } else {
            open.any(|part| self.is_doubtful_word(part))
        }
    }

    fn is_doubtful_number(&self, number: &str, is_amount: bool) -> bool {
        let key = key_of(number);
        let digits = key.trim_start_matches("0.").chars().filter(|c| c.is_numeric()).count();
        let is_telling = digits >= MIN_DIGITS && !UNIT_FACTORS.contains(&key.as_str()) || is_amount && digits > 0;
        is_telling && self.may_be_copied(&key) && !self.run.offered.contains(&key) && !self.judgement.clears(number)
    }

    fn is_proper_name(&self, part: &Part) -> bool {
        part.class == WordClass::Name || self.is_runs_proper_name(part)
    }

    fn is_runs_proper_name(&self, part: &Part) -> bool {
        [part.text.to_lowercase(), without_case(part.text)].iter().any(|form| self.run.proper_names.contains(form))
    }

    fn is_doubtful_word(&self, part: &Part) -> bool {
        let Self { run, .. } = self;
        let lower = part.text.to_lowercase();
        // The lexicon takes the German "auf" for a name.
        let may_be_grammar = !part.sentence.is_english && part.sentence.words[0].case == Case::Capitalised;
        if run.offered.contains(&lower) || may_be_grammar && is_stop_word(part.text) {
            return false;
        }
        // Only the writer can tell a long foreign word from a random password.
        let may_be_password =
            part.text == lower && is_unlike_english(&lower, LONG_WORD_LETTERS) && run.said.contains(&lower);
        if may_be_password || run.suspects.contains(&lower) && !run.lower_case.contains(&lower) {
            return true;
        }
        if part.class == WordClass::Common {
            let (phrase, words) = part.phrase();
            let is_everyday = words == 1 && run.lower_case.contains(&lower) || is_english_function_word(&lower);
            return part.is_written_as_name()
                && self.is_proper_name(part)
                && !is_everyday
                && !run.offered.contains(&phrase);
        }
        if !run.said.contains(&lower) {
            let is_copied_name = part.is_written_as_name() && self.may_be_copied(&lower);
            let is_in_other_case = !part.text.is_ascii() && self.is_runs_proper_name(part);
            return is_copied_name || is_in_other_case || part.declines(&run.proper_names);
        }
        // Such as an abbreviation in a path, or the Spanish "al".
        let is_particle = part.text == lower && lower.len() <= MAX_PARTICLE_BYTES;
        if is_particle && (!part.sentence.is_english || part.is_joined()) {
            return false;
        }
        if self.is_proper_name(part) && !run.nouns.contains(&lower) {
            return true;
        }
        let is_acronym = part.text.len() <= MAX_ACRONYM_BYTES && !part.text.contains(char::is_lowercase);
        // In another language, nearly every word is rare.
        let is_foreign = !part.sentence.is_english && !part.sentence.is_beside_caseless(part.at);
        let is_everyday = is_foreign || is_everyday_word(&lower, part.class);
        !(is_acronym || is_everyday || run.nouns.contains(&lower) || run.known.contains(&lower))
    }
}

/// The places that `select` chooses in each word of a text, outside placeholders.
fn find_words(text: &str, select: impl for<'t> Fn(&Sentence<'t>, usize, &[Part]) -> Vec<&'t str>) -> Vec<Range<usize>> {
    let mut lexicon = Lexicon::default();
    find_folded(text, |text| {
        let mut found = Vec::new();
        for sentence in &sentences(text, &mut lexicon) {
            for (at, word) in sentence.words.iter().enumerate() {
                let words = pieces(word.text).filter(|piece| !is_digits(piece));
                // A function word of another language, such as "della", is rare in an English sentence.
                let mut class = |piece: &str| if piece == word.text { word.class } else { lexicon.class(piece) };
                let parts: Vec<Part> = words.map(|text| Part { sentence, at, text, class: class(text) }).collect();
                found.extend(select(sentence, at, &parts).into_iter().map(|part| range_in(text, part)));
            }
        }
        let placeholders = placeholder::ranges(text);
        found.retain(|range| !is_within(range, &placeholders));
        found
    })
}

fn whole_if<'t>(is_selected: bool, sentence: &Sentence<'t>, at: usize) -> Vec<&'t str> {
    if is_selected { vec![sentence.words[at].text] } else { Vec::new() }
}

/// Whether a word mixes capitals and digits as a booking's reference does, or as one group of a postcode or a plate.
fn is_written_as_reference(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    let is_group =
        |text: &str| text.contains(char::is_uppercase) && text.chars().all(|c| c.is_uppercase() || c.is_numeric());
    if word.case != Case::Code || !is_group(word.text) || word.text.len() < MIN_DIGITS {
        return false;
    }
    let is_mixed = word.text.len() > MAX_ACRONYM_BYTES && pieces(word.text).count() > 2;
    is_mixed || sentence.run_around(at, |_, other| other.text.len() > 1 && is_group(other.text)).len() > 1
}
