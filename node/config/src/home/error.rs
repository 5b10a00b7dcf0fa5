//! The errors of a home.

use std::{
    io,
    path::{Path, PathBuf},
};

use folklore_api::{ApiError, ErrorCode};
use folklore_protocol::MAX_BANK_NAME_BYTES;

use super::notice::DaemonNotice;

/// The most banks that a home can join. A ticket may be a few kilobytes, and `home.json` is read whole.
pub(crate) const MAX_TICKETS: usize = 64;
pub(super) const CORRECT_OR_REMOVE: &str = "correct the file or remove it";

/// Why an operation on a home failed. The home is unchanged.
#[derive(Debug, thiserror::Error)]
pub enum HomeError {
    /// The directory holds no home.
    #[error(
        "there is no folklore data directory in {dir}: make one with 'folklore init --data {dir}'",
        dir = .0.display()
    )]
    NotMade(PathBuf),
    /// Neither `--data` nor the environment names a directory.
    #[error("cannot determine the data directory: specify one with --data DIR")]
    NoPlace,
    /// A file system error, or [`io::ErrorKind::Unsupported`] for a home written by a newer version.
    #[error("{}: {source}{}", .path.display(), remedy(.source))]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// A file of the home is invalid.
    #[error("{} is damaged ({reason}): {remedy}", .path.display())]
    Damaged {
        /// The file.
        path: PathBuf,
        /// What is wrong.
        reason: String,
        /// What to do.
        remedy: &'static str,
    },
    /// The store exists, but the key that signed its records is missing.
    #[error("{} has records but identity.key is missing: restore the key from a backup, or move the directory away", .0.display())]
    KeyLost(PathBuf),
    /// Another process serves the home.
    #[error("{} is already being served{}: use that daemon, or stop it first", .dir.display(), served_by(.daemon))]
    Served {
        /// The home.
        dir: PathBuf,
        /// The daemon, if it has written its notice.
        daemon: Option<DaemonNotice>,
    },
    /// A bank's name is empty or too long.
    #[error("a bank name must be 1 to {MAX_BANK_NAME_BYTES} bytes of visible text")]
    BankName,
    /// A name that peers would see looks like a secret.
    #[error("the {what}'s name looks like a secret ({rule}), and names are visible to peers: choose another")]
    SecretName {
        /// The kind of thing that is named.
        what: &'static str,
        /// The redaction rule that matched.
        rule: &'static str,
    },
    /// Too many banks are joined.
    #[error("this node has reached the limit of {MAX_TICKETS} joined banks")]
    TooManyTickets,
}

impl HomeError {
    pub(super) fn io(path: &Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::Io { path, source }
    }
}

impl From<HomeError> for ApiError {
    fn from(error: HomeError) -> Self {
        let code = match error {
            HomeError::NotMade(_) => ErrorCode::Unavailable,
            HomeError::NoPlace | HomeError::BankName | HomeError::SecretName { .. } => ErrorCode::BadRequest,
            _ => ErrorCode::Failed,
        };
        Self::new(code, error.to_string())
    }
}

/// The remedy for a file system error.
fn remedy(error: &io::Error) -> &'static str {
    match error.kind() {
        io::ErrorKind::PermissionDenied => {
            ": run this as the user who owns the data directory, give this user read and write access to it, or name \
             another with --data"
        }
        io::ErrorKind::ReadOnlyFilesystem => ": mount it writable, or name another data directory with --data",
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => ": free some space and try again; nothing is lost",
        _ => "",
    }
}

fn served_by(daemon: &Option<DaemonNotice>) -> String {
    daemon.as_ref().map_or_else(String::new, |d| format!(" by pid {} at http://{}", d.pid, d.http))
}
