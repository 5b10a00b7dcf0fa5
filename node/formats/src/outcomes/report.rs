//! Label tables in JSON: rows, objects keyed by id, and benchmark reports that wrap either.

use super::row::{Row, is_label_column, is_verdict_column, row_id};
use crate::{
    error::TableError,
    json::{repair_surrogates, same_name},
    scores::platforms::exported_row,
    value::{id, list},
    verdict::Label,
};
use folklore_store::run::RunStatus;
use serde_json::{Deserializer, Map, Value};

/// The id lists of SWE-bench reports. `error_ids` are faults of the harness and label nothing.
const ID_LISTS: [(&str, RunStatus, Option<&str>); 5] = [
    ("resolved_ids", RunStatus::Success, None),
    ("resolved", RunStatus::Success, None),
    ("unresolved_ids", RunStatus::Failure, None),
    ("unresolved", RunStatus::Failure, None),
    ("empty_patch_ids", RunStatus::Failure, Some("the patch was empty")),
];
/// Fields under which a report may nest an object of labels. A list of rows is found under any name.
const WRAPPERS: [&str; 6] = ["instances", "results", "labels", "outcomes", "tasks", "data"];

/// Reads one document or JSON lines.
pub(super) fn rows(text: &str) -> Result<Vec<Row>, TableError> {
    let bytes = repair_surrogates(text.as_bytes());
    let mut rows = Vec::new();
    for (at, document) in Deserializer::from_slice(&bytes).into_iter::<Value>().enumerate() {
        let added = add(&document?, &mut rows);
        added.map_err(|error| if at == 0 { error } else { error.at(format!("row {}", at + 1)) })?;
    }
    Ok(rows)
}

fn add(value: &Value, rows: &mut Vec<Row>) -> Result<(), TableError> {
    let Some(fields) = value.as_object() else {
        for (row, number) in list(value).iter().zip(1..) {
            rows.extend(Row::parse(row, None).map_err(|error| error.at(format!("row {number}")))?);
        }
        return Ok(());
    };
    let single = Row::parse(value, None);
    let mut nested = fields.iter().filter(|(name, inner)| holds_rows(name, inner)).peekable();
    let has_id_lists = ID_LISTS.iter().any(|(name, ..)| value[name].is_array());
    if has_id_lists {
        add_id_lists(value, rows)
    } else if (single.is_err() || !has_column(value, is_verdict_column)) && nested.peek().is_some() {
        nested.try_for_each(|(name, inner)| add(inner, rows).map_err(|error| error.at(name)))
    } else if row_id(value).is_some() || fields.keys().any(|name| is_verdict_column(name)) {
        single.map(|row| rows.extend(row))
    } else {
        add_keyed(fields, rows)
    }
}

fn holds_rows(name: &str, value: &Value) -> bool {
    (row_id(&value[0]).is_some() && has_column(&value[0], is_label_column))
        || exported_row(&value[0]).is_some()
        || (value.is_object()
            && (!has_column(value, is_verdict_column) || Row::parse(value, Some(name)).is_err())
            && WRAPPERS.iter().any(|wrapper| same_name(name, wrapper)))
}

fn has_column(row: &Value, is_wanted: fn(&str) -> bool) -> bool {
    row.as_object().is_some_and(|row| row.keys().any(|name| is_wanted(name)))
}

fn add_id_lists(report: &Value, rows: &mut Vec<Row>) -> Result<(), TableError> {
    for (name, status, reason) in ID_LISTS {
        for value in report[name].as_array().into_iter().flatten() {
            let id = id(value).ok_or(TableError::BadId(name))?;
            let label = Label { reason: reason.map(str::to_owned), ..Label::new(status) };
            rows.push(Row::labelled(id, label));
        }
    }
    // Terminal-Bench also lists each trial, with its failing tests.
    rows.extend(list(&report["results"]).iter().filter_map(|row| Row::parse(row, None).ok()?));
    Ok(())
}

fn add_keyed(fields: &Map<String, Value>, rows: &mut Vec<Row>) -> Result<(), TableError> {
    for (id, value) in fields {
        if value.is_object() {
            rows.extend(Row::parse(value, Some(id))?);
        } else {
            let label = Label::parse(value).map_err(|error| error.at(id))?;
            rows.extend(label.map(|label| Row::labelled(id.clone(), label)));
        }
    }
    Ok(())
}
