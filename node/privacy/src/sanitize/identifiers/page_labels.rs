//! Finds the labels that the pages of unlike tasks share, in any notation of a page.

use std::collections::{BTreeSet, HashMap, HashSet};

use super::{MIN_TASKS, records::identifying_fields};
use crate::sanitize::{fields::FieldKind, text::range_in, words::among};

/// What encloses a label in markup, in an accessibility tree and in a table.
const DELIMITERS: [char; 8] = ['\n', '"', '\'', '[', ']', '<', '>', '|'];
const MAX_WORDS: usize = 5;
/// The fields of an element that hold its label. Any other field holds data.
const LABEL_FIELDS: &str = "name label text title";

#[derive(Debug, Default)]
pub(super) struct PageLabels {
    /// The tasks whose results show each label.
    tasks: HashMap<String, BTreeSet<usize>>,
    /// The values that some result gives as a person's.
    personal: HashSet<String>,
}

impl PageLabels {
    pub fn note(&mut self, task_number: usize, result: &str) {
        let personal = identifying_fields(result).into_iter().filter(|field| field.kind != FieldKind::Name);
        self.personal.extend(personal.map(|field| field.value.to_owned()));
        for item in result.split(DELIMITERS).map(str::trim) {
            let is_label = item.starts_with(char::is_alphabetic)
                && item.split(' ').count() <= MAX_WORDS
                && !item.contains(char::is_numeric)
                && !is_data(&result[..range_in(result, item).start]);
            if is_label {
                self.tasks.entry(item.to_owned()).or_default().insert(task_number);
            }
        }
    }

    pub fn shared(&self) -> impl Iterator<Item = &str> {
        let shared = self.tasks.iter().filter(|(_, tasks)| tasks.len() >= MIN_TASKS).map(|(label, _)| label.as_str());
        shared.filter(|label| !self.personal.contains(*label))
    }
}

/// Whether `before` ends in the name of a field that holds no label, or in an earlier item of a list.
fn is_data(before: &str) -> bool {
    let before = before.trim_end_matches([' ', '"', '\'', '[']);
    let Some(field) = before.strip_suffix([':', '=']) else { return before.ends_with(',') };
    let name = field.trim_end_matches(['"', '\'']).rsplit([' ', '"', '\'', '-']).next().unwrap_or_default();
    !among(name, LABEL_FIELDS)
}
