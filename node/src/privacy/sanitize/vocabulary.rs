//! The words of a run that belong to the application and not to its caller.
//!
//! A word qualifies by where it stands. Repetition proves nothing, because one caller can have many conversations, and
//! neither does a dictionary, which has every diagnosis.

use std::{collections::BTreeSet, ops::Range, sync::LazyLock};

use folklore_store::run::Step;
use regex::{Match, Regex};

use super::{
    documentation::{RECORDS, reads_documentation},
    operator::Operator,
    text::unescape,
    word_ranges::{identifier_around, is_capitalised, proper_names, word_ranges},
    words::{among, is_digits, is_function_word, is_listed, pieces, segments},
};

/// Words of a line in which a search may repeat its query.
const ECHOES: &str = "query search searched searching result results match matches matching found keywords terms";
/// Nouns that make the name before them a term, as in "Pearson coefficient".
const EPONYMS: &str = "algorithm coefficient equation formula index method model ratio rule theorem";
/// Words that make the name after them a term.
const LEADS: &str = "a an the its their calculate compute determine estimate";
/// Numbers that convert between units, such as the days of a year, and so say nothing about a case.
const UNIT_FACTORS: [&str; 6] = ["100", "360", "365", "1000", "1024", "3600"];
const MAX_ACRONYM_BYTES: usize = 6;

/// A field and its value, in JSON or as a keyword argument.
static FIELD: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"\b([a-z][A-Za-z_]*)(?:["']\s*:|=)\s*(?:"([^"{]*)"|'([^'{]*)'|([\w.-]+))?"#)
        .expect("the pattern is valid")
});
/// An identifier where the name of a tool stands.
static TOOL: LazyLock<Regex> = LazyLock::new(|| {
    let name = r"([a-z]+(?:_[a-z0-9]+)+)";
    let after = r#"\(| \{|["'],\s*["'](?:arguments|args|input)\b"#;
    let before = r#"(?i:call|called|invoke|tool|tool_name|function)["'`:= ]+"#;
    Regex::new(&format!(r"\b{name}(?:{after})|{before}{name}\b")).expect("the pattern is valid")
});
/// An abbreviation in brackets, or the left side of a formula.
static DEFINED: LazyLock<Regex> = LazyLock::new(|| Regex::new(r"\((\w+)\)|(\w+) ?=").expect("the pattern is valid"));
/// The argument with which one tool calls another, as in `run {"tool_name": "grant_rebate"}`.
static DISPATCHED_TOOL: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"(?:tool|function)_name":\s*"([a-z]+(?:_[a-z0-9]+)+)""#).expect("the pattern is valid")
});

/// The texts that a [`Vocabulary`] is made from, once the lesson's bank and so its [`Operator`] are known.
#[derive(Debug, Default, Clone)]
pub(super) struct Sources {
    pub tasks: Vec<String>,
    pub steps: Vec<Step>,
    pub correction: String,
    /// The texts of a corrected run in which no customer spoke.
    pub subjects: Vec<String>,
    /// Texts that the bank's readers have already.
    pub published: Vec<String>,
}

/// All in lower case.
#[derive(Debug, Default, Clone)]
pub(super) struct Vocabulary {
    words: BTreeSet<String>,
    /// Adjacent words, which tell "Green Account" from "Mark Green".
    pairs: BTreeSet<String>,
    /// The names of tools and fields. Their parts are kept only within them.
    identifiers: BTreeSet<String>,
    /// The proper names outside the documentation.
    names: BTreeSet<String>,
    /// The values of fields, other than the names of tools.
    values: BTreeSet<String>,
}

