//! What members ask each other about runs in a survey. The order of variants and fields is part of the wire format.

use folklore_protocol::{
    AuthorId, BankId, RunDigest,
    attempts::TaskName,
    canonical::{self, Lines},
    run_log::{MAX_RUN_LINE_BYTES, MAX_RUN_STEPS, RunKey},
    thread::{ItemId, ThreadKey},
};
use folklore_store::{
    run::could_be_kept,
    storage::runs::log::{Branch, Ended, RunId, RunInfo, StateHash},
};
use serde::{Deserialize, Serialize};

use super::{grade_questions::GradeQuestion, handovers::branch_id};

/// Keeps a [`RunFilter`] within the size of a question.
pub const MAX_FILTER_IDS: usize = 200;

/// A request about runs that one member sends to others in a survey.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum RunQuestion {
    /// Answered with a [`RunListing`].
    Runs(RunFilter),
    /// Answered with the head and the metadata of an open branch.
    Head(RunId),
    /// Answered with pieces of an open branch's steps.
    Steps { branch: RunId, from: u32, offset: u32 },
    /// The neighbour that asks has ended this run. Answered with `true` once its copy is deleted.
    DeleteCopy(RunKey),
    /// Answered with the finished runs of these tasks.
    Attempts(Vec<TaskName>),
    /// Answered with up to `bytes` of a finished run, and the number of bytes left.
    Attempt { run: RunDigest, offset: u32, bytes: u32 },
    /// Answered with the entry of a thread that the member has stored last, unless its entries have this digest.
    Thread { key: ThreadKey, digest: ItemId },
    /// A step in handing a grade to the member that has its run.
    Grade(GradeQuestion),
}

/// Selects the shared runs that meet any of its conditions.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct RunFilter {
    /// Leaves out state logs, of which a member may have thousands.
    pub all_open: bool,
    pub name: Option<TaskName>,
    pub task_key: Option<TaskName>,
    pub task: Option<TaskName>,
    pub branches: Vec<RunId>,
}

impl RunFilter {
    pub fn matches(&self, me: &AuthorId, run: &RunInfo) -> bool {
        let is_hash = |hash: Option<TaskName>, text: &str| hash.is_some_and(|hash| hash == TaskName::of(text));
        (self.all_open && run.ended.is_none() && !run.is_state())
            || is_hash(self.name, &run.name)
            || is_hash(self.task_key, &run.task_key)
            || is_hash(self.task, &run.task)
            || self.branches.contains(&branch_id(me, run))
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct RunListing {
    pub runs: Vec<ListedBranch>,
    /// Whether open runs were left out for lack of room.
    pub is_truncated: bool,
}

#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
enum Ownership {
    /// The id follows from the key of the member that replies, so it cannot report the end of another's run.
    Own {
        key: RunKey,
        ended: Option<Ended>,
    },
    Copy {
        node: AuthorId,
        id: RunId,
    },
}

/// A member's own run, or its copy of another's.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct ListedBranch {
    ownership: Ownership,
    name: String,
    task_key: String,
    /// Only the beginning.
    task: String,
    agent: String,
    steps: u32,
    state: StateHash,
    uncertain: u8,
    began_ms: u64,
    touched_ms: u64,
    branch: Option<Branch>,
}

impl ListedBranch {
    pub fn new(run: RunInfo) -> Self {
        let ownership = match run.copy_of {
            Some(node) => Ownership::Copy { node, id: run.id },
            None => Ownership::Own { key: RunKey(run.id.0), ended: run.ended },
        };
        Self {
            ownership,
            name: run.name,
            task_key: run.task_key,
            task: canonical::shorten(&canonical::normalise(&run.task, Lines::One), MAX_RUN_LINE_BYTES),
            agent: run.agent,
            steps: run.steps,
            state: run.state,
            uncertain: u8::try_from(run.uncertain).unwrap_or(u8::MAX),
            began_ms: run.began_ms,
            touched_ms: run.touched_ms,
            branch: run.branch,
        }
    }

    /// Describes the entry of `member` like a local copy. `None` if it is unfit to be shown.
    pub fn into_info(self, bank: BankId, member: AuthorId) -> Option<RunInfo> {
        let is_line =
            |text: &String| text.len() <= MAX_RUN_LINE_BYTES && !text.contains(char::is_control) && could_be_kept(text);
        if self.steps > MAX_RUN_STEPS || ![&self.name, &self.task_key, &self.agent].into_iter().all(is_line) {
            return None;
        }
        let (node, id, ended) = match self.ownership {
            Ownership::Own { key, ended } => (member, RunId::of_copy(&member, &key), ended),
            Ownership::Copy { node, id } => (node, id, None),
        };
        Some(RunInfo {
            id,
            name: self.name,
            bank,
            shared: true,
            task_key: self.task_key,
            // The cut may fall so that an innocent text looks like a secret, which must not hide the run.
            task: if is_line(&self.task) { self.task } else { String::new() },
            domain: String::new(),
            agent: self.agent,
            tags: Vec::new(),
            lease: 0,
            steps: self.steps,
            state: self.state,
            uncertain: self.uncertain.into(),
            given: Vec::new(),
            began_ms: self.began_ms,
            touched_ms: self.touched_ms,
            branch: self.branch,
            ended,
            lost_after: None,
            copy_of: Some(node),
        })
    }
}
