//! Opens input as a stream of UTF-8, undoing compression and UTF-16.

use super::{BUFFER_BYTES, MAX_VALUE_BYTES, decode};
use crate::{
    error::{ArchiveError, ItemError},
    json::repair_surrogates,
};
use flate2::read::MultiGzDecoder;
use folklore_os::text;
use serde_json::Value;
use std::{
    cell::Cell,
    fs::File,
    io::{self, BufRead, BufReader, Read},
    path::Path,
};

/// Compressed input may expand to this size, or to [`MAX_RATIO`] times its own if that is more.
const MAX_EXPANDED_BYTES: u64 = 2 << 30;
const MAX_RATIO: u64 = 100;

/// A file on disk or in an archive. Detection reads it several times.
pub(super) trait ImportFile {
    fn path(&self) -> &Path;

    /// The decompressed bytes, from the start.
    fn open(&mut self) -> io::Result<Box<dyn Read + '_>>;

    /// Parses another file on the same disk or in the same archive. Null if it does not exist.
    fn json(&mut self, path: &Path) -> io::Result<Value>;

    /// The content as UTF-8, from the start, without a byte order mark.
    fn text(&mut self) -> io::Result<Box<dyn BufRead + '_>> {
        Ok(Box::new(BufReader::with_capacity(BUFFER_BYTES, text::stream(self.open()?)?)))
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Compression {
    Gzip,
    Zstd,
    Zip,
}

/// A file on disk.
pub(super) struct DiskFile<'a> {
    path: &'a Path,
    pub compression: Option<Compression>,
    /// Receives the offset in the file, before decompression, added to `start`.
    position: Option<&'a Cell<u64>>,
    start: u64,
}

impl<'a> DiskFile<'a> {
    pub(super) fn new(path: &'a Path, position: Option<&'a Cell<u64>>) -> io::Result<Self> {
        let mut magic = Vec::new();
        File::open(path)?.take(4).read_to_end(&mut magic)?;
        let compression = match magic[..] {
            [0x1f, 0x8b, ..] => Some(Compression::Gzip),
            [0x28, 0xb5, 0x2f, 0xfd] | [0x50..=0x5f, 0x2a, 0x4d, 0x18] => Some(Compression::Zstd),
            [b'P', b'K', 3, 4] | [b'P', b'K', 5, 6] => Some(Compression::Zip),
            _ => None,
        };
        Ok(Self { path, compression, position, start: position.map_or(0, Cell::get) })
    }
}

impl ImportFile for DiskFile<'_> {
    fn path(&self) -> &Path {
        self.path
    }

    fn open(&mut self) -> io::Result<Box<dyn Read + '_>> {
        self.position.inspect(|position| position.set(self.start));
        let file = Counted { file: File::open(self.path)?, position: self.position };
        Ok(match self.compression {
            Some(Compression::Gzip) => Box::new(MultiGzDecoder::new(file)),
            Some(Compression::Zstd) => Box::new(zstd::Decoder::new(file)?),
            Some(Compression::Zip) | None => Box::new(file),
        })
    }

    fn json(&mut self, path: &Path) -> io::Result<Value> {
        if path.is_file() { read_json(File::open(path)?) } else { Ok(Value::Null) }
    }
}

struct Counted<'a> {
    file: File,
    position: Option<&'a Cell<u64>>,
}

impl Read for Counted<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(buffer)?;
        self.position.inspect(|position| position.set(position.get() + count as u64));
        Ok(count)
    }
}

/// Reads input that is a single item.
pub(super) fn read_item(input: impl Read) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if input.take(MAX_VALUE_BYTES as u64 + 1).read_to_end(&mut bytes)? > MAX_VALUE_BYTES {
        return Err(io::Error::other(ItemError::TooLong(MAX_VALUE_BYTES)));
    }
    Ok(bytes)
}

pub(super) fn read_json(input: impl Read) -> io::Result<Value> {
    decode(&repair_surrogates(&read_item(text::stream(input)?)?)).map_err(io::Error::other)
}

/// Decompresses a file once before it is imported. Checksums come last, and lessons from altered data could not be
/// taken back from peers.
pub(super) struct Verifier {
    limit: u64,
    expanded: u64,
}

impl Verifier {
    pub(super) fn new(compressed_bytes: u64) -> Self {
        Self { limit: compressed_bytes.saturating_mul(MAX_RATIO).max(MAX_EXPANDED_BYTES), expanded: 0 }
    }

    /// Reads one stream to its end. All streams of an archive share the limit.
    pub(super) fn verify(&mut self, stream: impl Read) -> Result<(), ArchiveError> {
        let mut stream = stream.take(self.limit.saturating_sub(self.expanded).saturating_add(1));
        self.expanded += io::copy(&mut stream, &mut io::sink()).map_err(damaged)?;
        if self.expanded > self.limit {
            return Err(ArchiveError::TooLarge(self.limit));
        }
        Ok(())
    }
}

pub(super) fn damaged(error: impl std::error::Error + Send + Sync + 'static) -> ArchiveError {
    ArchiveError::Damaged(error.into())
}

/// A binary format that is not read, with the remedy.
pub(super) struct Unsupported {
    pub extensions: &'static [&'static str],
    pub has_magic: fn(&[u8]) -> bool,
    pub remedy: &'static str,
}

pub(super) const UNSUPPORTED: [Unsupported; 3] = [
    Unsupported {
        extensions: &["parquet"],
        has_magic: |head| head.starts_with(b"PAR1"),
        remedy: "Parquet is not read; convert it with: duckdb -c \"COPY (FROM 'runs.parquet') TO 'runs.jsonl' (FORMAT json)\"",
    },
    Unsupported {
        extensions: &["pkl", "pickle"],
        has_magic: |head| matches!(head, [0x80, 2..=5, ..]),
        remedy: "Python pickles are not read, because loading them runs code; import the JSON Lines that \
                 ReasoningBank's induce_memory.py makes of them, or the steps saved as chat messages",
    },
    Unsupported {
        extensions: &["tar", "tgz", "xz", "bz2", "7z"],
        has_magic: |head| {
            head.get(257..262) == Some(b"ustar")
                || [&b"\xfd7zXZ"[..], b"BZh", b"7z\xbc"].iter().any(|magic| head.starts_with(magic))
        },
        remedy: "tar, xz, bzip2 and 7z archives are not read; unpack them first",
    },
];
