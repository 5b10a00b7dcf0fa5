//! Keeps the data of one of an agent's callers out of lessons, which every other caller gets.
//!
//! No pattern recognises a name or a diagnosis, so the test is reversed. A word of a prompt, of an argument or of a
//! result is private unless it is in the vocabulary, or is the application's own: the name of a tool or of a field, or
//! a word of the [`Operator`]'s tool definitions.
//! The output of a shell is a program's text rather than a caller's, so there only proper names are private.
//!
//! That is the strict rule. In a new fleet, [`Identifiers`] takes its place.

use std::{
    collections::BTreeSet,
    ops::Range,
    sync::{Arc, LazyLock},
};

use folklore_fixes::failure;
use folklore_store::run::Step;
use regex::Regex;
use serde_json::Value as Json;

use super::{
    amounts::Amounts,
    calls::{is_code, is_local_work, is_shell_command, service_call, tool_calls},
    identifiers::Identifiers,
    names::Role,
    operator::Operator,
    script::fold,
    sentence::tokens,
    sources::Sources,
    span::{PrivacyReason, Span, is_within},
    text::{range_in, unescape},
    tool_names::ToolNames,
    vocabulary::Vocabulary,
    word_ranges::{identifier_around, is_capitalised, proper_names, word_ranges},
    words::{among, is_digits, is_listed, pieces, segments},
};

/// The agent of the gateway's conversations and runs.
pub const GATEWAY_AGENT: &str = "gateway";
/// The fewest digits of a private number. A shorter one may occur in advice by chance.
const MIN_DIGITS: usize = 3;
/// The most digits of a limit, a size or a port.
const MAX_SETTING_DIGITS: usize = 5;
/// What precedes the choices that an error lists for an argument.
const CHOICES: [&str; 4] = ["one of", "valid values", "allowed values", "supported values"];
/// Words in the names of the fields in which a service says why a call failed.
const MESSAGE_FIELDS: [&str; 5] = ["error", "errors", "message", "msg", "detail"];
/// What stands between the words of one name.
const JOINERS: [&str; 3] = [" ", "-", "_"];

/// Whom an agent works for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Caller {
    /// The people who share its lessons.
    Team,
    /// Nothing shows a customer, so only the task's uncommon names count as a caller's data.
    Unknown,
    /// A program, whose task may hold a customer's data.
    Program,
    Customer,
}

#[derive(Debug, Default, Clone)]
pub(super) struct CallerData {
    /// Words outside the vocabulary and numbers, in lower case.
    words: BTreeSet<String>,
    /// Capitalised words that are names, although some are in the vocabulary.
    names: BTreeSet<String>,
    /// Adjacent capitalised words of a prompt or of a name's field, in lower case. They are a name in any case.
    name_pairs: BTreeSet<[String; 2]>,
    /// Whole values of fields. One that is made of common words is recognised only in quotes.
    values: BTreeSet<String>,
    /// The application's own words, in lower case.
    schema: BTreeSet<String>,
    /// The words that may be from a system prompt that `operator` has lost, in lower case.
    assumed_prompt: BTreeSet<String>,
    /// Whether a conversation had no shell. Any proper name in its lesson then counts as private.
    pub is_service: bool,
    /// Whether a conversation was read at all.
    pub has_caller: bool,
    pub operator: Arc<Operator>,
    /// The application's words in its documentation and in a correction.
    pub vocabulary: Arc<Vocabulary>,
    /// The tools that the lesson names.
    pub tools: ToolNames,
    /// The amounts in a correction.
    amounts: Amounts,
    /// Present in a bank whose lessons lose only these.
    pub identifiers: Option<Arc<Identifiers>>,
}

impl CallerData {
    pub fn read(&mut self, task: &str, steps: &[&Step]) {
        let mut prompts = vec![task];
        let mut has_shell = false;
        for step in steps {
            if !step.is_call() {
                prompts.extend([step.words().unwrap_or_default(), &step.observation]);
            } else if let Some((tool, arguments)) = service_call(&step.action) {
                self.read_call(tool, &arguments, step);
            } else if let Some(calls) = step.action.lines().map(service_call).collect::<Option<Vec<_>>>() {
                for (tool, arguments) in calls {
                    self.read_call(tool, &arguments, step);
                }
            } else if is_code(&step.action) {
                self.read_code(step);
            } else {
                has_shell = true;
                self.read_shell(step);
            }
        }
        self.has_caller = true;
        self.is_service |= !has_shell;
        for prompt in prompts {
            if has_shell {
                self.add_unlisted_names(prompt);
            } else {
                self.read_prompt(prompt);
            }
        }
    }

