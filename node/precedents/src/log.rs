//! The files of a site's cases: numbered segments with one case on each line.
//!
//! A new case is appended, and an erased one is overwritten with spaces. The order of lines means nothing.

use std::{
    collections::BTreeMap,
    fs::File,
    ops::Range,
    path::{Path, PathBuf},
};

use folklore_config::private_files::{self as files, FileError};
use folklore_os::file::FileExt;
use folklore_store::integrity;
use rayon::prelude::*;

use super::case::Case;

/// The directory in a home.
pub const DIR: &str = "episodes/precedents";
const EXTENSION: &str = ".jsonl";
/// A segment of this size gets no further cases.
const SEGMENT_BYTES: u64 = 4 * 1024 * 1024;
/// A full segment is rewritten once cases take less than one part in this many of it.
const SPARSE_PARTS: u64 = 4;

/// The segment and the byte range in which a case is stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct CasePosition {
    pub segment: u64,
    /// With the line break.
    pub line: Range<u64>,
}

impl CasePosition {
    pub fn bytes(&self) -> u64 {
        self.line.end - self.line.start
    }
}

#[derive(Default)]
struct Segment {
    /// The end of its last whole line.
    bytes: u64,
    /// The size of its cases.
    used: u64,
}

pub(crate) struct CaseLog {
    dir: PathBuf,
    segments: BTreeMap<u64, Segment>,
}

impl CaseLog {
    /// Returns what `prepare` makes of each intact case, the latest to be written last.
    pub fn open<T: Send>(home: &Path, prepare: impl Fn(CasePosition, &Case) -> T + Sync) -> (Self, Vec<T>) {
        let mut log = Self { dir: home.join(DIR), segments: BTreeMap::new() };
        let names = files::list(&log.dir).inspect_err(|error| tracing::warn!(%error, "cannot list the cases"));
        let number = |name: &String| name.strip_suffix(EXTENSION)?.parse::<u64>().ok();
        let mut numbers = Vec::from_iter(names.unwrap_or_default().iter().filter_map(number));
        numbers.sort_unstable();
        let mut cases = Vec::new();
        for number in numbers {
            let path = log.path(number);
            let content = files::read(&path).inspect_err(|error| tracing::warn!(%error, "leaving out some cases"));
            // Nothing is appended to a segment that cannot be read.
            let mut segment = Segment { bytes: SEGMENT_BYTES, used: SEGMENT_BYTES };
            if let Ok(content) = content {
                let content = content.unwrap_or_default();
                let lines = Vec::from_iter(files::lines_at(&content).filter(|(_, text)| text.ends_with(b"\n")));
                segment = Segment { bytes: lines.last().map_or(0, |(line, _)| line.end), used: 0 };
                let read = |(line, text): (Range<u64>, &[u8])| {
                    let place = CasePosition { segment: number, line };
                    Some((place.bytes(), prepare(place, &integrity::decode_line(&path, text)?)))
                };
                // A site with few cases needs no threads for this.
                let is_small = content.len() < 64 * 1024;
                let read: Vec<_> = if is_small {
                    lines.into_iter().filter_map(read).collect()
                } else {
                    lines.into_par_iter().filter_map(read).collect()
                };
                for (bytes, case) in read {
                    segment.used += bytes;
                    cases.push(case);
                }
            }
            log.segments.insert(number, segment);
        }
        (log, cases)
    }

    /// Durably writes some cases, all or none.
    pub fn append(&mut self, cases: &[&Case]) -> Result<Vec<CasePosition>, FileError> {
        let number = match self.segments.last_key_value() {
            Some((number, segment)) if segment.bytes < SEGMENT_BYTES && segment.used > 0 => *number,
            last => last.map_or(1, |(number, _)| number + 1),
        };
        let path = self.path(number);
        let start = self.segments.get(&number).map_or(0, |segment| segment.bytes);
        let mut content = Vec::new();
        let mut places = Vec::new();
        for case in cases {
            let line_start = start + content.len() as u64;
            content.append(&mut files::at(&path, || integrity::encode(case))?);
            places.push(CasePosition { segment: number, line: line_start..start + content.len() as u64 });
        }
        if start == 0 {
            files::replace(&path, &content)?;
        } else {
            files::at(&path, || {
                let file = File::options().write(true).open(&path)?;
                // An interrupted write may have left more than this one replaces.
                file.set_len(start)?;
                let written = file.write_all_at(&content, start).and_then(|()| file.sync_data());
                written.or_else(|error| file.set_len(start).and(Err(error)))
            })?;
        }
        let segment = self.segments.entry(number).or_default();
        segment.bytes += content.len() as u64;
        segment.used += content.len() as u64;
        Ok(places)
    }

    /// Durably erases some cases. That needs no disk space.
    pub fn erase(&mut self, places: impl IntoIterator<Item = CasePosition>) -> Result<(), FileError> {
        let mut by_segment = BTreeMap::<u64, Vec<Range<u64>>>::new();
        for place in places {
            by_segment.entry(place.segment).or_default().push(place.line);
        }
        for (number, lines) in by_segment {
            let path = self.path(number);
            let Some(segment) = self.segments.get_mut(&number) else { continue };
            files::blank_lines(&path, &lines)?;
            segment.used = segment.used.saturating_sub(lines.iter().map(|line| line.end - line.start).sum());
            if segment.used == 0 {
                files::remove(&path)?;
                self.segments.remove(&number);
            }
        }
        Ok(())
    }

    /// `None` if it is damaged.
    pub fn read(&self, place: &CasePosition) -> Result<Option<Case>, FileError> {
        let path = self.path(place.segment);
        let mut line = vec![0; place.bytes() as usize];
        files::at(&path, || File::open(&path)?.read_exact_at(&mut line, place.line.start))?;
        Ok(integrity::decode_line(&path, &line))
    }

    /// The lines of the file at `path` for which `has_words` holds, whether or not they are intact.
    pub fn lines_with(&self, path: &Path, has_words: impl Fn(&str) -> bool) -> Result<Vec<CasePosition>, FileError> {
        let Some(segment) = self.segments.keys().copied().find(|it| self.path(*it) == path) else {
            return Ok(Vec::new());
        };
        let content = files::read(path)?.unwrap_or_default();
        let found = files::lines_at(&content).filter(|(_, text)| has_words(&String::from_utf8_lossy(text)));
        Ok(found.map(|(line, _)| CasePosition { segment, line }).collect())
    }

    /// Erases lines that hold no intact case.
    pub fn erase_damaged(&self, places: &[CasePosition]) -> Result<(), FileError> {
        places.iter().try_for_each(|it| files::blank_lines(&self.path(it.segment), std::slice::from_ref(&it.line)))
    }

    /// A full segment that is mostly spaces.
    pub fn sparse_segment(&self) -> Option<u64> {
        let is_sparse = |it: &Segment| it.bytes >= SEGMENT_BYTES && it.used > 0 && it.used < it.bytes / SPARSE_PARTS;
        self.segments.iter().find(|(_, segment)| is_sparse(segment)).map(|(number, _)| *number)
    }

    /// Deletes the segments that have only damaged lines, whose text would otherwise never expire.
    pub fn remove_unused(&mut self) -> Result<(), FileError> {
        for number in Vec::from_iter(self.segments.iter().filter(|(_, it)| it.used == 0).map(|(number, _)| *number)) {
            files::remove(&self.path(number))?;
            self.segments.remove(&number);
        }
        Ok(())
    }

    fn path(&self, segment: u64) -> PathBuf {
        self.dir.join(format!("{segment:08}{EXTENSION}"))
    }
}
