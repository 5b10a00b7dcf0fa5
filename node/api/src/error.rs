//! The error of a failed request.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Machine-readable error category.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ErrorCode {
    /// The request is invalid. Do not retry it.
    BadRequest,
    /// The id or name does not exist.
    NotFound,
    /// Denied by the bank's policy, HTTP access control or a run's lease.
    Refused,
    /// The request conflicts with stored state: a name in use, a different step with the same number, or a gap in the
    /// step numbers.
    Conflict,
    /// The operation failed.
    Failed,
    /// The daemon is not running or is temporarily unavailable. Retry later.
    Unavailable,
}

impl ErrorCode {
    /// Exit code of the `folklore` command.
    pub fn exit_code(self) -> u8 {
        match self {
            Self::Failed | Self::Conflict => 1,
            Self::BadRequest => 2,
            Self::Unavailable => 3,
            Self::NotFound => 4,
            Self::Refused => 5,
        }
    }

    /// The corresponding HTTP status.
    pub fn http_status(self) -> u16 {
        match self {
            Self::BadRequest => 400,
            Self::Refused => 403,
            Self::NotFound => 404,
            Self::Conflict => 409,
            Self::Failed => 500,
            Self::Unavailable => 503,
        }
    }
}

/// A failed request. Nothing was changed unless the message says otherwise.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema, thiserror::Error)]
#[error("{message}")]
pub struct ApiError {
    /// Machine-readable category.
    pub code: ErrorCode,
    /// One human-readable line with the problem and its remedy.
    pub message: String,
}

impl ApiError {
    /// An error with this code and message.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }

    /// [`ErrorCode::BadRequest`].
    pub fn bad_request(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::BadRequest, message)
    }

    /// [`ErrorCode::NotFound`].
    pub fn not_found(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::NotFound, message)
    }

    /// [`ErrorCode::Refused`].
    pub fn refused(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::Refused, message)
    }

    /// [`ErrorCode::Failed`].
    pub fn failed(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::Failed, message)
    }

    /// [`ErrorCode::Unavailable`].
    pub fn unavailable(message: impl Into<String>) -> Self {
        Self::new(ErrorCode::Unavailable, message)
    }
}

/// The body of every error response: `{"error":{"code":…,"message":…}}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct ErrorBody {
    /// The error.
    pub error: ApiError,
}

/// The result of an API call.
pub type ApiResult<T> = Result<T, ApiError>;
