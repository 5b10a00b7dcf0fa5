//! Shows the writer several attempts at one task, each with its grade. A text that they share is shown once.

use std::collections::BTreeMap;

use folklore_protocol::Outcome;

use super::{
    Digest, Transcript,
    digest::{Detail, shortened},
};
use crate::learning::induction::render::quoted;

/// A shorter text is easier to read than a reference to it.
const MIN_SHARED_BYTES: usize = 80;
const REASON_BYTES: usize = 2_000;

impl Digest {
    /// Every transcript that the writer reads.
    pub fn transcripts(&self) -> impl Iterator<Item = &Transcript> {
        std::iter::once(&self.transcript).chain(self.source.other_attempts.iter().map(|other| &other.transcript))
    }

    pub(super) fn render_attempts(&self, detail: &Detail) -> String {
        let source = &self.source;
        let mut grades = vec![render_grade(source.outcome, source.score, &source.reason)];
        grades.extend(source.other_attempts.iter().map(|it| render_grade(it.outcome, it.score, &it.reason)));
        let mut rendered = String::new();
        let mut first_places: BTreeMap<&str, String> = BTreeMap::new();
        for ((transcript, grade), attempt) in self.transcripts().zip(grades).zip(1..) {
            rendered += &format!("\nATTEMPT {attempt}: {grade}");
            if transcript.earlier_steps > 0 {
                rendered += &format!("[its first {} steps are not kept]\n", transcript.earlier_steps);
            }
            for ((voice, text), number) in transcript.texts().into_iter().zip(1..) {
                let (label, shown) = detail.show(voice, text);
                if let Some(place) = first_places.get(text) {
                    rendered += &format!("{label}: the same as {place}\n");
                } else if !shown.is_empty() {
                    let place = format!("{label} {attempt}.{number}");
                    rendered += &format!("{place}:\n{}", quoted(&shown, usize::MAX));
                    if shown.len() >= MIN_SHARED_BYTES {
                        first_places.insert(text, place);
                    }
                }
            }
        }
        rendered
    }
}

/// An outcome, with its score if it has one.
pub(super) fn describe_grade(outcome: Outcome, score: Option<f64>) -> String {
    match score {
        Some(score) => format!("{}, with score {score}", outcome.as_str()),
        None => outcome.as_str().to_owned(),
    }
}

fn render_grade(outcome: Outcome, score: Option<f64>, reason: &str) -> String {
    let mut text = describe_grade(outcome, score) + "\n";
    if !reason.is_empty() {
        text += &format!("the grader's reason:\n{}", quoted(&shortened(reason, REASON_BYTES), usize::MAX));
    }
    text
}
