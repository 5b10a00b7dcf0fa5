//! Decides which answers of other cases are labels, which a run may be shown. Any other answer may be a customer's data.

use std::collections::HashMap;

use super::{
    labels::{Label, Provenance},
    listing::{Listing, has_phrase},
    search::is_template_word,
    shelf::{Row, View},
    tally::Count,
    words::{WordKey, words},
};

/// A value that is not listed must have been chosen for so many tasks, no two of which are alike.
const UNLIKE_TASKS: usize = 3;
/// They are sought among so many of its latest cases.
const EXAMINED_CASES: usize = 48;

pub(crate) struct Disclosure<'a> {
    view: &'a View<'a>,
    listing: &'a Listing,
    /// The reader's task in lower case.
    task: String,
    is_safe: &'a dyn Fn(&str) -> bool,
    decided: HashMap<u64, bool>,
}

impl<'a> Disclosure<'a> {
    pub fn new(view: &'a View<'a>, listing: &'a Listing, task: &str, is_safe: &'a dyn Fn(&str) -> bool) -> Self {
        Self { view, listing, task: task.to_lowercase(), is_safe, decided: HashMap::new() }
    }

    pub fn allows(&mut self, count: &Count<'_>) -> bool {
        if let Some(is_allowed) = self.decided.get(&count.key) {
            return *is_allowed;
        }
        let label = count.label;
        let is_allowed = self.is_listed(label) || (self.recurs(count.key, label) && (self.is_safe)(&label.value));
        self.decided.insert(count.key, is_allowed);
        is_allowed
    }

    fn is_listed(&self, Label { field, value, provenance }: &Label) -> bool {
        // An amount that was copied from its task may equal a limit in the system prompt.
        let is_amount = *provenance == Provenance::Copied && !field.is_empty() && !value.contains(char::is_alphabetic);
        let is_value_known = ["true", "false"].contains(&value.as_str()) || (self.is_known(value) && !is_amount);
        // A record may be keyed by names.
        let is_field_known =
            || field.is_empty() || field == super::labels::TOOL_FIELD || field.split('.').all(|it| self.is_known(it));
        *provenance == Provenance::Listed || (is_value_known && is_field_known())
    }

    /// Whether the reader's instructions have a text. A program may put those around each task.
    fn is_known(&self, text: &str) -> bool {
        let is_in_template = || {
            let own = words(text);
            !own.is_empty() && own.iter().all(|word| is_template_word(self.view, word.key))
        };
        self.listing.has(text) || (has_phrase(&self.task, text) && is_in_template())
    }

    fn recurs(&self, key: u64, label: &Label) -> bool {
        let field = self.view.field(&label.field);
        let is_free_text = 2 * field.unique > field.labels;
        let may_be_address = label.value.contains(' ') && label.value.contains(char::is_numeric);
        if is_free_text || may_be_address {
            return false;
        }
        let rows = self.view.latest_with_label(key, EXAMINED_CASES);
        let mut common = CommonWords::new(self.view, &rows, self.view.rows_with_label(key));
        let is_chosen =
            |row: &&Row| row.labels.iter().any(|(it, own)| *it == key && own.provenance != Provenance::Copied);
        let mut unlike: Vec<&Row> = Vec::new();
        for row in rows.iter().copied().filter(is_chosen) {
            if unlike.iter().all(|other| are_unlike(row, other, &mut common)) {
                unlike.push(row);
            }
            if unlike.len() == UNLIKE_TASKS {
                return true;
            }
        }
        false
    }
}

/// Finds the words that most tasks with other answers have too, and that therefore identify no one.
struct CommonWords<'a> {
    view: &'a View<'a>,
    /// A sample of the `total` rows that have the answer.
    sample: &'a [&'a Row],
    total: usize,
    decided: HashMap<WordKey, bool>,
}

impl<'a> CommonWords<'a> {
    fn new(view: &'a View<'a>, sample: &'a [&'a Row], total: usize) -> Self {
        Self { view, sample, total, decided: HashMap::new() }
    }

    fn has(&mut self, word: WordKey) -> bool {
        *self.decided.entry(word).or_insert_with(|| {
            let with_answer =
                self.sample.iter().filter(|row| row.has_word(word)).count() * self.total / self.sample.len();
            let others_with_word = self.view.rows_with_word(word).saturating_sub(with_answer);
            others_with_word > 0 && 2 * others_with_word > self.view.len().saturating_sub(self.total)
        })
    }
}

/// Whether two tasks share no name, and less than half of their own words.
fn are_unlike(one: &Row, other: &Row, common: &mut CommonWords<'_>) -> bool {
    let mut own_words = |row: &Row| Vec::from_iter(row.words.iter().copied().filter(|word| !common.has(*word)));
    let own = own_words(one);
    let fewer = own.len().min(own_words(other).len());
    let shared = Vec::from_iter(own.into_iter().filter(|word| other.has_word(*word)));
    let is_name = |word: &WordKey| one.names.contains(word) || other.names.contains(word);
    one.case() != other.case() && !shared.iter().any(is_name) && 2 * shared.len() < fewer
}
