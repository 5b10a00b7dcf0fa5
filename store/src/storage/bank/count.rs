//! The count file, which detects silent data loss: sled opens a truncated file without an error.
//!
//! It records the number of stored values in two alternating checksummed slots, so a torn write leaves one valid. It is
//! written after each durable group and synced periodically. A count below the database's is normal; one above it means
//! loss.

use std::{
    fs::{File, OpenOptions},
    io::{self, Read},
    path::Path,
    time::{Duration, Instant},
};

use folklore_os::file::FileExt;

use crate::storage::frame::Tree;

/// Each slot has a disk page of its own.
const SLOT_BYTES: u64 = 4096;
const MAGIC: &[u8; 8] = b"FLCOUNT\x01";
const BODY_BYTES: usize = 8 + 8 + 8 + 8 + 8 + 8 + 32;
/// Size of the per-kind counts, which follow the body and its hash and have their own hash over all of it. Older files
/// lack them.
const KINDS_BYTES: usize = 8 * Tree::ALL.len();
const HASH_KEY: &[u8; 32] = b"folklore 2026 bank count v1\0\0\0\0\0";
/// The count itself is synced at most this far behind the bank.
const SYNC_EVERY: Duration = Duration::from_secs(1);

/// How many values there are of each kind, in the order of [`Tree::ALL`].
pub(crate) type Kinds = [u64; Tree::ALL.len()];

/// How many values there are with arrival numbers below `next_arrival`, and a digest of which.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct ValueCount {
    pub next_arrival: u64,
    pub items: u64,
    digest: [u64; 4],
    kinds: Kinds,
}

impl PartialEq for ValueCount {
    /// Ignores per-kind counts, which are derived and not always persisted.
    fn eq(&self, other: &Self) -> bool {
        self.next_arrival == other.next_arrival && self.same_values(other)
    }
}

impl Eq for ValueCount {}

impl ValueCount {
    /// An empty count, for comparison with one up to `next_arrival`.
    pub fn below(next_arrival: u64) -> Self {
        Self { next_arrival, ..Self::default() }
    }

    /// Adds a value. The order does not matter.
    pub fn add(&mut self, tree: Tree, arrival: u64, identity: &[u8; 32]) {
        let mut hasher = blake3::Hasher::new_keyed(HASH_KEY);
        hasher.update(&[tree.letter()]).update(&arrival.to_le_bytes()).update(identity);
        for (lane, bytes) in self.digest.iter_mut().zip(hasher.finalize().as_bytes().as_chunks::<8>().0) {
            *lane = lane.wrapping_add(word(bytes));
        }
        self.items += 1;
        self.kinds[place(tree)] += 1;
    }

    /// Value counts per kind; `None` if they were not persisted.
    pub fn kinds(&self) -> Option<Kinds> {
        (self.kinds.iter().sum::<u64>() == self.items).then_some(self.kinds)
    }

    /// Whether both counts cover the same values.
    pub fn same_values(&self, other: &Self) -> bool {
        (self.items, self.digest) == (other.items, other.digest)
    }

    /// Encoded size outside the count file.
    pub const BYTES: usize = 8 + 8 + 32;

    /// Encodes the count as little-endian words.
    pub fn to_bytes(self) -> [u8; Self::BYTES] {
        let mut out = [0; Self::BYTES];
        let words = [self.next_arrival, self.items].into_iter().chain(self.digest);
        out.as_chunks_mut().0.iter_mut().zip(words).for_each(|(slot, word)| *slot = word.to_le_bytes());
        out
    }

    /// Decodes the bytes that [`ValueCount::to_bytes`] wrote.
    pub fn from_bytes(bytes: &[u8; Self::BYTES]) -> Self {
        let mut words = bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes);
        let mut next = || words.next().unwrap_or(0);
        Self { next_arrival: next(), items: next(), digest: [next(), next(), next(), next()], kinds: Kinds::default() }
    }

    /// Merges a disjoint count.
    pub fn merge(&mut self, other: &Self) {
        for (lane, word) in self.digest.iter_mut().zip(other.digest) {
            *lane = lane.wrapping_add(word);
        }
        self.items += other.items;
        self.kinds.iter_mut().zip(other.kinds).for_each(|(mine, more)| *mine += more);
    }
}

