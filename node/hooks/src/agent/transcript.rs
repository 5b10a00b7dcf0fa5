//! Bounded reads from the end of a file that a client is still writing. An unreadable file counts as empty.

use std::{
    fs::{self, File},
    io::{self, Read, Seek, SeekFrom},
    path::Path,
};

use serde_json::Value;

const MAX_READ_BYTES: u64 = 8 * 1024 * 1024;

/// The complete lines after `offset`, and the offset of their end.
pub(super) fn lines_from(path: &Path, offset: u64) -> (String, u64) {
    let (mut bytes, start) = read_from(path, offset).unwrap_or_default();
    bytes.truncate(bytes.iter().rposition(|byte| *byte == b'\n').map_or(0, |at| at + 1));
    (String::from_utf8_lossy(&bytes).into_owned(), start + bytes.len() as u64)
}

/// The end of a file.
pub(super) fn tail(path: &Path) -> String {
    String::from_utf8_lossy(&read_from(path, 0).unwrap_or_default().0).into_owned()
}

/// The JSON lines that contain `needle`. Other lines are not parsed.
pub(super) fn records<'a>(lines: &'a str, needle: &'a str) -> impl DoubleEndedIterator<Item = Value> + 'a {
    lines.lines().filter(move |line| line.contains(needle)).filter_map(|line| serde_json::from_str(line).ok())
}

/// The elements of an array; none for any other value.
pub(super) fn elements(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn read_from(path: &Path, offset: u64) -> io::Result<(Vec<u8>, u64)> {
    let metadata = fs::metadata(path)?;
    // Opening a pipe would block.
    if !metadata.is_file() {
        return Err(io::ErrorKind::InvalidInput.into());
    }
    let start = offset.clamp(metadata.len().saturating_sub(MAX_READ_BYTES), metadata.len());
    let mut file = File::open(path)?;
    let mut bytes = Vec::new();
    file.seek(SeekFrom::Start(start))?;
    file.take(metadata.len() - start).read_to_end(&mut bytes)?;
    Ok((bytes, start))
}