    /// Reads the work again for a fleet's bank, where only a shell is exempt, whatever a tool's arguments are called.
    pub fn read_for_fleet(&mut self, sources: &Sources) {
        let calls: Vec<&Step> = sources.steps.iter().filter(|step| step.is_call()).collect();
        if !calls.iter().any(|step| is_local_work(&step.action)) {
            return;
        }
        let services: Vec<&Step> = calls.iter().copied().filter(|step| !is_shell_command(&step.action)).collect();
        for step in services.iter().filter(|step| is_local_work(&step.action)) {
            for (tool, arguments) in tool_calls(&step.action) {
                self.read_call(tool, &arguments.into(), step);
            }
        }
        if 2 * services.len() >= calls.len() {
            self.is_service |= !sources.is_program;
            let messages = sources.steps.iter().filter(|step| !step.is_call());
            let replies = messages.flat_map(|step| [step.words().unwrap_or_default(), &step.observation]);
            for prompt in sources.tasks.iter().map(String::as_str).chain(replies) {
                self.read_prompt(prompt);
            }
        }
    }

    /// Reads a correction, which is prose with any number of JSON objects in it.
    pub fn read_correction(&mut self, correction: &str) {
        self.amounts.read(correction);
        self.read_text(&unescape(correction));
        // Which of its keys are fields, and not user names, is for the vocabulary to say.
        let schema = self.schema.clone();
        let mut rest = correction;
        while let Some(start) = rest.find('{') {
            let mut objects = serde_json::Deserializer::from_str(&rest[start..]).into_iter::<Json>();
            if let Some(Ok(object)) = objects.next() {
                self.read_json("", &object, false);
            }
            rest = &rest[start + objects.byte_offset().max(1)..];
        }
        self.schema = schema;
    }

    pub fn assume_prompted(&mut self, text: &str) {
        self.assumed_prompt.extend(word_ranges(text).map(|range| text[range].to_lowercase()));
    }

    /// Whether a system prompt may have had a word, which is in lower case.
    fn may_be_prompted(&self, word: &str) -> bool {
        self.operator.has_prompted(word) || self.assumed_prompt.contains(word)
    }

    fn read_shell(&mut self, step: &Step) {
        self.add_unlisted_names(&step.action);
        self.add_unlisted_names(&step.observation);
    }

