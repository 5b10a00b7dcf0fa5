//! Wire types for replicating active runs, so that another node can take one over.
//!
//! Runs are not part of the record set. They are unsigned, because only their origin node sends them, over an
//! authenticated connection.

use serde::{Deserialize, Serialize};

use super::limits::{ITEMS_BUDGET_BYTES, at_most};
use crate::model::{canonical::DecodeError, identity::AuthorId, lesson::LessonId};

/// Maximum active runs followed per peer. Later ones are ignored.
pub const MAX_RUNS_OF_PEER: usize = 64;
/// Maximum local runs advertised. The oldest finished run is evicted first.
pub const MAX_RUNS_TOLD: usize = 256;
/// Maximum write-ahead markers (started actions without a result) in a [`RunHead`].
pub const MAX_RUN_MARKS: usize = 16;
/// Maximum length of a mark's action. Longer actions are truncated with an ellipsis.
pub const MAX_MARK_BYTES: usize = 512;
/// Maximum injected lessons in a [`RunHead`], keeping the latest. Every head repeats them, in at most 4 KiB.
pub const MAX_RUN_GIVEN: usize = 128;
/// Maximum encoded size of a step.
pub const MAX_RUN_STEP_BYTES: usize = 264 * 1024;
/// Maximum steps per run.
pub const MAX_RUN_STEPS: u32 = 2_048;
/// Maximum [`StepPiece`]s per message.
pub const MAX_PIECES: usize = 256;
/// Maximum length of a run's task text.
pub const MAX_RUN_TASK_BYTES: usize = 16 * 1024;
/// Maximum length in bytes of a run's name, task key, domain, agent name and each tag.
pub const MAX_RUN_LINE_BYTES: usize = 256;
/// Maximum tags per run.
pub const MAX_RUN_TAGS: usize = 16;

/// A globally unique, random run id.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RunKey(pub [u8; 16]);

/// A write-ahead marker: an action that started and has no recorded result.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunMark {
    /// The intended step number. Another step may have taken it since.
    pub n: u32,
    /// Start time by the origin node's wall clock.
    pub at_ms: u64,
    /// The action, at most [`MAX_MARK_BYTES`].
    pub action: String,
}

/// The progress of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunHead {
    /// The run's id.
    pub run: RunKey,
    /// Whether the run is active. Followers delete their copies when it ends.
    pub open: bool,
    /// Steps recorded.
    pub steps: u32,
    /// The tip of the hash chain over the task and steps.
    pub state: [u8; 32],
    /// At most [`MAX_RUN_MARKS`].
    pub marks: Vec<RunMark>,
    /// Lessons injected into the run, at most [`MAX_RUN_GIVEN`], so that a node taking over does not relearn them.
    pub given: Vec<LessonId>,
}

/// The metadata of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunAbout {
    /// The run's name on its origin node.
    pub name: String,
    /// The key that groups runs of the same task.
    pub task_key: String,
    /// The task text.
    pub task: String,
    /// The subject area.
    pub domain: String,
    /// The agent's name.
    pub agent: String,
    /// Labels for filtering.
    pub tags: Vec<String>,
    /// Start time by the origin node's wall clock.
    pub began_ms: u64,
    /// For a run that was taken over: the previous node, and the step count and chain hash at that point.
    pub branch: Option<(AuthorId, u32, [u8; 32])>,
}

/// A step's canonical bytes, or a part of them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepPiece {
    /// The bytes.
    pub bytes: Vec<u8>,
    /// Bytes of the step remaining after this piece.
    pub left: u32,
}

impl RunHead {
    /// Checks the limits of the wire format.
    pub fn check(&self) -> Result<(), DecodeError> {
        at_most("marks of a run", self.marks.len(), MAX_RUN_MARKS)?;
        at_most("lessons given to a run", self.given.len(), MAX_RUN_GIVEN)?;
        at_most("steps of a run", self.steps as usize, MAX_RUN_STEPS as usize)?;
        self.marks.iter().try_for_each(|mark| at_most("bytes of a mark", mark.action.len(), MAX_MARK_BYTES))
    }
}

impl RunAbout {
    /// Whether the run is a state log, which may wait for its next write indefinitely.
    pub(crate) fn is_state_log(&self) -> bool {
        self.name.starts_with("state:")
    }

    /// Checks the limits of the wire format.
    pub fn check(&self) -> Result<(), DecodeError> {
        at_most("bytes of a task", self.task.len(), MAX_RUN_TASK_BYTES)?;
        at_most("tags", self.tags.len(), MAX_RUN_TAGS)?;
        let lines = [&self.name, &self.task_key, &self.domain, &self.agent].into_iter().chain(&self.tags);
        // Check lengths only. Storage validates the text itself.
        lines.into_iter().try_for_each(|line| at_most("bytes in a run field", line.len(), MAX_RUN_LINE_BYTES))
    }
}

pub(crate) fn check_pieces(pieces: &[StepPiece]) -> Result<(), DecodeError> {
    at_most("pieces", pieces.len(), MAX_PIECES)?;
    at_most("bytes of steps", pieces.iter().map(|piece| piece.bytes.len()).sum(), ITEMS_BUDGET_BYTES)?;
    // Only the last piece may end mid-step.
    let whole = pieces.split_last().is_none_or(|(_, front)| front.iter().all(|piece| piece.left == 0));
    if whole { Ok(()) } else { Err(DecodeError::Invalid("only the last piece may end mid-step".into())) }
}
