//! Says which runs of a prompt have feedback, and of what kind.

use folklore_ingest::SourceId;
use folklore_model_jobs::Transcript;
use folklore_protocol::{LessonId, Outcome};
use folklore_run_log::{CaseGrade, Inquiry};

use crate::{
    input::JobInput,
    reflection::{LessonShape, Reflection},
};

/// A run in a prompt, without a copy of its steps.
#[derive(Clone, Copy)]
pub(crate) struct RunRef<'a> {
    pub id: SourceId,
    pub number: usize,
    pub is_earlier: bool,
    pub conversation: &'a str,
    pub at_ms: u64,
    pub import_stamp_ms: Option<u64>,
    /// The lessons that it is known to have been given.
    pub given: &'a [LessonId],
    pub grade: &'a CaseGrade,
    pub transcript: &'a Transcript,
}

/// Every run that the writer reads, the job's own first.
pub(crate) fn runs_of(input: &JobInput) -> Vec<RunRef<'_>> {
    let mut runs = Vec::new();
    if input.has_run() {
        runs.push(RunRef {
            id: input.source.id(),
            number: input.job.place.number,
            is_earlier: input.job.place.is_earlier,
            conversation: &input.source.conversation,
            at_ms: input.source.dated_ms.unwrap_or(input.source.ended_ms),
            import_stamp_ms: input.source.import_stamp_ms,
            given: &input.source.given,
            grade: &input.grade,
            transcript: &input.transcript,
        });
    }
    runs.extend(input.job.others.iter().map(|run| RunRef {
        id: run.id,
        number: run.place.number,
        is_earlier: run.place.is_earlier,
        conversation: &run.conversation,
        at_ms: run.at_ms,
        import_stamp_ms: run.import_stamp_ms,
        given: &run.given,
        grade: &run.grade,
        transcript: &run.transcript,
    }));
    runs
}

impl RunRef<'_> {
    /// Whether a person has said in words what went wrong. A bare outcome or right answer is worth no question.
    pub fn needs_reply(&self) -> bool {
        self.grade.is_corrected_in_words || !self.grade.complaints.is_empty()
    }

    /// Whether the team has said what went wrong. Neither a bare outcome nor a rejection without a reason says that.
    pub fn has_teams_words(&self) -> bool {
        let mut corrections = self.grade.correction.iter().flat_map(|correction| correction.texts());
        corrections.any(|text| !text.is_empty())
            || (self.grade.outcome != Outcome::Success && !self.grade.reason.is_empty())
    }

    pub fn has_only_complaints(&self) -> bool {
        !self.grade.complaints.is_empty() && !self.has_teams_words()
    }
}

impl Reflection {
    /// The runs whose feedback this job must account for. One about lessons only reads feedback again.
    pub(crate) fn runs_with_feedback(&self) -> Vec<RunRef<'_>> {
        let source = &self.input.source;
        if !matches!(source.inquiry, None | Some(Inquiry::Guess { .. } | Inquiry::History { .. })) {
            return Vec::new();
        }
        let names_runs = self.form().has_field("runs");
        let mut runs = runs_of(&self.input);
        runs.retain(|run| run.grade.has_feedback() && (run.id == source.id() || (names_runs && !run.is_earlier)));
        runs.sort_by_key(|run| run.number);
        runs
    }

    /// Whether it is about a playbook. A rule for single decisions exists to say where the graders differ from the agent's
    /// instructions, so it never waits for that.
    pub(crate) fn writes_checks(&self) -> bool {
        self.form().lesson_shape == LessonShape::List
    }

    /// A decision that is only marked wrong shows no cause, and a table of past cases has no agent's mistakes.
    pub(crate) fn asks_for_findings(&self) -> bool {
        let form = self.form();
        let is_history = self.input.source.is_history();
        let shows_mistake = |run: &RunRef<'_>| {
            self.writes_checks() || run.needs_reply() || (run.grade.correction.is_some() && !is_history)
        };
        form.has_field("runs") && self.runs_with_feedback().iter().any(shows_mistake)
    }
}
