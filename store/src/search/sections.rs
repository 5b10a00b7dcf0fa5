//! An immutable, checksummed container file that is verified at open and then memory-mapped.
//!
//! ```text
//! magic 8 · sections, each aligned to 8 bytes, in chunks of 1 MiB from the file's start · table · trailer
//! table:   sections u32 · chunks u32 · (start u64 · end u64) per section · BLAKE3 32 per chunk before the table
//! trailer: where the table starts u64 · length of the file u64 · BLAKE3 32 of magic, table and these two
//! ```
//!
//! Numbers are little-endian. The file is written under a temporary name, synced and renamed. Chunk hashes are verified
//! in parallel.

use std::{
    fs::File,
    io::{self, Write},
    ops::Range,
    path::Path,
    thread::{self, JoinHandle},
};

use folklore_os::{Replacement, file::FileExt};
use rayon::prelude::*;

use crate::raw::Map;

/// Bytes of a magic.
pub(crate) const MAGIC_BYTES: usize = 8;
/// Bytes that are hashed together: enough that a hash costs nothing beside them, few enough to be spread over cores.
const CHUNK_BYTES: usize = 1 << 20;
/// A large file is synced in the background after every so many chunks, so the disk works while the rest is encoded.
const CHUNKS_PER_SYNC: usize = 32;
const HASH_BYTES: usize = 32;
const TRAILER_BYTES: usize = 8 + 8 + HASH_BYTES;
/// Every section starts at a multiple of this.
const ALIGN: usize = 8;
/// More sections than any file has.
const SECTIONS_MAX: usize = 64;

/// An open file of sections.
#[derive(Debug)]
pub(crate) struct Sections {
    bytes: Bytes,
    ranges: Vec<Range<usize>>,
}

#[derive(Debug)]
enum Bytes {
    Mapped(Map),
    Held(Vec<u8>),
}

impl Bytes {
    fn all(&self) -> &[u8] {
        match self {
            Bytes::Mapped(map) => map.bytes(),
            Bytes::Held(bytes) => bytes,
        }
    }
}

impl Sections {
    /// Opens a file of this magic. `None` if there is none, if it is of another kind, or if any byte of it is damaged.
    pub fn open(path: &Path, magic: &[u8; MAGIC_BYTES]) -> io::Result<Option<Self>> {
        let file = match File::open(path) {
            Ok(file) => file,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(error),
        };
        let Ok(len) = usize::try_from(file.metadata()?.len()) else { return Ok(None) };
        let mut map = Map::empty();
        map.show(&file, len, len)?;
        let Some(ranges) = check(map.bytes(), magic) else { return Ok(None) };
        Ok(Some(Sections { bytes: Bytes::Mapped(map), ranges }))
    }

    /// A file as bytes in memory; `None` if it is of another kind, or damaged.
    pub fn of(bytes: Vec<u8>, magic: &[u8; MAGIC_BYTES]) -> Option<Self> {
        let ranges = check(&bytes, magic)?;
        Some(Sections { bytes: Bytes::Held(bytes), ranges })
    }

    /// Builds a container directly from sections, bypassing the checksums that would reject malformed input.
    pub fn held(sections: &[&[u8]]) -> Self {
        let ends = sections.iter().scan(0, |end, section| {
            let start = *end;
            *end += section.len();
            Some(start..*end)
        });
        Sections { ranges: ends.collect(), bytes: Bytes::Held(sections.concat()) }
    }

    /// The byte range of each section.
    pub fn ranges(&self) -> &[Range<usize>] {
        &self.ranges
    }

    /// A section by its number; empty where there is none.
    pub fn get(&self, number: usize) -> &[u8] {
        self.ranges.get(number).and_then(|range| self.bytes.all().get(range.clone())).unwrap_or_default()
    }
}

