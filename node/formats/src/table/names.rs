//! The usual names of columns. Spaces separate the names of a list, and an earlier one is preferred to a later one.

use crate::{identifier::spaced_words, value::brief};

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

/// The words of a column's name. Digits only number columns, so `rating2` is a `rating`.
pub(super) fn spaced(name: &str) -> String {
    spaced_words(name, char::is_alphabetic)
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
