//! Why a table of cases, or one of its rows, cannot be read.

use std::io;

use super::MAX_COLUMNS;
use crate::{error::ItemError, value::brief};

pub(super) const CALCULATE: &str = "recalculate the workbook in a spreadsheet program, and save it";

/// Why nothing is imported from a table.
#[derive(Debug, thiserror::Error)]
pub(super) enum Problem {
    #[error(transparent)]
    Io(#[from] io::Error),
    #[error(transparent)]
    Csv(#[from] csv::Error),
    #[error("it is not a regular file")]
    NotAFile,
    #[error("it is empty")]
    Empty,
    #[error("it is not text, nor an XLSX workbook without a password; save it as CSV or XLSX")]
    Binary,
    #[error("the workbook is damaged ({}); save it again, or as CSV", brief(.0))]
    DamagedWorkbook(String),
    #[error(
        "the workbook is too large: {part} expands to more than {} MiB; split it, or save the sheet as CSV",
        .limit >> 20
    )]
    LargeWorkbook { part: String, limit: u64 },
    #[error(
        "the sheet {sheet} has a value in row {row}, column {column}, but a table may have at most \
         {MAX_COLUMNS} columns; delete it"
    )]
    WideSheet { sheet: String, row: u64, column: usize },
    #[error("all rows below its header are hidden; clear the filter, or unhide them")]
    HiddenRows,
    #[error(
        "its tasks or answers are among its hidden columns ({0}); unhide them, or name them with --input \
         and --expected"
    )]
    HiddenColumns(String),
    #[error("it is not in UTF-8, UTF-16 or Windows-1252; save it as CSV in UTF-8")]
    Encoding,
    #[error("a table may have at most {} MiB; split it", .0 >> 20)]
    TooLarge(u64),
    #[error("a table may have at most {0} rows; split it")]
    TooManyRows(usize),
    #[error("none of its items is a JSON object with fields")]
    NoObjects,
    #[error(
        "it is one object whose fields have the same keys, so it may be one row or several; save one object for each \
         row, as pandas does with orient='records', or enclose a single row in [ and ]"
    )]
    AmbiguousLayout,
    #[error("it is not valid JSON: {0}")]
    InvalidJson(serde_json::Error),
    #[error("a table may have at most {0} cells; split it")]
    TooManyCells(usize),
    #[error(
        "its columns are {columns}; name the column of the right answers with --expected, and those of the task \
         with --input"
    )]
    NoAnswers { columns: String, is_like_table: bool },
    #[error(
        "its columns are {0}, and none holds a task; name one with --input, or give a table of labels to --outcomes"
    )]
    NoTask(String),
    #[error("{flag} names {name}, but its columns are {columns}")]
    NoSuchColumn { flag: &'static str, name: String, columns: String },
    #[error("{flag} names {name}, which may be any of {columns}; give the whole name, or rename one")]
    AmbiguousColumn { flag: &'static str, name: String, columns: String },
    #[error("both --input and --expected name {0}, so the task would give its answer away")]
    AnswerInTask(String),
    #[error("{column} holds assertions such as {example}, which are not answers; {remedy}")]
    OnlyAssertions { column: String, example: String, remedy: String },
    #[error("{0}")]
    AmbiguousDates(String),
    #[error("two columns are named {0}; rename one")]
    RepeatedColumn(String),
    #[error(
        "the column {label} may hold the right answers or the grades of {answer}; name it with --expected, or \
         rename it to 'expected' or 'grade'"
    )]
    AmbiguousLabel { label: String, answer: String },
    #[error(
        "{place}: the grade in {column} is {value}, so it is unclear which rows passed; add a column 'grade' with only \
         pass and fail, or rename this one if it is no grade"
    )]
    UnknownScale { place: String, column: String, value: String },
    #[error("it has a header and no rows")]
    NoRows,
    #[error("none of its rows can be read; {place}: {reason}")]
    OnlyBadRows { place: String, reason: String },
}

impl Problem {
    /// Whether the file has the columns of a table of cases.
    pub fn follows_header(&self) -> bool {
        matches!(
            self,
            Self::TooManyRows(_)
                | Self::TooManyCells(_)
                | Self::LargeWorkbook { .. }
                | Self::WideSheet { .. }
                | Self::HiddenRows
                | Self::HiddenColumns(_)
                | Self::OnlyAssertions { .. }
                | Self::AmbiguousDates(_)
                | Self::RepeatedColumn(_)
                | Self::AmbiguousLabel { .. }
                | Self::UnknownScale { .. }
                | Self::NoRows
                | Self::OnlyBadRows { .. }
        )
    }

    /// Whether the file may be a table whose columns have other names, or are laid out in another way.
    pub fn may_be_table(&self) -> bool {
        matches!(self, Self::NoAnswers { is_like_table: true, .. } | Self::NoTask(_) | Self::AmbiguousLayout)
    }
}

/// Why one row is skipped.
#[derive(Debug, thiserror::Error)]
pub(super) enum RowError {
    #[error(transparent)]
    Item(#[from] ItemError),
    #[error("it is not a valid JSON object")]
    NotAnObject,
    #[error("it has more cells than the header; quote values that contain the separator")]
    ExtraCells,
    #[error("it has {cells} values for {columns} columns")]
    CellCount { cells: usize, columns: usize },
    #[error("a quotation mark is not closed, so the row reaches to line {0}")]
    OpenQuote(u64),
    #[error("it has bytes that are not UTF-8")]
    NotUtf8,
    #[error("it is longer than {} MiB", super::MAX_ROW_BYTES >> 20)]
    TooLong,
    #[error("its chat is not one question and one answer; import longer chats as runs, with --outcomes")]
    NotOneExchange,
    #[error("its chat has a tool call or an attachment; import such chats as runs, with --outcomes")]
    NotText,
    #[error("its answer has the weight 0")]
    ZeroWeight,
    #[error("{0} leaves it unclear whether the answer is right; name the column that decides 'grade'")]
    Doubted(String),
    #[error("the formula in {0} has no saved result; {CALCULATE}")]
    Uncalculated(String),
    #[error("{0} is empty")]
    Blank(String),
    #[error("the grade in {column} is '{}', and not pass, fail, true, false or a number from 0 to 1", brief(.value))]
    BadGrade { column: String, value: String },
}
