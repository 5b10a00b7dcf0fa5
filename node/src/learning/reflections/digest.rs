//! The digest of a job: the case that it was queued for, and the runs that the writer reads beside it.

#[cfg(test)]
mod tests;

use folklore_protocol::Outcome;
use serde::{Deserialize, Serialize};

use super::{
    grade::{CaseGrade, Correction},
    job_context::{JobContext, ShownRun},
    source::Source,
    transcript::Transcript,
};
use crate::{banks::archive::run_in_bank, learning::source_id::SourceId};

/// What one job reflects on. Its texts are as redacted as a conversation on disk.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(from = "StoredDigest", into = "StoredDigest")]
pub(crate) struct Digest {
    pub source: Source,
    pub grade: CaseGrade,
    pub transcript: Transcript,
    /// Empty until the job starts.
    pub job: JobContext,
}

impl Digest {
    pub fn new(source: Source, grade: CaseGrade, transcript: Transcript) -> Self {
        Self { source, grade, transcript, job: JobContext::default() }
    }

    /// The digest for a part of this one's transcript.
    pub fn for_part(&self, part: Transcript) -> Self {
        Self::new(self.source.clone(), self.grade.clone(), part)
    }

    /// False for a job that was queued for some lessons. It reads only earlier runs.
    pub fn has_run(&self) -> bool {
        self.source.inquiry.is_none() || !self.transcript.task.is_empty() || !self.transcript.steps.is_empty()
    }

    /// Every transcript that the writer reads.
    pub fn transcripts(&self) -> impl Iterator<Item = &Transcript> {
        std::iter::once(&self.transcript).chain(self.job.others.iter().map(|other| &other.transcript))
    }

    /// Every run that the writer reads.
    pub fn runs(&self) -> Vec<ShownRun> {
        let mut own = self.clone();
        let mut runs = std::mem::take(&mut own.job.others);
        if self.has_run() {
            runs.insert(0, own.into_shown_run());
        }
        runs
    }

    /// Its own run, as a prompt has it.
    pub fn into_shown_run(self) -> ShownRun {
        let Self { source, grade, transcript, job } = self;
        ShownRun {
            id: source.id(),
            grade,
            transcript,
            conversation: source.conversation,
            agent: source.agent,
            import_stamp_ms: source.import_stamp_ms,
            place: job.place,
        }
    }

    /// The ids that support a lesson as one source: the run's own, and those of the attempts that it is compared with.
    /// A rule has a link for each run instead.
    pub fn ids(&self) -> Vec<SourceId> {
        let own = self.source.id();
        let mut ids = vec![own];
        let stored = self.grade.correction.iter().flat_map(|correction| correction.runs.iter().rev());
        ids.extend(stored.map(|run| SourceId::Run(run_in_bank(&self.source.bank, run))).filter(|id| *id != own));
        if !self.job.writes_rules {
            ids.extend(self.job.others.iter().map(|other| other.id));
        }
        ids
    }

    /// Whether `other` is a further attempt at this run's task.
    pub fn is_attempt(&self, other: &ShownRun) -> bool {
        let task = self.job.place.task;
        !self.job.writes_rules || (task.is_some() && other.place.task == task)
    }

    pub fn is_comparison(&self) -> bool {
        self.job.others.iter().any(|other| self.is_attempt(other))
    }

    /// The corrections of all runs in the prompt.
    pub fn corrections(&self) -> impl Iterator<Item = &Correction> {
        self.grade.correction.iter().chain(self.job.others.iter().flat_map(|other| &other.grade.correction))
    }

    /// Whether the job is only for a routine run of the sample.
    pub fn is_sample(&self) -> bool {
        self.source.sampled_kinds.is_some() && self.job.others.iter().all(|other| other.place.is_earlier)
    }

    /// The [grades](CaseGrade::graded_ms) of the kept runs that the writer reads as new.
    pub fn new_grades(&self) -> Vec<u64> {
        let new = self.job.others.iter().filter(|other| !other.place.is_earlier).map(|other| &other.grade);
        new.chain([&self.grade]).map(|grade| grade.graded_ms).filter(|graded_ms| *graded_ms != 0).collect()
    }

    /// Whether the model is asked what a grader wanted, with or without the grader's correction.
    pub fn is_graders_case(&self) -> bool {
        self.corrections().next().is_some() || self.source.inquiry.is_some()
    }

    /// Whether the model is asked what the run's grade shows.
    pub fn learns_from_grade(&self) -> bool {
        self.is_graders_case() || (self.source.replaces_induction && self.grade.outcome != Outcome::Unknown)
    }

    /// The grader's reason, if the model gets it by itself. A correction has its own.
    pub fn shown_reason(&self) -> Option<&str> {
        let CaseGrade { correction, reason, .. } = &self.grade;
        let is_shown = self.learns_from_grade() && correction.is_none() && !reason.is_empty();
        is_shown.then_some(reason.as_str())
    }
}

/// A digest as its file has it, with the fields of the source and of the grade in one object.
#[derive(Serialize, Deserialize)]
struct StoredDigest {
    source: StoredSource,
    transcript: Transcript,
}

#[derive(Serialize, Deserialize)]
struct StoredSource {
    #[serde(flatten)]
    source: Source,
    #[serde(flatten)]
    grade: CaseGrade,
    /// Release 0.1.4 queued a comparison with copies of its attempts.
    #[serde(default, skip_serializing)]
    other_attempts: Vec<ShownRun>,
}

impl From<StoredDigest> for Digest {
    fn from(stored: StoredDigest) -> Self {
        let StoredSource { source, grade, other_attempts } = stored.source;
        let job = JobContext { others: other_attempts, ..JobContext::default() };
        Self { source, grade, transcript: stored.transcript, job }
    }
}

impl From<Digest> for StoredDigest {
    fn from(Digest { source, grade, transcript, .. }: Digest) -> Self {
        Self { source: StoredSource { source, grade, other_attempts: Vec::new() }, transcript }
    }
}
