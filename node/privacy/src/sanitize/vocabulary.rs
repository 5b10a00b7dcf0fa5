//! The words of a run that belong to the application and not to its caller.
//!
//! A word qualifies by where it stands. Repetition proves nothing, because one caller can have many conversations, and
//! neither does a dictionary, which has every diagnosis.

use std::{collections::BTreeSet, ops::Range, sync::LazyLock};

use folklore_store::run::Step;
use regex::{Match, Regex};

use super::{
    amounts::UNIT_FACTORS,
    correction::CorrectionWords,
    labels::Labels,
    lexicon::has_form_of,
    operator::Operator,
    sources::{RunData, Sources},
    strictness::Strictness,
    text::unescape,
    tool_names::wrapped_in,
    word_ranges::{identifier_around, is_capitalised, proper_names, word_ranges},
    words::{among, is_digits, is_function_word, is_listed, pieces, segments},
};

/// Words of a line in which a search may repeat its query.
const ECHOES: &str = "query search searched searching result results match matches matching found keywords terms";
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
/// A call with named arguments, as in `refund(order="W1")`, `refund {"order": "W1"}` or its JSON form.
static CALL_WITH_FIELDS: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"[a-z]\([a-z_]+=|[a-z]_[a-z0-9]+ \{|["'](?:arguments|args|input)["']\s*:"#)
        .expect("the pattern is valid")
});

/// All in lower case.
#[derive(Debug, Default, Clone)]
pub(super) struct Vocabulary {
    words: BTreeSet<String>,
    /// Words that are kept only where a lesson writes them in lower case, and so not as names.
    common_nouns: BTreeSet<String>,
    /// Adjacent words, which tell "Green Account" from "Mark Green".
    pairs: BTreeSet<String>,
    /// The names of tools and fields. Their parts are kept only within them.
    identifiers: BTreeSet<String>,
    pub labels: Labels,
    /// Empty unless the bank keeps them.
    pub correction: CorrectionWords,
    data: RunData,
}

impl Vocabulary {
    pub fn of(sources: &Sources, operator: &Operator, strictness: Strictness) -> Self {
        let mut vocabulary = Self::default();
        let correction = sources.correction.replace("\\\"", "\"");
        for text in sources.tasks.iter().chain([&correction]) {
            vocabulary.note_data(text);
        }
        for step in &sources.steps {
            if operator.reads_documentation(step) {
                vocabulary.add_documentation(step);
            } else {
                vocabulary.note_data(&step.action.replace("\\\"", "\""));
                vocabulary.note_data(&step.observation);
                vocabulary.data.has_records |= step.is_call();
            }
        }
        // All of the caller's values are known by now, so none of them is taken for an identifier.
        vocabulary.add_identifiers(&correction);
        let calls = sources.steps.iter().filter(|step| step.is_call()).map(|step| &step.action);
        for text in calls.chain([&correction]) {
            wrapped_in(text).for_each(|name| vocabulary.add_identifier(name));
        }
        vocabulary.data.has_records |= CALL_WITH_FIELDS.is_match(&correction);
        for sentence in operator.sentences() {
            tools_in(sentence).for_each(|name| vocabulary.add_identifier(name.as_str()));
        }
        vocabulary.labels = Labels::of(sources, operator, &vocabulary.data, strictness);
        for text in &sources.published {
            vocabulary.add_text(text);
        }
        let keeps_correction = strictness == Strictness::CorrectionWords && !sources.correction.is_empty();
        if keeps_correction {
            let is_applications = |word: &str| vocabulary.has(word) || !vocabulary.labels.find(word).is_empty();
            vocabulary.correction = CorrectionWords::of(sources, operator, &is_applications);
        }
        if sources.is_program {
            vocabulary.add_subject(&sources.correction);
            if keeps_correction {
                // A name of the correction must not pass because a lesson writes it in lower case.
                vocabulary.common_nouns.retain(|word| !vocabulary.correction.is_rare(word));
            }
            let answers = sources.steps.iter().filter_map(Step::words);
            for text in sources.tasks.iter().map(String::as_str).chain(answers) {
                vocabulary.add_subject(text);
            }
        }
        vocabulary
    }

    /// Adds what a program's text calls its subject: plain words, acronyms, and the names that take an article.
    fn add_subject(&mut self, text: &str) {
        let data: BTreeSet<String> = self.data.values.iter().flat_map(|it| segments(it)).map(str::to_owned).collect();
        let is_word = |token: &str| {
            token.chars().all(|c| c.is_alphabetic() || "-/'’".contains(c))
                && segments(token).all(|word| !data.contains(&word.to_lowercase()))
        };
        for clause in text.split(['\n', ',', ';', ':', '?', '!', '(', ')', '=']).flat_map(|part| part.split(". ")) {
            let tokens: Vec<&str> = clause.split_whitespace().map(|it| it.trim_matches(['.', '"', '*', '-'])).collect();
            // In "Holder: SMITH, JOHN", a word that stands by itself is a value.
            let is_value = matches!(tokens[..], [word] if !is_defined_in(text, word));
            let is_name_part = |token: &&str| is_name(token) && !begins_phrase(token) && !is_possessive(token);
            let groups: Vec<&[&str]> = tokens.chunk_by(|one, next| is_name_part(one) && is_name_part(next)).collect();
            for (at, group) in groups.iter().enumerate().filter(|(_, group)| group.iter().all(|token| is_word(token))) {
                let before = groups[..at].last().map_or("", |group| group[0]);
                let after = groups.get(at + 1).map_or("", |group| group[0]);
                let phrase = group.join(" ");
                if !is_name(&phrase) || !is_value && names_thing(before, &phrase, after) {
                    self.add_text(&phrase);
                } else {
                    self.common_nouns.extend(segments(&phrase).map(str::to_lowercase));
                }
            }
        }
        self.words.extend(UNIT_FACTORS.map(String::from));
    }

