//! The digest of a job: the run that it was queued for, and the runs that the writer reads beside it.

use std::{cmp::Ordering, collections::BTreeSet};

use folklore_protocol::{BankId, LessonId, Outcome, RunDigest};
use serde::{Deserialize, Serialize};

use super::transcript::Transcript;
use crate::{
    api::{EXPECTED_ANSWER, is_same_score},
    banks::archive::run_in_bank,
    learning::source_id::SourceId,
    privacy::run_policy::RunPolicy,
};

/// The attempts at one task that are compared.
pub(super) const MAX_ATTEMPTS: usize = 8;

/// A run in a prompt. Only the comparisons that release 0.1.4 queued have any on disk.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct ShownRun {
    pub id: SourceId,
    pub outcome: Outcome,
    pub score: Option<f64>,
    /// The grader's explanation. May be empty.
    pub reason: String,
    pub transcript: Transcript,
    #[serde(skip)]
    pub conversation: String,
    #[serde(skip)]
    pub agent: String,
    #[serde(skip)]
    pub correction: Option<Correction>,
    #[serde(skip)]
    pub import_stamp_ms: Option<u64>,
    #[serde(skip)]
    pub place: Place,
}

/// Where a run stands among the others in a prompt.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Place {
    /// Counts from 1, in the order of the grades.
    pub number: usize,
    /// The number of the first attempt at its task, if there are several.
    pub task: Option<usize>,
    /// It has had its turn, and is shown only for comparison.
    pub is_earlier: bool,
    /// See [`Source::graded_ms`].
    pub graded_ms: u64,
}

/// A grade, as far as it orders the attempts at one task.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Rank {
    pub outcome: Outcome,
    pub score: Option<f64>,
}

impl Rank {
    /// Greater if it is better. A pass outranks any failure.
    pub fn compare(&self, other: &Self) -> Ordering {
        let by_outcome = (self.outcome == Outcome::Success).cmp(&(other.outcome == Outcome::Success));
        if is_same_score(self.score, other.score) {
            return by_outcome;
        }
        by_outcome.then(self.score.partial_cmp(&other.score).unwrap_or(Ordering::Equal))
    }
}

impl ShownRun {
    pub fn rank(&self) -> Rank {
        Rank { outcome: self.outcome, score: self.score }
    }

    pub fn of(Digest { source, transcript }: Digest) -> Self {
        Self {
            id: source.id(),
            outcome: source.outcome,
            score: source.score,
            reason: source.reason,
            transcript,
            conversation: source.conversation,
            agent: source.agent,
            correction: source.correction,
            import_stamp_ms: source.import_stamp_ms,
            place: source.place,
        }
    }
}

/// Where a digest comes from.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Source {
    /// The name under which the conversation is erased.
    pub conversation: String,
    /// The client's id of the conversation, which hooks and transcripts share. A lesson counts once for it.
    pub session: String,
    pub agent: String,
    pub bank: BankId,
    /// The project's tags, the main one first.
    pub projects: Vec<String>,
    /// The prompts come from programs or customers, so they state no rule.
    pub is_unattended: bool,
    /// The agent works with its callers' data, which must stay out of lessons.
    pub serves_callers: bool,
    pub is_control: bool,
    /// It has worked in several projects, so its lessons stay on this node.
    #[serde(default)]
    pub is_private: bool,
    /// Its user has no local bank on this node, so nothing personal can be kept.
    #[serde(default)]
    pub drops_personal: bool,
    /// What this node has taught since then may come from the conversation itself.
    pub began_ms: u64,
    pub ended_ms: u64,
    pub outcome: Outcome,
    /// The project's instruction files, or the fixed text of the agent's system prompt.
    pub instructions: String,
    /// The timestamp of the import that it belongs to.
    pub import_stamp_ms: Option<u64>,
    /// The lessons that the conversation was given, unless its agent has reported on them itself.
    #[serde(default)]
    pub unreported: Vec<LessonId>,
    #[serde(default)]
    pub inquiry: Option<Inquiry>,
    #[serde(default)]
    pub correction: Option<Correction>,
    /// The storage key of a recorded or imported run. `None` for a conversation of hooks or the gateway.
    #[serde(default)]
    pub run: Option<RunDigest>,
    /// The tags of its agents' kinds of work, in a fleet.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub work: Vec<String>,
    /// The grader's explanation of an outcome that has no correction. May be empty.
    #[serde(default)]
    pub reason: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub score: Option<f64>,
    /// Orders the runs of the evidence, and tells a run's grades apart. Zero for a run that is not kept there.
    #[serde(default)]
    pub graded_ms: u64,
    /// The model that its request named, unless that is the configured one. No other model may read the run.
    #[serde(default)]
    pub model: Option<String>,
    /// The runs that are read with this one, the most important first. Filled in when the job starts.
    #[serde(default, rename = "other_attempts", skip_serializing)]
    pub others: Vec<ShownRun>,
    #[serde(skip)]
    pub place: Place,
    /// The window reaches beyond the run's task, so the lessons are rules. Filled in when the job starts.
    #[serde(skip)]
    pub writes_rules: bool,
    /// The lessons that were written from the compared attempts before. Filled in when the job starts.
    #[serde(skip)]
    pub attempts_lessons: BTreeSet<LessonId>,
    /// No induction reads the run, so this reflection must also learn from its grade.
    #[serde(default, rename = "is_only_reading")]
    pub replaces_induction: bool,
    /// Present for a routine run that is read as one of a sample: its kinds of work, which the sample counts.
    #[serde(default)]
    pub sampled_kinds: Option<Vec<String>>,
    /// Filled in when the job starts.
    #[serde(skip)]
    pub task_wording: TaskWording,
    /// Whether the model decides which rare words and numbers its lessons keep. Filled in when the job starts.
    #[serde(skip)]
    pub judges_words: bool,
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

