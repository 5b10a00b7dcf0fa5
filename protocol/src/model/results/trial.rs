//! Decides from which runs a lesson in a trial is withheld.

use super::evaluation::Evaluation;
use crate::model::lesson::LessonId;

/// The share of runs that are denied a lesson about which nothing is known.
const INITIAL_SHARE: f64 = 0.3;
/// The fall of that share for each standard error by which the lesson leads.
const SHARE_PER_LEAD: f64 = 0.12;
/// A proven lesson is still withheld now and then, so that the comparison stays current.
const MIN_SHARE: f64 = 0.02;
/// Equal arms settle a doubt soonest.
const MAX_SHARE: f64 = 0.5;

impl Evaluation {
    /// The share of runs in a trial that are denied the lesson, from 0 to 1.
    pub fn withheld_share(&self) -> f64 {
        if self.is_stopped() {
            1.0
        } else if self.finding.is_bad() {
            MAX_SHARE
        } else {
            (INITIAL_SHARE - SHARE_PER_LEAD * self.lead).clamp(MIN_SHARE, MAX_SHARE)
        }
    }
}

/// Whether the run with the id `run` is denied a lesson.
///
/// The draw is a hash, so it is the same at each step and on each node, and independent for each lesson.
pub fn is_withheld(run: &[u8], lesson: &LessonId, evaluation: &Evaluation) -> bool {
    let [a, b, c, d, ..] = blake3::derive_key("folklore 2026 trial draw v1", &[&lesson.0, run].concat());
    let draw = f64::from(u32::from_le_bytes([a, b, c, d])) / (f64::from(u32::MAX) + 1.0);
    draw < evaluation.withheld_share()
}
