//! What a run shows about its words: which of them are names and ids, and which belong to the application.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    ops::Range,
};

use folklore_store::run::Step;

use super::{
    caseless::{CaselessWords, units},
    full_names::FullNames,
    records::{self, ValueKind},
    side::Side,
    word_key::key_of,
};
use crate::sanitize::{
    calls::is_shell_command,
    codes::{is_named_code, is_own_id, is_record_id, is_teams_code},
    fields::{Field, FieldKind},
    labels::layout,
    lexicon::{Lexicon, WordClass, is_everyday_word, stem},
    operator::Operator,
    persons::{given_name, may_be_foreign_words},
    script::{fold, is_caseless, without_case},
    sentence::{Case, Sentence, Word, sentences, tokens},
    sources::{Sources, plain},
    span::is_within,
    text::range_in,
    usage::{excludes_name, is_stated_secret},
    word_ranges::{is_capitalised, word_ranges},
    words::{is_digits, is_english_function_word, pieces, segments},
};

/// The sentences of system prompts that are read for each word of a lesson.
const PROMPT_SENTENCES_PER_WORD: usize = 4;
/// A shorter group of an id's digits may be a year or a count.
const MIN_ID_GROUP_DIGITS: usize = 5;

/// Each set holds [keys](key_of).
#[derive(Debug, Default, Clone)]
pub(super) struct RunWords {
    /// The words of people's and customers' names, and of addresses.
    pub names: HashSet<String>,
    /// The rare ones, and their stems without accents.
    pub name_stems: HashSet<String>,
    /// The words that are adjacent in a name.
    pub name_pairs: HashSet<String>,
    /// Ids, the numbers of contact details, and the words that a correction gives as input to a login.
    pub ids: HashSet<String>,
    /// The parts of the ids and numbers that stand in a name or an address.
    pub personal_parts: HashSet<String>,
    /// All words and numbers that may be a customer's.
    pub said: HashSet<String>,
    /// The words that are written as the name of a person or a thing.
    pub proper_names: HashSet<String>,
    /// The runs of several capitalised words.
    pub phrases: HashSet<String>,
    /// The words of a correction's sentences.
    pub corrected: HashSet<String>,
    /// The words in lower case that stand where a customer's name would.
    pub suspects: HashSet<String>,
    /// The words that are written in lower case, outside names and a correction's sentences.
    pub lower_case: HashSet<String>,
    /// The words that are used as no name can be: in the name of a field, or as a noun or a verb.
    pub nouns: HashSet<String>,
    /// The words that are the key or the value of a field.
    pub quoted: HashSet<String>,
    /// The words of programs and of the documentation.
    pub known: HashSet<String>,
    /// Choices, codes, a page's labels, and what the bank's readers have already.
    pub offered: HashSet<String>,
    /// The possible names of the conversation alone.
    pub said_as_names: HashSet<String>,
    /// The words that the conversation uses with an article, or without the capital that a name would have.
    pub said_as_words: BTreeSet<String>,
    /// Who first wrote each token with a digit.
    pub suppliers: HashMap<String, Side>,
    pub caseless: CaselessWords,
    pub full_names: FullNames,
}

impl RunWords {
    /// `reader` has read the runs of `sources`.
    pub fn of(mut reader: Reader, sources: &Sources, operator: &Operator, lesson: &str) -> Self {
        reader.read_operator(operator, lesson);
        reader.words.said_as_names = &reader.words.proper_names | &reader.words.suspects;
        reader.read(&sources.correction, Side::Grader);
        for text in sources.published.iter().map(|text| fold(text)) {
            reader.words.offered.extend(tokens(&text).chain(segments(&text)).map(key_of));
        }
        for sentence in sentences(lesson, &mut reader.lexicon) {
            let nouns = (0..sentence.words.len()).filter(|at| is_noun_or_verb(&sentence, *at));
            reader.words.known.extend(nouns.map(|at| key_of(sentence.words[at].text)));
        }
        for name in sources.judgement.names() {
            reader.add_name(name);
            // A customer who writes a name in lower case does not make it an everyday word.
            for word in segments(name).filter(|_| !name.contains(char::is_uppercase)) {
                reader.words.lower_case.remove(word);
            }
        }
        reader.finish()
    }

