//! Arrays of fixed-size rows that move from the heap to mapped files as they grow, and hash indexes over them.
//!
//! The files are unlinked scratch space. Their owner refills the array at every start, so a crash leaves nothing to
//! repair. They are written with `write` and mapped copy-on-write, so a full disk cannot raise `SIGBUS`.

use std::{hash::BuildHasher, io, ops::Range, path::Path};

use foldhash::fast::RandomState;
use hashbrown::HashTable;
use memmap2::MmapMut;

use crate::search::raw::map_scratch;

/// Rows per file. Tens of millions of lessons stay well below Linux's limit of 65,530 mappings.
const CHUNK_ROWS: usize = 1 << 15;
/// Free disk space that scratch files leave to the database.
const RESERVED_BYTES: u64 = 256 << 20;
/// An index grows one shard at a time, which keeps the pauses for rehashing short.
const SHARDS: usize = 64;

/// A growable array of rows of `N` bytes.
#[derive(Debug, Default)]
pub(crate) struct MappedRows<const N: usize> {
    mapped: Vec<MmapMut>,
    /// The chunks after the mapped ones.
    heap: Vec<Vec<[u8; N]>>,
    len: u32,
    /// The number of full chunks at the last attempt to spill.
    attempted: usize,
}

impl<const N: usize> MappedRows<N> {
    pub fn len(&self) -> usize {
        self.len as usize
    }

    /// Appends a row and returns its number.
    pub fn push(&mut self, row: [u8; N]) -> u32 {
        match self.heap.last_mut().filter(|chunk| chunk.len() < CHUNK_ROWS) {
            Some(chunk) => chunk.push(row),
            None => self.heap.push(vec![row]),
        }
        self.len += 1;
        self.len - 1
    }

    pub fn get(&self, number: u32) -> Option<&[u8; N]> {
        let (chunk, at) = (number as usize / CHUNK_ROWS, number as usize % CHUNK_ROWS);
        match chunk.checked_sub(self.mapped.len()) {
            Some(chunk) => self.heap.get(chunk)?.get(at),
            None => self.mapped[chunk].as_chunks().0.get(at),
        }
    }

