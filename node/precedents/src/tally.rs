//! Counts the answers of a group of decisions, with the examples' rules for overruled answers and tools' results.

use std::collections::{BTreeMap, BTreeSet};

use super::{
    case::{Basis, SituationHashes},
    labels::Label,
    shelf::{Row, newest_first},
};

/// The latest decisions of a group that are counted.
const MAX_COUNTED: usize = 500;
/// A decision weighs this much of the one after it.
const DECAY: f32 = 0.9;
/// A new practice shows in one of so many latest decisions, even if a grade is wrong.
const CANDIDATES: usize = 3;
/// The decisions before a change from which the earlier practice is estimated.
const EARLIER_WINDOW: usize = 30;
/// Fewer decisions make no practice.
const MIN_EARLIER: usize = 3;
/// How many times likelier the latest answers must be under a new practice than under the earlier one.
const MIN_LIKELIHOOD_RATIO: f32 = 50.0;

/// How often one label was right.
pub(crate) struct Count<'a> {
    pub key: u64,
    /// In its latest spelling.
    pub label: &'a Label,
    /// Newest first.
    pub rows: Vec<&'a Row>,
    pub weight: f32,
}

impl Count<'_> {
    /// An answer that has followed another result of a tool holds only if it has followed two different ones.
    pub fn holds_for(&self, reader: SituationHashes) -> bool {
        let first = self.rows[0].context.result;
        self.rows.iter().any(|row| [0, reader.result].contains(&row.context.result) || row.context.result != first)
    }
}

/// The counts of one field, the likeliest first.
pub(crate) struct Tally<'a> {
    pub field: &'a str,
    /// Never empty.
    pub recent: Vec<Count<'a>>,
    /// Those from before a change of practice.
    pub earlier: Vec<Count<'a>>,
    /// The right answers that lack the field.
    pub others: usize,
}

/// One for each field that a right answer of `rows` has.
pub(crate) fn tallies(mut rows: Vec<&Row>, reader: SituationHashes) -> Vec<Tally<'_>> {
    if reader.result != 0 && rows.iter().any(|row| row.context.result == reader.result && row.basis.is_some()) {
        rows.retain(|row| row.context.result == reader.result);
    }
    let mut rows = newest_first(rows, MAX_COUNTED);
    let overruled = overruled(&rows);
    rows.retain(|row| row.basis.is_some() && !overruled.contains(&(row.context.key, row.answer_key)));
    rows.dedup_by_key(|row| row.case());
    let fields = BTreeSet::from_iter(rows.iter().copied().flat_map(|row| &row.labels).map(|(_, it)| it.field.as_str()));
    fields.into_iter().map(|field| tally(field, &rows, reader)).collect()
}

fn tally<'a>(field: &'a str, all: &[&'a Row], reader: SituationHashes) -> Tally<'a> {
    let first_label = |row: &Row| row.labels.iter().find(|(_, label)| label.field == field).map(|(key, _)| *key);
    let (rows, answers): (Vec<&Row>, Vec<u64>) = all.iter().filter_map(|row| Some((*row, first_label(row)?))).unzip();
    let mut recent = since_change(&answers);
    let latest = rows[0];
    if recent.is_none()
        && latest.basis == Some(Basis::Expected)
        && latest.context.key == reader.key
        && counts(field, &rows)[0].key != answers[0]
    {
        // A reviewer's answer to the very same task comes first, as it does among examples.
        recent = answers.iter().position(|answer| *answer != answers[0]);
    }
    let (recent, earlier) = rows.split_at(recent.unwrap_or(rows.len()));
    Tally { field, recent: counts(field, recent), earlier: counts(field, earlier), others: all.len() - rows.len() }
}

fn counts<'a>(field: &str, rows: &[&'a Row]) -> Vec<Count<'a>> {
    let mut counts = BTreeMap::<u64, Count<'a>>::new();
    let mut weight = 1.0;
    for row in rows.iter().copied() {
        for (key, label) in row.labels.iter().filter(|(_, label)| label.field == field) {
            let count = counts.entry(*key).or_insert_with(|| Count { key: *key, label, rows: Vec::new(), weight: 0.0 });
            count.rows.push(row);
            count.weight += weight;
        }
        weight *= DECAY;
    }
    let mut counts = Vec::from_iter(counts.into_values());
    counts.sort_by(|a, b| b.weight.total_cmp(&a.weight));
    counts
}