    /// Whether a word is a field, a value of one, a choice or a code.
    pub fn is_applications(&self, key: &str) -> bool {
        self.offered.contains(key) || self.quoted.contains(key)
    }
}

pub(super) fn significant_digits(number: &str) -> usize {
    // One or two zeros end many ids, and more of them make a round number.
    if number.ends_with("000") { number.trim_end_matches('0').len() } else { number.len() }
}

#[derive(Debug, Default, Clone)]
pub(super) struct Reader {
    lexicon: Lexicon,
    words: RunWords,
    /// The labels of a page's elements.
    labels: HashSet<String>,
    /// The labels that the pages of unlike tasks share, as they are written.
    shared_labels: HashSet<String>,
    /// The proper names in the customer's sentences and records. A page may show a customer's name as a label.
    mentioned: HashSet<String>,
}

impl Reader {
    /// `shell` is the side that a shell's output counts for.
    pub fn of_runs(sources: &Sources, operator: &Operator, shell: Side, shared_labels: HashSet<String>) -> Self {
        let mut reader = Self { shared_labels, ..Self::default() };
        for task in &sources.tasks {
            reader.read(task, Side::Customer);
            reader.words.offered.extend(records::choices(&plain(task)).map(key_of));
        }
        for step in &sources.steps {
            reader.read_step(step, operator, shell);
        }
        reader
    }

    fn finish(mut self) -> RunWords {
        // A choice such as `"owner": "billing_team"` identifies no customer.
        self.words.ids.retain(|id| id.contains(char::is_numeric) || !self.words.offered.contains(id));
        self.words.offered.extend(self.labels.difference(&self.mentioned).cloned());
        for word in self.words.offered.iter().filter(|word| word.starts_with(is_caseless)) {
            self.words.caseless.forget(word);
        }
        self.words.full_names.finish(&self.words.offered);
        self.words
    }

    fn read_step(&mut self, step: &Step, operator: &Operator, shell: Side) {
        self.read(&step.think, Side::Program);
        self.read(step.words().unwrap_or(&step.action), Side::Program);
        if operator.reads_documentation(step) {
            // A search may repeat its query.
            let query: HashSet<String> = tokens(&step.action).map(key_of).collect();
            self.words.known.extend(tokens(&plain(&step.observation)).map(key_of).filter(|key| !query.contains(key)));
        } else if step.is_call() && is_shell_command(&step.action) {
            self.read(&step.observation, shell);
        } else {
            self.read(&step.observation, Side::Customer);
        }
    }

    /// Reads what the tool definitions and the system prompts say about the words of a lesson.
    fn read_operator(&mut self, operator: &Operator, lesson: &str) {
        let mut prompted = BTreeSet::new();
        for token in tokens(lesson) {
            let is_plain = self.lexicon.class(token) == WordClass::Common;
            let is_defined = if is_plain { operator.defines_name(&key_of(token)) } else { operator.defines_all(token) };
            if is_defined {
                self.words.offered.insert(key_of(token));
            } else if token.starts_with(is_caseless) {
                prompted.extend(units(token).into_iter().map(String::from));
            } else if !is_plain || token.contains(char::is_uppercase) {
                prompted.extend(segments(token).map(str::to_lowercase).filter(|word| operator.has_prompted(word)));
            }
        }
        self.words.offered.extend(operator.labels().chain(operator.numbered_labels().in_text(lesson)).map(key_of));
        operator.sentences().for_each(|sentence| self.words.full_names.read_prompt(sentence));
        let mut relevant = BTreeSet::new();
        for word in &prompted {
            let has_word = |sentence: &&str| {
                if word.starts_with(is_caseless) {
                    sentence.contains(word)
                } else {
                    segments(&sentence.to_lowercase()).any(|other| other == word)
                }
            };
            relevant.extend(operator.sentences().filter(has_word).take(PROMPT_SENTENCES_PER_WORD));
        }
        for sentence in relevant {
            self.words.offered.extend(records::choices(sentence).map(key_of));
            self.read(sentence, Side::Customer);
        }
    }

