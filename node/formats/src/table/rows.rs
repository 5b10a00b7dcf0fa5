//! Decides the right answer of each row, and of each task that has several rows.

use std::collections::HashMap;

use folklore_store::run::RunStatus;

use super::{
    columns::Columns,
    error::{Problem, RowError},
    exported::unguarded,
    text::Text,
    verdicts::status,
};
use crate::{spreadsheet::is_missing, value::brief};

const MAX_ROWS: usize = 1_000_000;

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
    /// The name of its project, in a table that `export` wrote.
    pub project: Option<String>,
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
    /// By project and task.
    by_task: HashMap<(String, String), Latest>,
    table: Table,
}

impl<'a> TableBuilder<'a> {
    pub fn new(columns: &'a Columns, text: &Text) -> Self {
        let table = Table { reading: columns.describe(), ..Table::default() };
        Self { columns, is_damaged: text.is_damaged, rows: 0, by_task: HashMap::new(), table }
    }

    /// Adds a row, which has its cells in the order of the columns and may lack the last ones.
    pub fn add(&mut self, place: String, mut row: Result<Vec<String>, RowError>) -> Result<(), Problem> {
        self.rows += 1;
        if self.rows > MAX_ROWS {
            return Err(Problem::TooManyRows(MAX_ROWS));
        }
        if let (Ok(cells), Some(_)) = (&mut row, self.columns.project) {
            *cells = cells.iter().map(|text| unguarded(text).to_owned()).collect();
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
        let mut tasks: Vec<_> = self.by_task.into_iter().collect();
        tasks.sort_unstable_by_key(|(_, latest)| latest.row);
        for ((project, task), Latest { place, answer, .. }) in tasks {
            let project = Some(project).filter(|name| !name.is_empty());
            self.table.solved.push(SolvedTask { place, task, answer, project });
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
        let key = (cell(cells, columns.project).to_owned(), task.to_owned());
        match verdict(columns, cells)? {
            Verdict::Right(answer) => {
                let latest = Latest { row: self.rows, place: place.to_owned(), answer: answer.to_owned() };
                match self.by_task.insert(key, latest) {
                    Some(earlier) if earlier.answer == answer => self.table.repeats += 1,
                    Some(earlier) => self.table.overruled.push(earlier.place),
                    None => {}
                }
            }
            Verdict::Wrong(answer) => {
                if self.by_task.get(&key).is_some_and(|earlier| earlier.answer == answer)
                    && let Some(earlier) = self.by_task.remove(&key)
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
    untrimmed(cells, column).trim()
}

fn untrimmed(cells: &[String], column: Option<usize>) -> &str {
    column.and_then(|at| cells.get(at)).map_or("", String::as_str)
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
        return Ok(Verdict::Right(untrimmed(cells, columns.expected)));
    }
    let Some(column) = columns.answer else { return Ok(Verdict::Ungraded) };
    let answer = untrimmed(cells, Some(column));
    match status {
        RunStatus::Success if answer.trim().is_empty() => Err(RowError::Blank(columns.name(column))),
        RunStatus::Success => {
            match columns.others.iter().find(|(at, meaning)| meaning.doubts(cell(cells, Some(*at)))) {
                Some((at, _)) => Err(RowError::Doubted(columns.name(*at))),
                None => Ok(Verdict::Right(answer)),
            }
        }
        RunStatus::Unknown => Ok(Verdict::Ungraded),
        _ => Ok(Verdict::Wrong(answer)),
    }
}
