//! The input of a job: the case that it was queued for, and the runs that the writer reads beside it.

#[cfg(test)]
mod tests;

use folklore_banks::archive::run_in_bank;
use folklore_ingest::SourceId;
use folklore_model_jobs::Transcript;
use folklore_protocol::Outcome;
use folklore_run_log::{CaseGrade, CaseSource, Correction, StepsLocation};
use serde::{Deserialize, Serialize};

use super::job_context::{JobContext, Kinship, ShownRun};

/// What one job reflects on. Its texts are as redacted as a conversation on disk.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(from = "StoredInput", into = "StoredInput")]
pub struct JobInput {
    pub source: CaseSource,
    pub grade: CaseGrade,
    pub transcript: Transcript,
    /// Where its run has the steps of `transcript`. `None` if they are not that run's as they stand.
    pub location: Option<StepsLocation>,
    /// Whether [`Self::shorten_outputs`] was called.
    pub(crate) has_short_outputs: bool,
    /// Empty until the job starts.
    pub(crate) job: JobContext,
}

impl JobInput {
    pub fn new(source: CaseSource, grade: CaseGrade, transcript: Transcript) -> Self {
        Self { source, grade, transcript, location: None, has_short_outputs: false, job: JobContext::default() }
    }

    /// The input for a part of this one's transcript.
    pub(crate) fn for_part(&self, part: Transcript) -> Self {
        let Self { location, has_short_outputs, .. } = self;
        let input = Self::new(self.source.clone(), self.grade.clone(), part);
        Self { location: location.clone(), has_short_outputs: *has_short_outputs, ..input }
    }

    /// See [`Transcript::shorten_outputs`].
    pub(crate) fn shorten_outputs(&mut self) {
        self.transcript.shorten_outputs();
        self.has_short_outputs = true;
    }

    /// False for a job that was queued for some lessons. It reads only earlier runs.
    pub(crate) fn has_run(&self) -> bool {
        self.source.inquiry.is_none() || !self.transcript.task.is_empty() || !self.transcript.steps.is_empty()
    }

    /// Every transcript that the writer reads.
    pub(crate) fn transcripts(&self) -> impl Iterator<Item = &Transcript> {
        std::iter::once(&self.transcript).chain(self.job.others.iter().map(|other| &other.transcript))
    }

    /// Every run that the writer reads.
    pub(crate) fn runs(&self) -> Vec<ShownRun> {
        let mut own = self.clone();
        let mut runs = std::mem::take(&mut own.job.others);
        if self.has_run() {
            runs.insert(0, own.into_shown_run());
        }
        runs
    }

    /// Its own run, as a prompt has it.
    pub(crate) fn into_shown_run(self) -> ShownRun {
        let Self { source, grade, transcript, job, .. } = self;
        ShownRun {
            id: source.id(),
            at_ms: source.dated_ms.unwrap_or(source.ended_ms),
            grade,
            transcript,
            conversation: source.conversation,
            agent: source.agent,
            import_stamp_ms: source.import_stamp_ms,
            hidden_hosts: source.hidden_hosts,
            given: source.given,
            place: job.place,
        }
    }

    /// The ids that support a lesson as one source: the run's own, and those of the attempts that count with it.
    pub(crate) fn ids(&self) -> Vec<SourceId> {
        let own = self.source.id();
        let mut ids = vec![own];
        let stored = self.grade.correction.iter().flat_map(|correction| correction.runs.iter().rev());
        ids.extend(stored.map(|run| SourceId::Run(run_in_bank(&self.source.bank, run))).filter(|id| *id != own));
        let attempts = self.job.others.iter().filter(|other| other.place.kinship == Kinship::SameSource);
        ids.extend(attempts.map(|other| other.id));
        ids
    }

    pub(crate) fn is_comparison(&self) -> bool {
        self.job.others.iter().any(ShownRun::is_attempt)
    }

    /// The other runs that the writer reads for the first time.
    pub(crate) fn new_runs(&self) -> impl Iterator<Item = &ShownRun> {
        self.job.others.iter().filter(|run| !run.place.is_earlier)
    }

    /// The grades of the job's own run and of its other new runs.
    pub(crate) fn grades_of_new_runs(&self) -> impl Iterator<Item = &CaseGrade> {
        std::iter::once(&self.grade).chain(self.new_runs().map(|run| &run.grade))
    }

    /// Whether any run that the writer reads as new [has feedback](CaseGrade::has_feedback).
    pub(crate) fn has_feedback(&self) -> bool {
        self.grades_of_new_runs().any(CaseGrade::has_feedback)
    }

    /// The corrections of all runs in the prompt.
    pub(crate) fn corrections(&self) -> impl Iterator<Item = &Correction> {
        self.grade.correction.iter().chain(self.job.others.iter().flat_map(|other| &other.grade.correction))
    }

    /// Whether the job is only for a routine run of the sample.
    pub(crate) fn is_sample(&self) -> bool {
        self.source.sampled_kinds.is_some() && self.new_runs().next().is_none()
    }

    /// The [grades](CaseGrade::graded_ms) of the kept runs that the writer reads as new, or passes over.
    pub(crate) fn new_grades(&self) -> Vec<u64> {
        let new = self.new_runs().map(|other| &other.grade).chain([&self.grade]).map(|grade| grade.graded_ms);
        let passed_over = self.job.passed_over.iter().map(|run| run.graded_ms);
        new.chain(passed_over).filter(|graded_ms| *graded_ms != 0).collect()
    }

    /// Whether the model is asked what a grader wanted, with or without the grader's correction.
    pub(crate) fn is_graders_case(&self) -> bool {
        self.corrections().next().is_some() || self.source.inquiry.is_some()
    }

    /// Whether the model is asked what the run's grade shows.
    pub fn learns_from_grade(&self) -> bool {
        self.is_graders_case() || (self.source.replaces_induction && self.grade.outcome != Outcome::Unknown)
    }

    /// The grader's reason, if the model gets it by itself. A correction has its own.
    pub(crate) fn shown_reason(&self) -> Option<&str> {
        let CaseGrade { correction, reason, .. } = &self.grade;
        let is_shown = self.learns_from_grade() && correction.is_none() && !reason.is_empty();
        is_shown.then_some(reason.as_str())
    }
}

/// An input as its file has it, with the fields of the source and of the grade in one object.
#[derive(Serialize, Deserialize)]
struct StoredInput {
    source: StoredSource,
    transcript: Transcript,
}

#[derive(Serialize, Deserialize)]
struct StoredSource {
    #[serde(flatten)]
    source: CaseSource,
    #[serde(flatten)]
    grade: CaseGrade,
    /// Release 0.1.4 queued a comparison with copies of its attempts.
    #[serde(default, skip_serializing)]
    other_attempts: Vec<ShownRun>,
}

impl From<StoredInput> for JobInput {
    fn from(stored: StoredInput) -> Self {
        let StoredSource { source, grade, other_attempts } = stored.source;
        let job = JobContext { others: other_attempts, ..JobContext::default() };
        Self { job, ..Self::new(source, grade, stored.transcript) }
    }
}

impl From<JobInput> for StoredInput {
    fn from(JobInput { source, grade, transcript, .. }: JobInput) -> Self {
        Self { source: StoredSource { source, grade, other_attempts: Vec::new() }, transcript }
    }
}
