//! Finds the names of an environment's tools, which a lesson keeps whole.
//!
//! Such a name may have digits that equal one customer's house number or PIN, as `read_meter_6204` may. It reveals
//! neither, because every customer's run has the same name.

use std::{
    collections::{BTreeSet, HashSet},
    ops::Range,
    sync::LazyLock,
};

use folklore_store::run::Step;
use regex::Regex;

use super::{
    calls::tool_calls,
    documentation::reads_documentation,
    fields::{self, FieldKind},
    operator::Operator,
    shape::is_opaque,
    sources::{Sources, plain},
    text::range_in,
    tool_form::{has_form_of_tool, is_given_as_tool},
    word_ranges::{identifier_around, proper_names},
    words::{is_digits, pieces, segments},
};

/// The tools that one lesson names.
#[derive(Debug, Default, Clone)]
pub(super) struct ToolNames(BTreeSet<String>);

impl ToolNames {
    /// Those that the runs have called, that their documentation has, or that their correction says to call.
    pub fn of(lesson: &str, sources: &Sources, operator: &Operator) -> Self {
        let is_documented =
            |name: &str| sources.steps.iter().any(|step| operator.reads_documentation(step) && documents(step, name));
        let is_corrected =
            |name: &str| places_of(name, &sources.correction).any(|at| is_given_as_tool(&sources.correction, &at));
        let mut names = called_by(sources.steps.iter());
        names.retain(|name| has_name(lesson, name));
        let mentioned = possible_tools(lesson).filter(|name| is_documented(name) || is_corrected(name));
        names.extend(mentioned.map(String::from));
        if !names.is_empty() {
            let customers = CustomerWords::of(sources);
            names.retain(|name| !customers.has(name));
        }
        Self(names)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn add(&mut self, name: &str) {
        self.0.insert(name.to_owned());
    }

    pub fn find(&self, text: &str) -> Vec<Range<usize>> {
        self.0.iter().flat_map(|name| places_of(name, text)).collect()
    }
}

/// What the runs give as a customer's, in lower case.
#[derive(Default)]
struct CustomerWords {
    ids: HashSet<String>,
    names: HashSet<String>,
}

impl CustomerWords {
    fn of(sources: &Sources) -> Self {
        let mut words = Self::default();
        let replies = sources.steps.iter().filter(|step| !step.is_call()).map(|step| &step.observation);
        for message in sources.tasks.iter().chain(replies) {
            words.names.extend(proper_names(message).into_iter().map(|name| message[name].to_lowercase()));
        }
        let steps = sources.steps.iter().flat_map(|step| [&step.action, &step.observation]);
        for text in steps.chain(&sources.tasks).chain([&sources.correction]).map(|text| plain(text)) {
            for field in fields::identifying(&text) {
                if field.kind == FieldKind::Name || ends_sentence(&text, field.key) {
                    continue;
                }
                words.ids.insert(field.value.to_lowercase());
                if field.kind == FieldKind::Person {
                    words.names.extend(segments(field.value).map(str::to_lowercase));
                }
            }
        }
        words
    }

    /// As `mark_green_7731` is, wherever it stands.
    fn has(&self, name: &str) -> bool {
        let mut words = pieces(name).filter(|piece| !is_digits(piece));
        self.ids.contains(&name.to_lowercase()) || words.all(|word| self.names.contains(&word.to_lowercase()))
    }
}

/// Whether what looks like a field's key is only the last word of a sentence, as in "Tool given to user: …".
fn ends_sentence(text: &str, key: &str) -> bool {
    let before = text[..range_in(text, key).start].strip_suffix(' ').unwrap_or_default();
    let is_one_word = key.trim_end().strip_suffix(':').is_some_and(|word| word.chars().all(char::is_lowercase));
    is_one_word && before.ends_with(char::is_lowercase) && FieldKind::of(key) == Some(FieldKind::Person)
}

/// The tools that steps call, directly or through a wrapper. A name of one word is left out, since it may be a person's.
pub(super) fn called_by<'s>(steps: impl Iterator<Item = &'s Step>) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for step in steps.filter(|step| step.is_call()) {
        names.extend(tool_calls(&step.action).into_iter().map(|(tool, _)| tool.to_owned()));
        names.extend(wrapped_in(&step.action).map(String::from));
    }
    names.retain(|name| pieces(name).count() > 1 && !segments(name).any(is_opaque));
    names
}

/// Whether a tool's name alone shows that a step searches the operator's documentation.
pub fn is_lookup(step: &Step) -> bool {
    reads_documentation(step, |_| false)
}

/// The called tools that a [lookup](is_lookup) has named, and the joined names in their calls that one has named too.
pub fn documented_names(steps: &[&Step]) -> BTreeSet<String> {
    let lookups = Vec::from_iter(steps.iter().filter(|step| is_lookup(step)));
    let is_documented = |name: &String| lookups.iter().any(|step| documents(step, name));
    let mut names = called_by(steps.iter().copied());
    names.retain(is_documented);
    let mut arguments = BTreeSet::new();
    for call in steps.iter().filter(|step| names.iter().any(|tool| has_name(&step.action, tool))) {
        arguments.extend(identifiers(&call.action).filter(|word| word.contains('_')).map(String::from));
    }
    arguments.retain(is_documented);
    names.extend(arguments);
    names
}

/// A search may repeat its query.
fn documents(lookup: &Step, name: &str) -> bool {
    has_name(&lookup.observation, name) && !lookup.action.contains(name)
}

/// The tools that a text passes to a wrapper, as in `run {"tool_name": "grant_rebate"}` and `call_tool {"name": …}`.
pub(super) fn wrapped_in(text: &str) -> impl Iterator<Item = &str> {
    static ARGUMENT: LazyLock<Regex> = LazyLock::new(|| {
        let field = r#"(?:tool|function)(?:_?name)?|(?:tool|function) \{(?:"arguments":.*?,)?"name"#;
        Regex::new(&format!(r#"(?i:{field})\\?["']? ?[:=] ?\\?["']([A-Za-z][A-Za-z0-9_-]*)\\?["']"#))
            .expect("the pattern is valid")
    });
    let names = ARGUMENT.captures_iter(text).filter_map(|found| Some(found.get(1)?.as_str()));
    names.filter(|name| pieces(name).count() > 1)
}

/// The words of a text that have the [form of a tool's name](has_form_of_tool).
pub(super) fn possible_tools(text: &str) -> impl Iterator<Item = &str> {
    identifiers(text).filter(|word| has_form_of_tool(word))
}

fn identifiers(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_')
}

fn has_name(text: &str, name: &str) -> bool {
    places_of(name, text).next().is_some()
}

/// The places where a name is no part of a longer one.
fn places_of(name: &str, text: &str) -> impl Iterator<Item = Range<usize>> {
    let found = text.match_indices(name).map(move |(_, found)| range_in(text, found));
    found.filter(move |range| identifier_around(text, range) == *range)
}