fn word(bytes: &[u8]) -> u64 {
    u64::from_le_bytes(bytes.try_into().unwrap_or_default())
}

/// Decodes the per-kind counts after the body and its hash.
fn kinds_from(bytes: &[u8]) -> Option<Kinds> {
    let (hashed, rest) = bytes.split_at_checked(BODY_BYTES + 32 + KINDS_BYTES)?;
    if blake3::keyed_hash(HASH_KEY, hashed).as_bytes() != rest.get(..32)? {
        return None;
    }
    let mut kinds = Kinds::default();
    kinds.iter_mut().zip(hashed[BODY_BYTES + 32..].as_chunks::<8>().0).for_each(|(kind, bytes)| *kind = word(bytes));
    Some(kinds)
}

/// A kind's index in [`Tree::ALL`].
fn place(tree: Tree) -> usize {
    Tree::ALL.iter().position(|other| *other == tree).unwrap_or(0)
}

/// The contents of a slot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) struct Count {
    /// Counts the openings of the bank; the upper half of generations.
    pub session: u64,
    /// Counts the writes of this file; set by [`CountFile::write`].
    pub turn: u64,
    /// Exclusive upper bound of all local sequence numbers ever used.
    pub seq_bound: u64,
    pub tally: ValueCount,
}

impl Count {
    pub fn to_bytes(self) -> Vec<u8> {
        let mut out = Vec::with_capacity(BODY_BYTES + 32);
        out.extend_from_slice(MAGIC);
        out.extend([self.session, self.turn, self.seq_bound].into_iter().flat_map(u64::to_le_bytes));
        out.extend(self.tally.to_bytes());
        let hash = blake3::keyed_hash(HASH_KEY, &out);
        out.extend_from_slice(hash.as_bytes());
        self.tally.kinds.iter().for_each(|count| out.extend_from_slice(&count.to_le_bytes()));
        let hash = blake3::keyed_hash(HASH_KEY, &out);
        out.extend_from_slice(hash.as_bytes());
        out
    }

    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let body = bytes.get(..BODY_BYTES)?;
        let hash = bytes.get(BODY_BYTES..BODY_BYTES + 32)?;
        if !body.starts_with(MAGIC) || blake3::keyed_hash(HASH_KEY, body).as_bytes() != hash {
            return None;
        }
        let mut words = body[8..].as_chunks().0.iter().copied().map(u64::from_le_bytes);
        let mut next = || words.next().unwrap_or(0);
        let (session, turn, seq_bound) = (next(), next(), next());
        let tally =
            ValueCount { kinds: kinds_from(bytes).unwrap_or_default(), ..ValueCount::from_bytes(body.last_chunk()?) };
        Some(Self { session, turn, seq_bound, tally })
    }
}

/// The count file, open.
#[derive(Debug)]
pub(crate) struct CountFile {
    file: File,
    last: Count,
    synced: Instant,
    dirty: bool,
}

/// The state, at open, of the file that counts stored values.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CountFileState {
    /// The count file does not exist.
    Absent,
    /// The count file exists, but neither slot is valid.
    Damaged,
    /// The newer good slot.
    Count(Count),
}

impl CountFileState {
    /// Reads the state of the count file at `path` without modifying it.
    pub fn at(path: &Path) -> io::Result<Self> {
        match File::open(path) {
            Ok(mut file) => Self::read(&mut file),
            Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(Self::Absent),
            Err(e) => Err(e),
        }
    }

    fn read(file: &mut File) -> io::Result<Self> {
        let mut bytes = Vec::new();
        file.take(2 * SLOT_BYTES).read_to_end(&mut bytes)?;
        let slots = [bytes.as_slice(), bytes.get(SLOT_BYTES as usize..).unwrap_or_default()];
        Ok(match slots.into_iter().filter_map(Count::from_bytes).max_by_key(|c| c.turn) {
            Some(count) => Self::Count(count),
            None if bytes.is_empty() => Self::Absent,
            None => Self::Damaged,
        })
    }
}

