//! Decides the right answer of each row, and of each task that has several rows.

use std::collections::HashMap;

use folklore_store::run::RunStatus;
use serde_json::Value;

use super::{
    columns::Columns,
    error::{Problem, RowError},
    text::Text,
};
use crate::{outcomes::Label, spreadsheet::is_missing, value::brief};

const MAX_ROWS: usize = 1_000_000;
/// The words of reviewers, besides those of a label table.
const PASS_WORDS: [&str; 8] = ["ok", "good", "right", "up", "accepted", "approved", "👍", "✓"];
const FAIL_WORDS: [&str; 7] = ["bad", "wrong", "down", "rejected", "error", "👎", "✗"];

/// What a table holds.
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
}

/// A row that is skipped.
#[derive(Debug)]
#[non_exhaustive]
pub struct BadRow {
    /// The row, such as `line 3`.
    pub place: String,
    /// Why, in one line.
    pub reason: String,
}

/// What a row says about its task.
enum Verdict<'a> {
    Right(&'a str),
    Wrong(&'a str),
    Ungraded,
}

/// The last right answer to a task.
struct Latest {
    row: usize,
    place: String,
    answer: String,
}

/// Builds a [`Table`] from rows in the order of their file.
pub(super) struct TableBuilder<'a> {
    columns: &'a Columns,
    is_damaged: bool,
    rows: usize,
    by_task: HashMap<String, Latest>,
    table: Table,
}

impl<'a> TableBuilder<'a> {
    pub fn new(columns: &'a Columns, text: &Text) -> Self {
        let table = Table { reading: columns.describe(), ..Table::default() };
        Self { columns, is_damaged: text.is_damaged, rows: 0, by_task: HashMap::new(), table }
    }

    /// Adds a row, which has its cells in the order of the columns and may lack the last ones.
    pub fn add(&mut self, place: String, row: Result<Vec<String>, RowError>) -> Result<(), Problem> {
        self.rows += 1;
        if self.rows > MAX_ROWS {
            return Err(Problem::TooManyRows(MAX_ROWS));
        }
        match row.and_then(|cells| self.add_cells(&place, &cells)) {
            Ok(()) => {}
            // On a scale from 1 to 5, the worst rows would be taken for passes.
            Err(RowError::BadGrade { column, value }) if value.replace(',', ".").parse::<f64>().is_ok() => {
                return Err(Problem::UnknownScale { place, column, value: brief(&value) });
            }
            Err(error) => self.table.bad_rows.push(BadRow { place, reason: error.to_string() }),
        }
        Ok(())
    }

    pub fn finish(mut self) -> Result<Table, Problem> {
        if self.table.bad_rows.len() == self.rows {
            return Err(match self.table.bad_rows.into_iter().next() {
                Some(BadRow { place, reason }) => Problem::OnlyBadRows { place, reason },
                None => Problem::NoRows,
            });
        }
        let mut tasks: Vec<(String, Latest)> = self.by_task.into_iter().collect();
        tasks.sort_unstable_by_key(|(_, latest)| latest.row);
        for (task, Latest { place, answer, .. }) in tasks {
            self.table.solved.push(SolvedTask { place, task, answer });
        }
        Ok(self.table)
    }

    fn add_cells(&mut self, place: &str, cells: &[String]) -> Result<(), RowError> {
        let columns = self.columns;
        let has_bad_bytes = |at: usize| cell(cells, Some(at)).contains(char::REPLACEMENT_CHARACTER);
        if self.is_damaged && columns.used().into_iter().any(has_bad_bytes) {
            return Err(RowError::NotUtf8);
        }
        let task = [cell(cells, columns.instruction), cell(cells, Some(columns.task))].join("\n\n");
        let task = task.trim();
        if task.is_empty() {
            return Err(RowError::Blank(columns.name(columns.task)));
        }
        match verdict(columns, cells)? {
            Verdict::Right(answer) => {
                let latest = Latest { row: self.rows, place: place.to_owned(), answer: answer.to_owned() };
                match self.by_task.insert(task.to_owned(), latest) {
                    Some(earlier) if earlier.answer == answer => self.table.repeats += 1,
                    Some(earlier) => self.table.overruled.push(earlier.place),
                    None => {}
                }
            }
            Verdict::Wrong(answer) => {
                if self.by_task.get(task).is_some_and(|earlier| earlier.answer == answer)
                    && let Some(earlier) = self.by_task.remove(task)
                {
                    self.table.overruled.push(earlier.place);
                }
                self.table.unsolved.push(place.to_owned());
            }
            Verdict::Ungraded => self.table.unsolved.push(place.to_owned()),
        }
        Ok(())
    }
}

fn cell(cells: &[String], column: Option<usize>) -> &str {
    column.and_then(|at| cells.get(at)).map_or("", |text| text.trim())
}

fn verdict<'a>(columns: &Columns, cells: &'a [String]) -> Result<Verdict<'a>, RowError> {
    let status = match columns.grade {
        Some(at) => {
            let value = cell(cells, Some(at));
            match (status(value), columns.answer) {
                (Some(status), _) => status,
                // A row of totals has no answer, and says nothing about the scale of the grades.
                (None, Some(answer)) if cell(cells, Some(answer)).is_empty() => {
                    return Err(RowError::Blank(columns.name(answer)));
                }
                (None, _) => return Err(RowError::BadGrade { column: columns.name(at), value: value.to_owned() }),
            }
        }
        // A missing expected answer may mean that the row was never reviewed.
        None if columns.expected.is_some() => RunStatus::Unknown,
        None => RunStatus::Success,
    };
    let expected = cell(cells, columns.expected);
    if !is_missing(expected) {
        return Ok(Verdict::Right(expected));
    }
    let Some(column) = columns.answer else { return Ok(Verdict::Ungraded) };
    match (status, cell(cells, Some(column))) {
        (RunStatus::Success, "") => Err(RowError::Blank(columns.name(column))),
        (RunStatus::Success, answer) => Ok(Verdict::Right(answer)),
        (RunStatus::Unknown, _) => Ok(Verdict::Ungraded),
        (_, answer) => Ok(Verdict::Wrong(answer)),
    }
}

/// `None` for a text that is no grade.
fn status(grade: &str) -> Option<RunStatus> {
    let is_among = |words: &[&str]| words.iter().any(|word| grade.eq_ignore_ascii_case(word));
    if is_among(&PASS_WORDS) {
        Some(RunStatus::Success)
    } else if is_among(&FAIL_WORDS) {
        Some(RunStatus::Failure)
    } else if is_missing(grade) {
        Some(RunStatus::Unknown)
    } else {
        let label = Label::parse(&Value::from(grade)).ok()?;
        Some(label.map_or(RunStatus::Unknown, |label| label.status))
    }
}
