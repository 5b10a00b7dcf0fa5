//! The step log of an open run, from which the run can be resumed.
//!
//! The task and the steps form a hash chain, so the state hash does not depend on interruptions.
//!
//! A writer holds a [`Lease`], which is a fencing token: resuming issues the next one, and writes with an older one are
//! refused. Callers must [clean](crate::run::clean) and redact all texts.

use std::{fmt, str::FromStr};

use folklore_protocol::{
    AuthorId, BankId, LessonId, Outcome, RunDigest,
    canonical::{self, DecodeError},
    run_log::{MAX_RUNS_OF_PEER, RunKey},
};
use serde::{Deserialize, Serialize};

use crate::{
    run::{self, Step},
    storage::error::{ReadError, WriteError},
};

/// Steps of one run. A finished run keeps as many, and each whole, so nothing is elided when it ends.
pub const MAX_RUN_STEPS: u32 = run::MAX_STEPS as u32;
/// Bytes of a step's three texts together. A longer observation belongs into a file that the step names.
pub const MAX_STEP_BYTES: usize = 256 * 1024;
/// Maximum total size of a run's steps: [`super::MAX_RUN_BYTES`] less the per-step overhead.
pub const MAX_LOG_BYTES: u64 = 24 * 1024 * 1024;
/// Most open runs per node. An agent needs only a few; the rest are abandoned and should be ended.
pub const MAX_OPEN_RUNS: usize = 256;
/// Most unresolved started marks per run. Agents run only a few tools in parallel.
pub const MAX_STARTED: usize = 16;
/// Most ended runs retained to answer late requests. The oldest are evicted first.
pub const MAX_ENDED_KEPT: usize = 1024;
/// Most remote run copies, across all peers.
pub const MAX_COPIES: usize = 256;
/// Total size limit of remote run copies, which bounds the storage that peers can consume with them.
pub const MAX_COPIED_BYTES: u64 = 512 * 1024 * 1024;
/// Maximum run copies per peer. Equals the number of runs tracked per peer.
pub const MAX_COPIES_OF_PEER: usize = MAX_RUNS_OF_PEER;
/// Bytes of the copies of one node's runs: five of the longest, or many of the usual ones.
pub const MAX_COPIED_BYTES_OF_PEER: u64 = 128 * 1024 * 1024;
/// Copies dropped by hand that are remembered, so that they do not come back. The oldest go first.
pub const MAX_DROPPED_COPIES: usize = 1024;
/// Longest name of a run, bytes.
pub const MAX_RUN_NAME_BYTES: usize = 64;

/// Maximum size of a log entry: a step with its metadata, or a header with its task.
const MAX_ENTRY_BYTES: usize = MAX_STEP_BYTES + run::MAX_TASK_BYTES + 16 * 1024;
const ROOT_CONTEXT: &str = "folklore 2026 run log root v1";
const STEP_CONTEXT: &str = "folklore 2026 run log step v1";
const MARK_CONTEXT: &str = "folklore 2026 run log started v1";
const ACTION_CONTEXT: &str = "folklore 2026 run log action v1";
const COPY_CONTEXT: &str = "folklore 2026 copy of a run v1";

/// The state of a run after some steps: the last link of its chain.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StateHash(pub [u8; 32]);

impl StateHash {
    /// The state hash of a run without steps.
    pub fn root(task_key: &str, task: &str) -> Self {
        Self(hash(ROOT_CONTEXT, &[&canonical::encode(&(task_key, task))]))
    }

    /// The state hash after appending step `n`.
    #[must_use]
    pub fn then(&self, n: u32, step: &Step) -> Self {
        Self(hash(STEP_CONTEXT, &[&self.0, &n.to_le_bytes(), &canonical::encode(step)]))
    }
}

impl fmt::Display for StateHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&run::digest_hex(&self.0))
    }
}

impl fmt::Debug for StateHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "StateHash({self})")
    }
}

/// Identifies a started mark.
pub(crate) fn mark_hash(n: u32, what: &Step) -> [u8; 32] {
    hash(MARK_CONTEXT, &[&n.to_le_bytes(), &canonical::encode(what)])
}

/// Matches a step to the started mark that it resolves.
pub(crate) fn action_hash(action: &str) -> [u8; 32] {
    hash(ACTION_CONTEXT, &[action.as_bytes()])
}

fn hash(context: &str, parts: &[&[u8]]) -> [u8; 32] {
    let mut hasher = blake3::Hasher::new_derive_key(context);
    for part in parts {
        hasher.update(part);
    }
    *hasher.finalize().as_bytes()
}

/// The right to write to a run, shown as `NAME@NUMBER`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Lease {
    /// The run's name.
    pub name: String,
    /// The fencing number: each resume makes the next.
    pub number: u64,
}

