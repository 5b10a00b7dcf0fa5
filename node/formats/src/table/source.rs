//! Reads a file into a grid, in the format that its content has.

use std::{
    io::{self, Read},
    path::Path,
};

use super::{MAX_BYTES, Request, delimited, error::Problem, grid::Grid, json, text::Text, workbook};
use crate::{
    input::{Compression, DiskFile, Source},
    json::strip_bom,
};

/// The columns must be named within this many bytes.
const START_BYTES: u64 = 1024 * 1024;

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
    file.text()?.take(2 * MAX_BYTES).read_to_end(&mut bytes)?;
    parse(bytes, request)
}

/// The first rows of a large file. `None` for a small file, and if the start does not show the columns.
pub(super) fn read_start(path: &Path, request: Request<'_>) -> Result<Option<Grid>, Problem> {
    let mut file = open(path)?;
    if file.compression == Some(Compression::Zip) {
        return Ok(None);
    }
    let mut bytes = Vec::new();
    if (file.text()?.take(START_BYTES).read_to_end(&mut bytes)? as u64) < START_BYTES {
        return Ok(None);
    }
    let may_be_wrapper = strip_bom(&bytes).trim_ascii_start().starts_with(b"{");
    match parse(bytes, request) {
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

fn parse(bytes: Vec<u8>, request: Request<'_>) -> Result<Grid, Problem> {
    let text = Text::decode(bytes)?;
    let content = text.content.as_str();
    let mut grid = match content.trim_start().chars().next() {
        None => return Err(Problem::Empty),
        Some('[' | '{') => json::read(content, request.mapping)?,
        // A comment or a broken line may precede JSON lines.
        Some(_) if json::is_json_lines(content) && !delimited::has_known_header(content, request.mapping)? => {
            json::read(content, request.mapping)?
        }
        Some(_) => delimited::read(content, request)?,
    };
    grid.is_damaged = text.is_damaged;
    if text.is_windows_1252 {
        grid.notes.push("it is not UTF-8, and was read as Windows-1252".to_owned());
    }
    Ok(grid)
}
