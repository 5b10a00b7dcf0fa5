//! Maps storage errors to API error codes.

use folklore_store::{
    catalogue::FindError,
    private_files::FileError,
    storage::{
        error::{ReadError, WriteError},
        runs::log::RunError,
    },
};

use super::{ApiError, ErrorCode};

impl From<ReadError> for ApiError {
    fn from(error: ReadError) -> Self {
        Self::failed(error.to_string())
    }
}

/// The error for a lesson id prefix that matches no lesson, or several.
pub fn unresolved(error: FindError) -> ApiError {
    match error {
        FindError::None(_) => ApiError::not_found(error.to_string()),
        FindError::Several(..) => ApiError::bad_request(error.to_string()),
    }
}

impl From<WriteError> for ApiError {
    fn from(error: WriteError) -> Self {
        match error {
            WriteError::UnknownBank(_) => Self::not_found(error.to_string()),
            WriteError::TooLarge { .. } | WriteError::Claim { .. } => Self::bad_request(error.to_string()),
            _ => Self::failed(error.to_string()),
        }
    }
}

impl From<RunError> for ApiError {
    fn from(error: RunError) -> Self {
        let text = error.to_string();
        match error {
            RunError::Unknown(_) => Self::not_found(text),
            RunError::BadName(_)
            | RunError::NotALease(_)
            | RunError::NotACopy(_)
            | RunError::Limit { .. }
            | RunError::NoSuchLease { .. } => Self::bad_request(text),
            RunError::Fenced { .. } | RunError::TooManyRuns(_) => Self::refused(text),
            RunError::Taken { .. }
            | RunError::Ended { .. }
            | RunError::Conflict { .. }
            | RunError::Gap { .. }
            | RunError::Moved(_) => Self::new(ErrorCode::Conflict, text),
            RunError::Write(error) => error.into(),
            RunError::Read(error) => error.into(),
        }
    }
}

impl From<FileError> for ApiError {
    fn from(error: FileError) -> Self {
        Self::failed(error.to_string())
    }
}