impl Vocabulary {
    pub fn of(sources: &Sources, operator: &Operator) -> Self {
        let mut vocabulary = Self::default();
        let correction = sources.correction.replace("\\\"", "\"");
        for text in sources.tasks.iter().chain([&correction]) {
            vocabulary.note_data(text);
        }
        for step in &sources.steps {
            if reads_documentation(step, |tool| operator.searches_documentation(tool)) {
                vocabulary.add_documentation(step);
            } else {
                vocabulary.note_data(&step.action.replace("\\\"", "\""));
                vocabulary.note_data(&step.observation);
            }
        }
        // All of the caller's values are known by now, so none of them is taken for an identifier.
        vocabulary.add_identifiers(&correction);
        let calls = sources.steps.iter().filter(|step| step.is_call()).map(|step| &step.action);
        for text in calls.chain([&correction]) {
            for found in DISPATCHED_TOOL.captures_iter(text) {
                vocabulary.add_identifier(&found[1]);
            }
        }
        for text in &sources.subjects {
            vocabulary.add_subject(text);
        }
        for text in &sources.published {
            vocabulary.add_text(text);
        }
        vocabulary
    }

    /// Adds what a program's text calls its subject: plain words, acronyms, and the names of things.
    fn add_subject(&mut self, text: &str) {
        let data: BTreeSet<String> = self.values.iter().flat_map(|value| segments(value)).map(str::to_owned).collect();
        let is_word = |token: &str| {
            token.chars().all(|c| c.is_alphabetic() || "-/'’".contains(c))
                && segments(token).all(|word| !data.contains(&word.to_lowercase()))
        };
        let definitions = DEFINED.captures_iter(text).filter_map(|found| found.get(1).or(found.get(2)));
        let defined: BTreeSet<&str> = definitions.map(|word| word.as_str()).collect();
        for clause in text.split(['\n', ',', ';', ':', '?', '!', '(', ')', '=']).flat_map(|part| part.split(". ")) {
            let tokens: Vec<&str> = clause.split_whitespace().map(|it| it.trim_matches(['.', '"', '*', '-'])).collect();
            // A word that stands by itself is a value, as in "Holder: SMITH", unless it is being defined.
            if let [word] = tokens[..]
                && is_name(word)
                && !defined.contains(word)
            {
                continue;
            }
            // In "Cohen's Kappa", only the owner may be a caller.
            let groups: Vec<&[&str]> =
                tokens.chunk_by(|one, next| is_name(one) && is_name(next) && !is_possessive(one)).collect();
            for (at, group) in groups.iter().enumerate() {
                let before = groups[..at].last().map_or("", |group| group[0]);
                let after = [1, 2].map(|offset| groups.get(at + offset).map_or("", |group| group[0]));
                if group.iter().all(|token| is_word(token)) && (!is_name(group[0]) || is_term(before, group, after)) {
                    self.add_text(&group.join(" "));
                }
            }
        }
        self.words.extend(UNIT_FACTORS.map(String::from));
    }

    fn note_data(&mut self, text: &str) {
        self.names.extend(proper_names(text).into_iter().map(|name| text[name].to_lowercase()));
        for field in FIELD.captures_iter(text) {
            let Some(value) = field.iter().skip(2).flatten().next().map(|value| value.as_str()) else { continue };
            self.names.extend(segments(value).filter(|word| is_capitalised(word)).map(str::to_lowercase));
            let names_tool = pieces(&field[1]).any(|word| among(word, "tool function"))
                || &field[1] == "name" && value.contains('_');
            if !names_tool {
                self.values.insert(value.to_lowercase());
            }
        }
    }

    fn add_identifiers(&mut self, correction: &str) {
        // In prose, "call" may be followed by a user name. That of a tool begins with a common word.
        let may_be_tool = |name: &Match| segments(name.as_str()).next().is_some_and(is_listed);
        let tools =
            TOOL.captures_iter(correction).filter_map(|found| found.get(1).or(found.get(2).filter(may_be_tool)));
        // A map may be keyed by user names.
        let keys = FIELD.captures_iter(correction).filter_map(|found| found.get(1));
        let fields = keys.filter(|key| segments(key.as_str()).last().is_some_and(is_listed));
        for name in tools.chain(fields) {
            self.add_identifier(name.as_str());
        }
    }

    fn add_identifier(&mut self, name: &str) {
        let name = name.to_lowercase();
        let is_person = segments(&name).all(|word| is_digits(word) || self.names.contains(word));
        if !is_person && !self.values.contains(&name) {
            self.identifiers.insert(name);
        }
    }