impl Source {
    /// An ungraded conversation that took place at `at_ms`.
    pub fn new(conversation: String, agent: String, bank: BankId, policy: RunPolicy, at_ms: u64) -> Self {
        Self {
            session: conversation.clone(),
            conversation,
            agent,
            bank,
            projects: policy.projects,
            is_unattended: policy.is_unattended,
            serves_callers: policy.may_serve_callers,
            is_control: false,
            is_private: policy.is_private,
            drops_personal: false,
            began_ms: at_ms,
            ended_ms: at_ms,
            outcome: Outcome::Unknown,
            instructions: String::new(),
            import_stamp_ms: None,
            unreported: Vec::new(),
            inquiry: None,
            correction: None,
            run: None,
            work: Vec::new(),
            reason: String::new(),
            score: None,
            graded_ms: 0,
            model: None,
            others: Vec::new(),
            place: Place::default(),
            writes_rules: false,
            attempts_lessons: BTreeSet::new(),
            replaces_induction: false,
            sampled_kinds: None,
            task_wording: TaskWording::Omitted,
            judges_words: false,
        }
    }

    pub fn rank(&self) -> Rank {
        Rank { outcome: self.outcome, score: self.score }
    }

    pub fn id(&self) -> SourceId {
        self.run.map_or_else(|| SourceId::conversation(&self.conversation), SourceId::Run)
    }

    /// The ids that support a lesson as one source: the run's own, and those of the attempts that it is compared with.
    /// A rule has a link for each run instead.
    pub fn ids(&self) -> Vec<SourceId> {
        let mut ids = vec![self.id()];
        let stored = self.correction.iter().flat_map(|correction| correction.runs.iter().rev());
        ids.extend(stored.map(|run| SourceId::Run(run_in_bank(&self.bank, run))).filter(|id| *id != self.id()));
        if !self.writes_rules {
            ids.extend(self.others.iter().map(|other| other.id));
        }
        ids
    }

    /// Whether `other` is a further attempt at this run's task.
    pub fn is_attempt(&self, other: &ShownRun) -> bool {
        !self.writes_rules || (self.place.task.is_some() && other.place.task == self.place.task)
    }

    pub fn is_comparison(&self) -> bool {
        self.others.iter().any(|other| self.is_attempt(other))
    }

    /// The corrections of all runs in the prompt.
    pub fn corrections(&self) -> impl Iterator<Item = &Correction> {
        self.correction.iter().chain(self.others.iter().flat_map(|other| &other.correction))
    }

    /// Whether the job is only for a routine run of the sample.
    pub fn is_sample(&self) -> bool {
        self.sampled_kinds.is_some() && self.others.iter().all(|other| other.place.is_earlier)
    }

    /// Whether it is one of many runs of a program, which may be read together.
    pub fn is_comparable(&self) -> bool {
        self.is_unattended && self.serves_callers && !self.is_private
    }

    /// The [grades](Self::graded_ms) of the kept runs that the writer reads as new.
    pub fn new_grades(&self) -> Vec<u64> {
        let places = self.others.iter().map(|other| other.place).chain([self.place]);
        places.filter(|place| !place.is_earlier && place.graded_ms != 0).map(|place| place.graded_ms).collect()
    }

