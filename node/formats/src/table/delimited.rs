//! Reads the rows of a table in CSV.

use csv::{Reader, StringRecord};

use super::{
    columns::{Columns, MAX_COLUMNS},
    error::{Problem, RowError},
    rows::{Table, TableBuilder},
    text::Text,
};
use crate::spreadsheet::{self, MAX_TITLE_ROWS, SEPARATORS};

/// The separator is the one under which some early row names the tasks and the answers.
pub(super) fn read(text: &Text) -> Result<Table, Problem> {
    // Failing that, the error quotes the widest row that could be a header.
    let mut problem = Problem::Empty;
    let mut widest = 0;
    for separator in SEPARATORS {
        let mut reader = spreadsheet::reader(&text.content, separator);
        let mut record = StringRecord::new();
        let mut is_in_title = true;
        for _ in 0..MAX_TITLE_ROWS {
            if !reader.read_record(&mut record)? {
                break;
            }
            let names = cells(&record);
            let width = names.iter().filter(|name| !name.is_empty()).count();
            match Columns::find(&names) {
                Ok(columns) => return read_rows(reader, &record, &columns, text),
                Err(found) if found.follows_header() => return Err(found),
                Err(found) if is_in_title && width > widest => {
                    problem = found;
                    widest = width;
                }
                Err(_) => {}
            }
            is_in_title &= width < 2;
        }
    }
    Err(problem)
}

fn read_rows(
    mut reader: Reader<&[u8]>,
    header: &StringRecord,
    columns: &Columns,
    text: &Text,
) -> Result<Table, Problem> {
    let mut table = TableBuilder::new(columns, text);
    let mut record = StringRecord::new();
    loop {
        let start = reader.position().clone();
        if !reader.read_record(&mut record)? {
            return table.finish();
        }
        // Files that were joined repeat their header, each perhaps with a byte order mark.
        let is_header = record.iter().map(|cell| cell.trim_start_matches('\u{feff}')).eq(header.iter());
        if is_header || record.iter().all(str::is_empty) {
            continue;
        }
        // The reader's position lies before the empty lines that it skips.
        let consumed = text.content.get(start.byte() as usize..reader.position().byte() as usize).unwrap_or_default();
        let line = start.line() + consumed.bytes().take_while(|byte| *byte == b'\n').count() as u64;
        let source = consumed.trim_matches('\n');
        let row = if has_open_quote(source) {
            Err(RowError::OpenQuote(line + source.matches('\n').count() as u64))
        } else if record.iter().skip(header.len()).any(|cell| !cell.is_empty()) {
            Err(RowError::ExtraCells)
        } else {
            Ok(cells(&record))
        };
        table.add(format!("line {line}"), row)?;
    }
}

fn cells(record: &StringRecord) -> Vec<String> {
    record.iter().take(MAX_COLUMNS).map(str::to_owned).collect()
}

/// The parser accepts a quoted cell that swallows the next rows, or that the end of the file cuts off.
fn has_open_quote(row: &str) -> bool {
    let quotes = row.matches('"').count();
    // A mark within an unquoted cell, as in `a 12" pot`, is text.
    let opens_cell = |at: usize| at == 0 || SEPARATORS.contains(&row.as_bytes()[at - 1]);
    quotes % 2 == 1 && (row.contains('\n') || row.rfind('"').is_some_and(opens_cell))
}