/// The section ranges, if the whole container passes verification.
fn check(bytes: &[u8], magic: &[u8; MAGIC_BYTES]) -> Option<Vec<Range<usize>>> {
    let (rest, trailer) = bytes.split_last_chunk::<TRAILER_BYTES>()?;
    let (numbers, hash) = trailer.split_at_checked(16)?;
    let (table_at, len) = (number(numbers, 0)?, number(numbers, 8)?);
    if rest.get(..MAGIC_BYTES)? != magic || len != bytes.len() {
        return None;
    }
    let (body, table) = rest.split_at_checked(table_at)?;
    if trailer_hash(magic, table, numbers) != *hash {
        return None;
    }
    let counts = table.get(..8)?;
    let sections = u32::from_le_bytes(*counts.first_chunk()?) as usize;
    let chunks = u32::from_le_bytes(*counts.last_chunk()?) as usize;
    let hashes = table.get(8 + sections.checked_mul(16)?..)?;
    if sections > SECTIONS_MAX
        || chunks != body.len().div_ceil(CHUNK_BYTES)
        || hashes.len() != chunks.checked_mul(HASH_BYTES)?
    {
        return None;
    }
    let range = |at: usize| {
        let range = number(table, 8 + 16 * at)?..number(table, 16 + 16 * at)?;
        body.get(range.clone())?;
        Some(range)
    };
    let ranges: Option<Vec<_>> = (0..sections).map(range).collect();
    let chunks = body.par_chunks(CHUNK_BYTES).zip(hashes.as_chunks::<HASH_BYTES>().0);
    let whole = chunks.all(|(chunk, hash)| blake3::hash(chunk).as_bytes() == hash);
    ranges.filter(|_| whole)
}

fn number(bytes: &[u8], at: usize) -> Option<usize> {
    usize::try_from(u64::from_le_bytes(*bytes.get(at..)?.first_chunk()?)).ok()
}

fn trailer_hash(magic: &[u8; MAGIC_BYTES], table: &[u8], numbers: &[u8]) -> [u8; HASH_BYTES] {
    *blake3::Hasher::new().update(magic).update(table).update(numbers).finalize().as_bytes()
}

/// Writes a file of sections, one section after the other.
#[derive(Debug)]
pub(crate) struct Writer {
    staged: Replacement,
    magic: [u8; MAGIC_BYTES],
    /// The chunk that is not full yet.
    chunk: Vec<u8>,
    hashes: Vec<[u8; HASH_BYTES]>,
    ranges: Vec<Range<u64>>,
    /// Must be joined before the final sync, because the system reports a failed write only once.
    early_sync: Option<JoinHandle<io::Result<()>>>,
}

impl Writer {
    /// Creates a temporary file next to `path`.
    pub fn create(path: &Path, magic: &[u8; MAGIC_BYTES]) -> io::Result<Self> {
        let staged = Replacement::via(&path.with_extension("new"), path)?;
        let (hashes, ranges) = (Vec::new(), Vec::new());
        let mut chunk = Vec::with_capacity(CHUNK_BYTES);
        chunk.extend(magic);
        Ok(Writer { staged, magic: *magic, chunk, hashes, ranges, early_sync: None })
    }

    fn at(&self) -> u64 {
        (self.hashes.len() * CHUNK_BYTES + self.chunk.len()) as u64
    }

    /// Begins the next section.
    pub fn section(&mut self) -> io::Result<()> {
        let gap = self.at().next_multiple_of(ALIGN as u64) - self.at();
        self.append([0; ALIGN].get(..gap as usize).unwrap_or_default())?;
        self.ranges.push(self.at()..self.at());
        Ok(())
    }

    /// Appends to the section that was begun last.
    pub fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        self.append(bytes)?;
        let at = self.at();
        if let Some(range) = self.ranges.last_mut() {
            range.end = at;
        }
        Ok(())
    }

    fn append(&mut self, mut bytes: &[u8]) -> io::Result<()> {
        while !bytes.is_empty() {
            let (now, later) = bytes.split_at(bytes.len().min(CHUNK_BYTES - self.chunk.len()));
            self.chunk.extend(now);
            bytes = later;
            if self.chunk.len() == CHUNK_BYTES {
                self.flush()?;
            }
        }
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.staged.file().write_all(&self.chunk)?;
        self.hashes.push(*blake3::hash(&self.chunk).as_bytes());
        self.chunk.clear();
        let is_disk_idle = self.early_sync.as_ref().is_none_or(JoinHandle::is_finished);
        if self.hashes.len().is_multiple_of(CHUNKS_PER_SYNC) && is_disk_idle {
            self.join_early_sync()?;
            let file = self.staged.file().try_clone()?;
            self.early_sync = Some(thread::Builder::new().spawn(move || file.sync_data())?);
        }
        Ok(())
    }

    fn join_early_sync(&mut self) -> io::Result<()> {
        let Some(thread) = self.early_sync.take() else { return Ok(()) };
        thread.join().unwrap_or_else(|_| Err(io::Error::other("the thread that syncs the file panicked")))
    }

    /// Syncs and maps the sections written so far. Unsynced pages could be lost under the mapping.
    pub fn map(&mut self) -> io::Result<Sections> {
        self.join_early_sync()?;
        // `finish` writes the same bytes to the same place.
        self.staged.file().write_all_at(&self.chunk, (self.hashes.len() * CHUNK_BYTES) as u64)?;
        self.staged.file().sync_data()?;
        let mut map = Map::empty();
        map.show(self.staged.file(), self.at() as usize, 0)?;
        let ranges = self.ranges.iter().map(|range| range.start as usize..range.end as usize).collect();
        Ok(Sections { bytes: Bytes::Mapped(map), ranges })
    }

    /// Completes the container and durably renames it to its final path.
    pub fn finish(mut self) -> io::Result<()> {
        let table_at = self.at();
        if !self.chunk.is_empty() {
            self.flush()?;
        }
        let mut table = [self.ranges.len() as u32, self.hashes.len() as u32].map(u32::to_le_bytes).concat();
        table.extend(self.ranges.iter().flat_map(|range| [range.start, range.end]).flat_map(u64::to_le_bytes));
        table.extend(self.hashes.as_flattened());
        let len = table_at + (table.len() + TRAILER_BYTES) as u64;
        let numbers = [table_at, len].map(u64::to_le_bytes).concat();
        let hash = trailer_hash(&self.magic, &table, &numbers);
        self.staged.file().write_all(&[&table[..], &numbers, &hash].concat())?;
        self.join_early_sync()?;
        self.staged.commit().map(drop)
    }
}

