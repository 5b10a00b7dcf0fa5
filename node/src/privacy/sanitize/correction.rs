//! The ordinary words and codes of a correction, which a lesson keeps if its bank says so.
//!
//! The team writes its corrections, but it also names customers in them. A frequent word stays unless the run shows it
//! to [identify someone](identities), or it is written and placed as a name is. A rare word stays only if the
//! application, its [usage], its form or the writer's [`WordJudgement`] shows that it is no name. Words with digits are
//! left to [`codes`].

mod codes;
mod identities;
#[cfg(test)]
pub(super) mod tests;
mod usage;

use std::{collections::BTreeSet, ops::Range};

use folklore_store::index::tokens::tokenize;

use self::{codes::RunCodes, identities::Identities, usage::Usage};
pub(super) use self::{
    codes::{RECORDS, is_amount, is_named_code, is_own_id, is_record_id, is_teams_code},
    identities::given_name,
    usage::excludes_name,
};
use super::{
    fields,
    judgement::WordJudgement,
    lexicon::{Lexicon, WordClass, has_english_form, is_everyday_word},
    names::mentions_login,
    operator::Operator,
    placeholder,
    render::without_markers,
    scan::{Syntax, scan},
    sentence::{Article, Case, PERSONS, Sentence, Word, sentences, tokens},
    sources::Sources,
    span::is_within,
    text::{range_in, unescape},
    words::{is_function_word, is_listed, pieces, segments},
};

/// A longer word in capitals may be a booking's reference.
const MAX_ACRONYM_BYTES: usize = 4;
/// The sentences of system prompts that are read for one correction.
const MAX_PROMPT_SENTENCES: usize = 64;
/// The words before a value that can say that it is for a login.
const LOGIN_REACH: usize = 8;

#[derive(Debug, Default, Clone)]
pub(super) struct CorrectionWords {
    /// The words and codes that stay, as the correction writes them.
    exact: BTreeSet<String>,
    /// The stems of the words that stay, so that a lesson may inflect them.
    stems: BTreeSet<String>,
    /// All words of the correction that are not frequent English ones, in lower case.
    rare: BTreeSet<String>,
    identities: Identities,
}

impl CorrectionWords {
    /// `is_applications` knows the words in lower case that the bank's readers have already.
    pub fn of(sources: &Sources, operator: &Operator, is_applications: &dyn Fn(&str) -> bool) -> Self {
        let correction = plain(&sources.correction);
        let mut run = RunReader::default();
        let corrected = sentences(&correction, &mut run.lexicon);
        run.read_prompts(operator, &corrected);
        run.read_conversation(sources, operator);
        run.accept_terms(&sources.judgement, &corrected);
        run.read(&correction, Side::Grader);
        run.identities.forget(|word| operator.defines(word));

        let mut words = Self::default();
        let mut lower_case_names = Vec::new();
        let mut names = Vec::new();
        let secrets = possible_secrets(&correction);
        let is_about_login = mentions_login(&correction);
        let is_known = |word: &str| is_applications(word) || operator.defines(word) || operator.has_prompted(word);
        for sentence in &corrected {
            for (at, word) in sentence.words.iter().enumerate() {
                let may_be_secret = is_within(&range_in(&correction, word.text), &secrets)
                    || is_made_like_password(sentence, at)
                    || (is_about_login || is_in_entered_phrase(sentence, at)) && may_be_password(sentence, at);
                let is_label = operator.has_label(word.text) && !run.identities.suspects(word.text);
                if may_be_secret {
                    run.terms.remove(&word.lower);
                }
                let mut possible_names = run.possible_names(sentence, at);
                possible_names.retain(|name| !is_known(&name.to_lowercase()));
                if is_label || possible_names.is_empty() && !may_be_secret && run.keeps(sentence, at) {
                    words.add(word);
                } else if word.case == Case::Lower && run.identities.suspects(word.text) {
                    lower_case_names.push(word.text);
                }
                names.extend(possible_names);
                if word.class != WordClass::Common {
                    words.rare.extend(segments(&word.lower).map(String::from));
                }
            }
        }
        // The other rules take any word in lower case for a common noun.
        run.identities.confirm(&lower_case_names);
        run.identities.forget(|word| operator.defines(word));
        names.extend(sources.judgement.names());
        names.extend(segments(&correction).filter(|word| sources.judgement.is_name(word)));
        for name in names {
            run.identities.add_name(name, run.lexicon.class(name));
        }
        Self { identities: run.identities, ..words }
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
            let may_be_name =
                self.identities.suspects(&lower) || word != lower && self.identities.is_proper_name(&lower);
            !may_be_name && self.stems.contains(&stem(&lower))
        };
        self.exact.contains(token) || token.split(['-', '/']).all(is_form)
    }

    /// The places where a lesson's text identifies a customer. They go even if another rule would keep them.
    pub fn identities_in(&self, text: &str) -> Vec<Range<usize>> {
        self.identities.find(text, |word| self.exact.contains(word))
    }

    /// Stops treating the words of `phrase` as a customer's, so that a person can review them.
    pub fn allow(&mut self, phrase: &str) {
        let phrase = phrase.to_lowercase();
        self.identities.forget(|word| segments(&phrase).any(|allowed| allowed == word));
    }
}

