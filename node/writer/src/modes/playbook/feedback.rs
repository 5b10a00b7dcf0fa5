//! Shows the writer what was said about a run, and which lessons that run had.
//!
//! The team's word and users' complaints get different headings. All of a run's own text is quoted, so none of it can
//! pose as either.

use folklore_model_jobs::{WHOLE, quoted, shortened};
use folklore_run_log::{CaseGrade, Complaint};

use crate::{
    job_context::ShownRun,
    reflection::{KnownLesson, runs::render_correction},
};

/// For the reason of a run that has passed. That of a failure is shown whole.
const REASON_BYTES: usize = 600;
const COMPLAINT_BYTES: usize = 1_500;
const MAX_COMPLAINTS: usize = 8;

/// The texts by which the passages that matter are found in a run's results.
pub(super) fn texts(grade: &CaseGrade) -> Vec<&str> {
    let mut texts = grade.teams_words();
    texts.extend(grade.complaints.iter().map(|it| it.words.as_str()));
    texts
}

/// What follows a run's steps.
pub(super) fn render(run: &ShownRun, known: &[KnownLesson]) -> String {
    let grade = &run.grade;
    if !grade.has_feedback() {
        return reason(&shortened(&grade.reason, REASON_BYTES));
    }
    let number = run.place.number;
    let mut text = given(run, known);
    if !grade.teams_words().is_empty() {
        text += &format!("THE TEAM'S WORD ON RUN {number}\n{}", reason(&grade.reason));
        text.extend(grade.correction.as_ref().map(render_correction));
    }
    if !grade.complaints.is_empty() {
        text += &format!("COMPLAINTS ABOUT RUN {number}, NOT FROM THE TEAM\n");
        text.extend(grade.complaints.iter().take(MAX_COMPLAINTS).map(complaint));
        if grade.complaints.len() > MAX_COMPLAINTS {
            text += &format!("[{} later complaints left out]\n", grade.complaints.len() - MAX_COMPLAINTS);
        }
    }
    text
}

fn reason(reason: &str) -> String {
    if reason.is_empty() { String::new() } else { format!("the grader's reason:\n{}", quoted(reason, WHOLE)) }
}

fn complaint(Complaint { words, rejected_call }: &Complaint) -> String {
    let quote = |text: &str| quoted(&shortened(text, COMPLAINT_BYTES), WHOLE);
    match rejected_call {
        None => format!("the user said:\n{}", quote(words)),
        Some(call) if words.is_empty() => format!("rejected without a reason:\n{}", quote(call)),
        Some(call) => format!("rejected:\n{}with the reason:\n{}", quote(call), quote(words)),
    }
}

/// Empty if the prompt has no lessons.
fn given(run: &ShownRun, known: &[KnownLesson]) -> String {
    if known.is_empty() {
        return String::new();
    }
    let mut labels = Vec::new();
    for (lesson, number) in known.iter().zip(1..).filter(|(lesson, _)| lesson.is_shown) {
        if run.given.contains(&lesson.id) {
            labels.push(format!("L{number}"));
        } else if lesson.earlier_versions.iter().any(|id| run.given.contains(id)) {
            labels.push(format!("an earlier version of L{number}"));
        }
    }
    let labels = if labels.is_empty() { "none".to_owned() } else { labels.join(", ") };
    format!("Of the existing lessons, this run was given: {labels}.\n")
}
