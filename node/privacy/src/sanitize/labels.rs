//! The operator's own terms in a graded run: labels, codes and names such as `card_arrival`, `E11.9` or `GeneralCargo`.
//!
//! A customer's id can have the same form, so a term qualifies by who supplied it. The customer's side of a run is the
//! user's messages and the tools' results. The operator's side is the grader and the system prompt.

use std::{collections::BTreeSet, ops::Range, sync::LazyLock};

use regex::Regex;

use super::{
    amounts::Amounts,
    lists::{bare, lists},
    marker,
    operator::Operator,
    sources::{RunData, Sources},
    strictness::Strictness,
    words::{is_digits, is_listed, pieces, segments},
};

/// A short list in a user's message may be of people or of accounts.
const MIN_CHOICES_OF_TASK: usize = 5;

static TOKEN: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"[\p{L}\p{N}]+(?:(?:_+|[./-])[\p{L}\p{N}]+)*").expect("the pattern is valid"));

/// With ASCII letters in lower case.
#[derive(Debug, Default, Clone)]
pub(super) struct Labels {
    whole: BTreeSet<String>,
    /// The words of the labels in lists, and the grader's own plain words.
    pub words: BTreeSet<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Form {
    /// Words that are joined as in source code.
    Name,
    /// Letters and digits.
    Code,
    Number,
}

impl Labels {
    pub fn of(sources: &Sources, operator: &Operator, data: &RunData, strictness: Strictness) -> Self {
        let run = GradedRun::new(sources, operator, data);
        let mut labels = Self::default();
        for list in operator.lists() {
            let items: Vec<&str> = list.iter().map(String::as_str).collect();
            if chooses_from(&items, &run.answers, &sources.correction)
                || items.iter().all(|item| run.form(item) == Some(Form::Name))
            {
                labels.add_list(&items);
            }
        }
        for items in sources.tasks.iter().flat_map(|task| lists(task)) {
            if items.len() >= MIN_CHOICES_OF_TASK && chooses_from(&items, &run.answers, &sources.correction) {
                labels.add_list(&items);
            }
        }
        if sources.is_graded {
            labels.extend(run.terms());
        }
        // The rule for a correction's words covers these, and recognises names among them.
        if sources.is_graded && strictness != Strictness::CorrectionWords {
            labels.words.extend(run.graders_words().map(String::from));
        }
        labels
    }

    /// The answers that the system prompts offer, in English or by a list that the agent and the grader choose from.
    pub fn of_prompts(sources: &Sources, operator: &Operator) -> Self {
        let answers = sources.agents_texts().flat_map(answers_in).map(str::to_lowercase).collect();
        let lists = operator.lists().map(|list| Vec::from_iter(list.iter().map(String::as_str)));
        let chosen = lists.filter(|items| chooses_from(items, &answers, &sources.correction)).flatten();
        let mut labels = Self::default();
        labels.extend(chosen.filter(|item| !item.contains(char::is_numeric)).chain(operator.labels()));
        labels
    }

    fn add_list(&mut self, items: &[&str]) {
        self.extend(items.iter().copied());
        self.words.extend(items.iter().flat_map(|item| pieces(item)).map(str::to_lowercase));
    }

    pub fn extend<'l>(&mut self, labels: impl IntoIterator<Item = &'l str>) {
        self.whole.extend(labels.into_iter().filter(|label| !label.is_empty()).map(str::to_ascii_lowercase));
    }

    /// The places where `text` has a whole label.
    pub fn find(&self, text: &str) -> Vec<Range<usize>> {
        let text = text.to_ascii_lowercase();
        let is_inside = |c: char| c.is_ascii_alphanumeric() || c == '_';
        let found = self.whole.iter().flat_map(|label| text.match_indices(label.as_str()));
        let ranges = found.map(|(at, label)| at..at + label.len());
        ranges.filter(|it| !text[..it.start].ends_with(is_inside) && !text[it.end..].starts_with(is_inside)).collect()
    }
}