impl fmt::Display for Lease {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.name, self.number)
    }
}

impl FromStr for Lease {
    type Err = RunError;

    fn from_str(text: &str) -> Result<Self, RunError> {
        let wrong = || RunError::NotALease(canonical::shorten(text, 2 * MAX_RUN_NAME_BYTES));
        let (name, number) = text.rsplit_once('@').ok_or_else(wrong)?;
        let number = number.parse().map_err(|_| wrong())?;
        check_name(name)?;
        Ok(Self { name: name.to_owned(), number })
    }
}

/// Validates a run name: letters, digits, `.`, `_` and `-`.
pub(crate) fn check_name(name: &str) -> Result<(), RunError> {
    let good = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    if name.is_empty() || name.len() > MAX_RUN_NAME_BYTES || !name.chars().all(good) {
        return Err(RunError::BadName(canonical::shorten(name, 2 * MAX_RUN_NAME_BYTES)));
    }
    Ok(())
}

/// A run that is to begin.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NewRun {
    /// Random, and therefore globally unique.
    pub id: RunId,
    /// The run's name, unique on this node.
    pub name: String,
    /// The bank that receives the run's lessons when it ends. The bank's readers may take the run over.
    pub bank: BankId,
    /// Whether the run's steps are shared with the bank's readers.
    pub shared: bool,
    /// Identifies the task. All runs of one task share this key.
    pub task_key: String,
    /// The task in words.
    pub task: String,
    /// The field of work; empty when unknown.
    pub domain: String,
    /// The agent's name; empty when unknown.
    pub agent: String,
    /// Words to filter by.
    pub tags: Vec<String>,
}

/// A run's id: random and globally unique for a local run, or [`RunId::of_copy`] for a remote one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RunId(pub [u8; 16]);

impl RunId {
    /// The id of a remote run's copy. Includes `holder`, so one peer cannot replace another's run by reusing its key.
    #[must_use]
    pub fn of_copy(holder: &AuthorId, run: &RunKey) -> Self {
        let mut id = [0; 16];
        let whole = hash(COPY_CONTEXT, &[&holder.0, &run.0]);
        id.iter_mut().zip(whole).for_each(|(to, from)| *to = from);
        Self(id)
    }
}

impl fmt::Display for RunId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}"))
    }
}

impl fmt::Debug for RunId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "RunId({self})")
    }
}

/// Where a run was taken over from.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Branch {
    /// The node whose run was continued.
    pub from: AuthorId,
    /// Steps taken over.
    pub steps: u32,
    /// The state hash after the steps taken over.
    pub state: StateHash,
}

/// A log's header. Rewritten when the lease changes or the run ends.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Head {
    pub id: RunId,
    pub name: String,
    pub bank: BankId,
    pub shared: bool,
    pub task_key: String,
    /// The task text. Empty once the run has ended, because the finished run stores it.
    pub task: String,
    pub domain: String,
    pub agent: String,
    pub tags: Vec<String>,
    pub lease: u64,
    pub began_ms: u64,
    pub leased_ms: u64,
    pub branch: Option<Branch>,
    pub ended: Option<Ended>,
    /// For a remote run, its owner's latest report.
    pub copy: Option<Copied>,
}

/// The state of a remote run as reported by its owner.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Copied {
    /// The node that owns the run.
    pub from: AuthorId,
    /// Started marks.
    pub marks: Vec<Mark>,
    /// Lessons that its agent was given.
    pub given: Vec<LessonId>,
}

/// A started mark of another node's run.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Mark {
    /// The intended step number.
    pub n: u32,
    /// When the action started, in milliseconds on the owner's wall clock.
    pub at_ms: u64,
    /// The action, truncated to the advertised length.
    pub action: String,
    /// The run's step count when its owner stopped reporting the mark; `None` until then. One of those steps resolves
    /// it.
    pub answered_within: Option<u32>,
}

impl Mark {
    /// Whether the mark is unresolved after the first `count` steps.
    pub fn is_open_after(&self, count: u32) -> bool {
        self.answered_within.is_none_or(|steps| steps > count)
    }
}

/// How a run ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ended {
    /// Success, failure, partial or unknown.
    pub outcome: Outcome,
    /// Digest of the finished run.
    pub digest: RunDigest,
    /// The run's step count.
    pub steps: u32,
    /// The run's final state hash.
    pub state: StateHash,
    /// When the run ended, in milliseconds on this node's wall clock.
    pub at_ms: u64,
}

