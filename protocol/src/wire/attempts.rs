//! Wire types for listing and downloading a peer's finished runs of a task (its *attempts*).
//!
//! Runs are sent only on request and are not part of the replicated record set.
//!
//! ```text
//! requester                                    each peer that shares the bank
//!   Attempts(names)         ->                its runs of these tasks               Effect::FindAttempts
//!                          <-  Attempted(tasks)
//!   AttemptFetch(run, offset) ->              the run's bytes from there on         Effect::LoadAttempt
//!                          <-  AttemptPiece(bytes, left)
//! ```
//!
//! Only the bank's readers get results. Other peers get the same response as for an unknown run.

use serde::{Deserialize, Serialize};

use super::{
    limits::{ITEMS_BUDGET_BYTES, at_most},
    run_log::{MAX_RUN_LINE_BYTES, MAX_RUN_STEPS},
};
use crate::model::{
    canonical::{self, DecodeError, Lines},
    claim::{Outcome, RunDigest},
};

/// Maximum task names per request.
pub const MAX_ASKED_NAMES: usize = 64;
/// Maximum tasks per response.
pub const MAX_TOLD_TASKS: usize = 32;
/// Maximum runs per response, over all tasks.
pub const MAX_TOLD_ATTEMPTS: usize = 256;
/// Maximum length of a generalised task description.
pub const MAX_TOLD_TASK_BYTES: usize = 1024;
/// Maximum size of a run sent to a peer. Few published agent runs exceed 5 MB.
pub const MAX_GIVEN_RUN_BYTES: usize = 8 * 1024 * 1024;

/// A hash of a task's key or text, so that a query does not reveal the task to peers that lack it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct TaskName(pub [u8; 16]);

impl TaskName {
    /// Hashes a task key or text after Unicode normalisation.
    pub fn of(text: &str) -> Self {
        let mut hasher = blake3::Hasher::new_derive_key("folklore 2026 task name v1");
        let hash = hasher.update(canonical::normalise(text, Lines::Many).as_bytes()).finalize();
        Self(std::array::from_fn(|n| hash.as_bytes()[n]))
    }
}

/// A summary of a finished run. Field order is part of the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Attempt {
    /// The run's id within its bank, the same on every node.
    pub run: RunDigest,
    /// How it ended.
    pub outcome: Outcome,
    /// Reward in thousandths.
    pub reward_milli: Option<i32>,
    /// Source of the outcome label; may be empty.
    pub judged_by: String,
    /// Which agent ran; may be empty.
    pub agent: String,
    /// The attempt number, if the source numbered them.
    pub attempt: Option<u32>,
    /// Number of steps.
    pub steps: u32,
    /// Approximate download size.
    pub size_bytes: u32,
}

/// One peer's runs of one task. Field order is part of the format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ToldTask {
    /// The key that groups runs of the same task.
    pub task_key: String,
    /// The task in general terms.
    pub task: String,
    /// Its runs.
    pub attempts: Vec<Attempt>,
    /// Number of runs omitted because of size limits.
    pub more: u32,
}

impl Attempt {
    fn check(&self) -> Result<(), DecodeError> {
        at_most("steps of a run", self.steps as usize, MAX_RUN_STEPS as usize)?;
        // Check lengths only. The receiver sanitises the text before displaying it.
        [&self.judged_by, &self.agent]
            .into_iter()
            .try_for_each(|line| at_most("bytes in a run field", line.len(), MAX_RUN_LINE_BYTES))
    }
}

pub(crate) fn check_names(names: &[TaskName]) -> Result<(), DecodeError> {
    at_most("names", names.len(), MAX_ASKED_NAMES)
}

/// Checks a listing against the limits of the wire format.
pub fn check_tasks(tasks: &[ToldTask]) -> Result<(), DecodeError> {
    at_most("tasks", tasks.len(), MAX_TOLD_TASKS)?;
    at_most("runs", tasks.iter().map(|task| task.attempts.len()).sum(), MAX_TOLD_ATTEMPTS)?;
    tasks.iter().try_for_each(|task| {
        at_most("bytes of a task key", task.task_key.len(), MAX_RUN_LINE_BYTES)?;
        at_most("bytes of a task", task.task.len(), MAX_TOLD_TASK_BYTES)?;
        task.attempts.iter().try_for_each(Attempt::check)
    })
}

pub(crate) fn check_piece(bytes: &[u8], left: u32) -> Result<(), DecodeError> {
    at_most("bytes of a run", bytes.len(), ITEMS_BUDGET_BYTES)?;
    if bytes.is_empty() && left > 0 {
        return Err(DecodeError::Invalid("an empty chunk before the end of a run".into()));
    }
    Ok(())
}
