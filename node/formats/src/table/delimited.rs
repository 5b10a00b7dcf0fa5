//! Reads the rows of a table in CSV.

use std::io::Cursor;

use csv::{Reader, ReaderBuilder, StringRecord};

use super::{
    MAX_COLUMNS, MAX_ROW_BYTES, Mapping, Purpose, Request,
    error::{Problem, RowError},
    grid::{Cells, Grid},
    header::{Fit, Header, SAMPLE_ROWS},
};
use crate::spreadsheet::SEPARATORS;

/// A text's rows under one separator.
struct Rows<'a> {
    text: &'a str,
    separator: u8,
    reader: Reader<Cursor<&'a str>>,
}

impl<'a> Rows<'a> {
    fn new(text: &'a str, separator: u8) -> Self {
        let reader =
            ReaderBuilder::new().delimiter(separator).has_headers(false).flexible(true).from_reader(Cursor::new(text));
        Self { text, separator, reader }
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

pub(super) fn read(text: &str, request: Request<'_>) -> Result<Grid, Problem> {
    let (separator, found) = find_header(text, request.mapping)?.ok_or(Problem::Empty)?;
    let mut rows = Rows::new(text, separator);
    let mut header = StringRecord::new();
    for _ in 0..=found.row {
        rows.reader.read_record(&mut header)?;
    }
    let mut grid = Grid::with_header("line", header.iter());
    read_rows(&mut rows, &header, &mut grid, request.purpose)?;
    Ok(grid)
}

pub(super) fn has_known_header(text: &str, mapping: &Mapping) -> Result<bool, Problem> {
    Ok(find_header(text, mapping)?.is_some_and(|(_, header)| header.rank.fit == Fit::Whole))
}

/// The likeliest header under any separator, and that separator.
fn find_header(text: &str, mapping: &Mapping) -> Result<Option<(u8, Header)>, Problem> {
    let mut best: Option<(u8, Header)> = None;
    let mut record = StringRecord::new();
    for separator in SEPARATORS {
        let mut rows = Rows::new(text, separator);
        let mut start = Vec::new();
        while start.len() < SAMPLE_ROWS
            && rows.peek(MAX_ROW_BYTES + 1).0.len() <= MAX_ROW_BYTES
            && rows.reader.read_record(&mut record)?
        {
            start.push(record.iter().take(MAX_COLUMNS).map(|cell| cell.trim().to_owned()).collect());
        }
        if let Some(header) = Header::find(&start, mapping)
            && best.as_ref().is_none_or(|(_, best)| header.rank > best.rank)
        {
            best = Some((separator, header));
        }
    }
    Ok(best)
}

fn read_rows(rows: &mut Rows<'_>, header: &StringRecord, grid: &mut Grid, purpose: Purpose) -> Result<(), Problem> {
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
            grid.add(line, Err(RowError::TooLong))?;
            continue;
        }
        if !rows.reader.read_record(&mut record)? {
            return Ok(());
        }
        let trimmed = || record.iter().map(str::trim);
        // Files that were joined repeat their header, each perhaps with a byte order mark.
        let is_header = trimmed().map(|cell| cell.trim_start_matches('\u{feff}')).eq(header.iter().map(str::trim));
        if is_header || trimmed().all(str::is_empty) {
            continue;
        }
        let source = source.trim_end_matches('\n');
        let row = if has_open_quote(source, rows.separator) {
            Err(RowError::OpenQuote(line + source.matches('\n').count() as u64))
        } else if trimmed().skip(header.len()).any(|cell| !cell.is_empty()) {
            Err(RowError::ExtraCells)
        } else {
            Ok(Cells::of_texts(record.iter().take(grid.columns.len()).map(|cell| unpadded(cell, source, purpose))))
        };
        grid.add(line, row)?;
    }
}

/// Spaces around a cell are padding, unless they are within its quotation marks.
fn unpadded<'a>(cell: &'a str, row: &str, purpose: Purpose) -> &'a str {
    let trimmed = cell.trim();
    if trimmed.len() == cell.len() || !row.contains('"') {
        return trimmed;
    }
    if row.contains(&format!("\"{}\"", cell.replace('"', "\"\""))) {
        return cell;
    }
    // After a space, as in `"a", "b"`, the parser takes the marks for text.
    match trimmed.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(inside) if purpose == Purpose::Cases && !inside.contains('"') => inside,
        _ => trimmed,
    }
}

/// The parser accepts a quoted cell that swallows the next rows, or that the end of the file cuts off.
fn has_open_quote(row: &str, separator: u8) -> bool {
    let separator = char::from(separator);
    let mut rest = row;
    loop {
        // A mark within an unquoted cell, as in `a 12" pot`, is text.
        if let Some(quoted) = rest.strip_prefix('"') {
            let Some((content, after)) = split_at_closing_quote(quoted) else { return true };
            // The mark that ends a swallowed row was meant to open a cell, so text follows it.
            let trailing = after.split(separator).next().unwrap_or_default();
            if content.contains('\n') && !trailing.trim().is_empty() {
                return true;
            }
            rest = after;
        }
        let Some((_, next_cells)) = rest.split_once(separator) else { return false };
        rest = next_cells;
    }
}

/// Splits around the first quotation mark that is not doubled.
fn split_at_closing_quote(text: &str) -> Option<(&str, &str)> {
    let mut start = 0;
    loop {
        let at = start + text[start..].find('"')?;
        let after = &text[at + 1..];
        if !after.starts_with('"') {
            return Some((&text[..at], after));
        }
        start = at + 2;
    }
}
