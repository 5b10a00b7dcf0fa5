//! Errors of the ingest pipeline.

use folklore_api::ApiError;
use folklore_banks::Stopped;
use folklore_config::private_files::FileError;
use folklore_protocol::{BankId, Denial, LessonError};
use folklore_store::storage::{
    error::{ReadError, WriteError},
    jobs::QueueError,
    runs::log::RunError,
};

pub type Result<T, E = IngestError> = std::result::Result<T, E>;

#[derive(Debug, thiserror::Error)]
pub enum IngestError {
    #[error("bank {0} is not on this node")]
    UnknownBank(BankId),
    #[error("the policy of bank '{0}' refuses this write: {1}")]
    Forbidden(String, Denial),
    #[error(
        "changes to bank '{bank}' need approval, so a write token cannot {action}. Ask a moderator, or use a token \
         from 'folklore token create NAME --scope admin'"
    )]
    NeedsAdminToken { bank: String, action: &'static str },
    #[error("a write token cannot write a routine. Use a token from 'folklore token create NAME --scope admin'")]
    RoutineByWriteToken,
    #[error(transparent)]
    InvalidLesson(#[from] LessonError),
    #[error(transparent)]
    Queue(#[from] QueueError),
    #[error(transparent)]
    Read(#[from] ReadError),
    #[error(transparent)]
    Write(#[from] WriteError),
    #[error(transparent)]
    Run(#[from] RunError),
    #[error(transparent)]
    Stopped(#[from] Stopped),
    #[error("cannot use the journal of imports: {0}")]
    ImportHistory(#[from] FileError),
    #[error("cannot count the run for its lessons: {0}")]
    Ledger(FileError),
    #[error("cannot use the lessons that are pending review: {0}")]
    Waiting(FileError),
    #[error("cannot keep the case for precedents: {0}")]
    Case(FileError),
    #[error("{0} lessons are pending review already: decide on them with 'folklore review', then retry the job")]
    TooManyWaiting(usize),
    #[error(
        "not stored, because the lesson may identify a customer: say it without contact details, and without {0:?}"
    )]
    PrivateWords(Vec<String>),
}

impl From<IngestError> for ApiError {
    fn from(error: IngestError) -> Self {
        match error {
            IngestError::UnknownBank(_) => Self::not_found(error.to_string()),
            IngestError::Forbidden(..)
            | IngestError::NeedsAdminToken { .. }
            | IngestError::RoutineByWriteToken
            | IngestError::TooManyWaiting(_) => Self::refused(error.to_string()),
            IngestError::InvalidLesson(_) | IngestError::PrivateWords(_) => Self::bad_request(error.to_string()),
            IngestError::Queue(_) => Self::unavailable(error.to_string()),
            IngestError::Read(error) => error.into(),
            IngestError::Write(error) => error.into(),
            IngestError::Run(error) => error.into(),
            IngestError::Stopped(error) => error.into(),
            IngestError::ImportHistory(_) | IngestError::Ledger(_) | IngestError::Waiting(_) | IngestError::Case(_) => {
                Self::failed(error.to_string())
            }
        }
    }
}
