//! The interface between the worker and the rest of the node.

use std::path::PathBuf;

use folklore_protocol::{BankId, Outcome};
use folklore_store::{jobs::JobId, learn::Draft, run::Run};

use super::calls::{LessonChecks, ModelCalls, ModelError};
use crate::{
    api::Answer,
    learning::induction::{Subject, Work},
};

/// A model's output. A job on an unlabelled run yields a verdict first, and lessons on its second pass.
#[derive(Clone)]
pub(crate) struct JobOutput {
    pub work: Work,
    pub drafts: Vec<Draft>,
    pub judged: Option<Run>,
    /// The runs' outcomes at the time of the model call.
    pub outcomes: Vec<Outcome>,
}

/// A model's reflection.
#[derive(Clone)]
pub(crate) struct ReflectionOutput<A> {
    pub subject: Subject,
    pub bank: BankId,
    /// `None` if there was nothing to ask about.
    pub answer: Option<A>,
}

/// A job's next state after its output was submitted.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Completion {
    Done,
    /// What the model has read has changed, so the job must run again.
    Requeue,
    /// The job fails for this reason.
    Fail(String),
}

/// Storage and network access for the worker.
pub(crate) trait JobHost: LessonChecks + Send + 'static {
    type Reflection: Send + Sync;
    type Answered: Clone + Send + Sync;

    fn check_may_write(&self, bank: BankId) -> impl Future<Output = Answer<()>> + Send;

    /// A job's runs in order, and whether any came from a peer. Only an `Unavailable` error is worth retrying.
    fn load_runs(&self, work: &Work) -> impl Future<Output = Answer<(Vec<Run>, bool)>> + Send;

    /// Commits a job's output atomically with its removal from the queue.
    fn complete(&self, id: JobId, output: JobOutput) -> impl Future<Output = Answer<Completion>> + Send;

    /// What a job reflects on. `None` if the job has become pointless.
    fn load_reflection(&self, subject: Subject) -> impl Future<Output = Answer<Option<Self::Reflection>>> + Send;

    fn reflect(
        &self,
        reflection: &Self::Reflection,
        calls: &ModelCalls<'_>,
    ) -> impl Future<Output = Result<Self::Answered, ModelError>> + Send;

    /// Commits a reflection's operations, and then removes its job from the queue.
    fn complete_reflection(
        &self,
        id: JobId,
        output: ReflectionOutput<Self::Answered>,
    ) -> impl Future<Output = Answer<Completion>> + Send;

    /// Commits what the rules extract from the runs of a job that the model failed. Returns the number of lessons.
    fn fall_back(&self, work: Work, runs: Vec<Run>) -> impl Future<Output = Answer<usize>> + Send;

    /// Marks a job as failed until a user retries it.
    fn fail(&self, id: JobId, reason: String) -> impl Future<Output = Answer<()>> + Send;

    /// A private folder for temporary files, which is emptied after a crash.
    fn scratch_dir(&self) -> PathBuf;

    /// Persists model usage. A failure is only logged.
    fn save_budget(&self) -> impl Future<Output = ()> + Send;
}
