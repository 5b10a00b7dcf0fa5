//! The errors of a daemon's start and stop.

use folklore_api::ApiError;
use folklore_config::HomeError;
use folklore_listener::BindError;
use folklore_net::{KeyFileError, StartError};
use folklore_store::storage::error::{OpenError, ReadError, WriteError};

/// Why a daemon cannot run. Acknowledged writes are on disk.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DaemonError {
    /// The home is unusable.
    #[error(transparent)]
    Home(#[from] HomeError),
    /// The store cannot be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The store cannot be read.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The store cannot be written.
    #[error(transparent)]
    Write(#[from] WriteError),
    /// The network cannot start.
    #[error(transparent)]
    Network(#[from] StartError),
    /// The pre-shared key is unusable.
    #[error(transparent)]
    Key(#[from] KeyFileError),
    /// A listen address for peers is unusable.
    #[error("cannot listen on {address}: {reason}")]
    Listen {
        /// The configured address.
        address: String,
        /// The cause.
        reason: String,
    },
    /// The embedder's settings are invalid.
    #[error("{0}")]
    Embedder(String),
    /// The induction model's settings are invalid.
    #[error("{0}")]
    Induction(String),
    /// The HTTP listener cannot be bound.
    #[error(transparent)]
    Http(#[from] BindError),
    /// Any other failure.
    #[error("{0}")]
    System(String),
}

impl From<DaemonError> for ApiError {
    fn from(error: DaemonError) -> Self {
        match error {
            DaemonError::Home(error) => error.into(),
            DaemonError::Http(error) => error.into(),
            DaemonError::Network(StartError::Listen(_) | StartError::QuicWithKey(_))
            | DaemonError::Key(_)
            | DaemonError::Embedder(_)
            | DaemonError::Induction(_) => Self::bad_request(error.to_string()),
            _ => Self::failed(error.to_string()),
        }
    }
}

pub(crate) fn system(error: impl ToString) -> DaemonError {
    DaemonError::System(error.to_string())
}

/// Runs `work` on a blocking thread. If it panics, the error names `action`.
pub(crate) async fn blocking<T: Send + 'static>(
    action: &str,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, DaemonError> {
    tokio::task::spawn_blocking(work).await.map_err(|_| system(format!("cannot {action}; see the daemon's log")))
}
