//! Shows the writer runs with their grades. A long text that several of them share is shown once.

use std::collections::BTreeMap;

use folklore_protocol::Outcome;

use crate::learning::{
    induction::render::{WHOLE, quoted},
    reflections::{
        digest::Digest,
        grade::Correction,
        job_context::ShownRun,
        transcript::{Detail, Voice, corrected_details, shortened},
    },
};

/// A shorter text is easier to read than a reference to it.
const MIN_SHARED_BYTES: usize = 80;
const REASON_BYTES: usize = 4_000;
/// What a text's label and quotation marks take, and a run's heading.
const LABEL_BYTES: usize = 24;

/// The only run of a prompt.
pub(super) fn render_one(run: &ShownRun, detail: &Detail, shows_reason: bool) -> String {
    let mut text = run.transcript.render(detail) + "\n";
    text.extend(run.grade.correction.as_ref().map(render_correction));
    if shows_reason {
        text += &format!("THE GRADER'S REASON\n{}\n", quoted(&shortened(&run.grade.reason, REASON_BYTES), WHOLE));
    }
    if run.grade.outcome != Outcome::Unknown {
        text += &format!("The task's reported outcome: {}.\n", describe_grade(run));
    }
    text
}

/// Runs of any tasks, under their numbers.
pub(super) fn render_several(runs: &[ShownRun], detail: &Detail) -> String {
    let mut texts = Texts { detail, first_places: BTreeMap::new(), min_named_bytes: MIN_SHARED_BYTES };
    let mut rendered = String::new();
    for run in runs {
        let number = run.place.number;
        let task = run.place.task.map(|task| format!(" (an attempt at task {task})")).unwrap_or_default();
        rendered += &format!("RUN {number}{task}: {}", texts.render(run, &format!("R{number}")));
    }
    rendered
}

/// A case as a prompt has it whole, among hundreds of others.
pub(in crate::learning::reflections) fn render_case(digest: &Digest) -> String {
    let mut run = digest.clone().into_shown_run();
    run.place.number = 100;
    render_several(&[run], &corrected_details()[0])
}

/// The attempts at one task, best first. `has_numbers` says whether an answer names runs by their numbers.
pub(super) fn render_attempts(mut attempts: Vec<ShownRun>, detail: &Detail, has_numbers: bool) -> String {
    attempts.sort_by(|one, other| other.grade.rank().compare(&one.grade.rank()));
    let mut texts = Texts { detail, first_places: BTreeMap::new(), min_named_bytes: 1 };
    let mut rendered = String::new();
    for (run, rank) in attempts.iter().zip(1_usize..) {
        let number = if has_numbers { format!(" (RUN {})", run.place.number) } else { String::new() };
        rendered += &format!("ATTEMPT {rank}{number}: {}", texts.render(run, &rank.to_string()));
    }
    rendered
}

/// The texts of one section of a prompt.
struct Texts<'a> {
    detail: &'a Detail,
    first_places: BTreeMap<&'a str, String>,
    /// A shorter text's label does not say where it stands.
    min_named_bytes: usize,
}

impl<'a> Texts<'a> {
    fn render(&mut self, run: &'a ShownRun, name: &str) -> String {
        let mut rendered = describe_grade(run) + "\n";
        if run.transcript.earlier_steps > 0 {
            rendered += &format!("[its first {} steps are not kept]\n", run.transcript.earlier_steps);
        }
        for ((voice, text), position) in run.transcript.shown_texts().into_iter().zip(1..) {
            let (label, shown) = self.detail.show(voice, text);
            if let Some(place) = self.first_places.get(text) {
                rendered += &format!("{label}: the same as {place}\n");
            } else if !shown.is_empty() {
                let place = if shown.len() < self.min_named_bytes {
                    label.into()
                } else {
                    format!("{label} {name}.{position}")
                };
                rendered += &format!("{place}:\n{}", quoted(&shown, WHOLE));
                if shown.len() >= MIN_SHARED_BYTES {
                    self.first_places.insert(text, place);
                }
            }
        }
        rendered + &render_remarks(run, self.detail)
    }
}

/// About the bytes that [`render_several`] takes for a run that shares no text.
pub(super) fn size(run: &ShownRun, detail: &Detail) -> usize {
    let texts = run.transcript.shown_texts().into_iter().map(|(voice, text)| LABEL_BYTES + detail.size(voice, text));
    LABEL_BYTES + texts.sum::<usize>() + render_remarks(run, detail).len()
}

/// The part of a run's [`size`] that it saves by referring to the texts of `others`.
pub(super) fn shared_size(run: &ShownRun, others: &[&ShownRun], detail: &Detail) -> usize {
    let shown: Vec<_> = others.iter().flat_map(|other| other.transcript.texts()).map(|(_, text)| text).collect();
    let shared = run.transcript.shown_texts().into_iter().filter(|(_, text)| shown.contains(text));
    shared.map(|(voice, text)| detail.size(voice, text)).filter(|size| *size >= MIN_SHARED_BYTES).sum()
}

/// What the grader has said. Only an earlier run's correction is ever shortened.
fn render_remarks(run: &ShownRun, detail: &Detail) -> String {
    match &run.grade.correction {
        Some(correction) if run.place.is_earlier && correction.earlier.is_empty() => {
            let (label, text) = detail.show(Voice::Grader, correction.texts().join("\n").trim_end());
            format!("{label}:\n{}\n", quoted(&text, WHOLE))
        }
        Some(correction) => render_correction(correction),
        None if run.grade.reason.is_empty() => "\n".into(),
        None => format!("the grader's reason:\n{}\n", quoted(&shortened(&run.grade.reason, REASON_BYTES / 2), WHOLE)),
    }
}

pub(super) fn render_correction(correction: &Correction) -> String {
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

fn describe_grade(run: &ShownRun) -> String {
    match run.grade.score {
        Some(score) => format!("{}, with score {score}", run.grade.outcome.as_str()),
        None if run.transcript.steps.is_empty() && run.grade.outcome == Outcome::Unknown => "a past case".to_owned(),
        None => run.grade.outcome.as_str().to_owned(),
    }
}