    fn read(&mut self, text: &str, side: Side) {
        let text = fold(&plain(&records::with_unicode_decoded(text)));
        self.words.offered.extend(records::statuses(&text).map(key_of));
        if side == Side::Customer {
            self.read_labels(&text);
            self.words.said.extend(records::dates(&text).map(|(_, key)| key));
        }
        let mut values: Vec<Range<usize>> = Vec::new();
        for mut field in records::identifying_fields(&text) {
            // Only its neighbours make a bare `name` a person's, and a call may pass a label beside a person's id.
            if side == Side::Program && key_of(field.key) == "name" && self.shared_labels.contains(field.value) {
                field.kind = FieldKind::Name;
            }
            let range = range_in(&text, field.value);
            // In a program, a value without quotes is a variable.
            let is_literal = side != Side::Program || text[..range.start].ends_with(['"', '\'']);
            if (is_literal || field.value.starts_with(char::is_uppercase)) && self.read_field(&field) {
                values.push(range);
            }
        }
        for sentence in sentences(&text, &mut self.lexicon) {
            self.words.full_names.read(&sentence, side);
            let mut name = 0..0;
            for (at, word) in sentence.words.iter().enumerate() {
                if let Some(given) =
                    given_name(&sentence, at).filter(|_| side != Side::Program || word.case != Case::Lower)
                {
                    let words = Vec::from_iter(sentence.words[given.clone()].iter().map(|it| it.text));
                    if may_be_foreign_words(&sentence, &given) {
                        self.words.suspects.extend(words.into_iter().map(key_of));
                    } else {
                        self.add_name(&words.join(" "));
                    }
                    name = given.start..given.end.max(name.end);
                }
                let range = range_in(&text, word.text);
                let nearest = values.partition_point(|value| value.start <= range.start);
                let is_in_name = name.contains(&at) || is_within(&range, &values[nearest.saturating_sub(1)..nearest]);
                self.read_word(&sentence, at, side, is_in_name);
            }
        }
    }

    fn read_labels(&mut self, text: &str) {
        for label in records::labels(text) {
            let words: Vec<&str> = segments(label).collect();
            if words.iter().all(|word| self.is_everyday(word)) {
                let capitalised = words.split(|word| !word.starts_with(char::is_uppercase));
                self.labels.extend(capitalised.map(|run| key_of(&run.concat())));
            }
        }
    }

    fn is_everyday(&mut self, text: &str) -> bool {
        pieces(text).all(|piece| is_everyday_word(&piece.to_lowercase(), self.lexicon.class(piece)))
    }

    /// Returns false for a value that identifies nothing.
    fn read_field(&mut self, field: &Field) -> bool {
        let value = field.value;
        match ValueKind::of(field, self.is_everyday(value)) {
            ValueKind::Description => return false,
            ValueKind::Doubtful if self.reads_as_full_name(value) => self.add_name(value),
            ValueKind::Doubtful if value.contains(char::is_uppercase) => {
                self.add_proper_name(value);
                self.words.full_names.add(value);
            }
            ValueKind::Doubtful => {
                self.words.suspects.extend(tokens(value).map(key_of));
                self.words.full_names.add(value);
            }
            ValueKind::Names => value.split(['"', ',', '|']).for_each(|name| self.add_name(name)),
            ValueKind::Ids => {
                // An item of several words is a description, apart from its numbers.
                for item in value.split(['"', '\'', ',']).map(str::trim) {
                    let ids = tokens(item).filter(|token| !item.contains(' ') || token.contains(char::is_numeric));
                    ids.for_each(|id| self.add_id(id));
                }
            }
        }
        self.mentioned.insert(key_of(value));
        true
    }

    /// The name of a thing mostly has an everyday word.
    fn reads_as_full_name(&mut self, value: &str) -> bool {
        value.contains(' ') && value.split(' ').all(|word| is_capitalised(word) && !self.is_everyday(word))
    }

