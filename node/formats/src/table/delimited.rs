//! Reads the rows of a table in CSV.

use std::{cmp::Reverse, io::Cursor};

use csv::{Reader, ReaderBuilder, StringRecord};

use super::{
    MAX_ROW_BYTES,
    columns::{Columns, MAX_COLUMNS},
    error::{Problem, RowError},
    rows::{Table, TableBuilder},
    text::Text,
};
use crate::spreadsheet::{MAX_TITLE_ROWS, SEPARATORS};

/// A text's rows under one separator.
struct Rows<'a> {
    text: &'a str,
    separator: u8,
    reader: Reader<Cursor<&'a str>>,
    /// No row so far has had two cells.
    is_in_title: bool,
}

impl<'a> Rows<'a> {
    fn new(text: &'a str, separator: u8) -> Self {
        let reader =
            ReaderBuilder::new().delimiter(separator).has_headers(false).flexible(true).from_reader(Cursor::new(text));
        Self { text, separator, reader, is_in_title: true }
    }

    /// Up to `limit` bytes of the next row, and the empty lines before it. Unlike the parser, this allocates nothing.
    fn peek(&self, limit: usize) -> (&'a [u8], &'a [u8]) {
        let rest = self.text.as_bytes().get(self.reader.position().byte() as usize..).unwrap_or_default();
        let (blank, rest) = rest.split_at(rest.iter().take_while(|byte| matches!(byte, b'\r' | b'\n')).count());
        let rest = &rest[..rest.len().min(limit)];
        let mut is_quoted = false;
        // A mark opens a quotation at the start of a cell, or as the second of a doubled pair.
        let mut may_open = true;
        for (at, &byte) in rest.iter().enumerate() {
            match byte {
                b'"' if may_open => is_quoted = !is_quoted,
                _ if is_quoted => {}
                b'\r' | b'\n' => return (&rest[..at], blank),
                _ => may_open = byte == self.separator,
            }
        }
        (rest, blank)
    }
}

/// The header is the first row that names the tasks and the answers, under any separator.
pub(super) fn read(text: &Text) -> Result<Table, Problem> {
    // Failing that, the error quotes the likeliest header. Width comes last, because cells may be full of separators.
    let mut problem = Problem::Empty;
    let mut best = None;
    let mut readings = SEPARATORS.map(|separator| Rows::new(&text.content, separator));
    let mut record = StringRecord::new();
    for number in 0..MAX_TITLE_ROWS {
        for rows in &mut readings {
            let (source, _) = rows.peek(MAX_ROW_BYTES + 1);
            if source.len() > MAX_ROW_BYTES || !rows.reader.read_record(&mut record)? {
                continue;
            }
            let names = cells(&record);
            let found = match Columns::find(&names) {
                Ok(columns) => return read_rows(rows, &record, &columns, text),
                Err(found) if found.follows_header() => return Err(found),
                Err(found) => found,
            };
            let width = names.iter().filter(|name| !name.is_empty()).count();
            let rank = Some((matches!(found, Problem::OneColumnMissing { .. }), width > 1, Reverse(number), width));
            if rows.is_in_title && width > 0 && rank > best {
                problem = found;
                best = rank;
            }
            rows.is_in_title &= width < 2;
        }
    }
    Err(problem)
}

fn read_rows(rows: &mut Rows<'_>, header: &StringRecord, columns: &Columns, text: &Text) -> Result<Table, Problem> {
    let mut table = TableBuilder::new(columns, text);
    let mut record = StringRecord::new();
    loop {
        let mut position = rows.reader.position().clone();
        let (source, blank) = rows.peek(usize::MAX);
        let end = position.byte() + (blank.len() + source.len()) as u64;
        let source = String::from_utf8_lossy(source);
        let line = position.line() + String::from_utf8_lossy(blank).matches('\n').count() as u64;
        if source.len() > MAX_ROW_BYTES {
            position.set_byte(end).set_line(line + source.matches('\n').count() as u64);
            rows.reader.seek(position)?;
            table.add(format!("line {line}"), Err(RowError::TooLong))?;
            continue;
        }
        if !rows.reader.read_record(&mut record)? {
            return table.finish();
        }
        let trimmed = || record.iter().map(str::trim);
        // Files that were joined repeat their header, each perhaps with a byte order mark.
        let is_header = trimmed().map(|cell| cell.trim_start_matches('\u{feff}')).eq(header.iter().map(str::trim));
        if is_header || trimmed().all(str::is_empty) {
            continue;
        }
        let source = source.trim_end_matches('\n');
        let row = if has_open_quote(source) {
            Err(RowError::OpenQuote(line + source.matches('\n').count() as u64))
        } else if trimmed().skip(header.len()).any(|cell| !cell.is_empty()) {
            Err(RowError::ExtraCells)
        } else {
            Ok(cells_with_whole_answers(&record, source, columns))
        };
        table.add(format!("line {line}"), row)?;
    }
}

fn cells(record: &StringRecord) -> Vec<String> {
    record.iter().take(MAX_COLUMNS).map(|cell| cell.trim().to_owned()).collect()
}

/// Spaces around an answer are padding, unless they are within its quotation marks.
fn cells_with_whole_answers(record: &StringRecord, source: &str, columns: &Columns) -> Vec<String> {
    let mut cells = cells(record);
    for at in columns.answer.into_iter().chain(columns.expected) {
        if let Some(whole) = record.get(at)
            && whole != whole.trim()
            && source.contains(&format!("\"{}\"", whole.replace('"', "\"\"")))
        {
            whole.clone_into(&mut cells[at]);
        }
    }
    cells
}

/// The parser accepts a quoted cell that swallows the next rows, or that the end of the file cuts off.
fn has_open_quote(row: &str) -> bool {
    let quotes = row.matches('"').count();
    // A mark within an unquoted cell, as in `a 12" pot`, is text.
    let opens_cell = |at: usize| at == 0 || SEPARATORS.contains(&row.as_bytes()[at - 1]);
    quotes % 2 == 1 && (row.contains('\n') || row.rfind('"').is_some_and(opens_cell))
}