/// One value of a log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum RunLogEntry {
    Head(Box<Head>),
    Step {
        run: RunId,
        n: u32,
        state: StateHash,
        at_ms: u64,
        step: Step,
    },
    Started {
        run: RunId,
        n: u32,
        at_ms: u64,
        what: Step,
    },
    /// Lessons that the agent was given on the way.
    Given {
        run: RunId,
        lessons: Vec<LessonId>,
    },
}

impl RunLogEntry {
    pub fn to_bytes(&self) -> Vec<u8> {
        canonical::encode(self)
    }

    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        canonical::decode::<Self, MAX_ENTRY_BYTES>(bytes)
    }
}

/// A step as it was recorded.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recorded {
    /// The step number, from 1.
    pub n: u32,
    /// The state hash after the step.
    pub state: StateHash,
    /// When the step was recorded, in milliseconds on this node's wall clock.
    pub at_ms: u64,
    /// The step's contents.
    pub step: Step,
}

/// A started action with no recorded result. Its effects may or may not have happened.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Uncertain {
    /// The intended step number. Another step may have taken it since.
    pub n: u32,
    /// When the action started, in milliseconds on this node's wall clock.
    pub at_ms: u64,
    /// The step that was started.
    pub what: Step,
}

/// A run's metadata, available without reading its steps.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunInfo {
    /// The run's id on this node.
    pub id: RunId,
    /// The run's name on this node.
    pub name: String,
    /// The run's bank.
    pub bank: BankId,
    /// Whether the run's steps are shared with the bank's readers.
    pub shared: bool,
    /// Identifies the task. All runs of one task share this key.
    pub task_key: String,
    /// The task text. Empty once the run has ended, because the finished run stores it.
    pub task: String,
    /// The field of work.
    pub domain: String,
    /// The agent's name.
    pub agent: String,
    /// Words to filter by.
    pub tags: Vec<String>,
    /// The lease in force.
    pub lease: u64,
    /// Steps recorded.
    pub steps: u32,
    /// The state hash after the recorded steps.
    pub state: StateHash,
    /// Number of unresolved started marks.
    pub uncertain: usize,
    /// Lessons that the agent was given.
    pub given: Vec<LessonId>,
    /// When the run began, in milliseconds on this node's wall clock.
    pub began_ms: u64,
    /// When something was last recorded, wall time of this node, milliseconds.
    pub touched_ms: u64,
    /// The run's origin, if it was taken over from another node.
    pub branch: Option<Branch>,
    /// How the run ended; `None` while it is open.
    pub ended: Option<Ended>,
    /// The last step before a gap caused by corruption, if later steps survive.
    pub lost_after: Option<u32>,
    /// The owning node, if this is a copy of a remote run.
    pub copy_of: Option<AuthorId>,
}

/// A run's complete durable state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checkpoint {
    /// The run's metadata.
    pub info: RunInfo,
    /// Every step, in order.
    pub steps: Vec<Recorded>,
    /// Started actions whose effects may or may not have happened.
    pub uncertain: Vec<Uncertain>,
    /// Completed steps recorded after one lost to corruption ([`RunInfo::lost_after`]). The next recorded step replaces
    /// them.
    pub beyond: Vec<Recorded>,
}

/// The result of recording a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StepDone {
    /// The state hash after the step.
    pub state: StateHash,
    /// Whether an identical step was already recorded, so nothing changed.
    pub known: bool,
}

/// The arguments with which an open run is finished.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EndOfRun {
    /// The caller's lease.
    pub lease: Lease,
    /// The state that the finished run was made from.
    pub state: StateHash,
    /// The run's outcome.
    pub outcome: Outcome,
    /// Digest of the finished run.
    pub digest: RunDigest,
}

