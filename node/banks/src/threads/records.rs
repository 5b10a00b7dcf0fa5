//! The records of a thread's file: a header, and then batches of items, each closed by a commit.
//!
//! A record is its kind (1 byte), its payload's length (4), an item's id (16), the payload's CRC-32 (4), the CRC-32 of
//! these 25 bytes (4), and the payload. Numbers are little endian.

use std::{
    fs::{self, File},
    io::{self, BufReader, Read},
    path::Path,
};

use folklore_os::file::{self, FileExt};
use folklore_protocol::{canonical, thread::ItemId};
use serde::{Serialize, de::DeserializeOwned};

use super::Listing;

const HEAD_BYTES: usize = 29;
pub(super) const MAX_PAYLOAD_BYTES: usize = 64 * 1024;
/// A commit is padded to a fixed size, so that the last one can be read without the rest of the file.
const COMMIT_PAYLOAD_BYTES: usize = 48;
pub(super) const COMMIT_BYTES: usize = HEAD_BYTES + COMMIT_PAYLOAD_BYTES;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// The file's format, and the thread's id.
    Header = 1,
    /// A chunk that refers to no other.
    Leaf = 2,
    Branch = 3,
    Entry = 4,
    Commit = 5,
}

const KINDS: [Kind; 5] = [Kind::Header, Kind::Leaf, Kind::Branch, Kind::Entry, Kind::Commit];

/// Where a record is in its file.
#[derive(Debug, Clone, Copy)]
pub(super) struct RecordPosition {
    pub kind: Kind,
    pub offset: u64,
    pub payload_bytes: u32,
}

impl RecordPosition {
    pub fn end(&self) -> u64 {
        self.offset + HEAD_BYTES as u64 + u64::from(self.payload_bytes)
    }
}

struct Head {
    place: RecordPosition,
    id: ItemId,
    checksum: u32,
}

impl Head {
    fn parse(bytes: &[u8], offset: u64) -> Option<Self> {
        let bytes: &[u8; HEAD_BYTES] = bytes.first_chunk()?;
        let word = |at: usize| u32::from_le_bytes(std::array::from_fn(|n| bytes[at + n]));
        let kind = KINDS.into_iter().find(|kind| *kind as u8 == bytes[0])?;
        if word(1) as usize > MAX_PAYLOAD_BYTES || word(25) != checksum(&bytes[..25]) {
            return None;
        }
        let id = ItemId(std::array::from_fn(|n| bytes[5 + n]));
        Some(Self { place: RecordPosition { kind, offset, payload_bytes: word(1) }, id, checksum: word(21) })
    }
}

fn checksum(bytes: &[u8]) -> u32 {
    let mut crc = flate2::Crc::new();
    crc.update(bytes);
    crc.sum()
}

pub(super) fn encode(kind: Kind, id: ItemId, payload: &[u8]) -> Vec<u8> {
    let mut record = Vec::with_capacity(HEAD_BYTES + payload.len());
    record.push(kind as u8);
    record.extend((payload.len() as u32).to_le_bytes());
    record.extend(id.0);
    record.extend(checksum(payload).to_le_bytes());
    record.extend(checksum(&record).to_le_bytes());
    record.extend(payload);
    record
}

pub(super) fn decode<T: Serialize + DeserializeOwned>(payload: &[u8]) -> Option<T> {
    canonical::decode::<T, MAX_PAYLOAD_BYTES>(payload).ok()
}

/// The payload of a commit: the length of the listing, the listing, and zeros.
pub(super) fn commit_payload(listing: &Listing) -> Vec<u8> {
    let mut payload = canonical::encode(listing);
    payload.insert(0, payload.len() as u8);
    payload.resize(COMMIT_PAYLOAD_BYTES, 0);
    payload
}

pub(super) fn parse_commit(payload: &[u8]) -> Option<Listing> {
    decode(payload.get(1..=usize::from(*payload.first()?))?)
}

/// The payload of the record at `place`, or `None` if it is damaged.
pub(super) fn read(file: &File, place: RecordPosition) -> io::Result<Option<Vec<u8>>> {
    let mut bytes = vec![0; HEAD_BYTES + place.payload_bytes as usize];
    match file.read_exact_at(&mut bytes, place.offset) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        result => result?,
    }
    let head = Head::parse(&bytes, place.offset);
    bytes.drain(..HEAD_BYTES);
    let is_intact = head.is_some_and(|head| head.place.kind == place.kind && head.checksum == checksum(&bytes));
    Ok(is_intact.then_some(bytes))
}

/// The payload of a file's first record, if that is an intact header.
pub(super) fn header(file: &File) -> io::Result<Option<Vec<u8>>> {
    let mut bytes = [0; HEAD_BYTES];
    match file.read_exact_at(&mut bytes, 0) {
        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => return Ok(None),
        result => result?,
    }
    match Head::parse(&bytes, 0) {
        Some(head) if head.place.kind == Kind::Header => read(file, head.place),
        _ => Ok(None),
    }
}

/// The listing in a file's last record, if that is an intact commit.
pub(super) fn last_commit(file: &File) -> io::Result<Option<Listing>> {
    let bytes = file.metadata()?.len();
    let Some(offset) = bytes.checked_sub(COMMIT_BYTES as u64) else { return Ok(None) };
    let payload =
        read(file, RecordPosition { kind: Kind::Commit, offset, payload_bytes: COMMIT_PAYLOAD_BYTES as u32 })?;
    let listing = payload.and_then(|payload| parse_commit(&payload));
    Ok(listing.map(|listing| Listing { bytes, ..listing }))
}

/// Reads a file's intact records in order. It ends quietly at a record that was cut off.
pub(super) struct Records<'a> {
    reader: BufReader<&'a File>,
    offset: u64,
    len: u64,
    /// The payload of the record that was returned last.
    pub payload: Vec<u8>,
    /// Whether damaged bytes have been passed over.
    pub has_skipped: bool,
}

impl<'a> Records<'a> {
    pub fn new(file: &'a File, len: u64) -> Self {
        let reader = BufReader::with_capacity(len.min(256 * 1024) as usize, file);
        Self { reader, offset: 0, len, payload: Vec::new(), has_skipped: false }
    }

    pub fn next_record(&mut self) -> io::Result<Option<(RecordPosition, ItemId)>> {
        let mut bytes = [0; HEAD_BYTES];
        while self.offset + HEAD_BYTES as u64 <= self.len {
            self.reader.read_exact(&mut bytes)?;
            let Some(head) = Head::parse(&bytes, self.offset) else {
                self.has_skipped = true;
                self.offset += 1;
                self.reader.seek_relative(1 - HEAD_BYTES as i64)?;
                continue;
            };
            if head.place.end() > self.len {
                break;
            }
            self.offset = head.place.end();
            self.payload.resize(head.place.payload_bytes as usize, 0);
            self.reader.read_exact(&mut self.payload)?;
            if checksum(&self.payload) == head.checksum {
                return Ok(Some((head.place, head.id)));
            }
            self.has_skipped = true;
        }
        Ok(None)
    }
}

/// Durably removes a file, if it exists.
pub(super) fn remove_file(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        removed => removed.and_then(|()| file::sync_parent(path)),
    }
}