    fn note_data(&mut self, text: &str) {
        self.data.names.extend(proper_names(text).into_iter().map(|name| text[name].to_lowercase()));
        for field in FIELD.captures_iter(text) {
            let Some(value) = field.iter().skip(2).flatten().next().map(|value| value.as_str()) else { continue };
            self.data.names.extend(segments(value).filter(|word| is_capitalised(word)).map(str::to_lowercase));
            let names_tool = pieces(&field[1]).any(|word| among(word, "tool function"))
                || &field[1] == "name" && value.contains('_');
            if !names_tool {
                self.data.values.insert(value.to_lowercase());
            }
        }
    }

    fn add_identifiers(&mut self, correction: &str) {
        // A map may be keyed by user names.
        let keys = FIELD.captures_iter(correction).filter_map(|found| found.get(1));
        let fields = keys.filter(|key| segments(key.as_str()).last().is_some_and(is_listed));
        for name in tools_in(correction).chain(fields) {
            self.add_identifier(name.as_str());
        }
    }

    fn add_identifier(&mut self, name: &str) {
        let name = name.to_lowercase();
        let is_person = segments(&name).all(|word| is_digits(word) || self.data.names.contains(word));
        if !is_person && !self.data.values.contains(&name) {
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

    /// The places where a lesson's text has a label, or words of the correction that stay.
    pub fn kept_in(&self, text: &str) -> Vec<Range<usize>> {
        [self.labels.find(text), self.correction.find(text)].concat()
    }

    /// Whether a whole value is the application's. Its words must have stood together.
    pub fn has(&self, value: &str) -> bool {
        let is_common_noun = || [&self.common_nouns, &self.labels.words].iter().any(|words| has_form_of(words, value));
        if value.chars().all(char::is_lowercase) && is_common_noun() {
            return true;
        }
        let value = value.to_lowercase();
        let words: Vec<&str> = word_ranges(&value).map(|word| &value[word]).collect();
        let is_known = match words[..] {
            [] => false,
            [word] => has_form_of(&self.words, word),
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
        [first, second].iter().all(|word| is_capitalised(word) && self.data.names.contains(&word.to_lowercase()))
            && !self.has(&format!("{first} {second}"))
    }
}

/// A script without capitals does not mark its names, so any of its words may be one.
fn is_name(token: &str) -> bool {
    !token.starts_with(char::is_lowercase)
}

/// Whether capitalised words are an acronym, or name a thing. A person takes no article, and has no owner.
fn names_thing(before: &str, name: &str, after: &str) -> bool {
    let is_acronym = name.len() <= MAX_ACRONYM_BYTES && name.chars().all(|c| c.is_ascii_uppercase());
    // In "the Smith invoice" and "the Smiths' invoice", the article belongs to the invoice.
    let qualifies_noun = !after.is_empty() && !is_function_word(after) || name.contains(['\'', '’']);
    is_acronym || among(before, "a an the") && !qualifies_noun || is_possessive(before)
}

/// As in "net present value (NPV)" and "NPV = 12".
fn is_defined_in(text: &str, word: &str) -> bool {
    [format!("({word})"), format!("{word} ="), format!("{word}=")].iter().any(|form| text.contains(form))
}

/// In "Under GAAP" and "Using GAAP", the first capital only begins the sentence.
fn begins_phrase(word: &str) -> bool {
    is_function_word(word) || word.ends_with("ing") && is_listed(&word.to_lowercase())
}

/// "It's" and "name's" stand for "it is" and "name is".
fn is_possessive(word: &str) -> bool {
    let owner = word.strip_suffix("'s").or(word.strip_suffix("’s"));
    owner.is_some_and(|owner| !is_function_word(owner) && !among(owner, "he she name"))
}

/// The identifiers of `text` that stand where the name of a tool does.
fn tools_in(text: &str) -> impl Iterator<Item = Match<'_>> {
    // In prose, "call" may be followed by a user name. That of a tool begins with a common word.
    let may_be_tool = |name: &Match| segments(name.as_str()).next().is_some_and(is_listed);
    TOOL.captures_iter(text).filter_map(move |found| found.get(1).or(found.get(2).filter(may_be_tool)))
}
