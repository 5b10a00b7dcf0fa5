//! Measures whether precedents predict better than the commonest answer. Each case is predicted from earlier ones only.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::{
    search::{Task, search},
    shelf::{Row, View, newest_first},
};

/// The latest decisions that are predicted.
const PREDICTED: usize = 300;
/// With fewer predictions, precedents are given whatever those show.
const MIN_PREDICTIONS: usize = 100;
/// The one-sided 5 % level of a sign test.
const MIN_DEVIATIONS: f32 = 1.64;
/// A measurement takes up to [`PREDICTED`] searches, so it waits until one row in this many has changed.
const ROWS_PER_CHANGE: usize = 5;
const MIN_CHANGES: usize = 10;
const MAX_CHANGES: usize = 250;

/// The predictions of one field.
#[derive(Default)]
struct Predictions {
    total: usize,
    /// Only the first precedent was right.
    won: usize,
    /// Only the commonest answer was right.
    lost: usize,
}

impl Predictions {
    fn show_no_gain(&self) -> bool {
        let lead = self.won as f32 - self.lost as f32;
        self.total >= MIN_PREDICTIONS && lead <= MIN_DEVIATIONS * ((self.won + self.lost) as f32).sqrt()
    }
}

/// Whether `changes` among so many `rows` call for a new measurement.
pub(crate) fn is_due(changes: usize, rows: usize) -> bool {
    changes >= (rows / ROWS_PER_CHANGE).clamp(MIN_CHANGES, MAX_CHANGES)
}

/// The fields whose first precedent is no better than their commonest value.
pub(crate) fn weak_fields(view: &View<'_>) -> BTreeSet<String> {
    let latest = newest_first(view.rows().filter(|row| !row.labels.is_empty()).collect(), PREDICTED);
    if latest.len() < MIN_PREDICTIONS {
        return BTreeSet::new();
    }
    let commonest = commonest_values(view, &latest);
    let mut fields = BTreeMap::<&str, Predictions>::new();
    for row in latest {
        let task = Task { words: &row.words, new_words: 0, context: row.context, before: Some(row.order) };
        let found = search(view, &task);
        let is_right = |key: u64| row.labels.iter().any(|(own, _)| *own == key);
        for tally in found.groups.first().iter().flat_map(|group| &group.tallies) {
            let Some((field, usual)) = commonest.get_key_value(tally.field) else { continue };
            let predictions = fields.entry(*field).or_default();
            predictions.total += 1;
            match (is_right(tally.recent[0].key), is_right(*usual)) {
                (true, false) => predictions.won += 1,
                (false, true) => predictions.lost += 1,
                _ => {}
            }
        }
    }
    fields.into_iter().filter(|(_, it)| it.show_no_gain()).map(|(field, _)| field.to_owned()).collect()
}

/// For each field of `rows`, the key of its value that most of all cases have.
fn commonest_values<'a>(view: &View<'_>, rows: &[&'a Row]) -> HashMap<&'a str, u64> {
    let mut commonest = HashMap::new();
    for (key, label) in rows.iter().copied().flat_map(|row| &row.labels) {
        let best = commonest.entry(label.field.as_str()).or_insert(*key);
        if view.rows_with_label(*key) > view.rows_with_label(*best) {
            *best = *key;
        }
    }
    commonest
}
