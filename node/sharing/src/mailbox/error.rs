//! Why a sync with a mailbox failed, in words that name the remedy.

use std::{io, path::PathBuf};

use folklore_api::ApiError;
use folklore_ingest::IngestError;

use super::cause::Cause;

#[derive(Debug, thiserror::Error)]
pub(crate) enum MailboxError {
    #[error("git 2.31 or newer is not on the PATH: install it, and try again")]
    NoGit,
    #[error("cannot run git: {0}")]
    Io(#[from] io::Error),
    #[error("the daemon is stopping")]
    Stopped,
    #[error(
        "cannot read the mailbox at {url} ({reason}). {}. Lessons stay on this machine until then",
        .cause.remedy(.url)
    )]
    Unreachable { url: String, reason: String, cause: Cause },
    #[error(
        "{url} refused the push ({reason}). {}. This node still receives lessons, and keeps its own until it may push",
        .cause.remedy(.url)
    )]
    Refused { url: String, reason: String, cause: Cause },
    #[error(
        "an erased lesson or a damaged file is still in the mailbox, because {url} refused to rewrite it ({reason}): \
         allow force pushes to {name}"
    )]
    NotRewritten { url: String, name: String, reason: String },
    /// A CI job's sync has failed, and its lessons are in the working tree.
    #[error(
        "{failure}. The undelivered lessons are in {}: commit that folder, and the team gets them once it is merged",
        .folder.display()
    )]
    InFiles { failure: String, folder: PathBuf },
    /// The same, with the reason why they are not.
    #[error("{0}. {1}")]
    WithoutFiles(Box<MailboxError>, String),
    #[error("other nodes keep pushing to the mailbox first; this node tries again shortly")]
    Contended,
    #[error("the mailbox exceeds 200,000 files or 512 MiB: use an always-on member for a bank of this size")]
    TooLarge,
    #[error("cannot use this node's copy of the mailbox ({0}): check the disk. The next sync fetches it again")]
    Cache(String),
    #[error("{0}")]
    Node(#[from] ApiError),
}

impl MailboxError {
    /// The message without its claim that lessons stay on this node.
    pub(super) fn cause_and_remedy(&self) -> String {
        match self {
            Self::Unreachable { url, reason, cause } => {
                format!("cannot read the mailbox at {url} ({reason}). {}", cause.remedy(url))
            }
            Self::Refused { url, reason, cause } => format!("{url} refused the push ({reason}). {}", cause.remedy(url)),
            other => other.to_string(),
        }
    }
}

impl From<IngestError> for MailboxError {
    fn from(error: IngestError) -> Self {
        Self::Node(error.into())
    }
}

impl From<MailboxError> for ApiError {
    fn from(error: MailboxError) -> Self {
        match error {
            MailboxError::Node(error) => error,
            other => Self::failed(other.to_string()),
        }
    }
}

pub(super) type Result<T> = std::result::Result<T, MailboxError>;
