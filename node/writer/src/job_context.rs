//! What a job adds to its case when it starts: the other runs in the prompt, and how the writer is asked.

use std::collections::BTreeSet;

use folklore_ingest::SourceId;
use folklore_model_jobs::Transcript;
use folklore_protocol::LessonId;
use folklore_run_log::CaseGrade;
use folklore_scope::Host;
use serde::Deserialize;

use super::feedback_context::FeedbackContext;

/// The attempts at one task that are compared.
pub(crate) const MAX_ATTEMPTS: usize = 8;

/// The state of a running job. It is never written to disk, so a job sees the evidence and the lessons as they are when
/// it starts.
#[derive(Debug, Clone, Default)]
pub(crate) struct JobContext {
    /// The runs that are read with the job's own, the most important first.
    pub others: Vec<ShownRun>,
    /// Unread runs that the call does without. They count as read once it is done.
    pub passed_over: Vec<PassedOver>,
    /// The bytes that its mode adds to the prompt's budget.
    pub extra_bytes: usize,
    /// Its lessons are for any task, so they name none.
    pub omits_task: bool,
    /// Where the job's own run stands among them.
    pub place: RunPosition,
    /// Many grades have come since the last call, so it reads several windows, and its answer may be longer.
    pub is_rare: bool,
    /// Whether each of the agent's latest graded runs has passed, the latest first. The window is no fair sample.
    pub latest_passes: Vec<bool>,
    /// The lessons that were written from the compared attempts before.
    pub attempts_lessons: BTreeSet<LessonId>,
    /// The lessons that the new runs were given, as far as the mode wants to know.
    pub given_lessons: BTreeSet<LessonId>,
    /// The lessons that rest only on the corrected run.
    pub earlier_lessons: Vec<LessonId>,
    /// The lessons that the corrected run wrote or confirmed, and that have other support.
    pub shared_lessons: Vec<LessonId>,
    /// The job's agent also gets precedents.
    pub has_precedents: bool,
    pub task_wording: TaskWording,
    /// Whether the model decides which rare words and numbers its lessons keep.
    pub judges_words: bool,
    /// Whether the model is shown routines, and may write them.
    pub keeps_routines: bool,
    /// Whether the job's agent works with routines. That also holds in a merge of its texts alone.
    pub has_routines: bool,
    pub feedback: FeedbackContext,
}

/// Names a kept run's grade, and its job.
#[derive(Debug, Clone)]
pub(crate) struct PassedOver {
    pub graded_ms: u64,
    pub conversation_hash: String,
}

/// A run in a prompt. Only the comparisons that release 0.1.4 queued have any on disk.
#[derive(Debug, Clone, Deserialize)]
pub(crate) struct ShownRun {
    pub id: SourceId,
    #[serde(flatten)]
    pub grade: CaseGrade,
    pub transcript: Transcript,
    #[serde(skip)]
    pub conversation: String,
    #[serde(skip)]
    pub agent: String,
    /// When it took place.
    #[serde(skip)]
    pub at_ms: u64,
    #[serde(skip)]
    pub import_stamp_ms: Option<u64>,
    #[serde(skip)]
    pub hidden_hosts: Vec<Host>,
    /// See `Source::given`.
    #[serde(skip)]
    pub given: Vec<LessonId>,
    #[serde(skip)]
    pub place: RunPosition,
}

/// Where a run stands among the others in a prompt.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct RunPosition {
    /// Counts from 1, in the order of the grades.
    pub number: usize,
    /// The number of the first attempt at its task, if there are several.
    pub task: Option<usize>,
    /// The writer has read the run before, and sees it again only for comparison.
    pub is_earlier: bool,
    pub kinship: Kinship,
}

/// How a run in a prompt relates to the job's own.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Kinship {
    /// An attempt at the same task. All of these support a lesson as one source.
    #[default]
    SameSource,
    /// An attempt at the same task, which is a source of its own.
    SameTask,
    OtherTask,
}

impl ShownRun {
    /// Whether it is an attempt at the task of the job's own run.
    pub fn is_attempt(&self) -> bool {
        self.place.kinship != Kinship::OtherTask
    }
}

/// How a lesson names the task that taught it, so that a similar task finds the lesson.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum TaskWording {
    #[default]
    Omitted,
    /// In the user's words.
    Verbatim,
    /// In general words that the model chooses, because the user's must stay on this node.
    General,
}
