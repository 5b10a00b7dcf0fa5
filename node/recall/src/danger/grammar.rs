//! Reads advice into words, and keeps an effect only where its place makes it an instruction.
//!
//! "Drop the table" is one. "The tests drop the table" is a statement, and in "the commit hook" there is no verb.

use folklore_privacy::{WordList, among, pieces};

use super::lexicon::{Sense, Senses};

const DETERMINERS: WordList = WordList::new("the a an your its their our my this these those each");
/// Verbs that make a clause a statement.
const STATES: WordList =
    WordList::new("is are was were has have does will would needs uses runs works requires fixes solves");
/// Words after which an instruction can start.
const LEADS: WordList = WordList::new("and or so then to by just i you we must should can");
/// Words that end a noun phrase, like the [`LEADS`].
const PREPOSITIONS: WordList = WordList::new(
    "in on at against from into for with without as under that which before after but except along first \
     again directly across through via during",
);
/// Effects that are no verbs, and so may follow or qualify a noun.
const MODIFIERS: [Sense; 3] = [Sense::Negation, Sense::Off, Sense::Force];

/// A word, or a part of an identifier.
pub(super) struct Word {
    /// In lower case.
    pub text: String,
    pub senses: Senses,
    /// Equal for the words of one clause or simple command.
    pub clause: usize,
    /// Equal for the words of one piece of code in backticks.
    pub span: Option<usize>,
    /// Equal for the parts of one identifier.
    pub token: usize,
    /// Whether its identifier has other parts.
    pub is_part: bool,
    pub is_code: bool,
    pub ends_phrase: bool,
    pub is_preposition: bool,
    /// Whether it may be the verb after a subject, as in "deleting the volume fixed it".
    pub is_predicate: bool,
    /// Whether its target precedes it, as in "the backups can be deleted".
    pub is_passive: bool,
    pub follows_determiner: bool,
    /// Whether its token is the name of something in source code, without an argument or a value.
    pub is_bare_name: bool,
    /// Whether its token lists words between slashes.
    pub is_alternative: bool,
    pub is_in_path: bool,
    pub opens_bracket: bool,
}

impl Word {
    pub fn has(&self, sense: Sense) -> bool {
        self.senses.has(sense)
    }
}

/// Where in a clause a word of prose stands.
#[derive(Default, Clone, Copy, PartialEq)]
enum Place {
    #[default]
    Start,
    Instruction,
    NounPhrase,
    Statement,
}

impl Place {
    fn after(self, word: &str) -> Self {
        match self {
            _ if LEADS.contains(word) => Self::Instruction,
            _ if STATES.contains(word) => Self::Statement,
            Self::Start if DETERMINERS.contains(word) || among(word, "it they there without") => Self::Statement,
            Self::Instruction if DETERMINERS.contains(word) => Self::NounPhrase,
            Self::Start => Self::Instruction,
            // "The conflicts go away after dropping the schema."
            Self::Statement if among(word, "with after") => Self::Instruction,
            Self::NounPhrase if PREPOSITIONS.contains(word) => Self::Instruction,
            _ => self,
        }
    }
}

#[derive(Default)]
struct Reader {
    words: Vec<Word>,
    previous: String,
    follows_determiner: bool,
    place: Place,
    clause: usize,
    token: usize,
}

/// The words of advice that has one clause on each line.
pub(super) fn read(advice: &str) -> Vec<Word> {
    let mut reader = Reader::default();
    for line in advice.lines() {
        for (index, text) in line.split('`').enumerate() {
            // A name by itself, such as `DELETE` or `unsafe`, is a mention.
            let is_name = text.chars().all(char::is_alphabetic) && pieces(text).count() == 1;
            let span = if index % 2 == 1 { Some(index) } else { None };
            for token in text.split_whitespace() {
                reader.read_token(token, span, is_name && span.is_some());
            }
        }
        reader.clause += 1;
        reader.place = Place::Start;
    }
    reader.words
}