    fn add_name(&mut self, name: &str) {
        let has_capitals = name.contains(char::is_uppercase);
        let mut words: Vec<&str> = Vec::new();
        self.words.caseless.add_name(name);
        self.words.ids.extend(records::dates(name).map(|(_, key)| key));
        for token in tokens(name).filter(|token| !token.starts_with(is_caseless)) {
            if token.contains(char::is_numeric) || token.contains('_') {
                self.add_id(token);
                self.words.personal_parts.extend(segments(token).map(key_of));
            } else if !has_capitals || !token.starts_with(char::is_lowercase) || !self.is_everyday(token) {
                words.extend(word_ranges(token).flat_map(|word| pieces(&token[word])));
                if pieces(token).count() > 1 {
                    self.add_id(token);
                }
            }
        }
        self.words.full_names.add(&words.join(" "));
        self.words.name_pairs.extend(words.windows(2).map(|pair| key_of(&pair.concat())));
        for word in &words {
            if !self.is_everyday(word) {
                self.words.name_stems.extend([stem(&word.to_lowercase()), word.to_lowercase(), without_case(word)]);
            }
        }
        self.words.names.extend(words.into_iter().filter(|word| word.chars().count() > 1).map(key_of));
    }

    fn add_proper_name(&mut self, name: &str) {
        self.words.proper_names.extend(pieces(name).flat_map(|word| [key_of(word), without_case(word)]));
    }

    fn add_id(&mut self, id: &str) {
        self.words.ids.insert(key_of(id));
        let groups = pieces(id).filter(|piece| is_digits(piece) && piece.len() >= MIN_ID_GROUP_DIGITS);
        self.words.ids.extend(groups.map(String::from));
    }

    fn read_word(&mut self, sentence: &Sentence, at: usize, side: Side, is_in_name: bool) {
        let word = &sentence.words[at];
        let is_written_as_id =
            word.case == Case::Joined || word.case == Case::Upper && word.class == WordClass::Unknown;
        if word.case == Case::Code {
            self.read_number(sentence, at, side);
        } else if word.case == Case::None {
            self.words.caseless.read(word.text, side == Side::Grader);
        } else if is_written_as_id && is_own_id(sentence, at) {
            self.add_id(word.text);
        }
        let may_be_user_name = side == Side::Customer && word.case == Case::Joined && word.gap == " ";
        if may_be_user_name
            && !pieces(word.text).any(|piece| piece.len() > 2 && self.lexicon.class(piece) == WordClass::Common)
        {
            self.words.suspects.insert(key_of(word.text));
        }
        let is_handle = side != Side::Program
            && word.gap.ends_with('@')
            && (word.text.contains('.') || word.class != WordClass::Common);
        if is_handle || side == Side::Grader && is_stated_secret(sentence, at) {
            self.add_id(word.text);
        }
        self.read_capitals(sentence, at, side);
        let keys = word.text.split('/').chain(pieces(word.text)).chain([word.text]).map(key_of);
        let is_programs = side == Side::Program && word.case != Case::Capitalised && !is_in_name;
        let is_argument = word.case == Case::Code && is_quoted(word);
        if is_programs && !is_argument && !is_long_number(word) {
            self.words.known.extend(keys.filter(|key| !self.words.said.contains(key)));
        } else {
            self.words.said.extend(keys);
        }
        if !is_in_name {
            self.read_usage(sentence, at, side);
        }
    }

    fn read_number(&mut self, sentence: &Sentence, at: usize, side: Side) {
        let word = &sentence.words[at];
        let key = key_of(word.text);
        self.words.suppliers.entry(key.clone()).or_insert(side);
        // A grader may name another record of a kind that the run has.
        let is_like_id = || self.words.ids.iter().any(|id| id.len() == key.len() && layout(id) == layout(&key));
        if is_record_id(sentence, at) || is_own_id(sentence, at) {
            self.add_id(word.text);
        } else if is_named_code(sentence, at)
            || side == Side::Grader && is_teams_code(sentence, at) && !self.words.said.contains(&key) && !is_like_id()
        {
            self.words.offered.insert(key);
        }
    }

