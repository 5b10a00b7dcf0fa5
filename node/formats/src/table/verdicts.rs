//! Reads the cells that judge a row's answer. A table may have several, under names of its own.

use folklore_store::run::RunStatus;
use serde_json::Value;

use super::names::{has, spaced};
use crate::{
    spreadsheet::is_missing,
    verdict::{Clarity, Label, read_verdict},
};

const VERDICTS: &str = "grade verdict passed pass correct correctness accepted approved approval feedback rating thumbs \
                        thumb vote stars helpful liked judgement judgment evaluation eval assessment valid verified ok good";
const OBJECTIONS: &str =
    "rejected flagged wrong incorrect invalid bad failed hallucination hallucinated disliked downvoted";
/// One of these before one of [`MEASURES`] names a verdict too, as in `review_status`.
const JUDGES: &str = "human user reviewer review judge grader qa eval evaluation feedback quality approval thumbs";
const MEASURES: &str = "score result status outcome decision review value up";

/// What a column's name says about its cells.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Meaning {
    /// `true` means that the answer is right.
    Verdict,
    /// `true` means that the answer is wrong.
    Objection,
    Unknown,
}

impl Meaning {
    /// The last words decide: `user_feedback` is a verdict, and `feedback_id` is none.
    pub fn of(name: &str) -> Self {
        let spaced = spaced(name);
        let mut words = spaced.split_whitespace().rev();
        let last = words.next().unwrap_or_default();
        let before = words.next().unwrap_or_default();
        if has(OBJECTIONS, last) || (before == "thumbs" && last == "down") || (before == "not" && has(VERDICTS, last)) {
            Self::Objection
        } else if has(VERDICTS, last) || (has(JUDGES, before) && has(MEASURES, last)) {
            Self::Verdict
        } else {
            Self::Unknown
        }
    }
}

/// Whether a cell rejects an answer under any column name.
pub(super) fn is_rejection(cell: &str) -> bool {
    matches!(read_verdict(cell), Some((false, Clarity::Label | Clarity::Judgement)))
        && !cell.eq_ignore_ascii_case("false")
}

/// The grade in one word or number. `None` for any other text.
pub(super) fn plain_status(grade: &str) -> Option<RunStatus> {
    if is_missing(grade) {
        return Some(RunStatus::Unknown);
    }
    // This is no verdict on a run, because the grader may have crashed. It still rules out an example.
    if grade.eq_ignore_ascii_case("error") {
        return Some(RunStatus::Failure);
    }
    let label = Label::parse(&Value::from(grade)).ok()?;
    Some(label.map_or(RunStatus::Unknown, |label| label.status))
}

/// Whether a cell that is no grade is a number, and so shows another scale.
pub(super) fn is_number(cell: &str) -> bool {
    cell.trim_matches(['[', ']']).trim().replace(',', ".").parse::<f64>().is_ok()
}
