//! Why a table of examples, or one of its rows, cannot be read.

use std::io;

use crate::{error::ItemError, value::brief};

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
    #[error("it is a workbook, an archive or other binary data; save it as CSV")]
    Binary,
    #[error("it is not in UTF-8, UTF-16 or Windows-1252; save it as CSV in UTF-8")]
    Encoding,
    #[error("a table may have at most {} MiB; split it", .0 >> 20)]
    TooLarge(u64),
    #[error("a table may have at most {0} rows; split it")]
    TooManyRows(usize),
    #[error("none of its items is a JSON object with fields")]
    NoObjects,
    #[error(
        "its columns are {0}; to import it as examples, name the tasks' column 'input' and the answers' column 'answer'"
    )]
    UnknownColumns(String),
    #[error("its columns are {columns}; to import it as examples, name the column of the {content} '{name}'")]
    OneColumnMissing { columns: String, content: &'static str, name: &'static str },
    #[error("two columns are named {0}; rename one")]
    RepeatedColumn(String),
    #[error(
        "the column {label} may hold the right answers or the grades of {answer}; rename it to 'expected' or 'grade'"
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
    /// Whether the file has the columns of a table of examples.
    pub fn follows_header(&self) -> bool {
        matches!(
            self,
            Self::TooManyRows(_)
                | Self::RepeatedColumn(_)
                | Self::AmbiguousLabel { .. }
                | Self::UnknownScale { .. }
                | Self::NoRows
                | Self::OnlyBadRows { .. }
        )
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
    #[error("{0} is empty")]
    Blank(String),
    #[error("the grade in {column} is '{}', and not pass, fail, true, false or a number from 0 to 1", brief(.value))]
    BadGrade { column: String, value: String },
}
