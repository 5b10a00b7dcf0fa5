//! Tables of tasks and answers, in CSV or JSON, which an import stores as examples.
//!
//! Almost any row with two texts could be such a table. It is therefore not among [`formats`](crate::formats), and the
//! importer tries it only on a file that they all refuse. A table is read whole, because a later row may overrule an
//! earlier one.

mod chats;
mod columns;
mod delimited;
mod error;
mod exported;
mod objects;
mod rows;
mod text;
mod verdicts;

use std::{io::Read, path::Path};

#[doc(hidden)]
pub use self::exported::{EXPORT_HEADER, export_row};
pub use self::rows::{BadRow, SolvedTask, Table};
use self::{error::Problem, text::Text};
use crate::{
    FileError, file_name,
    input::{DiskFile, Source},
    paths::has_extension,
    walk::uncompressed,
};

/// The word for `--format`.
pub const NAME: &str = "examples";
/// The description for `folklore formats`.
pub const SHAPE: &str = "CSV or JSON lines with the columns input and answer, and optionally grade and expected";

const MAX_BYTES: u64 = 256 * 1024 * 1024;
/// The columns must be named within this many bytes. A large file that is no table is then refused unread.
const START_BYTES: u64 = 1024 * 1024;
/// A longer row is skipped unparsed. This also bounds the number of its cells.
const MAX_ROW_BYTES: usize = 1024 * 1024;
const TABLE_EXTENSIONS: [&str; 5] = ["csv", "tsv", "xlsx", "xls", "ods"];

/// Reads a file that the user has called a table.
pub fn read(path: &Path) -> Result<Table, FileError> {
    parse(path).map_err(|problem| FileError::broken(&file_name(path), problem))
}

/// Reads a file that the other formats have refused. Returns their `refusal` if it does not look like a table either.
pub fn read_refused(path: &Path, refusal: FileError) -> Result<Table, FileError> {
    if !refusal.is_unknown() && !refusal.is_side_file() {
        return Err(refusal);
    }
    parse(path).map_err(|problem| {
        let file = file_name(path);
        let is_named_as_table = has_extension(&uncompressed(path), &TABLE_EXTENSIONS);
        match (problem, refusal) {
            (Problem::Empty, refusal) => refusal,
            (problem, _) if is_named_as_table || problem.follows_header() => FileError::broken(&file, problem),
            (problem @ Problem::OneColumnMissing { .. }, FileError::UnknownFormat { .. }) => {
                FileError::unknown(&file, format!("not a known format: {problem}"))
            }
            (_, refusal) => refusal,
        }
    })
}

fn parse(path: &Path) -> Result<Table, Problem> {
    let start = read_start(path, START_BYTES)?;
    if (start.len() as u64) < START_BYTES {
        return parse_bytes(start);
    }
    if let Err(problem) = parse_bytes(start)
        && !problem.follows_header()
    {
        return Err(problem);
    }
    let bytes = read_start(path, MAX_BYTES + 1)?;
    if bytes.len() as u64 > MAX_BYTES {
        return Err(Problem::TooLarge(MAX_BYTES));
    }
    parse_bytes(bytes)
}

fn parse_bytes(bytes: Vec<u8>) -> Result<Table, Problem> {
    let text = Text::decode(bytes)?;
    let mut table = match text.content.trim_start().chars().next() {
        None => return Err(Problem::Empty),
        Some('[' | '{') => objects::read(&text)?,
        Some(_) => match delimited::read(&text) {
            // A comment or a broken line may precede JSON lines.
            Err(problem) if !problem.follows_header() && objects::is_json_lines(&text.content) => objects::read(&text)?,
            read => read?,
        },
    };
    if text.is_windows_1252 {
        table.reading.push_str("; it is not UTF-8, and was read as Windows-1252");
    }
    Ok(table)
}

/// The first `limit` bytes of a file, after decompression.
fn read_start(path: &Path, limit: u64) -> Result<Vec<u8>, Problem> {
    // Opening a pipe would wait for a writer.
    let metadata = path.metadata()?;
    if !metadata.is_file() {
        return Err(Problem::NotAFile);
    }
    if metadata.len() > MAX_BYTES {
        return Err(Problem::TooLarge(MAX_BYTES));
    }
    let mut source = DiskFile::new(path, None)?;
    let mut bytes = Vec::new();
    source.text()?.take(limit).read_to_end(&mut bytes)?;
    Ok(bytes)
}