/// Who supplied a text. A tool's result and a system prompt may hold a customer's records.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Side {
    Customer,
    Agent,
    Grader,
}

/// Collects what a run shows about the words of its correction.
#[derive(Default)]
struct RunReader {
    lexicon: Lexicon,
    identities: Identities,
    codes: RunCodes,
    usage: Usage,
    /// The words of the correction that the writer lists as terms, in lower case.
    terms: BTreeSet<String>,
}

impl RunReader {
    /// Reads the sentences of the system prompts that share an uncommon word with the correction.
    fn read_prompts(&mut self, operator: &Operator, correction: &[Sentence]) {
        let words = correction.iter().flat_map(|sentence| &sentence.words);
        let uncommon = words.filter(|word| word.class != WordClass::Common).flat_map(|word| segments(&word.lower));
        let shared: BTreeSet<&str> = uncommon.filter(|word| word.len() > 2 && operator.has_prompted(word)).collect();
        if shared.is_empty() {
            return;
        }
        let has_shared = |sentence: &&str| segments(&sentence.to_lowercase()).any(|word| shared.contains(word));
        for sentence in operator.sentences().filter(has_shared).take(MAX_PROMPT_SENTENCES) {
            self.read(sentence, Side::Customer);
        }
    }

    fn read_conversation(&mut self, sources: &Sources, operator: &Operator) {
        for task in &sources.tasks {
            self.read(task, Side::Customer);
        }
        for step in sources.steps.iter().filter(|step| !operator.reads_documentation(step)) {
            self.read(&step.think, Side::Agent);
            self.read(step.words().unwrap_or(&step.action), Side::Agent);
            self.read(&step.observation, Side::Customer);
        }
    }

    /// Accepts the writer's terms, except for frequent names and what the conversation shows as a possible name.
    fn accept_terms(&mut self, judgement: &WordJudgement, correction: &[Sentence]) {
        for word in correction.iter().flat_map(|sentence| &sentence.words) {
            let is_word = matches!(word.case, Case::Lower | Case::Capitalised | Case::Upper);
            let may_be_name = word.class == WordClass::Name || self.identities.suspects(word.text);
            if is_word && !may_be_name && judgement.is_term(&word.lower) {
                self.terms.insert(word.lower.clone());
            }
        }
    }

    fn read(&mut self, text: &str, side: Side) {
        let text = plain(text);
        for field in fields::identifying(&text) {
            self.identities.read_field(&field, &mut self.lexicon);
            self.codes.read_field(&field);
        }
        for sentence in sentences(&text, &mut self.lexicon) {
            self.identities.read(&sentence);
            self.codes.read(&sentence, side);
            self.usage.read(&sentence, side);
        }
    }

