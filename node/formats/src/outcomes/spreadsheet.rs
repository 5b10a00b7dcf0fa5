//! Label tables in CSV, as spreadsheets save it.

use super::row::{ID_COLUMNS, Row, is_verdict_column};
use crate::{
    error::TableError,
    json::same_name,
    spreadsheet::{self, MAX_TITLE_ROWS, SEPARATORS},
};
use csv::StringRecord;
use serde_json::Value;

/// The separator is the one under which some row names an id column and a verdict column.
pub(super) fn rows(text: &str) -> Result<Vec<Row>, TableError> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    for separator in SEPARATORS {
        let mut records = spreadsheet::reader(&text, separator).into_records();
        let Some(header) = records.by_ref().take(MAX_TITLE_ROWS).flatten().find(is_header) else { continue };
        let rows = records.map(|record| {
            let record = record?;
            let line = record.position().map_or(0, csv::Position::line);
            row(&header, &record).map_err(|error| error.at(format!("line {line}")))
        });
        return rows.filter_map(Result::transpose).collect();
    }
    Err(TableError::NoHeader)
}

fn is_header(record: &StringRecord) -> bool {
    record.iter().any(is_verdict_column) && record.iter().any(|cell| ID_COLUMNS.iter().any(|id| same_name(cell, id)))
}

fn row(header: &StringRecord, record: &StringRecord) -> Result<Option<Row>, TableError> {
    if record.iter().all(str::is_empty) || is_header(record) {
        return Ok(None);
    }
    if record.iter().skip(header.len()).any(|cell| !cell.is_empty()) {
        return Err(TableError::ExtraCells);
    }
    Row::parse(&header.iter().zip(record).collect::<Value>(), None)
}
