//! The labels with which corpora mark a trace as right or wrong.

use folklore_store::run::{RunOutcome, RunStatus};
use serde_json::Value;

use crate::{error::TableError, json::same_name, outcomes::verdict_in, value::list, verdict::Label};

/// Each holds one verdict, or a list with one for each of the row's samples.
const LABELS: [&str; 8] = [
    "is_correct",
    "correct",
    "correctness",
    "correctness_math_verify",
    "correctness_llama",
    "verified",
    "is_verified",
    "deepseek_grade",
];
/// The samples of a row among which a right one is looked for.
const MAX_SAMPLES: usize = 1_024;

/// The outcome of the row's sample at this index. One checker's pass suffices, because corpora ask a second checker
/// about the answers that the first could not parse.
pub(super) fn outcome(row: &Value, sample: usize) -> Result<RunOutcome, TableError> {
    let levels = [row, &row["metadata"], &row["info"]];
    let mut outcome = None;
    for (key, value) in levels.into_iter().filter_map(Value::as_object).flatten() {
        let Some(name) = LABELS.into_iter().find(|name| same_name(key, name)) else { continue };
        let value = if value.is_array() { list(value).get(sample).unwrap_or(&Value::Null) } else { value };
        let Label { status, reward_milli, .. } = match Label::parse(value) {
            Ok(Some(label)) => label,
            Ok(None) => continue,
            // A multiple-choice corpus has the right option in this field.
            Err(_) if name == "correct" => continue,
            Err(error) => return Err(TableError::Column(name, error.into())),
        };
        if outcome.is_none() || status == RunStatus::Success {
            let judged_by = Some(format!("{name} field"));
            outcome = Some(RunOutcome { status, reward_milli, judged_by, ..RunOutcome::default() });
        }
    }
    match outcome {
        Some(outcome) => Ok(outcome),
        None => Ok(levels.into_iter().find_map(verdict_in).transpose()?.unwrap_or_default()),
    }
}

/// The index of the first right one of the row's `samples`, or else 0.
pub(super) fn best_sample(row: &Value, samples: usize) -> usize {
    let is_right = |sample: &usize| outcome(row, *sample).is_ok_and(|it| it.status == RunStatus::Success);
    (0..samples.min(MAX_SAMPLES)).find(is_right).unwrap_or_default()
}