    /// Reads code that calls the application's tools. Its names are the application's, and its strings the caller's.
    fn read_code(&mut self, step: &Step) {
        static NAME: LazyLock<Regex> = LazyLock::new(|| {
            Regex::new(r#""[^"]*"|'[^']*'|#.*|([A-Za-z_]\w*)\(|[(,]\s*([A-Za-z_]\w*)="#).expect("the pattern is valid")
        });
        for found in NAME.captures_iter(&step.action) {
            match found.get(1).or(found.get(2)) {
                Some(name) => self.add_schema(name.as_str()),
                None => self.read_json("", &found[0].trim_matches(['"', '\'']).into(), false),
            }
        }
        self.read_call("", &step.action.as_str().into(), step);
    }

    pub fn add_unlisted_names(&mut self, text: &str) {
        let names = proper_names(text).into_iter().map(|range| &text[range]);
        self.names.extend(names.filter(|name| !is_ordinary(name)).map(str::to_owned));
    }

    fn read_call(&mut self, tool: &str, arguments: &Json, step: &Step) {
        self.add_schema(tool);
        self.read_json("", arguments, false);
        let output = &step.observation;
        let is_failure = failure(&step.action, output).is_some();
        let body = output.find(['{', '[']).and_then(|at| Some((at, serde_json::from_str(&output[at..]).ok()?)));
        match body {
            Some((at, body)) => {
                self.read_text(&output[..at]);
                self.read_json("", &body, is_failure);
            }
            None => self.read_text(&unescape(output)),
        }
        if is_failure {
            self.read_error(&output.to_lowercase());
        }
    }

    /// Adds to the schema the choices that a lower-case error lists, and its HTTP status.
    fn read_error(&mut self, error: &str) {
        for lead in CHOICES {
            if let Some((_, rest)) = error.split_once(lead) {
                self.add_schema(rest.split(['\n', '.', ';']).next().unwrap_or_default());
            }
        }
        for lead in ["http ", "status ", "error "] {
            if let Some((_, rest)) = error.split_once(lead)
                && let Some(status) = segments(rest).next()
                && status.len() == 3
                && status.starts_with(['4', '5'])
            {
                self.schema.insert(status.to_owned());
            }
        }
    }

    fn read_json(&mut self, key: &str, value: &Json, is_failure: bool) {
        match value {
            Json::Object(fields) => {
                for (key, value) in fields {
                    // A map may be keyed by names or ids.
                    let is_field = key.starts_with(char::is_lowercase) && !key.contains(char::is_numeric);
                    if is_field && !key.contains([' ', '@', '.']) {
                        self.add_schema(key);
                    } else {
                        self.read_text(key);
                    }
                    self.read_json(key, value, is_failure);
                }
            }
            Json::Array(items) => items.iter().for_each(|item| self.read_json(key, item, is_failure)),
            Json::String(text) => {
                self.read_text(text);
                let is_data = Role::of(key) != Role::Setting || key.to_lowercase().ends_with("name");
                if is_data && !(is_failure && is_error_message(key, text)) {
                    self.values.insert(text.clone());
                }
                if key.to_lowercase().ends_with("name") {
                    self.names.extend(segments(text).filter(|word| is_capitalised(word)).map(str::to_owned));
                    self.add_name_pairs(text);
                }
            }
            Json::Number(number) if Role::of(key) != Role::Setting || number.to_string().len() > MAX_SETTING_DIGITS => {
                self.read_text(&number.to_string())
            }
            _ => {}
        }
    }

    fn add_schema(&mut self, name: &str) {
        self.schema.extend(segments(name).chain(pieces(name)).map(str::to_lowercase));
    }

    fn full_names_in(&self, text: &str) -> Vec<Range<usize>> {
        let is_name =
            |pair: &[String; 2]| self.name_pairs.contains(pair) && !pair.iter().all(|word| self.is_applications(word));
        let words: Vec<_> = word_ranges(text).collect();
        adjacent_pairs(text, &words)
            .filter(|(pair, range)| is_name(pair) && !follows_indefinite_article(text, range.start))
            .map(|(_, range)| range)
            .collect()
    }

    fn read_prompt(&mut self, prompt: &str) {
        self.read_text(prompt);
        self.add_name_pairs(prompt);
    }

    fn add_name_pairs(&mut self, text: &str) {
        self.name_pairs.extend(adjacent_pairs(text, &proper_names(text)).map(|(pair, _)| pair));
    }

    fn read_text(&mut self, text: &str) {
        self.names.extend(proper_names(text).into_iter().map(|range| text[range].to_owned()));
        let words = word_ranges(text).map(|range| &text[range]);
        self.words.extend(words.filter(|word| !is_ordinary(word)).map(str::to_lowercase));
        self.words.extend(numbers(text).map(fold).filter(|number| !is_ordinary(number)));
    }

    /// The caller's data in the text of a lesson.
    pub fn find(&self, text: &str) -> Vec<Span> {
        let mut ranges = match &self.identifiers {
            Some(identifiers) => identifiers.find(text),
            None => self.find_strictly(text),
        };
        let tools = self.tools.find(text);
        ranges.retain(|range| !is_within(range, &tools));
        joined(text, ranges)
    }

    fn find_strictly(&self, text: &str) -> Vec<Range<usize>> {
        let mut ranges = self.ranges_in(text);
        if self.is_service {
            // The author may know more of the conversation than the steps that were kept.
            let prompted = word_ranges(text).filter(|it| self.may_be_prompted(&text[it.clone()].to_lowercase()));
            let is_private = |word: &str| !is_ordinary(word) && !self.is_applications(&word.to_lowercase());
            let suspects = proper_names(text).into_iter().chain(prompted);
            ranges.extend(suspects.filter(|range| is_private(&text[range.clone()])));
        }
        ranges.extend(self.amounts.find(text));
        let kept = self.vocabulary.kept_in(text);
        ranges.retain(|range| !is_within(range, &kept) && !self.vocabulary.covers(text, range));
        ranges
    }

    /// Like [`Self::find`], for a tag or another label.
    pub fn repeated_in(&self, text: &str) -> Vec<Span> {
        joined(text, self.ranges_in(text))
    }

    /// Whether a word in lower case is the application's own.
    fn is_applications(&self, word: &str) -> bool {
        self.schema.contains(word) || self.operator.defines(word) || self.operator.defines(word.trim_end_matches('s'))
    }

    fn ranges_in(&self, text: &str) -> Vec<Range<usize>> {
        let is_private = |word: &str| {
            let lower = word.to_lowercase();
            let is_known = self.words.contains(&lower) || self.words.contains(lower.trim_end_matches('s'));
            // A tool that marks something green does not make Mark Green the operator's.
            let is_operators =
                || self.operator.defines_name(&lower) || !is_ordinary(word) && self.operator.defines(&lower);
            self.names.contains(word) && !is_operators() || is_known && !self.is_applications(&lower)
        };
        let mut ranges: Vec<_> = word_ranges(text).filter(|range| is_private(&text[range.clone()])).collect();
        ranges.extend(numbers(text).filter(|number| is_private(&fold(number))).map(|number| range_in(text, number)));
        if !self.name_pairs.is_empty() {
            ranges.extend(self.full_names_in(text));
        }
        // The common words of an id such as `mark_green_7731` are private too.
        for range in &mut ranges {
            let whole = identifier_around(text, range);
            if self.values.contains(&text[whole.clone()]) {
                *range = whole;
            }
        }
        let quotes: Vec<usize> = text.match_indices(['"', '\'', '`']).map(|(at, _)| at).collect();
        let is_value = |range: &Range<usize>| {
            let quoted = &text[range.clone()];
            self.values.contains(quoted) && segments(quoted).any(|word| !self.is_applications(&word.to_lowercase()))
        };
        ranges.extend(quotes.windows(2).map(|pair| pair[0] + 1..pair[1]).filter(is_value));
        ranges
    }
}

/// As in "a reefer container", which is a kind of thing however the caller wrote it.
fn follows_indefinite_article(text: &str, start: usize) -> bool {
    let previous = text[..start].strip_suffix(' ').and_then(|before| before.rsplit(char::is_whitespace).next());
    previous.is_some_and(|word| among(&word.to_lowercase(), "a an"))
}

/// Each two of `words` that only a space, a hyphen or an underscore separates, in lower case and with their place.
fn adjacent_pairs(text: &str, words: &[Range<usize>]) -> impl Iterator<Item = ([String; 2], Range<usize>)> {
    let adjacent = words.windows(2).filter(|pair| JOINERS.contains(&&text[pair[0].end..pair[1].start]));
    adjacent.map(|pair| ([0, 1].map(|at| text[pair[at].clone()].to_lowercase()), pair[0].start..pair[1].end))
}

/// Also those in another script's digits, and those that touch a word without case.
fn numbers(text: &str) -> impl Iterator<Item = &str> {
    tokens(text).filter(|token| token.chars().all(char::is_numeric))
}

/// Whether a field of a failed call's result holds the application's own sentence. Like an error in plain text, it
/// loses only the words that may be the caller's.
fn is_error_message(key: &str, text: &str) -> bool {
    let is_message = pieces(key).any(|word| MESSAGE_FIELDS.contains(&word.to_lowercase().as_str()));
    is_message && text.split_whitespace().count() > 2
}

/// Whether a word reveals nothing about a caller: it is made of words of the vocabulary, or is a small number.
fn is_ordinary(word: &str) -> bool {
    let is_ordinary_piece = |piece: &str| match is_digits(piece) {
        true => piece.len() < MIN_DIGITS,
        false => piece.len() == 1 || piece.eq_ignore_ascii_case("id") || is_listed(&piece.to_lowercase()),
    };
    let is_code = word.len() > MIN_DIGITS && word.contains(char::is_numeric);
    !is_code && pieces(word).all(is_ordinary_piece)
}

/// One span for each run of ranges that are separated only by a space, a hyphen or an underscore.
fn joined(text: &str, mut ranges: Vec<Range<usize>>) -> Vec<Span> {
    ranges.sort_by_key(|range| range.start);
    ranges.dedup_by(|next, kept| {
        let is_adjacent = next.start <= kept.end || JOINERS.contains(&&text[kept.end..next.start]);
        if is_adjacent {
            kept.end = kept.end.max(next.end);
        }
        is_adjacent
    });
    ranges.into_iter().map(|range| Span::new(range, "", PrivacyReason::Unfamiliar)).collect()
}
