//! Shows the writer runs with their grades.

use folklore_model_jobs::{Detail, MIN_SHARED_BYTES, Section, Voice, WHOLE, corrected_details, quoted, shortened};
use folklore_protocol::Outcome;
use folklore_run_log::Correction;
use folklore_store::run::MAX_REASON_BYTES;

use crate::{input::JobInput, job_context::ShownRun};

/// The only run of a prompt.
pub(crate) fn render_one(run: &ShownRun, detail: &Detail, shows_reason: bool) -> String {
    let mut text = run.transcript.render(detail) + "\n";
    text.extend(run.grade.correction.as_ref().map(render_correction));
    if shows_reason {
        text += &format!("THE GRADER'S REASON\n{}\n", quoted(&shortened(&run.grade.reason, MAX_REASON_BYTES), WHOLE));
    }
    if run.grade.outcome != Outcome::Unknown {
        text += &format!("The task's reported outcome: {}.\n", describe_grade(run));
    }
    text
}

/// Runs of any tasks, under their numbers.
pub(crate) fn render_several(runs: &[ShownRun], detail: &Detail) -> String {
    let mut section = Section::new(detail, MIN_SHARED_BYTES);
    let mut rendered = String::new();
    for run in runs {
        let number = run.place.number;
        let task = run.place.task.map(|task| format!(" (an attempt at task {task})")).unwrap_or_default();
        let messages = section.render(&run.transcript, &format!("R{number}"));
        rendered += &format!("RUN {number}{task}: {}\n{messages}{}", describe_grade(run), render_remarks(run, detail));
    }
    rendered
}

/// A case as a prompt has it whole, among hundreds of others.
pub(crate) fn render_case(input: &JobInput) -> String {
    let mut run = input.clone().into_shown_run();
    run.place.number = 100;
    render_several(&[run], &corrected_details()[0])
}

/// The attempts at one task, best first. `has_numbers` says whether an answer names runs by their numbers.
pub(crate) fn render_attempts(mut attempts: Vec<ShownRun>, detail: &Detail, has_numbers: bool) -> String {
    attempts.sort_by(|one, other| other.grade.rank().compare(&one.grade.rank()));
    let mut section = Section::new(detail, 1);
    let mut rendered = String::new();
    for (run, rank) in attempts.iter().zip(1_usize..) {
        let number = if has_numbers { format!(" (RUN {})", run.place.number) } else { String::new() };
        let messages = section.render(&run.transcript, &rank.to_string());
        rendered +=
            &format!("ATTEMPT {rank}{number}: {}\n{messages}{}", describe_grade(run), render_remarks(run, detail));
    }
    rendered
}

/// What the grader has said. Only an earlier run's correction is ever shortened.
pub(crate) fn render_remarks(run: &ShownRun, detail: &Detail) -> String {
    match &run.grade.correction {
        Some(correction) if run.place.is_earlier && correction.earlier.is_empty() => {
            let remark = format!("{}\n{}", correction.latest.text, correction.latest.reason);
            let (label, text) = detail.show(Voice::Grader, remark.trim_end());
            format!("{label}:\n{}\n", quoted(&text, WHOLE))
        }
        Some(correction) => render_correction(correction),
        None if run.grade.reason.is_empty() => "\n".into(),
        None => {
            format!("the grader's reason:\n{}\n", quoted(&shortened(&run.grade.reason, MAX_REASON_BYTES / 2), WHOLE))
        }
    }
}

pub(crate) fn render_correction(correction: &Correction) -> String {
    let count = correction.earlier.len() + 1;
    let mut text = String::new();
    for (remark, number) in correction.remarks().zip(1..) {
        let position = if count == 1 { String::new() } else { format!(" {number} OF {count}") };
        text += &format!("CORRECTION{position}\n{}", quoted(&remark.text, WHOLE));
        if !remark.reason.is_empty() {
            text += &format!("reason:\n{}", quoted(&remark.reason, WHOLE));
        }
        text += "\n";
    }
    text
}

pub(crate) fn describe_grade(run: &ShownRun) -> String {
    match run.grade.score {
        Some(score) => format!("{}, with score {score}", run.grade.outcome.as_str()),
        None if run.transcript.steps.is_empty() && run.grade.outcome == Outcome::Unknown => "a past case".to_owned(),
        None => run.grade.outcome.as_str().to_owned(),
    }
}
