//! Label tables in CSV, as spreadsheets save it.

use super::row::{ID_COLUMNS, Row, is_verdict_column};
use crate::{error::TableError, json::same_name};
use csv::{ReaderBuilder, StringRecord, Trim};
use serde_json::Value;

/// Rows searched for the header, which may follow a title.
const MAX_TITLE_ROWS: usize = 32;

/// The separator is the one under which some row names an id column and a verdict column.
pub(super) fn rows(text: &str) -> Result<Vec<Row>, TableError> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    for separator in *b",;\t|" {
        let mut builder = ReaderBuilder::new();
        builder.delimiter(separator).has_headers(false).flexible(true).trim(Trim::All);
        let mut records = builder.from_reader(text.as_bytes()).into_records();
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
