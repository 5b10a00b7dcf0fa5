//! Tables of past cases, in CSV, XLSX or JSON.
//!
//! Almost any row with two texts could be such a table. It is therefore not among [`formats`](crate::formats), and the
//! importer tries it only on a file that they all refuse. A table is read whole, because the role of a column and the
//! order of day and month follow from all its cells.
//!
//! `source` reads any file into a `Grid`, `columns` gives the columns their roles, and `cases` converts the rows.

mod answers;
mod assertions;
mod cases;
mod cells;
mod chats;
mod columnar;
mod columns;
mod date_text;
mod dates;
mod delimited;
mod error;
mod examples;
mod exported;
mod grid;
mod header;
mod inputs;
mod json;
mod leaks;
mod mapping;
mod names;
mod number_format;
mod objects;
mod scores;
mod search;
mod source;
mod verdicts;
mod workbook;
mod wrapper;

use std::path::Path;

pub use self::exported::{EXPORT_HEADER, export_row};
pub use self::{
    cases::{BadRow, CaseRow, CaseTable},
    examples::{SolvedTask, Table},
    mapping::Mapping,
};
use self::{columns::Columns, error::Problem, grid::Grid};
pub use crate::comparison::{is_comparable_answer, is_same_answer};
use crate::{FileError, agent_log::AgentLog, file_name, paths::has_extension, walk::uncompressed};

/// The word for `--format`.
pub const NAME: &str = "examples";
/// The description for `folklore formats`.
pub const SHAPE: &str = "CSV or JSON lines with the columns input and answer, and optionally grade and expected";

const MAX_BYTES: u64 = 256 * 1024 * 1024;
/// A longer row is skipped unparsed. This also bounds the number of its cells.
const MAX_ROW_BYTES: usize = 1024 * 1024;
/// The most columns that are read. A table in JSON may have as many nested ones besides.
const MAX_COLUMNS: usize = 1024;
const TABLE_EXTENSIONS: [&str; 7] = ["csv", "tsv", "xlsx", "xlsm", "xlsb", "xls", "ods"];

/// What the rows are read for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purpose {
    Cases,
    /// An example is found by the text of its task, so that text must stay what earlier releases stored.
    Examples,
}

#[derive(Clone, Copy)]
struct Request<'a> {
    mapping: &'a Mapping,
    purpose: Purpose,
}

/// Reads the cases of a file that the user has called a table.
pub fn read_cases(path: &Path, mapping: &Mapping) -> Result<CaseTable, FileError> {
    read_named(path, Request { mapping, purpose: Purpose::Cases })
}

/// Reads the cases of a file that the other formats have refused. Returns their `refusal` if it does not look like a
/// table either.
pub fn read_refused_cases(path: &Path, refusal: FileError) -> Result<CaseTable, FileError> {
    read_unknown(path, refusal, Purpose::Cases)
}

/// Reads the examples of a file that the user has called a table.
pub fn read(path: &Path) -> Result<Table, FileError> {
    let request = Request { mapping: &Mapping::default(), purpose: Purpose::Examples };
    read_named(path, request).map(examples_with_warnings)
}

/// Like [`read_refused_cases`], for examples.
pub fn read_refused(path: &Path, refusal: FileError) -> Result<Table, FileError> {
    read_unknown(path, refusal, Purpose::Examples).map(examples_with_warnings)
}

/// Whether a file's name says that it is a spreadsheet, which no other format reads.
pub fn is_spreadsheet(path: &Path) -> bool {
    has_extension(&uncompressed(path), &TABLE_EXTENSIONS)
}

/// Whether it names a spreadsheet that is no text.
pub fn is_workbook(path: &Path) -> bool {
    is_spreadsheet(path) && !has_extension(&uncompressed(path), &["csv", "tsv"])
}

fn examples_with_warnings(cases: CaseTable) -> Table {
    let mut table = cases.to_examples();
    for warning in &cases.warnings {
        table.reading = format!("{}. {warning}", table.reading.trim_end_matches('.'));
    }
    table
}

fn read_named(path: &Path, request: Request<'_>) -> Result<CaseTable, FileError> {
    // A user who names the columns may make a table of anything.
    let log = if request.mapping.is_empty() { AgentLog::of(path) } else { None };
    if let Some(log @ AgentLog::Framework(_)) = &log {
        return Err(log.not_a_table(path));
    }
    let table = open(path, request).and_then(|(grid, columns)| cases::read(grid, &columns, request.purpose));
    table.map_err(|problem| match log {
        Some(log) if !problem.follows_header() => log.not_a_table(path),
        _ => FileError::broken(&file_name(path), problem),
    })
}

fn read_unknown(path: &Path, refusal: FileError, purpose: Purpose) -> Result<CaseTable, FileError> {
    if !refusal.is_unknown() && !refusal.is_side_file() {
        return Err(refusal);
    }
    if AgentLog::of(path).is_some() {
        return Err(if refusal.is_side_file() { refusal } else { AgentLog::unreadable(path) });
    }
    let table = match open(path, Request { mapping: &Mapping::default(), purpose }) {
        // One field such as `output` does not make a table of a settings file or of a label table.
        Ok((grid, columns)) if !columns.inputs.is_named && !is_spreadsheet(path) => {
            if refusal.is_side_file() || grid.readable_rows().count() < 2 {
                return Err(refusal);
            }
            cases::read(grid, &columns, purpose)
        }
        opened => opened.and_then(|(grid, columns)| cases::read(grid, &columns, purpose)),
    };
    table.map_err(|problem| {
        let file = file_name(path);
        match (problem, refusal) {
            (Problem::Empty, refusal) => refusal,
            (problem, _) if is_spreadsheet(path) || problem.follows_header() => FileError::broken(&file, problem),
            (problem, FileError::UnknownFormat { .. }) if problem.may_be_table() => {
                FileError::unknown(&file, format!("not a known format: {problem}"))
            }
            (_, refusal) => refusal,
        }
    })
}

fn open(path: &Path, request: Request<'_>) -> Result<(Grid, Columns), Problem> {
    // A large file that is no table is refused unread.
    if let Some(start) = source::read_start(path, request)?
        && let Err(problem) = Columns::find(&start, request)
        && !problem.follows_header()
    {
        return Err(problem);
    }
    let grid = source::read(path, request)?;
    let columns = Columns::find(&grid, request)?;
    Ok((grid, columns))
}
