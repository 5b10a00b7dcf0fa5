//! Storage errors, one enum per operation. Each message names a remedy.

use std::{io, path::PathBuf};

use folklore_protocol::{BankId, RecordError};

/// The free space needed to resume writes after a full disk: four of sled's 8 MiB segments.
pub(crate) const ROOM_TO_GO_ON_BYTES: u64 = 32 * 1024 * 1024;

/// Why a data directory could not be opened. Nothing in it was lost by the attempt.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process has the data directory open.
    #[error(
        "another process has the bank in {dir} open: use that one (`folklore status`), or stop it before starting again"
    )]
    Locked {
        /// The data directory.
        dir: PathBuf,
    },
    /// The file system or file permissions deny write access.
    #[error(
        "no permission to write {path}: give this user read and write access, or choose another data directory \
         ({source})"
    )]
    Denied {
        /// The path that could not be written.
        path: PathBuf,
        /// The OS error.
        source: io::Error,
    },
    /// The file system is mounted read-only.
    #[error("{path} is on a read-only file system: mount it writable, or choose another data directory")]
    ReadOnly {
        /// The path that could not be written.
        path: PathBuf,
    },
    /// No space left.
    #[error("the disk that holds {path} is full: free some space and start again; nothing is lost")]
    DiskFull {
        /// The path that could not be written.
        path: PathBuf,
    },
    /// Another error of the file system.
    #[error("could not {doing} {path}: {source}; check the disk and start again")]
    Io {
        /// The attempted operation, as a verb phrase.
        doing: &'static str,
        /// The affected path.
        path: PathBuf,
        /// The OS error.
        source: io::Error,
    },
    /// The bank opens neither as it is nor rebuilt.
    #[error(
        "the bank in {path} cannot be opened or rebuilt ({detail}): all its files are still there; copy the directory \
         away, then start with an empty one and let peers refill it"
    )]
    Unrecoverable {
        /// The bank's directory.
        path: PathBuf,
        /// A description of the failure.
        detail: String,
    },
}

/// Why a write failed. Unless the variant says otherwise, the store is unchanged and remains usable.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum WriteError {
    /// The bank has not been added here.
    #[error("bank {0} is not known here: create it, or join it with a ticket")]
    UnknownBank(BankId),
    /// A bank's id is not the one that its owner and name give.
    #[error("bank id {0} does not match its owner and name: the ticket is damaged, ask for a new one")]
    BankId(BankId),
    /// One of the claims cannot be signed.
    #[error("claim {index} of the batch: {source}")]
    Claim {
        /// Which claim, from 0.
        index: usize,
        /// Why the claim is invalid.
        source: RecordError,
    },
    /// A body does not match its claim.
    #[error("claim {index} of the batch has the body of another lesson: pair each claim with its own lesson")]
    Body {
        /// Which claim, from 0.
        index: usize,
    },
    /// A value is over its limit.
    #[error("{what} has {len} bytes, the limit is {limit}: split it or leave it out")]
    TooLarge {
        /// The kind of value that is too large.
        what: &'static str,
        /// The value's size in bytes.
        len: usize,
        /// Bytes allowed.
        limit: usize,
    },
    /// A setting under a name that the bank keeps for itself.
    #[error("settings that start with '{0}' are reserved: choose another name")]
    Reserved(&'static str),
    /// All sequence numbers of an author are used up.
    #[error("this author's sequence numbers are exhausted in bank {0}: use a new key")]
    SeqExhausted(BankId),
    /// The tombstone limit is reached.
    #[error("the limit of {0} forgotten lessons is reached: withdraw the lesson instead")]
    ForgottenFull(usize),
    /// The bank could not be read while planning the write.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// A write or sync failed, so the on-disk state is uncertain. Reads continue; writes are refused until the disk
    /// recovers.
    #[error(
        "the bank is read-only after a failed write ({0}): check the disk; with {room} MiB free, writes resume within \
         a minute without a restart; nothing acknowledged is lost",
        room = ROOM_TO_GO_ON_BYTES >> 20
    )]
    Stopped(String),
}

/// Why a read failed. The store is unchanged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// The stored bytes are corrupt.
    #[error("{what} is damaged on disk ({detail}): restart to recover it, or `sync` with a peer that has it")]
    Damaged {
        /// The damaged value.
        what: String,
        /// The kind of damage.
        detail: String,
    },
    /// The database returned an error.
    #[error(
        "the bank could not be read ({0}): free some space or check the disk; if this lasts, restart to run recovery"
    )]
    Database(String),
}

/// Classifies an I/O error by its remedy.
pub(crate) fn open_io(doing: &'static str, path: impl Into<PathBuf>, source: io::Error) -> OpenError {
    let path = path.into();
    match source.kind() {
        io::ErrorKind::PermissionDenied => OpenError::Denied { path, source },
        io::ErrorKind::ReadOnlyFilesystem => OpenError::ReadOnly { path },
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => OpenError::DiskFull { path },
        _ => OpenError::Io { doing, path, source },
    }
}
