//! File system helpers. Everything is created for the owner alone.

mod durable_names;

use std::{
    fs,
    io::{self, Write},
    ops::Range,
    path::{Path, PathBuf},
    time::Duration,
};

use folklore_os::{
    Replacement,
    file::{self, FileExt},
    private,
};
use serde::Serialize;

use self::durable_names::DurableNames;
use crate::integrity;

/// A temporary file of this age was left by a process that died.
const ORPHAN_AGE: Duration = Duration::from_secs(3600);

/// An I/O error, with the path at which it occurred.
#[derive(Debug, thiserror::Error)]
#[error("{}: {source}", .path.display())]
pub struct FileError {
    path: PathBuf,
    source: io::Error,
}

/// Runs `operation` and names `path` in its error.
pub fn at<T>(path: &Path, operation: impl FnOnce() -> io::Result<T>) -> Result<T, FileError> {
    operation().map_err(|source| FileError { path: path.to_owned(), source })
}

/// Turns "not found" into `None`.
pub fn optional<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

/// `None` if there is no such file.
pub fn read(path: &Path) -> Result<Option<Vec<u8>>, FileError> {
    at(path, || optional(fs::read(path)))
}

/// Stages `bytes` as the next contents of `path`, whose directory is created if necessary.
pub fn stage(path: &Path, bytes: &[u8]) -> io::Result<Replacement> {
    private::create_dir(path.parent().unwrap_or(path))?;
    Replacement::new(path)?.with(bytes)
}

/// Replaces a file atomically and durably.
pub fn replace(path: &Path, bytes: &[u8]) -> Result<(), FileError> {
    at(path, || {
        stage(path, bytes)?.commit()?;
        path.parent().map_or(Ok(()), sync_name_once)
    })
}

/// Like [`replace`], with `value` as JSON and its checksum.
pub fn replace_json(path: &Path, value: &impl Serialize) -> Result<(), FileError> {
    replace(path, &at(path, || integrity::encode(value))?)
}

/// Encodes each item as a line of JSON with a checksum.
pub fn json_lines(items: &[impl Serialize]) -> io::Result<Vec<u8>> {
    let mut lines = Vec::new();
    for item in items {
        lines.append(&mut integrity::encode(item)?);
    }
    Ok(lines)
}

/// Writes JSON lines at `offset` of an existing file. Returns the offset after the last line.
pub fn write_lines(path: &Path, offset: u64, items: &[impl Serialize], sync: bool) -> io::Result<u64> {
    let lines = json_lines(items)?;
    let file = fs::File::options().write(true).open(path)?;
    file.write_all_at(&lines, offset)?;
    if sync {
        file.sync_data()?;
    }
    Ok(offset + lines.len() as u64)
}

/// Appends JSON lines to an existing file whose last line may be incomplete. Returns the file, which is not synced.
pub fn append_lines(path: &Path, items: &[impl Serialize]) -> io::Result<fs::File> {
    let mut lines = vec![b'\n'];
    lines.append(&mut json_lines(items)?);
    let mut file = fs::File::options().append(true).open(path)?;
    file.write_all(&lines)?;
    Ok(file)
}

/// Each line of a file's `content` with its line break, and the range of its bytes.
pub fn lines_at(content: &[u8]) -> impl Iterator<Item = (Range<u64>, &[u8])> {
    let mut end = 0;
    integrity::lines(content).map(move |text| {
        let start = end;
        end += text.len() as u64;
        (start..end, text)
    })
}

/// Durably overwrites some [lines](lines_at) with spaces. That needs no disk space, and moves no other line.
pub fn blank_lines(path: &Path, lines: &[Range<u64>]) -> Result<(), FileError> {
    at(path, || {
        let Some(file) = optional(fs::File::options().write(true).open(path))? else { return Ok(()) };
        write_blank_lines(&file, lines)?;
        file.sync_data()
    })
}

pub(crate) fn write_blank_lines(file: &fs::File, lines: &[Range<u64>]) -> io::Result<()> {
    for line in lines {
        let mut blank = vec![b' '; (line.end - line.start - 1) as usize];
        blank.push(b'\n');
        file.write_all_at(&blank, line.start)?;
    }
    Ok(())
}

/// Syncs the directories of `HOME/hooks/DIR/FILE`, two of which may be new.
pub fn sync_parents(path: &Path) -> io::Result<()> {
    let Some(dir) = path.parent() else { return Ok(()) };
    file::sync(dir)?;
    sync_name_once(dir)
}

/// Syncs the two directories above `dir`, unless this process has done so since `dir` was created.
fn sync_name_once(dir: &Path) -> io::Result<()> {
    static SYNCED: DurableNames = DurableNames::new();
    SYNCED.ensure(dir, || dir.ancestors().skip(1).take(2).try_for_each(file::sync))
}

/// Makes a file that was written without a sync durable, with its name. It may have been deleted since.
pub fn sync(path: &Path) -> Result<(), FileError> {
    let file = at(path, || optional(fs::File::options().write(true).open(path)))?;
    file.map_or(Ok(()), |file| at(path, || file.sync_all().and_then(|()| sync_parents(path))))
}

/// Like [`sync`], for a file whose name is durable.
pub fn sync_contents(path: &Path) -> Result<(), FileError> {
    at(path, || optional(fs::File::options().write(true).open(path))?.map_or(Ok(()), |file| file.sync_data()))
}

/// Returns whether the file existed.
pub fn remove(path: &Path) -> Result<bool, FileError> {
    at(path, || Ok(optional(fs::remove_file(path))?.is_some()))
}

/// The sorted names in `dir`, without temporary files. Deletes orphaned temporary files.
pub fn list(dir: &Path) -> Result<Vec<String>, FileError> {
    at(dir, || {
        let mut names = Vec::new();
        for entry in optional(fs::read_dir(dir))?.into_iter().flatten() {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if !name.starts_with(Replacement::PREFIX) {
                names.push(name);
            } else if entry.metadata().is_ok_and(|metadata| age(&metadata) > ORPHAN_AGE) {
                optional(fs::remove_file(entry.path()))?;
            }
        }
        names.sort_unstable();
        Ok(names)
    })
}

/// The time since a file was last written.
pub fn age(metadata: &fs::Metadata) -> Duration {
    metadata.modified().ok().and_then(|time| time.elapsed().ok()).unwrap_or_default()
}