    /// Replaces a row. Changing a mapped row copies its page back into anonymous memory.
    pub fn set(&mut self, number: u32, row: [u8; N]) {
        let (chunk, at) = (number as usize / CHUNK_ROWS, number as usize % CHUNK_ROWS);
        let stored = match chunk.checked_sub(self.mapped.len()) {
            Some(chunk) => self.heap.get_mut(chunk).and_then(|chunk| chunk.get_mut(at)),
            None => self.mapped[chunk].as_chunks_mut().0.get_mut(at),
        };
        if let Some(stored) = stored.filter(|stored| **stored != row) {
            *stored = row;
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = &[u8; N]> {
        self.mapped.iter().flat_map(|chunk| chunk.as_chunks().0).chain(self.heap.iter().flatten())
    }

    /// Moves all full chunks to files in `dir`. After an error, the remaining ones stay on the heap until the next chunk
    /// is full.
    pub fn spill(&mut self, dir: &Path) -> io::Result<()> {
        let full = self.len() / CHUNK_ROWS;
        if std::mem::replace(&mut self.attempted, full) == full {
            return Ok(());
        }
        while let Some(chunk) = self.heap.first().filter(|chunk| chunk.len() == CHUNK_ROWS) {
            require_space(dir, RESERVED_BYTES)?;
            self.mapped.push(map_scratch(dir, chunk.as_flattened())?);
            self.heap.remove(0);
        }
        Ok(())
    }
}

/// Fails if the disk of `dir` is known to have fewer than `bytes` free.
pub(crate) fn require_space(dir: &Path, bytes: u64) -> io::Result<()> {
    let is_short = folklore_os::file::free_space(dir).is_ok_and(|free| free < bytes);
    if is_short {
        Err(io::Error::new(io::ErrorKind::StorageFull, format!("{} MiB must be free", bytes >> 20)))
    } else {
        Ok(())
    }
}

/// Concatenates fields into a row, padded with zeros.
#[inline]
pub(crate) fn row<const N: usize>(fields: &[&[u8]]) -> [u8; N] {
    let (mut row, mut at) = ([0; N], 0);
    for field in fields {
        row[at..at + field.len()].copy_from_slice(field);
        at += field.len();
    }
    row
}

/// The field of a row that starts at byte `at`.
#[inline]
pub(crate) fn field<const N: usize>(row: &[u8], at: usize) -> [u8; N] {
    let mut field = [0; N];
    field.copy_from_slice(&row[at..at + N]);
    field
}

/// A unique hash index on the bytes `START..END` of the rows of one array. It stores only row numbers, which takes 6 to
/// 12 bytes of heap per row. The key of an indexed row must not change.
#[derive(Debug)]
pub(crate) struct RowIndex<const START: usize, const END: usize> {
    shards: Vec<HashTable<u32>>,
    /// A secret seed, because peers choose keys.
    hasher: RandomState,
}

impl<const START: usize, const END: usize> Default for RowIndex<START, END> {
    fn default() -> Self {
        Self { shards: vec![HashTable::new(); SHARDS], hasher: RandomState::default() }
    }
}

impl<const START: usize, const END: usize> RowIndex<START, END> {
    const KEY: Range<usize> = START..END;

    pub fn len(&self) -> usize {
        self.shards.iter().map(HashTable::len).sum()
    }

    pub fn reserve<const N: usize>(&mut self, rows: &MappedRows<N>, additional: usize) {
        for shard in &mut self.shards {
            shard.reserve(additional / SHARDS, |row| self.hasher.hash_one(Self::key(rows, *row)));
        }
    }

    pub fn find<const N: usize>(&self, rows: &MappedRows<N>, key: &[u8]) -> Option<u32> {
        let (shard, hash) = self.locate(key);
        self.shards[shard].find(hash, |row| Self::key(rows, *row) == key).copied()
    }

    /// Indexes a row in place of any other with its key.
    pub fn insert<const N: usize>(&mut self, rows: &MappedRows<N>, number: u32) {
        let key = Self::key(rows, number);
        let (shard, hash) = self.locate(key);
        let rehash = |row: &u32| self.hasher.hash_one(Self::key(rows, *row));
        self.shards[shard].entry(hash, |row| Self::key(rows, *row) == key, rehash).insert(number);
    }

    pub fn remove<const N: usize>(&mut self, rows: &MappedRows<N>, key: &[u8]) -> Option<u32> {
        let (shard, hash) = self.locate(key);
        Some(self.shards[shard].find_entry(hash, |row| Self::key(rows, *row) == key).ok()?.remove().0)
    }

    fn key<const N: usize>(rows: &MappedRows<N>, number: u32) -> &[u8] {
        rows.get(number).map_or(&[], |row| &row[Self::KEY])
    }

    /// The shard comes from the middle of the hash, because the table uses both ends.
    fn locate(&self, key: &[u8]) -> (usize, u64) {
        let hash = self.hasher.hash_one(key);
        ((hash >> 40) as usize % SHARDS, hash)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_survive_failed_and_successful_spills_and_leave_no_file() {
        let dir = tempfile::tempdir().unwrap();
        let (mut rows, mut index) = (MappedRows::<5>::default(), RowIndex::<0, 4>::default());
        let count = 2 * CHUNK_ROWS as u32 + 7;
        for n in 0..count {
            assert_eq!(rows.push(row(&[&n.to_le_bytes()])), n);
            index.insert(&rows, n);
            if rows.len() == CHUNK_ROWS {
                rows.spill(&dir.path().join("missing")).unwrap_err();
            }
        }
        assert_eq!((rows.mapped.len(), rows.iter().count()), (0, count as usize));
        rows.spill(dir.path()).unwrap();
        assert_eq!((rows.mapped.len(), rows.heap.len(), dir.path().read_dir().unwrap().count()), (2, 1, 0));
        assert!(rows.iter().map(|row| u32::from_le_bytes(field(row, 0))).eq(0..count));
        assert!((0..count).all(|n| index.find(&rows, &n.to_le_bytes()) == Some(n)));
        for n in [3, count - 1] {
            rows.set(n, row(&[&n.to_le_bytes(), &[9]]));
            assert_eq!(rows.get(n).unwrap()[4], 9);
            assert_eq!(index.remove(&rows, &n.to_le_bytes()), Some(n));
            assert_eq!(index.find(&rows, &n.to_le_bytes()), None);
        }
        assert_eq!((index.len(), rows.get(count)), (count as usize - 2, None));
    }
}