struct GradedRun<'a> {
    sources: &'a Sources,
    operator: &'a Operator,
    data: &'a RunData,
    /// The tokens of the customer's side and their segments, in lower case.
    customers: BTreeSet<String>,
    /// What the agent may have given as its whole answer, in lower case.
    answers: BTreeSet<String>,
    /// The forms of the terms in the agent's words.
    agents_forms: BTreeSet<Form>,
}

impl<'a> GradedRun<'a> {
    fn new(sources: &'a Sources, operator: &'a Operator, data: &'a RunData) -> Self {
        let results = sources.steps.iter().filter(|step| !operator.reads_documentation(step));
        let texts = sources.tasks.iter().chain(results.map(|step| &step.observation));
        let customers = texts.flat_map(|text| tokens(text).chain(segments(text))).map(str::to_lowercase).collect();
        let answers = sources.agents_texts().flat_map(answers_in).map(str::to_lowercase).collect();
        let mut run = Self { sources, operator, data, customers, answers, agents_forms: BTreeSet::new() };
        let terms = sources.agents_texts().flat_map(tokens).filter(|token| run.is_term(token));
        run.agents_forms = terms.filter_map(|token| run.form(token)).collect();
        run
    }

    /// The terms of the correction, of the agent's answers, and of a program's task.
    fn terms(&self) -> Vec<&'a str> {
        let Sources { tasks, steps, correction, is_program, .. } = self.sources;
        // A map may be keyed by user names.
        let is_key = |token: &str| correction.contains(&format!("\"{token}\":"));
        let is_graders_term = |token: &&str| self.is_term(token) && self.fits_answer(token) && !is_key(token);
        let mut terms: Vec<&str> = tokens(correction).filter(is_graders_term).collect();
        if *is_program {
            terms.extend(tasks.iter().flat_map(|task| tokens(task)).filter(|token| self.is_term(token)));
        }
        // The agent works with the customer's numbers. One of them is a code only if it is written like the grader's.
        let layouts: BTreeSet<String> = terms.iter().map(|term| layout(term)).collect();
        // A long conversation has lost its first turns, so there the agent may be repeating the customer.
        let has_replies = steps.iter().any(|step| step.is_message() && !step.observation.is_empty());
        let is_agents_term = |token: &&str| {
            let lower = token.to_lowercase();
            let is_quoted_from_prompt = segments(&lower).all(|word| self.operator.has_prompted(word));
            self.is_term(token)
                && (self.form(token) != Some(Form::Number) || layouts.contains(&layout(token)))
                && (self.answers.contains(&lower) || !is_quoted_from_prompt && !has_replies)
        };
        if *is_program || !self.data.has_records {
            terms.extend(self.sources.agents_texts().flat_map(tokens).filter(is_agents_term));
        }
        // A query has `schools.county_name` where a lesson has `county_name`.
        let parts: Vec<&str> = terms.iter().flat_map(|term| term.split('.')).collect();
        terms.extend(parts.into_iter().filter(|part| self.form(part) == Some(Form::Name)));
        terms
    }

    /// The words in lower case that only the grader has said, if it can know no more about the customer than the agent.
    fn graders_words(&self) -> impl Iterator<Item = &'a str> {
        let correction = if self.data.has_records { "" } else { &self.sources.correction };
        let is_plain = |word: &&str| word.chars().all(char::is_lowercase);
        let is_customers = |word: &str| self.customers.contains(word) || self.data.values.contains(word);
        tokens(correction).filter(is_plain).filter(move |word| !is_customers(word))
    }

    /// Whether the task is about such terms, and the grader does not just mention an account or a user. The agent's
    /// answer shows that, because it has the same form.
    fn fits_answer(&self, token: &str) -> bool {
        let is_answered = |form: Form| self.agents_forms.contains(&form);
        let mut numbers = self.answers.iter().filter(|answer| self.form(answer) == Some(Form::Number));
        match self.form(token) {
            Some(Form::Name) => {
                let words: Vec<String> = segments(token).map(str::to_lowercase).collect();
                words.len() != 2 || words.iter().all(|word| is_listed(word)) || is_answered(Form::Name)
            }
            Some(Form::Code) => is_answered(Form::Code) || numbers.next().is_some(),
            Some(Form::Number) => numbers.any(|answer| layout(answer) == layout(token)),
            None => false,
        }
    }

    fn is_term(&self, token: &str) -> bool {
        let lower = token.to_lowercase();
        let is_customers = self.customers.contains(&lower);
        let is_value = self.data.values.contains(&lower);
        match self.form(token) {
            None => false,
            // Where the agent has tools, the grader may know records that the conversation does not show.
            Some(Form::Code | Form::Number) => !self.data.has_records && !is_customers,
            Some(Form::Name) if is_customers => self.sources.is_program && !is_value,
            Some(Form::Name) => !self.data.has_records || !is_value,
        }
    }

    /// `None` for a plain word, a date, an amount, and what may be a person's name.
    fn form(&self, token: &str) -> Option<Form> {
        if tokens(token).next() != Some(token) || marker::find(token).next().is_some() || self.may_be_person(token) {
            return None;
        }
        if segments(token).all(is_digits) {
            let is_date = token.matches(['-', '/']).count() >= 2 || token.split('.').map(str::len).eq([2, 2, 4]);
            let is_part_of_amount = Amounts::occur_with(&self.sources.correction, token);
            return if is_date || is_part_of_amount { None } else { Some(Form::Number) };
        }
        let has_words = pieces(token).filter(|piece| piece.len() > 2 && !is_digits(piece)).count() >= 2;
        let has_number = pieces(token).any(|piece| is_digits(piece) && (piece.len() > 1 || !has_words));
        let is_joined = token.split('-').any(|part| pieces(part).count() > 1);
        match (has_number, is_joined) {
            (true, _) => Some(Form::Code),
            (false, true) => Some(Form::Name),
            (false, false) => None,
        }
    }

    /// Whether a token is made like `McDonald` or `mark_green_77`.
    fn may_be_person(&self, token: &str) -> bool {
        let words: Vec<String> = pieces(token).filter(|piece| !is_digits(piece)).map(str::to_lowercase).collect();
        if token.chars().all(char::is_alphabetic) {
            return matches!(&words[..], [first, _] if first.len() <= 3 && !is_listed(first) && is_title(token));
        }
        let long: Vec<&String> = words.iter().filter(|word| word.len() > 2).collect();
        let is_named = long.iter().all(|word| self.data.names.contains(*word));
        let is_unknown = self.data.has_records && !long.iter().any(|word| is_listed(word));
        (1..=2).contains(&long.len()) && (is_named || is_unknown)
    }
}