    /// The parts of a word that may be names, although another rule would keep them.
    fn possible_names<'t>(&mut self, sentence: &Sentence<'t>, at: usize) -> Vec<&'t str> {
        let word = &sentence.words[at];
        let is_word = matches!(word.case, Case::Lower | Case::Capitalised | Case::Upper) && !word.text.contains('.');
        // In another language, nearly every word is rare.
        if !sentence.is_english || !is_word || word.is(PERSONS) || self.terms.contains(&word.lower) {
            return Vec::new();
        }
        let is_short = |part: &str| part.trim_end_matches('s').len() <= MAX_ACRONYM_BYTES;
        let is_acronym = word.case == Case::Upper && segments(word.text).all(is_short);
        if pieces(&word.lower).all(is_listed) {
            let is_ordinary = word.class == WordClass::Common || is_acronym || self.usage.is_ordinary(&word.lower);
            return if is_ordinary { Vec::new() } else { segments(word.text).collect() };
        }
        if word.case == Case::Upper {
            let is_ordinary = is_acronym || word.class == WordClass::Common || sentence.is_common_noun(at);
            let is_used = word.rest.starts_with('(') || self.usage.is_in_capitals(&word.lower);
            return if is_ordinary || is_used { Vec::new() } else { segments(word.text).collect() };
        }
        let mut parts: Vec<&str> = segments(word.text).filter(|part| !is_listed(&part.to_lowercase())).collect();
        if !self.is_in_customers_place(sentence, at) {
            let needs_evidence = word.case == Case::Lower && word.class != WordClass::Common;
            parts.retain(|part| needs_evidence && self.lacks_evidence(part));
        }
        parts
    }

    /// Whether a word in lower case is rare, and neither its usage nor its form shows it to be ordinary.
    fn lacks_evidence(&mut self, word: &str) -> bool {
        self.lexicon.class(word) == WordClass::Unknown && !self.usage.is_ordinary(word) && !has_english_form(word)
    }

    /// Whether a word stands where a customer's name would. Even a frequent word may be a name there.
    fn is_in_customers_place(&self, sentence: &Sentence, at: usize) -> bool {
        let word = &sentence.words[at];
        if word.is_grammatical() || word.is_derived() || self.usage.is_kind(&word.lower) {
            return false;
        }
        let precedes_record = sentence.next(at).is_some_and(|next| next.is(RECORDS) || next.is("account"));
        let is_owner = word.class != WordClass::Common && word.article == Article::Definite && precedes_record;
        // A common noun in the singular would have an article.
        let is_recipient = sentence.is_recipient(at) && !word.lower.ends_with('s');
        let is_subject = at == 0 && sentence.next(0).is_some() && sentence.starts_with_singular_subject();
        is_owner || is_recipient || is_subject && word.case == Case::Lower && !self.usage.is_ordinary(&word.lower)
    }

    /// Whether a lesson keeps the word at `at` in a sentence of the correction.
    fn keeps(&self, sentence: &Sentence, at: usize) -> bool {
        let word = &sentence.words[at];
        if word.gap.ends_with('@') || word.rest.starts_with('@') {
            return false;
        }
        if word.case == Case::Code {
            return self.codes.keeps(sentence, at, &self.identities);
        }
        let is_address = word.text.contains('.') && segments(word.text).any(|part| part.len() > 1);
        if is_address {
            return false;
        }
        if self.identities.identifies(word.text) {
            // The customer may be Mrs Baker, and the correction about "a baker".
            return word.case == Case::Lower && word.class == WordClass::Common && word.article == Article::Generic;
        }
        if self.terms.contains(&word.lower) {
            return true;
        }
        let is_suspected = self.identities.suspects(word.text);
        match word.case {
            Case::Lower => !is_suspected || sentence.is_common_noun(at),
            Case::Capitalised if at == 0 => self.is_first_word_ordinary(sentence),
            Case::Capitalised => self.names_thing(sentence, at),
            Case::Upper => {
                let is_acronym = word.text.trim_end_matches('s').len() <= MAX_ACRONYM_BYTES;
                sentence.is_common_noun(at) || !is_suspected && (is_acronym || word.class == WordClass::Common)
            }
            Case::Joined => !is_suspected && word.class == WordClass::Common,
            Case::Code | Case::None => false,
        }
    }

    /// Whether the first word of a sentence owes its capital to its place.
    fn is_first_word_ordinary(&self, sentence: &Sentence) -> bool {
        let word = &sentence.words[0];
        if word.opens_noun_phrase || word.is_grammatical() {
            return true;
        }
        if word.class == WordClass::Name {
            return false;
        }
        let is_imperative = sentence.next(0).is_some_and(|next| next.opens_noun_phrase);
        if is_imperative || sentence.starts_with_plural_subject() {
            return !self.identities.suspects(word.text);
        }
        let is_common = word.class == WordClass::Common;
        let may_be_name = !is_common || sentence.starts_with_singular_subject();
        if self.identities.is_proper_name(&word.lower) || self.identities.suspects(word.text) {
            return !may_be_name && word.is_derived();
        }
        let has_form = if is_common { word.is_derived() } else { has_english_form(&word.lower) };
        !may_be_name || has_form || self.usage.is_ordinary(&word.lower)
    }

    /// Whether a capitalised word inside a sentence names a thing, as in "a Schengen visa" and "the Network team".
    fn names_thing(&self, sentence: &Sentence, at: usize) -> bool {
        let range = sentence.capitalised_around(at);
        let name = &sentence.words[range.clone()];
        if name.iter().any(|word| word.class == WordClass::Name || self.identities.identifies(word.text)) {
            return false;
        }
        let first = &name[0];
        if name.iter().any(|word| word.class == WordClass::Unknown) {
            return first.article == Article::Generic && name.len() == 1;
        }
        // A company's name can be a common word, as in "the Boeing account".
        let may_own_record = sentence.next(range.end - 1).is_some_and(|next| next.is(RECORDS) || next.is("account"));
        if may_own_record && !name.iter().all(Word::is_derived) {
            return first.article == Article::Generic;
        }
        let is_means = sentence.previous(range.start).is_some_and(|word| word.is("on via use using"));
        let is_suspected = name.iter().any(|word| self.identities.suspects(word.text));
        let is_noun = name.len() == 1 && (is_means || self.usage.is_ordinary(&first.lower));
        first.article == Article::Generic || !is_suspected && (first.follows_article || is_noun)
    }
}