/// Reads fields of fixed size off the front of bytes.
pub(crate) fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    let (first, after) = rest.split_first_chunk::<N>()?;
    *rest = after;
    Some(*first)
}

#[cfg(test)]
mod tests {
    use std::{fs, path::PathBuf};

    use super::*;

    const MAGIC: &[u8; 8] = b"FLTEST01";

    fn written(dir: &Path, sections: &[Vec<u8>]) -> PathBuf {
        let path = dir.join("file");
        let mut writer = Writer::create(&path, MAGIC).unwrap();
        for section in sections {
            writer.section().unwrap();
            section.chunks(1000).for_each(|piece| writer.write(piece).unwrap());
        }
        writer.finish().unwrap();
        path
    }

    #[test]
    fn sections_are_read_as_they_were_written_and_aligned() {
        let dir = tempfile::tempdir().unwrap();
        let sections = [vec![1u8; 3], vec![], vec![7; 3 * CHUNK_BYTES + 5], (0..=255).collect()];
        let path = written(dir.path(), &sections);
        let read = Sections::open(&path, MAGIC).unwrap().unwrap();
        for (number, section) in sections.iter().enumerate() {
            assert_eq!(read.get(number), section);
            assert!(read.ranges[number].start.is_multiple_of(ALIGN));
        }
        assert!(read.get(4).is_empty());
        assert!(Sections::open(&path, b"FLTEST02").unwrap().is_none());
        assert!(Sections::open(&dir.path().join("none"), MAGIC).unwrap().is_none());
    }

    #[test]
    fn a_file_that_is_synced_while_it_is_written_is_whole() {
        let dir = tempfile::tempdir().unwrap();
        let section = b"0123456".repeat(2 * CHUNKS_PER_SYNC * CHUNK_BYTES / 7 + 1000);
        let path = written(dir.path(), std::slice::from_ref(&section));
        assert!(Sections::open(&path, MAGIC).unwrap().unwrap().get(0) == section);
    }

    #[test]
    fn a_file_that_is_damaged_or_cut_anywhere_is_none() {
        let dir = tempfile::tempdir().unwrap();
        let path = written(dir.path(), &[vec![5; 40], vec![6; 9]]);
        let good = fs::read(&path).unwrap();
        for at in 0..good.len() {
            let mut bad = good.clone();
            bad[at] ^= 1;
            fs::write(&path, &bad).unwrap();
            assert!(Sections::open(&path, MAGIC).unwrap().is_none(), "flipped at {at}");
            fs::write(&path, &good[..at]).unwrap();
            assert!(Sections::open(&path, MAGIC).unwrap().is_none(), "cut at {at}");
        }
        fs::write(&path, [&good[..], b"x"].concat()).unwrap();
        assert!(Sections::open(&path, MAGIC).unwrap().is_none());
    }

    #[test]
    fn a_file_that_was_not_finished_leaves_the_one_before() {
        let dir = tempfile::tempdir().unwrap();
        let path = written(dir.path(), &[vec![5; 40]]);
        let mut writer = Writer::create(&path, MAGIC).unwrap();
        writer.section().unwrap();
        writer.write(&[9; 2 * CHUNK_BYTES]).unwrap();
        drop(writer);
        assert_eq!(Sections::open(&path, MAGIC).unwrap().unwrap().get(0), [5; 40]);
    }
}
