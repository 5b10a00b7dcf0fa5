//! The usual names of columns. Spaces separate the names of a list, and an earlier one is preferred to a later one.

use super::grid::{Column, Grid};
use crate::value::brief;

pub(super) const TASKS: &str = "input inputs question prompt query instruction user_input user_message user_query \
                                input_text text utterance sentence request problem message task user";
/// Names of a task that may as well be one field of a wide record.
pub(super) const VAGUE_TASKS: &str = "text sentence request problem message task user";
pub(super) const ANSWERS: &str = "answer output outputs response completion reply actual_output model_output \
                                  model_answer model_response output_text assistant solution";
pub(super) const PREDICTIONS: &str = "prediction predicted predicted_label pred";
pub(super) const EXPECTED: &str = "expected expected_answer expected_output expected_response expected_label \
                                   correct_answer right_answer ground_truth reference_answer reference_output \
                                   reference_outputs gold gold_answer gold_label true_label ideal target target_text";
/// The right answers of a classification. Beside a column of answers, they only describe the row.
pub(super) const CLASSES: &str = "label_text label_name label labels intent category class reference";
pub(super) const QUERIES: &str = "sql sql_query gold_sql";
pub(super) const CHATS: &str = "messages conversations conversation contents chat";
/// Objects that only group a row's fields.
pub(super) const CONTAINERS: &str = "item sample fields vars row test_case grading_result";

const SHOWN_COLUMNS: usize = 24;

/// The columns that may get a role by their names.
pub(super) struct Search<'a> {
    pub grid: &'a Grid,
    columns: Vec<usize>,
}

impl<'a> Search<'a> {
    /// The outer columns and the fields of containers. If none of those holds answers, all other nested fields too.
    pub fn new(grid: &'a Grid, taken: &[usize]) -> Self {
        let is_inside = |at: usize, test: &dyn Fn(&Column) -> bool| {
            grid.lineage(at).skip(1).all(|outer| test(&grid.columns[outer]))
        };
        let is_near = |at: usize| is_inside(at, &|outer| outer.is(CONTAINERS));
        let is_answer = |column: &Column| {
            [ANSWERS, EXPECTED, PREDICTIONS, CLASSES, QUERIES, CHATS].iter().any(|known| column.is(known))
        };
        let has_near_answers = grid.columns.iter().enumerate().any(|(at, column)| is_near(at) && is_answer(column));
        let is_open = |outer: &Column| !outer.is(TASKS) && !outer.is("metadata meta");
        let is_reached = |at: usize| if has_near_answers { is_near(at) } else { is_inside(at, &is_open) };
        // promptfoo's own columns, such as `__expected`, begin with two underscores.
        let is_free = |at: usize| !grid.is_within(at, taken) && !grid.columns[at].field.starts_with("__");
        Self { grid, columns: (0..grid.columns.len()).filter(|at| is_free(*at) && is_reached(*at)).collect() }
    }

    pub fn among(grid: &'a Grid, columns: Vec<usize>) -> Self {
        Self { grid, columns }
    }

    /// The column that has the earliest of the `known` names. An outer column is preferred to a nested one.
    pub fn find(&self, known: &str) -> Option<usize> {
        let among = |is_outer: bool| {
            known.split(' ').find_map(|name| {
                let is_wanted = |column: &Column| (column.name == column.field) == is_outer && column.is(name);
                self.columns.iter().copied().find(|at| is_wanted(&self.grid.columns[*at]))
            })
        };
        among(true).or_else(|| among(false))
    }

    pub fn matching(&self, test: impl Fn(usize, &Column) -> bool) -> Vec<usize> {
        self.columns.iter().copied().filter(|at| test(*at, &self.grid.columns[*at])).collect()
    }

    /// The column that passes the test, if exactly one does.
    pub fn only(&self, test: impl Fn(&Column) -> bool) -> Option<usize> {
        match self.matching(|_, column| test(column))[..] {
            [only] => Some(only),
            _ => None,
        }
    }
}

/// Whether a column records how the answer was made, such as its latency.
pub(super) fn is_bookkeeping(column: &Column) -> bool {
    column.field.starts_with("__")
        || column.starts_with("metadata latency")
        || column.ends_with("tokens")
        || column.is("meta split token_usage named_scores grading_result test_case")
}

/// Whether a column is named like LangSmith's `output_NAME`.
pub(super) fn is_output(column: &Column) -> bool {
    column.starts_with("output outputs") && !is_bookkeeping(column)
}

/// Whether a column is named like `expected_desk`, or like a reference.
pub(super) fn is_like_expected(column: &Column) -> bool {
    let has_prefix = column.starts_with("expected correct true gold") && spaced(&column.field).trim().contains(' ');
    has_prefix || is_reference(column)
}

/// Whether a column is named as Ragas and LangSmith name the right answers.
pub(super) fn is_reference(column: &Column) -> bool {
    column.is("reference references golden_answer")
        || ["groundtruth", "referenceoutput"].iter().any(|start| column.letters.starts_with(start))
}

/// A name in lower case and without punctuation.
pub(super) fn letters(name: &str) -> String {
    name.chars().filter(|c| c.is_alphanumeric()).flat_map(char::to_lowercase).collect()
}

pub(super) fn is_among(known: &str, letters: &str) -> bool {
    known.split(' ').any(|name| name.bytes().filter(|byte| *byte != b'_').eq(letters.bytes()))
}

pub(super) fn has(words: &str, word: &str) -> bool {
    words.split(' ').any(|known| known == word)
}

/// `humanRating` or `Human-Rating` as `human rating`.
pub(super) fn spaced(name: &str) -> String {
    let mut text = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && text.ends_with(char::is_lowercase) {
            text.push(' ');
        }
        text.push(if letter.is_alphabetic() { letter } else { ' ' });
    }
    text.to_lowercase()
}

pub(super) fn quoted(name: &str) -> String {
    format!("'{}'", brief(name))
}

pub(super) fn listed<'a>(mut names: impl Iterator<Item = &'a str>) -> String {
    let mut shown: Vec<String> = names.by_ref().take(SHOWN_COLUMNS).map(quoted).collect();
    if names.next().is_some() {
        shown.push("…".to_owned());
    }
    shown.join(", ")
}
