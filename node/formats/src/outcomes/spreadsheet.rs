//! Label tables in CSV, as spreadsheets save it.

use super::row::{ID_COLUMNS, Row, is_label_column, is_verdict_column};
use crate::{
    error::TableError,
    json::same_name,
    scores::platforms::is_export,
    spreadsheet::{self, MAX_TITLE_ROWS, SEPARATORS},
};
use csv::StringRecord;
use serde_json::Value;

/// The parser allocates for each cell of a row, even an empty one.
const MAX_CELLS: usize = 1_000_000;

/// The separator is the one under which some row names an id column and a column of labels.
pub(super) fn rows(text: &str) -> Result<Vec<Row>, TableError> {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    for separator in SEPARATORS {
        if has_wide_row(&text, separator) {
            return Err(TableError::WideRow(MAX_CELLS));
        }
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

fn has_wide_row(text: &str, separator: u8) -> bool {
    let mut cells = 1;
    let mut is_quoted = false;
    // A mark opens a quotation at the start of a cell, or as the second of a doubled pair.
    let mut may_open = true;
    for byte in text.bytes() {
        match byte {
            b'"' if may_open => is_quoted = !is_quoted,
            _ if is_quoted => {}
            b'\n' => {
                cells = 1;
                may_open = true;
            }
            _ if byte != separator => may_open = false,
            _ if cells == MAX_CELLS => return true,
            _ => {
                cells += 1;
                may_open = true;
            }
        }
    }
    false
}

fn is_header(record: &StringRecord) -> bool {
    has_id_column(record) && (record.iter().any(is_label_column) || is_export(&Vec::from_iter(record)))
}

fn has_id_column(record: &StringRecord) -> bool {
    record.iter().any(|cell| ID_COLUMNS.iter().any(|id| same_name(cell, id)))
}

fn row(header: &StringRecord, record: &StringRecord) -> Result<Option<Row>, TableError> {
    // Tables that were joined repeat their header.
    let is_repeat = record == header || (has_id_column(record) && record.iter().any(is_verdict_column));
    if record.iter().all(str::is_empty) || is_repeat {
        return Ok(None);
    }
    if record.iter().skip(header.len()).any(|cell| !cell.is_empty()) {
        return Err(TableError::ExtraCells);
    }
    Row::parse(&header.iter().zip(record).collect::<Value>(), None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wide_row_and_a_long_expected_answer_are_refused() {
        let commas = ",".repeat(MAX_CELLS);
        assert!(matches!(rows(&format!("id,passed\na,true{commas}\n")), Err(TableError::WideRow(_))));
        assert!(rows(&format!("id,passed,note\na,true,\"{commas}\"\n")).is_ok());
        let long = rows(&format!("id,passed,expected\na,false,{}\n", "x".repeat(20_000)));
        assert!(long.is_err_and(|error| error.to_string().contains("expected answer has 20000 bytes")));
    }
}