/// Whether the agent answered with one item, and the grader names another.
fn chooses_from(items: &[&str], answers: &BTreeSet<String>, correction: &str) -> bool {
    let answered: Vec<&str> = items.iter().copied().filter(|it| answers.contains(&it.to_lowercase())).collect();
    if answered.is_empty() {
        return false;
    }
    let mut others = Labels::default();
    others.extend(items.iter().copied().filter(|item| answered != [*item]));
    !others.find(correction).is_empty()
}

fn is_title(word: &str) -> bool {
    word.starts_with(char::is_uppercase) && word.chars().nth(1).is_some_and(char::is_lowercase)
}

fn tokens(text: &str) -> impl Iterator<Item = &str> {
    TOKEN.find_iter(text).map(|token| token.as_str())
}

/// `99.9` for `48.2`.
pub(super) fn layout(token: &str) -> String {
    token.replace(|c: char| c.is_ascii_digit(), "9")
}

/// Each line of a text, what follows its last colon, and its quotations. A list of single words is several answers.
pub(super) fn answers_in(text: &str) -> Vec<&str> {
    let parts = text.lines().flat_map(|line| line.rsplit(": ").take(1).chain(line.split(['"', '`', '*', '[', ']'])));
    let mut answers: Vec<&str> = parts.map(bare).collect();
    let is_list = |answer: &&&str| answer.split(',').all(|item| !item.trim().contains(' '));
    let listed: Vec<&str> = answers.iter().filter(is_list).flat_map(|answer| answer.split(',')).map(bare).collect();
    answers.extend(listed);
    answers
}
