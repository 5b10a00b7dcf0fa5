//! The released summary, which has no baselines.

use super::study_summary;
use crate::results::Results;

/// Like [`study_summary`], without baselines.
#[deprecated(note = "use `study_summary`")]
pub fn summary(results: &Results) -> String {
    study_summary(&results.clone().into())
}