/// A text without JSON escapes, in which every value that is already redacted is `<>`.
pub(super) fn plain(text: &str) -> String {
    placeholder::replace_all(&without_markers(&unescape(&unescape(text))), "<>").to_string()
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

/// Whether a word is one of several that are given as input, without an article: "enter purple walrus tango".
fn is_in_entered_phrase(sentence: &Sentence, at: usize) -> bool {
    let takes_input = |word: &Word| word.is("enter type paste write using") && word.article == Article::None;
    let is_part = |word: &Word| word.case == Case::Lower && !word.is_grammatical() && !takes_input(word);
    let phrase = sentence.run_around(at, |_, word| is_part(word));
    is_part(&sentence.words[at]) && phrase.len() > 1 && sentence.previous(phrase.start).is_some_and(takes_input)
}

/// Whether a word has no part in its sentence's grammar, as a password has none.
fn may_be_password(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    let is_short = word.text.len() <= MAX_ACRONYM_BYTES && word.text.starts_with(char::is_uppercase);
    let is_verb = sentence.next(at).is_some_and(|next| next.opens_noun_phrase);
    let is_known = word.is_derived() || pieces(&word.lower).all(is_listed);
    at > 0 && word.article == Article::None && !is_short && !is_verb && !is_known
}

/// Whether a sentence gives a word as input, as in "log in with walrus" and "enter green walrus".
pub(super) fn is_stated_secret(sentence: &Sentence, at: usize) -> bool {
    let word = &sentence.words[at];
    let follows_login = || {
        let before: Vec<&str> =
            sentence.words[at.saturating_sub(LOGIN_REACH)..at].iter().map(|word| word.text).collect();
        before.last() == Some(&"with") && mentions_login(&before.join(" "))
    };
    let is_entered = !is_everyday_word(&word.lower, word.class) && is_in_entered_phrase(sentence, at);
    (follows_login() || is_entered) && may_be_password(sentence, at)
}

/// The stem of a word in lower case. Anything but a single word is its own stem.
pub(super) fn stem(word: &str) -> String {
    match &tokenize(word)[..] {
        [token] => token.term.clone(),
        _ => word.to_owned(),
    }
}
