//! Finds the header among a spreadsheet's first rows, which may begin with a title.

use std::cmp::Reverse;

use super::{
    Mapping,
    grid::Column,
    mapping::matching,
    names::{ANSWERS, CHATS, CLASSES, EXPECTED, PREDICTIONS, QUERIES, TASKS},
    search,
};
use crate::spreadsheet::MAX_TITLE_ROWS;

/// The rows that show how wide a table is.
pub(super) const SAMPLE_ROWS: usize = 2 * MAX_TITLE_ROWS;

/// How well some names fit a table of cases.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fit {
    None,
    /// They name the tasks or the answers.
    Half,
    /// They name both, or all that the flags ask for.
    Whole,
}

impl Fit {
    pub fn of(columns: &[Column], mapping: &Mapping) -> Self {
        let has = |known: &str| columns.iter().any(|column| column.is(known));
        let is_present = |name: &str| !matching(columns, name).is_empty();
        let has_answers = match &mapping.expected {
            Some(name) => is_present(name),
            None => {
                [ANSWERS, EXPECTED, PREDICTIONS, CLASSES, QUERIES].into_iter().any(has)
                    || (has("query") && has("input inputs question prompt"))
            }
        };
        let inputs = mapping.input_names(columns);
        let has_tasks = if inputs.is_empty() {
            has(TASKS) || has(CHATS) || (mapping.expected.is_some() && has_answers && columns.len() > 1)
        } else {
            inputs.iter().all(|name| is_present(name))
        };
        if has_tasks && has_answers {
            Self::Whole
        } else if has_tasks
            || has_answers
            || inputs.into_iter().any(is_present)
            || columns.iter().any(search::is_output)
        {
            Self::Half
        } else {
            Self::None
        }
    }
}

pub(super) struct Header {
    /// Its position among the rows.
    pub row: usize,
    pub rank: Rank,
}

/// How likely a row is the header. An earlier field outweighs the later ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank {
    pub fit: Fit,
    /// It has several cells, and no fewer than the table's usual row.
    pub spans_table: bool,
    row: Reverse<usize>,
    /// This comes last, because cells may be full of another separator.
    width: usize,
}

impl Header {
    pub fn find(rows: &[Vec<String>], mapping: &Mapping) -> Option<Self> {
        let usual_width = usual_width(rows);
        let is_flagged = !mapping.input.is_empty() || mapping.expected.is_some();
        let mut best: Option<Self> = None;
        let mut is_in_title = true;
        for (row, cells) in rows.iter().enumerate().take(MAX_TITLE_ROWS) {
            let columns: Vec<Column> =
                cells.iter().filter(|cell| !cell.is_empty()).map(|cell| Column::of_header(cell)).collect();
            let fit = match Fit::of(&columns, mapping) {
                // A title of one word may be a known name.
                _ if columns.len() < 2 => Fit::None,
                fit => fit,
            };
            let is_wide = columns.len() > 1 && width(cells) >= usual_width;
            let spans_table = is_wide || (fit == Fit::Whole && !is_flagged);
            let rank = Rank { fit, spans_table, row: Reverse(row), width: columns.len() };
            let may_be_header = !columns.is_empty() && (is_in_title || fit == Fit::Whole);
            if may_be_header && best.as_ref().is_none_or(|best| rank > best.rank) {
                best = Some(Self { row, rank });
            }
            // A row with gaps may hold a title and a date, or the headings of groups of columns.
            is_in_title &= !is_wide || 2 * columns.len() <= usual_width;
        }
        best
    }
}

/// The median width of the rows with several cells.
fn usual_width(rows: &[Vec<String>]) -> usize {
    let mut widths: Vec<usize> = rows.iter().map(|cells| width(cells)).filter(|width| *width > 1).collect();
    widths.sort_unstable();
    widths.get(widths.len() / 2).copied().unwrap_or_default()
}

fn width(cells: &[String]) -> usize {
    cells.iter().rposition(|cell| !cell.is_empty()).map_or(0, |last| last + 1)
}
