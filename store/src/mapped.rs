//! Arrays of fixed-size rows that move from the heap to mapped files as they grow, and hash indexes over them.
//!
//! The files are unlinked scratch space. Their owner refills the array at every start, so a crash leaves nothing to
//! repair. They are written with `write` and mapped copy-on-write, so a full disk cannot raise `SIGBUS`.

use std::{hash::BuildHasher, io, ops::Range, path::Path};

use foldhash::fast::RandomState;
use hashbrown::{HashTable, hash_table::Entry};
use memmap2::MmapMut;
use rayon::prelude::*;

use crate::raw::{map_scratch, prefetch};

/// Rows per file. Tens of millions of lessons stay well below Linux's limit of 65,530 mappings.
const CHUNK_ROWS: usize = 1 << 15;
/// Free disk space that scratch files leave to the database.
const RESERVED_BYTES: u64 = 256 << 20;
/// An index grows one shard at a time, which keeps the pauses for rehashing short.
const SHARDS: usize = 64;
/// The bytes of a key that are hashed. Keys are hashes themselves, or shorter.
const HASHED_BYTES: usize = 16;
/// Searches whose rows are prefetched together.
const FOUND_TOGETHER: usize = 128;

/// Rows by number.
pub(crate) trait Rows {
    fn row(&self, number: u32) -> Option<&[u8]>;
}

impl<const N: usize> Rows for MappedRows<N> {
    fn row(&self, number: u32) -> Option<&[u8]> {
        self.get(number).map(|row| &row[..])
    }
}

/// A growable array of rows of `N` bytes.
#[derive(Debug, Default)]
pub(crate) struct MappedRows<const N: usize> {
    mapped: Vec<MmapMut>,
    /// The chunks after the mapped ones.
    heap: Vec<Vec<[u8; N]>>,
    len: u32,
    /// The number of full chunks when spilling last failed.
    failed_at: usize,
}

impl<const N: usize> MappedRows<N> {
    pub fn len(&self) -> usize {
        self.len as usize
    }

    /// Appends a row and returns its number.
    pub fn push(&mut self, row: [u8; N]) -> u32 {
        match self.heap.last_mut().filter(|chunk| chunk.len() < CHUNK_ROWS) {
            Some(chunk) => chunk.push(row),
            None => {
                // Only the first chunk grows, because most arrays stay small.
                let mut chunk = Vec::with_capacity(if self.len == 0 { 1 } else { CHUNK_ROWS });
                chunk.push(row);
                self.heap.push(chunk);
            }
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

    /// Moves the oldest full chunk to a file in `dir`, and returns whether there was one. After an error, chunks stay on
    /// the heap until the next one is full.
    pub fn spill(&mut self, dir: &Path) -> io::Result<bool> {
        let full = self.len() / CHUNK_ROWS;
        if self.mapped.len() == full || self.failed_at == full {
            return Ok(false);
        }
        let mapped = require_space(dir, RESERVED_BYTES).and_then(|()| map_scratch(dir, self.heap[0].as_flattened()));
        self.mapped.push(mapped.inspect_err(|_| self.failed_at = full)?);
        self.heap.remove(0);
        Ok(true)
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

    /// Indexes these rows. Of two with one key, the later is kept. Also returns the rows that were displaced.
    ///
    /// Several times as fast as inserting them one by one, because each shard is filled while it is in the CPU cache.
    pub fn of(rows: &(impl Rows + Sync), numbers: impl Iterator<Item = u32>) -> (Self, Vec<u32>) {
        let Self { mut shards, hasher } = Self::default();
        let expected = numbers.size_hint().1.unwrap_or(0) / (SHARDS - 2);
        let mut members = Vec::from_iter((0..SHARDS).map(|_| Vec::with_capacity(expected)));
        for number in numbers {
            let (shard, hash) = locate(&hasher, Self::key(rows, number));
            members[shard].push((hash, number));
        }
        let fill = |(shard, members): (&mut HashTable<u32>, Vec<(u64, u32)>)| {
            let rehash = |row: &u32| locate(&hasher, Self::key(rows, *row)).1;
            shard.reserve(members.len(), rehash);
            let insert = |(hash, number)| match shard.entry(
                hash,
                |row| Self::key(rows, *row) == Self::key(rows, number),
                rehash,
            ) {
                Entry::Occupied(mut earlier) => Some(std::mem::replace(earlier.get_mut(), number)),
                Entry::Vacant(vacant) => {
                    vacant.insert(number);
                    None
                }
            };
            Vec::from_iter(members.into_iter().filter_map(insert))
        };
        let displaced = shards.par_iter_mut().zip(members).flat_map_iter(fill).collect();
        (Self { shards, hasher }, displaced)
    }

    /// The row of each of these keys, cut to [`HASHED_BYTES`]. Several times as fast as one search after
    /// the other, because their cache misses overlap.
    pub fn find_all(&self, rows: &impl Rows, keys: &[[u8; HASHED_BYTES]]) -> Vec<Option<u32>> {
        let guess = |key: &[u8; HASHED_BYTES]| {
            let (shard, hash) = locate(&self.hasher, key);
            self.shards[shard].iter_hash(hash).next()
        };
        let mut found = Vec::with_capacity(keys.len());
        for keys in keys.chunks(FOUND_TOGETHER) {
            let guesses: Vec<Option<&u32>> = keys.iter().map(guess).collect();
            let guesses: Vec<Option<u32>> = guesses.into_iter().map(Option::<&u32>::copied).collect();
            guesses.iter().flatten().for_each(|row| prefetch(Self::key(rows, *row)));
            let confirm = |(key, guess): (&[u8; HASHED_BYTES], Option<u32>)| {
                guess.filter(|row| Self::key(rows, *row).first_chunk() == Some(key)).or_else(|| self.find(rows, key))
            };
            found.extend(keys.iter().zip(guesses).map(confirm));
        }
        found
    }

    /// The row whose key is, or starts with, these bytes.
    pub fn find(&self, rows: &impl Rows, key: &[u8]) -> Option<u32> {
        let (shard, hash) = locate(&self.hasher, key);
        self.shards[shard].find(hash, |row| Self::key(rows, *row).starts_with(key)).copied()
    }

    /// Indexes a row in place of any other with its key.
    pub fn insert(&mut self, rows: &impl Rows, number: u32) {
        let key = Self::key(rows, number);
        let (shard, hash) = locate(&self.hasher, key);
        let rehash = |row: &u32| locate(&self.hasher, Self::key(rows, *row)).1;
        self.shards[shard].entry(hash, |row| Self::key(rows, *row) == key, rehash).insert(number);
    }

    pub fn remove(&mut self, rows: &impl Rows, key: &[u8]) -> Option<u32> {
        let (shard, hash) = locate(&self.hasher, key);
        Some(self.shards[shard].find_entry(hash, |row| Self::key(rows, *row) == key).ok()?.remove().0)
    }

    fn key(rows: &impl Rows, number: u32) -> &[u8] {
        rows.row(number).map_or(&[], |row| &row[Self::KEY])
    }
}

/// A key's shard and hash. The shard comes from the middle of the hash, because the table uses both ends.
#[inline]
fn locate(hasher: &RandomState, key: &[u8]) -> (usize, u64) {
    let hash = hasher.hash_one(&key[..key.len().min(HASHED_BYTES)]);
    ((hash >> 40) as usize % SHARDS, hash)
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
        assert_eq!([(); 3].map(|()| rows.spill(dir.path()).unwrap()), [true, true, false]);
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