impl CountFile {
    /// Opens or creates the count file and reads the newer valid slot.
    pub fn open(path: &Path) -> io::Result<(Self, CountFileState)> {
        let mut file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(path)?;
        let found = CountFileState::read(&mut file)?;
        let last = if let CountFileState::Count(count) = found { count } else { Count::default() };
        Ok((Self { file, last, synced: Instant::now(), dirty: false }, found))
    }

    /// Writes a new count into the older slot. Call only after the counted values are synced.
    pub fn write(&mut self, count: Count, sync: bool) -> io::Result<()> {
        let count = Count { turn: self.last.turn + 1, ..count };
        self.file.write_all_at(&count.to_bytes(), count.turn % 2 * SLOT_BYTES)?;
        self.last = count;
        self.dirty = true;
        if sync || self.synced.elapsed() >= SYNC_EVERY {
            self.sync()?;
        }
        Ok(())
    }

    /// Syncs the count file.
    pub fn sync(&mut self) -> io::Result<()> {
        if self.dirty {
            self.file.sync_data()?;
            self.dirty = false;
        }
        self.synced = Instant::now();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(items: u64) -> Count {
        let mut tally = ValueCount { next_arrival: items, ..ValueCount::default() };
        (0..items).for_each(|n| tally.add(Tree::Record, n, &[n as u8; 32]));
        Count { session: 3, seq_bound: 9, tally, ..Count::default() }
    }

    #[test]
    fn a_torn_slot_leaves_the_one_before() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("count");
        let (mut file, found) = CountFile::open(&path).unwrap();
        assert_eq!(found, CountFileState::Absent);
        for items in 1..6 {
            file.write(count(items), true).unwrap();
            let CountFileState::Count(read) = CountFile::open(&path).unwrap().1 else { panic!("no count") };
            assert_eq!((read.tally, read.session, read.seq_bound), (count(items).tally, 3, 9));
            assert_eq!(read.tally.kinds().unwrap()[place(Tree::Record)], items);
        }
        let turn = CountFile::open(&path).unwrap().0.last.turn;
        file.file.write_all_at(&[0xee; 20], turn % 2 * SLOT_BYTES + 40).unwrap();
        let CountFileState::Count(read) = CountFile::open(&path).unwrap().1 else { panic!("no count") };
        assert_eq!(read.tally.items, 4);
        file.file.write_all_at(&[0xee; 20], (turn + 1) % 2 * SLOT_BYTES + 40).unwrap();
        assert_eq!(CountFile::open(&path).unwrap().1, CountFileState::Damaged);
    }

    #[test]
    fn a_count_from_before_there_were_kinds_is_read_without_them() {
        let mut old = count(4).to_bytes();
        old.truncate(BODY_BYTES + 32);
        let read = Count::from_bytes(&old).unwrap();
        assert_eq!((read.tally, read.tally.kinds()), (count(4).tally, None));
        // A write that was torn there leaves them out too.
        let mut torn = count(4).to_bytes();
        *torn.last_mut().unwrap() ^= 1;
        assert_eq!(Count::from_bytes(&torn).unwrap().tally.kinds(), None);
    }

    #[test]
    fn the_digest_tells_which_values_and_not_in_which_order() {
        let (mut a, mut b, mut c) = (ValueCount::default(), ValueCount::default(), ValueCount::default());
        a.add(Tree::Record, 1, &[1; 32]);
        a.add(Tree::Lesson, 2, &[2; 32]);
        b.add(Tree::Lesson, 2, &[2; 32]);
        b.add(Tree::Record, 1, &[1; 32]);
        c.add(Tree::Record, 1, &[1; 32]);
        c.add(Tree::Lesson, 3, &[2; 32]);
        assert_eq!(a, b);
        assert_ne!(a, c);
    }
}
