//! Decides which errors of a failed step are counted, and under which key. `scan` and the statistics agree on both.

use folklore_api::ErrorExample;
use folklore_fixes::{Analysis, Cause, CauseKind, Dismissal, ErrorSignature, causes_in};

use super::example::{error_example, example_of};

/// One occurrence of an error. Its texts are redacted.
pub(crate) struct Occurrence {
    /// The [`Cause::id`] under which it is counted.
    pub cause: String,
    pub example: ErrorExample,
}

impl Occurrence {
    /// An error of which only the line is known.
    pub fn of_signature(error: &ErrorSignature) -> Self {
        let example = error_example(error.tag(), error.line());
        Self { cause: cause_of(&example), example }
    }

    /// The errors of a step. A failing test is known by its line, and a slip counts only if it has an error line.
    pub fn of_step(analysis: &Analysis) -> Vec<Self> {
        let is_counted = |cause: &&Cause| match cause.kind {
            CauseKind::FailedCheck => false,
            CauseKind::Slip => analysis.error.is_some(),
            _ => true,
        };
        let of_cause = |cause: &Cause| Self { cause: cause.id().to_owned(), example: example_of(cause) };
        let occurrences: Vec<_> = independent(&analysis.causes).filter(is_counted).map(of_cause).collect();
        if occurrences.is_empty() { analysis.error.iter().map(Self::of_signature).collect() } else { occurrences }
    }
}

/// The keys under which the errors of a step are counted. Empty if the step did not fail.
pub fn counted_causes(analysis: &Analysis) -> Vec<String> {
    Occurrence::of_step(analysis).into_iter().map(|occurrence| occurrence.cause).collect()
}

/// The first cause and all lint rules. Further error lines mostly follow from the first.
pub fn independent(causes: &[Cause]) -> impl Iterator<Item = &Cause> {
    causes.iter().enumerate().filter(|(n, cause)| *n == 0 || cause.kind == CauseKind::LintRule).map(|(_, cause)| cause)
}

/// The tags under which the history counts a step's causes. No lesson prevents a slip or a failing test.
pub fn learnable_tags(causes: &[Cause]) -> impl Iterator<Item = &str> {
    causes.iter().filter(|cause| Dismissal::of_kind(cause.kind).is_none()).flat_map(Cause::tags)
}

/// The key of an error whose step is not known.
pub(super) fn cause_of(example: &ErrorExample) -> String {
    causes_in(&example.line).first().map_or(example.tag.as_str(), Cause::id).to_owned()
}