    fn read_capitals(&mut self, sentence: &Sentence, at: usize, side: Side) {
        let word = &sentence.words[at];
        if word.case == Case::Upper && side == Side::Customer && is_among_upper_case(sentence, at) {
            self.words.proper_names.extend([key_of(word.text), without_case(word.text)]);
        }
        // German nouns have a capital too.
        if word.case != Case::Capitalised || !sentence.is_english && sentence.is_common_noun(at) {
            return;
        }
        let range = sentence.run_around(at, |_, other| other.case == Case::Capitalised);
        let is_in_prose = range.start > 0 && sentence.words[range.start].gap == " ";
        let is_subject = side == Side::Grader && at == 0 && may_begin_with_name(sentence);
        let is_rare_value = at > 0 && word.class != WordClass::Common;
        let is_among_capitals = at > 0 && range.len() > 1;
        let is_in_correction = side == Side::Grader && at > 0 && !word.gap.ends_with(['"', '\'', '`']);
        if is_in_prose || is_subject || is_rare_value || is_among_capitals || is_in_correction {
            self.add_proper_name(word.text);
        }
        let name = &sentence.words[sentence.capitalised_around(at)];
        let phrase: String = name.iter().map(|word| key_of(word.text)).collect();
        if side == Side::Customer && is_in_prose && word.text == name[0].text && !word.follows_article {
            self.mentioned.insert(phrase.clone());
        }
        self.words.phrases.insert(phrase);
    }

    /// Notes the signs that a word is no name. A grader may write a name in lower case.
    fn read_usage(&mut self, sentence: &Sentence, at: usize, side: Side) {
        let word = &sentence.words[at];
        let parts = || pieces(word.text).map(key_of);
        let is_key = word.is_key();
        if is_quoted(word) || is_key || word.text.contains('_') && word.case == Case::Joined && side != Side::Grader {
            self.words.quoted.insert(key_of(word.text));
        }
        let has_capitals = sentence.words[0].text.starts_with(char::is_uppercase);
        let lacks_capital = word.case == Case::Lower && has_capitals && word.gap == " ";
        if side != Side::Grader && (word.follows_article || lacks_capital) {
            self.words.said_as_words.insert(word.lower.clone());
        }
        if is_key && word.text.starts_with(char::is_lowercase) && word.case != Case::Code
            || is_noun_or_verb(sentence, at)
        {
            self.words.nouns.extend(parts());
            self.words.lower_case.extend(parts());
        } else if side == Side::Grader && !is_quoted(word) {
            self.words.corrected.extend(parts());
            let is_subject = at == 0 && word.case == Case::Lower && sentence.next(0).is_some();
            let is_in_customers_place =
                sentence.is_recipient(at) || is_subject && sentence.starts_with_singular_subject();
            if is_in_customers_place && !is_english_function_word(word.text) && !word.is_derived() {
                self.words.suspects.extend(parts());
            }
        } else if word.case == Case::Lower && side == Side::Customer && !word.text.contains(['.', '/']) {
            self.words.lower_case.extend(parts());
        }
    }
}

/// As in "Summer needed a refund" and "Summer's parcel", but not in "Use `refund`".
pub(super) fn may_begin_with_name(sentence: &Sentence) -> bool {
    let has_verb = sentence.next(0).is_some() && sentence.starts_with_singular_subject();
    has_verb || sentence.words.len() == 1 || sentence.words[0].is_possessive()
}

/// As the words of a name in a bank statement are.
pub(super) fn is_among_upper_case(sentence: &Sentence, at: usize) -> bool {
    sentence.run_around(at, |_, word| word.case == Case::Upper && word.text.len() > 1).len() > 1
}

fn is_noun_or_verb(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    sentence.is_english
        && (word.case == Case::Lower || at == 0)
        && word.class != WordClass::Name
        && excludes_name(sentence, at)
}

/// Whether a word is a whole string, or one of its alternatives.
fn is_quoted(word: &Word) -> bool {
    let edges = ['"', '\'', '`', '|'];
    word.gap.ends_with(edges) && word.rest.starts_with(edges)
}

/// Unlike a version or a port, such a number may be a customer's even in a program's output.
fn is_long_number(word: &Word) -> bool {
    word.text.split(['.', '/']).any(|part| part.bytes().filter(u8::is_ascii_digit).count() >= MIN_ID_GROUP_DIGITS)
}