    pub fn is_merge(&self) -> bool {
        matches!(self.inquiry, Some(Inquiry::Merge { .. }))
    }

    /// Whether the model is asked what a grader wanted, with or without the grader's correction.
    pub fn is_graders_case(&self) -> bool {
        self.corrections().next().is_some() || self.inquiry.is_some()
    }

    /// Whether the model is asked what the run's grade shows.
    pub fn learns_from_grade(&self) -> bool {
        self.is_graders_case() || (self.replaces_induction && self.outcome != Outcome::Unknown)
    }

    /// The grader's reason, if the model gets it by itself. A correction has its own.
    pub fn shown_reason(&self) -> Option<&str> {
        let is_shown = self.learns_from_grade() && self.correction.is_none() && !self.reason.is_empty();
        is_shown.then_some(self.reason.as_str())
    }

    /// The lessons that rest only on the corrected run.
    pub fn earlier_lessons(&self) -> &[LessonId] {
        self.correction.as_ref().map_or(&[], |correction| &correction.earlier_lessons)
    }

    /// The lessons that the corrected run wrote or confirmed, and that have other support.
    pub fn shared_lessons(&self) -> &[LessonId] {
        self.correction.as_ref().map_or(&[], |correction| &correction.shared_lessons)
    }
}

/// What the model is asked, beyond what a grade says.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Inquiry {
    /// Why a run has failed. It had the lessons `given`.
    Guess { given: Vec<LessonId> },
    /// What is wrong with a lesson whose results are bad.
    Revision { lesson: LessonId },
    /// Which of these rules, whose writers have not seen each other's, are about one subject.
    Merge { lessons: Vec<LessonId> },
    /// Whether this site's runs bear out these rules, into which another site has merged this one's.
    Verification { lessons: Vec<LessonId> },
    /// What these runs show, now that their rules have gone with another run.
    Relearning { runs: Vec<SourceId> },
}

impl Inquiry {
    /// The lessons that it is about.
    pub fn lessons(&self) -> &[LessonId] {
        match self {
            Self::Guess { given: lessons } | Self::Merge { lessons } | Self::Verification { lessons } => lessons,
            Self::Relearning { .. } => &[],
            Self::Revision { lesson } => std::slice::from_ref(lesson),
        }
    }
}

/// What would have been right, according to a grader or a reviewer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Remark {
    pub text: String,
    /// The judge's explanation of the outcome. May be empty.
    pub reason: String,
}

/// The corrections of one run.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Correction {
    #[serde(flatten)]
    pub latest: Remark,
    /// Oldest first.
    #[serde(default)]
    pub earlier: Vec<Remark>,
    /// Whether the run has had still earlier ones, which are no longer kept.
    #[serde(default)]
    pub is_incomplete: bool,
    /// The digests by which lessons cite the run.
    pub runs: Vec<RunDigest>,
    /// See [`Source::earlier_lessons`]. Filled in when the job starts, like `shared_lessons`.
    #[serde(skip)]
    pub earlier_lessons: Vec<LessonId>,
    #[serde(skip)]
    pub shared_lessons: Vec<LessonId>,
}

impl Correction {
    /// Oldest first.
    pub fn remarks(&self) -> impl DoubleEndedIterator<Item = &Remark> {
        self.earlier.iter().chain([&self.latest])
    }

    /// Whether the grader has said more than the right answer.
    pub fn is_in_words(&self) -> bool {
        !self.latest.text.starts_with(EXPECTED_ANSWER)
    }

    pub fn texts(&self) -> Vec<&str> {
        self.remarks().flat_map(|remark| [remark.text.as_str(), remark.reason.as_str()]).collect()
    }
}

/// What one job reflects on. Its texts are as redacted as a conversation on disk.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Digest {
    pub source: Source,
    pub transcript: Transcript,
}

impl Digest {
    /// False for a job that was queued for some lessons. It reads only earlier runs.
    pub fn has_run(&self) -> bool {
        self.source.inquiry.is_none() || !self.transcript.task.is_empty() || !self.transcript.steps.is_empty()
    }

    /// Every transcript that the writer reads.
    pub fn transcripts(&self) -> impl Iterator<Item = &Transcript> {
        std::iter::once(&self.transcript).chain(self.source.others.iter().map(|other| &other.transcript))
    }

    /// Every run that the writer reads.
    pub fn runs(&self) -> Vec<ShownRun> {
        let mut own = self.clone();
        let mut runs = std::mem::take(&mut own.source.others);
        if self.has_run() {
            runs.insert(0, ShownRun::of(own));
        }
        runs
    }
}