/// Why an operation on an open run failed. The run is unchanged unless [`RunError::Write`] says otherwise.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RunError {
    /// No run has that name.
    #[error("no run is named '{0}': 'folklore runs' lists the open runs")]
    Unknown(String),
    /// An invalid run name.
    #[error("invalid run name '{0}': use up to {MAX_RUN_NAME_BYTES} letters, digits, dots, dashes and underscores")]
    BadName(String),
    /// A run without its lease.
    #[error("'{0}' has no lease: use RUN@LEASE as returned by 'begin' or 'resume'")]
    NotALease(String),
    /// The run name is already in use.
    #[error("a run named '{name}' already exists, for the task '{task}': {hint}")]
    Taken {
        /// The name.
        name: String,
        /// The existing run's task, shortened.
        task: String,
        /// The suggested remedy.
        hint: &'static str,
    },
    /// Another writer resumed the run.
    #[error(
        "the run was resumed as {name}@{current}, so writes from {name}@{given} are refused: stop, or take it back \
         with 'folklore resume {name}'"
    )]
    Fenced {
        /// The run.
        name: String,
        /// The caller's lease.
        given: u64,
        /// The lease in force.
        current: u64,
    },
    /// A lease that was never issued.
    #[error(
        "lease {name}@{given} was never given out, the latest is {name}@{current}: get a new one with 'folklore \
         resume {name}'"
    )]
    NoSuchLease {
        /// The run.
        name: String,
        /// The caller's lease.
        given: u64,
        /// The lease in force.
        current: u64,
    },
    /// The run is over.
    #[error("run '{name}' has ended ({outcome}, {steps} steps): begin another for a new attempt")]
    Ended {
        /// The run.
        name: String,
        /// The run's outcome.
        outcome: Outcome,
        /// The run's step count.
        steps: u32,
    },
    /// Another step has this number.
    #[error(
        "step {n} of run '{name}' is already recorded with different content (stored {held}, received {given}); the \
         next step is {next}"
    )]
    Conflict {
        /// The run.
        name: String,
        /// The step's number.
        n: u32,
        /// The state after the stored step.
        held: StateHash,
        /// The state after the submitted step.
        given: StateHash,
        /// The next number.
        next: u32,
    },
    /// A step number out of sequence.
    #[error("step {given} of run '{name}' leaves a gap: the next number is {expected}")]
    Gap {
        /// The run.
        name: String,
        /// The next number.
        expected: u32,
        /// The number given.
        given: u32,
    },
    /// The operation needs a remote run's copy, but the run is local.
    #[error("run '{0}' is a local run, not a copy: end it with 'folklore end' before dropping it")]
    NotACopy(String),
    /// Steps came in while the run was being ended.
    #[error("run '{0}' changed while it was being ended: end it again")]
    Moved(String),
    /// A limit would be exceeded.
    #[error("{what} of run '{name}': {found}, the limit is {limit}: {hint}")]
    Limit {
        /// The run.
        name: String,
        /// The limited quantity.
        what: &'static str,
        /// The requested amount.
        found: u64,
        /// The allowed amount.
        limit: u64,
        /// The suggested remedy.
        hint: &'static str,
    },
    /// Too many runs.
    #[error(
        "the limit of {MAX_OPEN_RUNS} open runs is reached: end an abandoned one ('folklore runs' lists them; '{0}' \
         has been idle longest)"
    )]
    TooManyRuns(String),
    /// The write failed, or its outcome is uncertain.
    #[error(transparent)]
    Write(#[from] WriteError),
    /// The log could not be read.
    #[error(transparent)]
    Read(#[from] ReadError),
}

#[cfg(test)]
mod tests {
    use super::*;

    fn step(action: &str) -> Step {
        Step { action: action.into(), ..Step::default() }
    }

    #[test]
    fn the_state_depends_on_the_task_the_order_and_every_text() {
        let root = StateHash::root("key", "task");
        let after = root.then(1, &step("a")).then(2, &step("b"));
        assert_eq!(after, StateHash::root("key", "task").then(1, &step("a")).then(2, &step("b")));
        assert_ne!(after, root.then(1, &step("b")).then(2, &step("a")));
        assert_ne!(root, StateHash::root("keyt", "ask"));
        assert_ne!(root.then(1, &step("a")), root.then(2, &step("a")));
        let moved = Step { think: "a".into(), ..Step::default() };
        assert_ne!(root.then(1, &step("a")), root.then(1, &moved));
    }

    #[test]
    fn a_lease_reads_back_and_a_bare_name_is_none() {
        let lease = Lease { name: "shop-7.b_2".into(), number: 12 };
        assert_eq!(lease.to_string().parse::<Lease>(), Ok(lease));
        for wrong in ["shop", "shop@", "shop@x", "@1", "sh op@1", "a@-1", &format!("{}@1", "x".repeat(65))] {
            assert!(wrong.parse::<Lease>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn an_entry_reads_back_and_a_cut_one_does_not() {
        let entry = RunLogEntry::Started { run: RunId([7; 16]), n: 3, at_ms: 9, what: step("pay") };
        let bytes = entry.to_bytes();
        assert_eq!(RunLogEntry::from_bytes(&bytes), Ok(entry));
        assert!(RunLogEntry::from_bytes(&bytes[..bytes.len() - 1]).is_err());
    }

    #[test]
    fn the_longest_step_fits_into_an_entry() {
        let step = Step { observation: "x".repeat(MAX_STEP_BYTES), ..Step::default() };
        let entry = RunLogEntry::Step { run: RunId([7; 16]), n: 1, state: StateHash([0; 32]), at_ms: u64::MAX, step };
        assert!(RunLogEntry::from_bytes(&entry.to_bytes()).is_ok());
    }
}
