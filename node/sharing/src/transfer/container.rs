//! The file format of bundles and backups: a compressed sequence of byte strings, with a checksum.
//!
//! ```text
//! "folklore KIND 1\n"
//! a zstd frame of entries, each a length (4 bytes, little-endian) and that many bytes
//! BLAKE3 of everything before it (32 bytes)
//! ```

use std::{
    fs::File,
    io::{self, BufReader, Cursor, Read, Seek, SeekFrom, Write},
};

const VERSION: u32 = 1;
/// Larger than any record, lesson or database value.
pub(super) const MAX_ENTRY_BYTES: usize = 1024 * 1024;
const MAX_HEADER_BYTES: u64 = 32;
const COMPRESSION_LEVEL: i32 = 1;

/// Whether a container file is a bundle or a backup.
#[derive(Debug, Clone, Copy)]
pub enum ContainerKind {
    Bundle,
    Backup,
}

impl ContainerKind {
    fn name(self) -> &'static str {
        match self {
            Self::Bundle => "folklore bundle",
            Self::Backup => "folklore backup",
        }
    }

    /// Whether a file that starts with these bytes claims to be of this kind, in any version.
    pub fn starts(self, head: &[u8]) -> bool {
        head.starts_with(self.name().as_bytes())
    }

    fn header(self) -> String {
        format!("{} {VERSION}\n", self.name())
    }
}

/// The file is intact, but in a later version of the format.
#[derive(Debug, thiserror::Error)]
#[error("a newer version wrote it; upgrade folklore")]
struct NewerVersion;

/// Whether reading failed only because the file is in a later version of the format.
pub(crate) fn is_newer_version(error: &io::Error) -> bool {
    error.get_ref().is_some_and(|cause| cause.is::<NewerVersion>())
}

pub(crate) fn invalid(reason: impl Into<String>) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, reason.into())
}

struct Hashing<'a> {
    out: &'a mut dyn Write,
    hasher: blake3::Hasher,
}

impl Write for Hashing<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.hasher.update(bytes);
        self.out.write_all(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

pub(super) struct Writer<'a>(zstd::Encoder<'static, Hashing<'a>>);

impl<'a> Writer<'a> {
    pub fn new(kind: ContainerKind, out: &'a mut dyn Write) -> io::Result<Self> {
        let mut out = Hashing { out, hasher: blake3::Hasher::new() };
        out.write_all(kind.header().as_bytes())?;
        zstd::Encoder::new(out, COMPRESSION_LEVEL).map(Self)
    }

    pub fn push(&mut self, entry: &[u8]) -> io::Result<()> {
        check_length(entry.len())?;
        self.0.write_all(&(entry.len() as u32).to_le_bytes())?;
        self.0.write_all(entry)
    }

    pub fn finish(self) -> io::Result<()> {
        let Hashing { out, hasher } = self.0.finish()?;
        out.write_all(hasher.finalize().as_bytes())
    }
}

/// A file whose checksum was verified.
pub struct Container<'a> {
    file: &'a File,
    kind: ContainerKind,
}

impl<'a> Container<'a> {
    /// Reads the whole file once, so that callers act only on an intact one.
    pub fn verify(kind: ContainerKind, file: &'a File) -> io::Result<Self> {
        verify(kind, file).map(|()| Self { file, kind })
    }

    pub(super) fn entries(&mut self) -> io::Result<Entries<'_>> {
        Entries::after_header(self.kind, self.file)
    }
}

fn verify(kind: ContainerKind, mut file: impl Read + Seek) -> io::Result<()> {
    let (length, mut header) = (file.seek(SeekFrom::End(0))?, Vec::new());
    file.rewind()?;
    file.by_ref().take(MAX_HEADER_BYTES).read_to_end(&mut header)?;
    if !header.starts_with(kind.name().as_bytes()) {
        return Err(invalid(format!("it is not a {}", kind.name())));
    }
    let (mut hasher, mut checksum) = (blake3::Hasher::new(), Vec::new());
    file.rewind()?;
    hasher.update_reader(file.by_ref().take(length.saturating_sub(blake3::OUT_LEN as u64)))?;
    file.take(blake3::OUT_LEN as u64).read_to_end(&mut checksum)?;
    if hasher.finalize() != checksum[..] {
        return Err(invalid("it is truncated or altered (checksum mismatch); copy it again, or write a new one"));
    }
    if !header.starts_with(kind.header().as_bytes()) {
        return Err(io::Error::new(io::ErrorKind::InvalidData, NewerVersion));
    }
    Ok(())
}

pub(super) struct Entries<'a>(Box<dyn Read + 'a>);

impl<'a> Entries<'a> {
    /// The entries of a container in memory, if it is intact.
    pub fn of_bytes(kind: ContainerKind, bytes: &'a [u8]) -> io::Result<Self> {
        verify(kind, Cursor::new(bytes))?;
        Self::after_header(kind, Cursor::new(bytes))
    }

    fn after_header(kind: ContainerKind, mut file: impl Read + Seek + 'a) -> io::Result<Self> {
        file.seek(SeekFrom::Start(kind.header().len() as u64))?;
        Ok(Self(Box::new(BufReader::new(zstd::Decoder::new(file)?.single_frame()))))
    }

    /// The next entry, which must exist.
    pub fn require(&mut self) -> io::Result<Vec<u8>> {
        let mut length = [0; 4];
        self.fill(&mut length)?;
        let mut entry = vec![0; check_length(u32::from_le_bytes(length) as usize)?];
        self.fill(&mut entry).map(|()| entry)
    }

    /// The next entry of a section that ends with an empty one.
    pub fn next_in_section(&mut self) -> io::Result<Option<Vec<u8>>> {
        self.require().map(|entry| (!entry.is_empty()).then_some(entry))
    }

    fn fill(&mut self, bytes: &mut [u8]) -> io::Result<()> {
        self.0.read_exact(bytes).map_err(|error| invalid(format!("it is malformed ({error})")))
    }
}

fn check_length(length: usize) -> io::Result<usize> {
    if length <= MAX_ENTRY_BYTES {
        Ok(length)
    } else {
        Err(invalid(format!("an entry exceeds {MAX_ENTRY_BYTES} bytes")))
    }
}