/// The situations and answers that a correction in words, or more failures than support, has withdrawn.
fn overruled(newest_first: &[&Row]) -> BTreeSet<(u64, u64)> {
    #[derive(Default)]
    struct Record {
        support: usize,
        failures: usize,
        is_corrected: bool,
    }

    let disputed = newest_first.iter().filter_map(|row| Some((row.context.key, row.wrong?.key)));
    let mut records = BTreeMap::from_iter(disputed.map(|key| (key, Record::default())));
    for row in newest_first.iter().rev() {
        if let Some(wrong) = row.wrong
            && let Some(record) = records.get_mut(&(row.context.key, wrong.key))
        {
            record.failures += 1;
            record.is_corrected |= wrong.is_corrected;
        }
        if let Some(basis) = row.basis
            && let Some(record) = records.get_mut(&(row.context.key, row.answer_key))
        {
            record.support += if basis == Basis::Pass { 1 } else { 2 };
            if basis == Basis::Expected {
                record.failures = 0;
                record.is_corrected = false;
            }
        }
    }
    records.retain(|_, record| record.is_corrected || record.failures > record.support);
    records.into_keys().collect()
}

/// How many of the answers, newest first, follow a change from one prevailing answer to another.
fn since_change(answers: &[u64]) -> Option<usize> {
    let mut best = (MIN_LIKELIHOOD_RATIO.ln(), None);
    for new in BTreeSet::from_iter(answers.iter().take(CANDIDATES)) {
        let mut hits = 0;
        for (at, answer) in answers.iter().enumerate() {
            hits += usize::from(answer == new);
            let length = at + 1;
            let earlier = &answers[length..answers.len().min(length + EARLIER_WINDOW)];
            let is_boundary = answer == new && earlier.first().is_some_and(|next| next != new);
            if !is_boundary || hits < 2 || 3 * hits < 2 * length || earlier.len() < MIN_EARLIER {
                continue;
            }
            let times = |wanted: &u64| earlier.iter().filter(|answer| *answer == wanted).count();
            let evidence = log_likelihood_ratio(hits, length, (times(new) as f32 + 0.5) / (earlier.len() as f32 + 1.0));
            if evidence > best.0 && earlier.iter().any(|old| old != new && 2 * times(old) > earlier.len()) {
                best = (evidence, Some(length));
            }
        }
    }
    best.1
}

/// For `hits` in `trials`, against the chance `before`.
fn log_likelihood_ratio(hits: usize, trials: usize, before: f32) -> f32 {
    let now = hits as f32 / trials as f32;
    let for_misses = if hits == trials { 0.0 } else { (trials - hits) as f32 * ((1.0 - now) / (1.0 - before)).ln() };
    hits as f32 * (now / before).ln() + for_misses
}

#[cfg(test)]
mod tests {
    use super::*;

    fn change(newest_first: &str) -> Option<usize> {
        since_change(&Vec::from_iter(newest_first.bytes().map(u64::from)))
    }

    #[test]
    fn a_new_practice_is_a_change_even_with_a_wrong_grade() {
        assert_eq!(change("BBAAA"), Some(2));
        assert_eq!(change("CBBABBBAAAAAAAAAAAA"), Some(7));
        assert_eq!(change(&format!("{}{}", "B".repeat(150), "A".repeat(300))), Some(150));
    }

    #[test]
    fn one_exception_or_a_mixed_practice_is_no_change() {
        for answers in ["BAAAAAAAAAAA", "BBABABAABABB", "DDABCEFABC", "BBBBA", "BABCBBABCBAAAC", "AAAA", "A", ""] {
            assert_eq!(change(answers), None, "{answers}");
        }
    }
}
