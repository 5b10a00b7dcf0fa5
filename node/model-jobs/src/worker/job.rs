//! What the worker needs of a job, whatever its mode.

use std::path::PathBuf;

use folklore_api::{ApiError, ApiResult};
use folklore_stats::AgentKey;
use folklore_store::storage::jobs::{Job, JobId};
use futures::future::BoxFuture;

use super::{
    calls::{ModelCalls, ModelError},
    work::Work,
};

/// A job whose runs are chosen. The worker has it ask the model, and then commit.
pub trait LoadedJob: Send + Sync {
    /// False if the job has become pointless, so that it only needs its commit.
    fn has_question(&self) -> bool;

    /// The agent that the statistics charge with its calls.
    fn agent(&self) -> Option<AgentKey> {
        None
    }

    /// Gets the model's checked answer, and keeps it for the commit.
    fn ask<'a>(&'a mut self, calls: &'a ModelCalls<'_>) -> BoxFuture<'a, Result<(), ModelError>>;

    /// Whether the time that its calls have taken decides how many jobs of a bulk import run at once.
    fn sets_pace(&self) -> bool {
        false
    }

    /// Redacts and stores the answer's lessons, and removes the job from the queue. Blocks, and is safe to repeat.
    fn commit(&self, id: &JobId) -> ApiResult<Completion>;

    /// Keeps what a later attempt can reuse, because the job goes back to the queue.
    fn defer(self: Box<Self>) {}

    /// Does what can be done without the model, which has failed the job. Returns the reason for the user. Blocks.
    fn give_up(&self, error: &ModelError) -> String {
        error.to_string()
    }
}

/// A job's next state after its commit.
#[derive(Debug, PartialEq, Eq)]
pub enum Completion {
    Done,
    /// What the model has read has changed, or there is more to read, so the job runs again.
    Requeue,
    /// The job fails for this reason.
    Fail(String),
}

/// Why the worker could not load a job's input.
pub enum JobLoadError {
    /// The job waits for runs that another node has.
    RunsUnavailable(String),
    Failed(String),
}

impl From<ApiError> for JobLoadError {
    fn from(error: ApiError) -> Self {
        Self::Failed(error.message)
    }
}

/// Gives the worker its jobs' contents.
pub trait JobLoader: Send + Sync + 'static {
    fn load(&self, job: &Job, work: &Work) -> impl Future<Output = Result<Box<dyn LoadedJob>, JobLoadError>> + Send;

    /// A private folder for temporary files, which is emptied after a crash.
    fn scratch_dir(&self) -> PathBuf;

    /// Frees what it has kept for deferred jobs and that has expired.
    fn forget_old(&self);
}
