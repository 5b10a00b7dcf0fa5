//! Finds the columns of a task that give its answer away.

use std::collections::{HashMap, HashSet};

use super::{
    grid::{Cells, Grid},
    inputs::Inputs,
    mapping::input_flags,
    names::CHATS,
};

/// About this many cases are examined, from all over the table.
const SAMPLE_CASES: usize = 4_000;
/// Fewer cases prove nothing.
const MIN_CASES: usize = 5;
/// A longer value is a text, and no code for the answer.
const MAX_CODE_BYTES: usize = 80;

pub(super) struct LeakSearch<'a> {
    grid: &'a Grid,
    inputs: &'a Inputs,
    stride: usize,
    seen: usize,
    /// Rows with their right answers in lower case.
    sample: Vec<(Cells, String)>,
    /// Hashes of the sample's tasks. In copies of a row, every column predicts the answer.
    tasks: HashSet<blake3::Hash>,
}

impl<'a> LeakSearch<'a> {
    pub fn new(grid: &'a Grid, inputs: &'a Inputs, rows: usize) -> Self {
        let stride = rows.div_ceil(SAMPLE_CASES).max(1);
        Self { grid, inputs, stride, seen: 0, sample: Vec::new(), tasks: HashSet::new() }
    }

    pub fn add(&mut self, task: &str, answer: &str, row: Cells) {
        self.seen += 1;
        // A fixed step could fall in with a table whose answers take turns.
        let draw = (self.seen as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        if (draw as usize).is_multiple_of(self.stride) && self.tasks.insert(blake3::hash(task.as_bytes())) {
            self.sample.push((row, answer.trim().to_lowercase()));
        }
    }

    pub fn warnings(&self) -> Vec<String> {
        let grid = self.grid;
        let is_leaf = |at: &usize| grid.children(Some(*at)).next().is_none();
        let columns: Vec<usize> =
            (0..grid.columns.len()).filter(|at| grid.is_within(*at, &self.inputs.task)).filter(is_leaf).collect();
        let mut leaks = Vec::new();
        for &at in &columns {
            let values = self.sample.iter().map(|(row, answer)| (row.text(at).to_lowercase(), answer.as_str()));
            let pairs: Vec<(String, &str)> = values.collect();
            // A list of choices has the right one among them, and a chat holds its answer beside its task.
            let may_hold_answer = grid.columns[at].has_word("choices options candidates") || grid.columns[at].is(CHATS);
            if !may_hold_answer && contains_answer(&pairs) {
                leaks.push((at, "contains the right answer"));
            } else if columns.len() > 1 && determines_answer(&pairs) {
                leaks.push((at, "determines the right answer"));
            }
        }

        let kept: Vec<usize> = columns.into_iter().filter(|at| leaks.iter().all(|(leak, _)| leak != at)).collect();
        let flags = if kept.is_empty() { "--input".to_owned() } else { input_flags(grid, &kept) };
        let warning = |(at, how)| {
            format!(
                "The column {} {how} in nearly every row, and so gives it away; unless the agent gets it too, leave it \
                 out of the task with {flags}.",
                grid.name(at)
            )
        };
        leaks.into_iter().map(warning).collect()
    }
}

/// Whether the values have their own rows' answers in them, and not the others' too, as a list of all labels would.
fn contains_answer(pairs: &[(String, &str)]) -> bool {
    let own = pairs.iter().filter(|(value, answer)| has_phrase(value, answer)).count();
    if pairs.len() < MIN_CASES || 10 * own < 9 * pairs.len() {
        return false;
    }
    let first = pairs[0].1;
    let Some(&(_, second)) = pairs.iter().find(|(_, answer)| *answer != first) else { return false };
    let other_answer = |answer: &str| if answer == first { second } else { first };
    let foreign = pairs.iter().filter(|(value, answer)| has_phrase(value, other_answer(answer))).count();
    2 * foreign < own
}

/// Whether `phrase` occurs, other than within a word or a number. So `b2` has `b`, and `nothing` lacks `no`.
fn has_phrase(text: &str, phrase: &str) -> bool {
    let joins = |a: Option<char>, b: Option<char>| match a.zip(b) {
        Some((a, b)) => (a.is_lowercase() && b.is_lowercase()) || (a.is_numeric() && b.is_numeric()),
        None => false,
    };
    text.match_indices(phrase).any(|(start, _)| {
        !joins(text[..start].chars().next_back(), phrase.chars().next())
            && !joins(phrase.chars().next_back(), text[start + phrase.len()..].chars().next())
    })
}

/// Whether a value that recurs has the same answer again. A unique id never recurs, and a supplier has exceptions.
fn determines_answer(pairs: &[(String, &str)]) -> bool {
    let mut by_value: HashMap<&str, HashMap<&str, usize>> = HashMap::new();
    let mut by_answer: HashMap<&str, usize> = HashMap::new();
    for (value, answer) in pairs.iter().filter(|(value, _)| !value.is_empty() && value.len() <= MAX_CODE_BYTES) {
        *by_value.entry(value).or_default().entry(answer).or_default() += 1;
        *by_answer.entry(answer).or_default() += 1;
    }
    let exceptions_in =
        |counts: &HashMap<&str, usize>| counts.values().sum::<usize>() - counts.values().max().unwrap_or(&0);
    let repeats = by_answer.values().sum::<usize>() - by_value.len();
    let exceptions: usize = by_value.values().map(exceptions_in).sum();

    // If nearly all rows have one answer, any column predicts it.
    let is_informative = exceptions_in(&by_answer) >= MIN_CASES.max(10 * exceptions);
    let is_other_name = by_value.len() <= 2 * by_answer.len() && repeats >= MIN_CASES && 33 * exceptions <= repeats;
    let is_finer_code = repeats >= 10 * MIN_CASES && 200 * exceptions <= repeats;
    2 * repeats >= pairs.len() && is_informative && (is_other_name || is_finer_code)
}
