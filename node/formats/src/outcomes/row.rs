//! One row of a label table: its columns and the spellings of a verdict.

use super::MAX_CORRECTION_BYTES;
use crate::{
    error::TableError,
    json::same_name,
    spreadsheet::is_missing,
    value::{id, list},
    verdict::from_reward,
};
use folklore_store::{
    learn::failing_tests_reason,
    run::{RunOutcome, RunStatus},
};
use serde_json::Value;

pub(super) const ID_COLUMNS: [&str; 8] =
    ["instance_id", "task_id", "task_key", "task_name", "session_id", "trace_id", "id", "task"];
/// Fields that are a verdict wherever they occur.
const VERDICTS: [&str; 7] = ["resolved", "success", "is_success", "passed", "reward", "is_resolved", "solved"];
/// Columns that are a verdict only in a label table.
const TABLE_VERDICTS: [&str; 6] = ["outcome", "verdict", "result", "label", "score", "status"];

const MISSING_WORDS: [&str; 9] = ["", "-", "na", "n/a", "#n/a", "nan", "none", "null", "unknown"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Label {
    pub status: RunStatus,
    pub reward_milli: Option<i32>,
    pub reason: Option<String>,
    pub correction: Option<String>,
    pub expected: Option<String>,
}

impl Label {
    pub(super) fn new(status: RunStatus) -> Self {
        Self { status, reward_milli: None, reason: None, correction: None, expected: None }
    }

    /// Parses a Boolean, a reward or a word. `None` for a missing value.
    pub(crate) fn parse(value: &Value) -> Result<Option<Self>, TableError> {
        let text = value.as_str().map_or_else(|| value.to_string(), |text| text.trim().to_lowercase());
        if let Some((is_pass, _)) = super::read_verdict(&text) {
            return Ok(Some(Self::new(if is_pass { RunStatus::Success } else { RunStatus::Failure })));
        }
        if text == "partial" {
            return Ok(Some(Self::new(RunStatus::Partial)));
        }
        if MISSING_WORDS.contains(&text.as_str()) {
            return Ok(None);
        }
        let (number, scale) = text.strip_suffix('%').map_or((&*text, 1.0), |number| (number.trim(), 100.0));
        let reward = number.replace(',', ".").parse::<f64>().ok().and_then(|number| from_reward(number / scale));
        let (status, milli) = reward.ok_or(TableError::BadVerdict(text))?;
        Ok(Some(Self { reward_milli: Some(milli), ..Self::new(status) }))
    }
}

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
    pub label: Label,
}

impl Row {
    /// Parses an object, whose id is `key` if given. `None` if its verdict is left blank, unless it has a
    /// correction. The status is then unknown.
    pub(super) fn parse(row: &Value, key: Option<&str>) -> Result<Option<Self>, TableError> {
        row.as_object().ok_or(TableError::NotAnObject)?;
        let id = key.map(str::to_owned).or_else(|| row_id(row)).ok_or(TableError::NoId)?;
        let verdict = columns(row, &VERDICTS).chain(columns(row, &TABLE_VERDICTS)).next();
        let (name, value) = verdict.ok_or_else(|| TableError::NoVerdict(id.clone()))?;
        let label = Label::parse(value).map_err(|error| TableError::Column(name, error.into()).at(&id))?;
        let text = |names| columns(row, names).find_map(|(_, value)| self::id(value));
        let reasons = [failing_tests_reason(failing_tests(row)), text(&["reason", "explanation"])];
        let reason = reasons.into_iter().flatten().reduce(|tests, reason| format!("{tests}\n{reason}"));
        // A grader may give the right calls as JSON.
        let text_or_json = |names| {
            columns(row, names).find_map(|(_, value)| match value {
                Value::Null | Value::String(_) => self::id(value),
                _ => Some(value.to_string()),
            })
        };
        let correction = text_or_json(&["correction"]);
        let expected = text_or_json(&["expected"]).filter(|text| !is_missing(text));
        if let Some(text) = &correction
            && text.len() > MAX_CORRECTION_BYTES
        {
            return Err(TableError::LongCorrection { bytes: text.len(), limit: MAX_CORRECTION_BYTES }.at(&id));
        }
        if let Some(text) = &expected
            && text.len() > MAX_CORRECTION_BYTES
        {
            return Err(TableError::LongExpected { bytes: text.len(), limit: MAX_CORRECTION_BYTES }.at(&id));
        }
        let agent = text(&["model", "agent"]).unwrap_or_default();
        let label = label.or_else(|| correction.is_some().then(|| Label::new(RunStatus::Unknown)));
        Ok(label.map(|label| Self { id, agent, label: Label { reason, correction, expected, ..label } }))
    }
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

/// The row's values for those of `names` that it has, in the order of `names`.
fn columns<'a>(row: &'a Value, names: &'static [&'static str]) -> impl Iterator<Item = (&'static str, &'a Value)> {
    names.iter().filter_map(|name| Some((*name, row.as_object()?.iter().find(|(key, _)| same_name(key, name))?.1)))
}