    /// Adds a result, without what may only repeat the query.
    fn add_documentation(&mut self, step: &Step) {
        let action = step.action.to_lowercase();
        let asked: BTreeSet<&str> = segments(&action).collect();
        let mut result = unescape(&step.observation.replace("\\n", "\n")).to_lowercase();
        for query in FIELD.captures_iter(&action).filter_map(|field| field.get(2)) {
            result = result.replacen(query.as_str(), " ", 1);
        }
        for line in result.lines().flat_map(|line| line.split(". ")) {
            if segments(line).any(|word| among(word, ECHOES)) {
                self.words.extend(segments(line).filter(|word| !asked.contains(word)).map(str::to_owned));
            } else {
                self.add_text(line);
            }
        }
    }

    fn add_text(&mut self, text: &str) {
        let words: Vec<String> = word_ranges(text).map(|word| text[word].to_lowercase()).collect();
        self.pairs.extend(words.windows(2).map(|pair| pair.join(" ")));
        self.words.extend(words);
    }

    /// Whether a whole value is the application's. Its words must have stood together.
    pub fn has(&self, value: &str) -> bool {
        let value = value.to_lowercase();
        let words: Vec<&str> = word_ranges(&value).map(|word| &value[word]).collect();
        let is_known = match words[..] {
            [] => false,
            [word] => [word, word.trim_end_matches('s'), &format!("{word}s")].iter().any(|it| self.words.contains(*it)),
            _ => words.windows(2).all(|pair| self.pairs.contains(&pair.join(" "))),
        };
        is_known || self.identifiers.contains(&value)
    }

    /// Whether a part of a lesson's text is the application's, where it stands.
    pub fn covers(&self, text: &str, part: &Range<usize>) -> bool {
        let part = identifier_around(text, part);
        let before = &text[..part.start];
        let after = &text[part.end..];
        let whole = &text[part];
        let previous = before.strip_suffix(' ').and_then(|it| it.rsplit(|c: char| !c.is_alphanumeric()).next());
        let next = after.strip_prefix(' ').and_then(|it| it.split(|c: char| !c.is_alphanumeric()).next());
        self.has(whole)
            && !previous.is_some_and(|previous| self.is_callers_name(previous, whole))
            && !next.is_some_and(|next| self.is_callers_name(whole, next))
    }

    fn is_callers_name(&self, first: &str, second: &str) -> bool {
        [first, second].iter().all(|word| is_capitalised(word) && self.names.contains(&word.to_lowercase()))
            && !self.has(&format!("{first} {second}"))
    }
}

/// A script without capitals does not mark its names, so any of its words may be one.
fn is_name(token: &str) -> bool {
    !token.starts_with(char::is_lowercase)
}

fn is_possessive(word: &str) -> bool {
    let owner = word.strip_suffix("'s").or(word.strip_suffix("’s"));
    owner.is_some_and(|owner| !is_function_word(owner) && !among(owner, "he she name"))
}

/// Whether capitalised words name a thing. A person takes no article, has no owner, and is not calculated.
fn is_term(before: &str, name: &[&str], [after, then]: [&str; 2]) -> bool {
    let is_acronym = |word: &str| word.len() <= MAX_ACRONYM_BYTES && word.chars().all(|c| c.is_ascii_uppercase());
    let has_lead = [before, name[0]].iter().any(|word| among(word, LEADS)) || is_possessive(before);
    let begins_phrase = |word: &str| is_function_word(word) || word.ends_with("ing") && is_listed(&word.to_lowercase());
    let is_owner =
        among(after, RECORDS) || among(after, "family household") || name.iter().any(|word| is_possessive(word));
    // In "the Smith invoice", the article belongs to the invoice.
    let qualifies_noun = !is_name(after) && !is_function_word(after) && !among(then, EPONYMS);
    has_lead && !is_owner && !qualifies_noun
        || !is_owner && name.last().into_iter().chain([&after]).any(|word| among(word, EPONYMS))
        || matches!(name, [word] if is_acronym(word))
        // In "Under GAAP, …", the first capital only begins the sentence.
        || matches!(name, [first, word] if before.is_empty() && begins_phrase(first) && is_acronym(word))
}
