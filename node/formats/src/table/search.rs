//! Finds the columns of a grid by their names.

use super::{
    grid::{Column, Grid},
    names::{ANSWERS, CHATS, CLASSES, CONTAINERS, EXPECTED, PREDICTIONS, QUERIES, TASKS, spaced},
};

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
