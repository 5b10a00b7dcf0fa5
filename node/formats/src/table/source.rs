//! Reads a file into a grid, in the format that its content has.

use std::{
    borrow::Cow,
    io::{self, Read},
    path::Path,
};

use folklore_os::text::{self, Text};

use super::{MAX_BYTES, Request, delimited, error::Problem, grid::Grid, json, workbook};
use crate::input::{Compression, DiskFile, ImportFile};

/// The columns must be named within this many bytes.
const START_BYTES: u64 = 1024 * 1024;
/// In a short table, the detector confuses other code pages with each other.
const CODE_PAGE: &str = "windows-1252";

pub(super) fn read(path: &Path, request: Request<'_>) -> Result<Grid, Problem> {
    let mut file = open(path)?;
    if file.compression == Some(Compression::Zip) {
        return workbook::read(path, request.mapping);
    }
    // Counting first keeps a compressed file that is too large out of memory.
    let size = io::copy(&mut file.open()?.take(MAX_BYTES + 1), &mut io::sink())?;
    if size > MAX_BYTES {
        return Err(Problem::TooLarge(MAX_BYTES));
    }
    let mut bytes = Vec::with_capacity(size as usize);
    file.open()?.take(MAX_BYTES).read_to_end(&mut bytes)?;
    parse(&text::decode(&bytes), request)
}

/// The first rows of a large file. `None` for a small file, and if the start does not show the columns.
pub(super) fn read_start(path: &Path, request: Request<'_>) -> Result<Option<Grid>, Problem> {
    let mut file = open(path)?;
    if file.compression == Some(Compression::Zip) {
        return Ok(None);
    }
    let mut bytes = Vec::new();
    if (file.open()?.take(START_BYTES).read_to_end(&mut bytes)? as u64) < START_BYTES {
        return Ok(None);
    }
    let text = text::decode(&bytes);
    let may_be_wrapper = text.as_str().trim_start().starts_with('{');
    match parse(&text, request) {
        Err(Problem::InvalidJson(_)) if may_be_wrapper => Ok(None),
        grid => grid.map(Some),
    }
}

fn open(path: &Path) -> Result<DiskFile<'_>, Problem> {
    // Opening a pipe would wait for a writer.
    let metadata = path.metadata()?;
    if !metadata.is_file() {
        return Err(Problem::NotAFile);
    }
    if metadata.len() > MAX_BYTES {
        return Err(Problem::TooLarge(MAX_BYTES));
    }
    Ok(DiskFile::new(path, None)?)
}

fn parse(text: &Text<'_>, request: Request<'_>) -> Result<Grid, Problem> {
    if text.exact().is_err() && text.as_str().contains('\0') {
        return Err(Problem::Binary);
    }
    if text.code_page().is_some_and(|name| name != CODE_PAGE) {
        return Err(Problem::Encoding);
    }
    // DOS tools end a file with Ctrl-Z.
    let content = &*with_line_feeds(text.as_str().trim_end_matches('\u{1a}'));
    let mut grid = match content.trim_start().chars().next() {
        None => return Err(Problem::Empty),
        Some('[' | '{') => json::read(content, request.mapping)?,
        // A comment or a broken line may precede JSON lines.
        Some(_) if json::is_json_lines(content) && !delimited::has_known_header(content, request.mapping)? => {
            json::read(content, request.mapping)?
        }
        Some(_) => delimited::read(content, request)?,
    };
    grid.is_damaged = text.is_damaged();
    if text.code_page().is_some() {
        grid.notes.push("it is not UTF-8, and was read as Windows-1252".to_owned());
    }
    Ok(grid)
}

/// Turns the table's own line ending into `\n`. Where lines already end so, a carriage return belongs to its cell.
fn with_line_feeds(text: &str) -> Cow<'_, str> {
    match text.chars().find(|c| matches!(c, '\r' | '\n')) {
        Some('\r') => Cow::Owned(text.replace("\r\n", "\n").replace('\r', "\n")),
        _ => Cow::Borrowed(text),
    }
}
