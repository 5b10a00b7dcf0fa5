//! One row of a label table: its columns and the spellings of a verdict.

use super::MAX_CORRECTION_BYTES;
use crate::{
    error::TableError,
    json::same_name,
    scores::{Meaning, Score, platforms::exported_row},
    value::{id, list},
    verdict::Label,
};
use folklore_store::{learn::failing_tests_reason, run::RunOutcome};
use serde_json::Value;

pub(super) const ID_COLUMNS: [&str; 11] = [
    "instance_id",
    "task_id",
    "task_key",
    "task_name",
    "session_id",
    "trace_id",
    "id",
    "task",
    "conversation_id",
    "run_id",
    "request_id",
];
/// Fields that are a verdict wherever they occur.
const VERDICTS: [&str; 7] = ["resolved", "success", "is_success", "passed", "reward", "is_resolved", "solved"];
/// Columns that are a verdict only in a label table.
const TABLE_VERDICTS: [&str; 6] = ["outcome", "verdict", "result", "label", "score", "status"];

/// The verdict that a run's own record states, if any.
pub(crate) fn verdict_in(record: &Value) -> Option<Result<RunOutcome, TableError>> {
    let (name, value) = columns(record, &VERDICTS).find(|(_, value)| !value.is_null())?;
    let label = Label::parse(value).map_err(|error| TableError::Column(name, error.into())).transpose()?;
    Some(label.map(|Label { status, reward_milli, .. }| RunOutcome {
        status,
        reward_milli,
        judged_by: Some(format!("{name} field")),
        ..RunOutcome::default()
    }))
}

pub(super) struct Row {
    pub id: String,
    /// Empty if the row names no agent.
    pub agent: String,
    /// `None` if the row has no verdict column, or leaves it blank.
    pub label: Option<Label>,
    /// Its right answer, its corrections, and its other grades if it has no verdict.
    pub scores: Vec<Score>,
}

impl Row {
    pub(super) fn labelled(id: String, label: Label) -> Self {
        Self { id, agent: String::new(), label: Some(label), scores: Vec::new() }
    }

    /// Parses an object, whose id is `key` if given. `None` if it is left blank.
    pub(super) fn parse(row: &Value, key: Option<&str>) -> Result<Option<Self>, TableError> {
        let fields = row.as_object().ok_or(TableError::NotAnObject)?;
        if columns(row, &VERDICTS).next().is_none()
            && let Some((id, scores)) = exported_row(row)
        {
            return Ok(Some(Self { id, agent: String::new(), label: None, scores }));
        }
        let id = key.map(str::to_owned).or_else(|| row_id(row)).ok_or(TableError::NoId)?;
        if !fields.keys().any(|name| is_label_column(name)) {
            return Err(TableError::NoVerdict(id));
        }
        let text = |names| columns(row, names).find_map(|(_, value)| self::id(value));
        let reasons = [failing_tests_reason(failing_tests(row)), text(&["reason", "explanation", "rationale"])];
        let reason = reasons.into_iter().flatten().reduce(|tests, reason| format!("{tests}\n{reason}"));
        let mut scores = Score::in_record(row);
        check_lengths(&scores).map_err(|error| error.at(&id))?;
        let mut label = None;
        if let Some((name, value)) = columns(row, &VERDICTS).chain(columns(row, &TABLE_VERDICTS)).next() {
            label = Label::parse(value).map_err(|error| TableError::Column(name, error.into()).at(&id))?;
            scores.retain(|score| !score.meaning.is_grade() && score.meaning != Meaning::Aspect);
        }
        if let Some(grade) = scores.iter_mut().find(|score| score.meaning.is_grade()) {
            grade.comment = reason.clone().unwrap_or_default();
        }
        if label.is_none() && scores.is_empty() {
            return Ok(None);
        }
        let agent = text(&["model", "agent"]).unwrap_or_default();
        Ok(Some(Self { id, agent, label: label.map(|label| Label { reason, ..label }), scores }))
    }
}

/// Refuses a long `correction` or `expected`. Under another name it is left out with a note, since that column may
/// have been written for another reader.
fn check_lengths(scores: &[Score]) -> Result<(), TableError> {
    let limit = MAX_CORRECTION_BYTES;
    for score in scores {
        let bytes = score.text().len();
        if bytes > limit && same_name(&score.name, "correction") {
            return Err(TableError::LongCorrection { bytes, limit });
        }
        if bytes > limit && same_name(&score.name, "expected") {
            return Err(TableError::LongExpected { bytes, limit });
        }
    }
    Ok(())
}

pub(super) fn row_id(row: &Value) -> Option<String> {
    columns(row, &ID_COLUMNS).find_map(|(_, value)| id(value))
}

/// The tests that a SWE-bench report, a Terminal-Bench result or a column lists as failing.
fn failing_tests(row: &Value) -> impl Iterator<Item = &str> {
    let report = ["FAIL_TO_PASS", "PASS_TO_PASS"].map(|group| &row["tests_status"][group]["failure"]);
    let column = columns(row, &["failing_tests", "failed_tests"]).map(|(_, tests)| tests);
    let parsed = row["parser_results"].as_object().into_iter().flatten().filter(|(_, status)| *status == "failed");
    report
        .into_iter()
        .chain(column)
        .flat_map(list)
        .filter_map(Value::as_str)
        .chain(parsed.map(|(name, _)| name.as_str()))
}

pub(crate) fn is_verdict_column(name: &str) -> bool {
    VERDICTS.iter().chain(&TABLE_VERDICTS).any(|column| same_name(name, column))
}

/// Whether a column has a verdict, another grade, a right answer or a correction.
pub(super) fn is_label_column(name: &str) -> bool {
    is_verdict_column(name) || !matches!(Meaning::of_name(name), Meaning::Aspect | Meaning::Remark | Meaning::Comment)
}

/// The row's values for those of `names` that it has, in the order of `names`.
fn columns<'a>(row: &'a Value, names: &'static [&'static str]) -> impl Iterator<Item = (&'static str, &'a Value)> {
    names.iter().filter_map(|name| Some((*name, row.as_object()?.iter().find(|(key, _)| same_name(key, name))?.1)))
}
