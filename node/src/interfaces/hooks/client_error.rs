//! The errors of a hook's client side, for local and remote delivery alike.

use std::io;

use super::{agent::MissingField, files::FileError};
use crate::interfaces::client::{detach::DetachError, remote::RemoteError};

#[derive(Debug, thiserror::Error)]
pub(crate) enum ClientError {
    #[error("the event is longer than {0} bytes")]
    TooLong(u64),
    #[error("the event is not JSON: {0}")]
    Json(#[from] serde_json::Error),
    #[error(transparent)]
    Field(#[from] MissingField),
    #[error("the event was not recorded: {0}")]
    Spool(#[from] FileError),
    #[error("{0}; the event is queued")]
    Queued(String),
    #[error("{0}; the event was not recorded")]
    Rejected(String),
    #[error(transparent)]
    Remote(#[from] RemoteError),
    #[error(transparent)]
    Start(#[from] DetachError),
    #[error(transparent)]
    Io(#[from] io::Error),
}
