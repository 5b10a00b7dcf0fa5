//! Reduces a table's cases to the last right answer of each task.

use std::collections::HashMap;

use folklore_store::run::RunStatus;

use super::cases::{BadRow, CaseRow, CaseTable};

/// The examples that a table holds.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Table {
    /// Which column was taken for what, in words.
    pub reading: String,
    /// Each task with its last right answer, in the order of those rows.
    pub solved: Vec<SolvedTask>,
    /// The number of rows that repeat an earlier row's task and answer.
    pub repeats: u64,
    /// The places of the rows whose answer a later row replaced or failed.
    pub overruled: Vec<String>,
    /// The places of the rows that have neither a passed nor an expected answer.
    pub unsolved: Vec<String>,
    /// The rows that cannot be read.
    pub bad_rows: Vec<BadRow>,
}

/// A task and its right answer.
#[derive(Debug)]
#[non_exhaustive]
pub struct SolvedTask {
    /// The row, such as `line 3`.
    pub place: String,
    /// What the agent was asked.
    pub task: String,
    /// The answer that passed or was expected.
    pub answer: String,
    /// The name of its project, in a table that `export` wrote.
    pub project: Option<String>,
}

impl CaseTable {
    /// The right answers, as examples. The warnings are not copied.
    pub fn to_examples(&self) -> Table {
        let mut table = Table {
            reading: self.reading.clone(),
            unsolved: self.ungraded.clone(),
            bad_rows: self.bad_rows.clone(),
            ..Table::default()
        };
        // The position and the answer of the last right case, by project and task.
        let mut latest: HashMap<(Option<&str>, &str), (usize, &str)> = HashMap::new();
        for (position, case) in self.cases.iter().enumerate() {
            let task = (case.project.as_deref(), case.task.as_str());
            let replaced = match case.right_answer() {
                Some(answer) => match latest.insert(task, (position, answer)) {
                    Some((_, earlier)) if earlier == answer => {
                        table.repeats += 1;
                        None
                    }
                    earlier => earlier,
                },
                None => {
                    table.unsolved.push(case.place.clone());
                    let is_failed =
                        latest.get(&task).is_some_and(|(_, earlier)| case.answer.as_deref() == Some(earlier));
                    if is_failed { latest.remove(&task) } else { None }
                }
            };
            if let Some((earlier, _)) = replaced {
                table.overruled.push(self.cases[earlier].place.clone());
            }
        }
        table.unsolved.sort_by_key(|place| row_number(place));

        let mut solved: Vec<(usize, &str)> = latest.into_values().collect();
        solved.sort_unstable();
        for (position, answer) in solved {
            let CaseRow { place, task, project, .. } = self.cases[position].clone();
            table.solved.push(SolvedTask { place, task, answer: answer.to_owned(), project });
        }
        table
    }
}

impl CaseRow {
    /// The expected answer, or else the answer if it passed.
    pub fn right_answer(&self) -> Option<&str> {
        match (&self.expected, self.status) {
            (Some(expected), _) => Some(expected),
            (None, RunStatus::Success) => self.answer.as_deref(),
            (None, _) => None,
        }
    }
}

fn row_number(place: &str) -> Option<u64> {
    place.rsplit(' ').next()?.parse().ok()
}
