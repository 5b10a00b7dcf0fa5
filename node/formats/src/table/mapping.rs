//! The flags that name columns.

use super::{
    error::Problem,
    grid::{Column, Grid},
    names::{letters, quoted},
};

/// The columns that the user has named. Letter case and punctuation are ignored.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Mapping {
    /// `--input`: the columns of the task. A value that is no column's name may be a comma-separated list.
    pub input: Vec<String>,
    /// `--expected`: the column of the right answers.
    pub expected: Option<String>,
    /// `--date`: `COLUMN`, `COLUMN:dmy`, `COLUMN:mdy` or `none`.
    pub date: Option<String>,
}

impl Mapping {
    /// The values of `--input`, `--expected` and `--date`.
    pub fn new(input: Vec<String>, expected: Option<String>, date: Option<String>) -> Self {
        Self { input, expected, date }
    }

    /// Whether no flag is given.
    pub fn is_empty(&self) -> bool {
        self.input.is_empty() && self.expected.is_none() && self.date.is_none()
    }

    /// The columns of `--input`, in the table's order.
    pub(super) fn input_columns(&self, grid: &Grid) -> Result<Vec<usize>, Problem> {
        let mut columns = Vec::new();
        for name in self.input_names(&grid.columns) {
            columns.push(resolve(grid, "--input", name)?);
        }
        columns.sort_unstable();
        columns.dedup();
        Ok(columns)
    }

    pub(super) fn input_names(&self, columns: &[Column]) -> Vec<&str> {
        let mut names = Vec::new();
        for value in &self.input {
            let parts: Vec<&str> = value.split(',').filter(|part| !part.trim().is_empty()).collect();
            // Without its comma, `a,b` would also be the name of a column `ab` or `a_b`.
            let is_name = matching(columns, value).iter().any(|at| columns[*at].name.contains(','));
            if is_name || parts.is_empty() {
                names.push(value.as_str());
            } else {
                names.extend(parts);
            }
        }
        names
    }
}

/// The column that a flag names.
pub(super) fn resolve(grid: &Grid, flag: &'static str, name: &str) -> Result<usize, Problem> {
    match &matching(&grid.columns, name)[..] {
        [column] => Ok(*column),
        [] => Err(Problem::NoSuchColumn { flag, name: quoted(name), columns: grid.all_names() }),
        several => Err(Problem::AmbiguousColumn { flag, name: quoted(name), columns: grid.names(several) }),
    }
}

/// The columns with exactly this name, or else with this name in another spelling, or else with it as their last part.
pub(super) fn matching(columns: &[Column], name: &str) -> Vec<usize> {
    let wanted = letters(name);
    let tests: [&dyn Fn(&Column) -> bool; 3] = [
        &|column| column.name == name.trim(),
        &|column| !wanted.is_empty() && letters(&column.name) == wanted,
        &|column| !wanted.is_empty() && column.letters == wanted,
    ];
    let found =
        |test: &dyn Fn(&Column) -> bool| (0..columns.len()).filter(|at| test(&columns[*at])).collect::<Vec<_>>();
    tests.into_iter().map(found).find(|found| !found.is_empty()).unwrap_or_default()
}

/// The flags that name these columns, as a user types them.
pub(super) fn input_flags(grid: &Grid, columns: &[usize]) -> String {
    let names: Vec<&str> = columns.iter().map(|at| grid.columns[*at].name.as_str()).collect();
    if names.iter().any(|name| name.contains(',')) {
        names.iter().map(|name| flag("--input", name)).collect::<Vec<_>>().join(" ")
    } else {
        flag("--input", &names.join(","))
    }
}

/// A flag with its value quoted for a shell. Names match without their apostrophes and line breaks.
pub(super) fn flag(flag: &str, value: &str) -> String {
    let value: String = value.chars().filter(|c| *c != '\'' && !c.is_control()).collect();
    format!("{flag} '{value}'")
}
