//! The errors of a hook's client side, for local and remote delivery alike.

use std::io;

use folklore_config::private_files::FileError;
use folklore_events::DropCause;

use crate::{detach::DetachError, remote::RemoteError};

#[derive(Debug, thiserror::Error)]
#[error("the event has no `{0}`")]
pub struct MissingField(pub &'static str);

/// Why a hook could not read or deliver an event.
#[derive(Debug, thiserror::Error)]
pub enum HookClientError {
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
    #[error("{0}; the event waits in the gateway")]
    NotStored(String),
    #[error("{0}; the event was not recorded")]
    Rejected(String),
    #[error(transparent)]
    Remote(#[from] RemoteError),
    #[error(transparent)]
    Start(#[from] DetachError),
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl HookClientError {
    /// Why an event is lost if its delivery ends with this error. `None` if it is queued.
    pub(crate) fn drop_cause(&self) -> Option<DropCause> {
        match self {
            Self::Queued(_) | Self::NotStored(_) => None,
            Self::Spool(_) | Self::Start(_) | Self::Io(_) => Some(DropCause::Queue),
            Self::TooLong(_) | Self::Json(_) | Self::Field(_) | Self::Rejected(_) | Self::Remote(_) => {
                Some(DropCause::Refused)
            }
        }
    }
}