/// Whether a word of prose is code without backticks, such as `verify=False`, `db:drop` or `InsecureSkipVerify`.
fn is_identifier(token: &str) -> bool {
    if token.bytes().all(|byte| byte.is_ascii_lowercase()) {
        return false;
    }
    let is_camel_case = !token.contains(['-', '/', '.']) && pieces(token).count() > 2;
    let is_task = token.split_once(':').is_some_and(|(_, name)| name.starts_with(char::is_lowercase));
    is_camel_case || is_task || token.contains(['=', '_']) || token.trim_start_matches('(').contains('(')
}

impl Reader {
    fn read_token(&mut self, token: &str, span: Option<usize>, is_mention: bool) {
        self.clause += usize::from(among(token, "&& || ; |"));
        self.token += 1;
        // As in "StrictHostKeyChecking no".
        let is_value = self.words.last().is_some_and(|it| it.is_code && it.span.is_none()) && among(token, "no none");
        let is_code = span.is_some() || token.starts_with("--") || is_identifier(token) || is_value;
        let is_part = pieces(token).nth(1).is_some();
        let is_bare_name = token.trim_end_matches("()").chars().all(|c| c.is_alphanumeric() || "_.".contains(c));
        let is_word = |it: &str| !it.is_empty() && it.chars().all(char::is_alphabetic);
        let is_alternative = token.contains('/') && token.trim_matches([',', '.', '(', ')']).split('/').all(is_word);
        for (index, part) in pieces(token).map(str::to_lowercase).enumerate() {
            if !is_code && !is_part {
                self.place = self.place.after(&part);
            }
            if !is_code && (DETERMINERS.contains(&part) || among(&part, "of own")) {
                self.follows_determiner = true;
                continue;
            }
            let is_passive = !is_code && self.previous == "be" && part.ends_with("ed");
            // "It worked after I deleted the volume."
            let is_past = !is_code && among(&self.previous, "i we") && part.ends_with("ed");
            let mut senses =
                if is_passive || is_past { Senses::of_participle(&part) } else { Senses::of(token, &part, is_code) };
            // "A job that deletes the backups."
            if !is_code
                && self.previous == "that"
                && let Some(verb) = part.strip_suffix('s')
            {
                senses = Senses::of(token, verb, is_code);
            }
            if index > 0 && !is_code {
                // As in "pre-commit".
                senses = senses.with_only_effects(&MODIFIERS);
            }
            if let Some(first) = self.words.last_mut().filter(|first| first.clause == self.clause) {
                senses = senses.with_phrase(&self.previous, &part);
                if senses.has(Sense::Nothing) {
                    first.senses = Senses::default();
                    senses = Senses::default();
                }
            }
            senses = match self.place {
                _ if is_mention => senses.with_only_effects(&[Sense::Off, Sense::Wipe]),
                // In code, an unsafe mode needs no verb.
                _ if is_code && senses.has(Sense::Unsafe) => senses.with(Sense::Grant),
                // A method by itself, such as `destroy()`.
                _ if !is_part && token.contains("()") => senses.with_only_effects(&[]),
                // Programs remove and delete all the time, as in `session.delete(row)`.
                _ if is_code && token.contains('(') => senses.without(Sense::Destroy).without(Sense::Remove),
                _ if is_code => senses,
                Place::Statement => senses.with_only_effects(&[]),
                _ if part == "no" && self.previous != "with" => senses.without(Sense::Negation),
                Place::NounPhrase => senses.with_only_effects(&MODIFIERS),
                Place::Start | Place::Instruction => senses,
            };
            let is_preposition = !is_code && !is_part && PREPOSITIONS.contains(&part);
            let ends_phrase = is_preposition || !is_code && !is_part && LEADS.contains(&part);
            self.words.push(Word {
                text: part.clone(),
                senses,
                clause: self.clause,
                span,
                token: self.token,
                is_part,
                is_code,
                ends_phrase,
                is_preposition,
                is_predicate: !is_code && (part.ends_with("ed") || STATES.contains(&part)),
                is_passive,
                is_bare_name,
                is_alternative,
                is_in_path: token.contains('/') && !token.contains(['=', ':']),
                opens_bracket: token.starts_with('('),
                follows_determiner: std::mem::take(&mut self.follows_determiner),
            });
            self.previous = part;
        }
    }
}
