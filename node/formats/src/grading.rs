//! Gives a run its outcome, its right answer and its corrections, and reports the grades that could not be used.
//!
//! The first of these decides the outcome: the label table's verdict, the label table's right answer, the format's own
//! verdict, the run's scores, and the run's own right answer.

use folklore_store::run::{Run, RunOutcome, RunStatus};

use crate::{
    ImportNotes, NoteKind, RunDetails,
    answers::compare,
    details::DetailedRun,
    grade_notes::GradeNotes,
    outcomes::Outcomes,
    scores::{Review, Scales},
    value::join,
};

/// The judge of a run whose outcome follows from its own right answer.
const COMPARISON: &str = "comparison with the expected answer";
const NOT_COMPARED: &str = "the run has a right answer but no verdict, and only labels, numbers and JSON are compared: \
                            give its verdict with --outcomes, in a table of id,success";

/// Grades the runs of one file.
#[derive(Default)]
pub(crate) struct Grader {
    pub scales: Scales,
    grade_notes: GradeNotes,
}

/// A run with all that is known about it.
pub(crate) struct Graded {
    pub run: Run,
    pub details: RunDetails,
    /// Whether its outcome is the label table's.
    pub is_labelled: bool,
}

impl Grader {
    pub(crate) fn grade(&mut self, read: DetailedRun, table: Option<&Outcomes>, notes: &mut ImportNotes) -> Graded {
        let DetailedRun { mut run, mut details, scores, output, notes: format_notes } = read;
        let has_scores = !scores.is_empty();
        self.scales.observe(&scores);
        let mut review = Review::of(scores, &self.scales);
        if run.outcome.status == RunStatus::Unknown {
            adopt(std::mem::take(&mut review.outcome), &mut run.outcome);
        }
        let is_labelled = table.is_some_and(|table| table.label_with_output(&mut run, output.as_deref()));
        details.expected = table.and_then(|table| table.expected(&run)).map(str::to_owned).or(review.expected.take());
        if let Some(expected) = &details.expected {
            grade_by_comparison(&mut run, output.as_deref(), expected, &mut review);
        }
        details.corrections = take_corrections(&mut review, &mut run.outcome);
        details.corrections.extend_from_slice(table.map_or(&[], |table| table.corrections(&run)));
        if has_scores {
            run.tidy();
        }

        for (kind, reason) in format_notes {
            match kind {
                NoteKind::UnreadGrade => review.problems.push(reason),
                _ => notes.add(kind, &reason, &run.source),
            }
        }
        if run.outcome.status == RunStatus::Unknown {
            review.problems.append(&mut review.unused);
        }
        // The label table is the remedy that these problems name.
        if !is_labelled {
            self.grade_notes.add(review.problems, &run.source, notes);
        }
        self.grade_notes.add(review.too_long, &run.source, notes);
        Graded { run, details, is_labelled }
    }
}

/// Takes over what the scores say, and keeps what only the format knows.
fn adopt(scored: RunOutcome, outcome: &mut RunOutcome) {
    if scored.status != RunStatus::Unknown {
        outcome.status = scored.status;
        outcome.reward_milli = scored.reward_milli;
        outcome.judged_by = scored.judged_by;
    }
    outcome.reason = scored.reason.or(outcome.reason.take());
}

/// Grades a run that has an answer and no outcome, unless a score that could not be read may say otherwise.
fn grade_by_comparison(run: &mut Run, output: Option<&str>, expected: &str, review: &mut Review) {
    if run.outcome.status != RunStatus::Unknown || review.is_unclear || run.steps.is_empty() {
        return;
    }
    match compare(run, output, expected) {
        Some(status) => {
            run.outcome.status = status;
            run.outcome.judged_by = Some(COMPARISON.to_owned());
        }
        None => review.problems.push(NOT_COMPARED.to_owned()),
    }
}

/// Remarks correct a run that has failed. Without an outcome they may as well be praise, so they only explain it.
fn take_corrections(review: &mut Review, outcome: &mut RunOutcome) -> Vec<String> {
    let mut corrections = std::mem::take(&mut review.corrections);
    match outcome.status {
        RunStatus::Success => return corrections,
        RunStatus::Failure | RunStatus::Partial => corrections.append(&mut review.remarks),
        RunStatus::Unknown => review.comments.append(&mut review.remarks),
    }
    for comment in &review.comments {
        join(outcome.reason.get_or_insert_default(), comment);
    }
    corrections
}
