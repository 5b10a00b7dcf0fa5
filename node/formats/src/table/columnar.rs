//! Reads a data frame that was saved as one JSON object, in the layouts of pandas' `to_json` and `to_dict`.
//!
//! Some of these layouts could also be one row with structured fields. They are never split without a warning.

use serde::Deserialize;
use serde_json::{Value, value::RawValue};

use super::{
    MAX_COLUMNS, MAX_ROW_BYTES, Mapping, chats,
    error::{Problem, RowError},
    grid::{Cell, CellKind, Column, Grid},
    header::Fit,
    objects::{GridBuilder, Object},
};

const ONE_ROW_REMEDY: &str = "if it is one row, enclose it in [ and ]";

/// Reads a layout that no single row has. `None` for any other object.
pub(super) fn read_frame(text: &str, object: &Object<'_>, mapping: &Mapping) -> Result<Option<Grid>, Problem> {
    if let Some((names, rows)) = split_layout(object, mapping) {
        let rows = elements(rows).map(|row| elements(row).take(MAX_COLUMNS).collect());
        return build(&names, rows, "rows from 'data'").map(Some);
    }
    if has_same_keys(object) && is_numbered(object.0[0].1) {
        let columns = object.0.iter().map(|(_, json)| values(json)).collect();
        return build(&quoted_names(object), transposed(columns), "each field was read as a column").map(Some);
    }
    if is_numbered(text.trim_start()) && values(text).all(|row| row.starts_with('{')) {
        let mut builder = GridBuilder::new("item");
        for (number, row) in (1..).zip(values(text)) {
            builder.add(number, Ok(row.as_bytes()))?;
        }
        return Ok(Some(builder.finish()));
    }
    Ok(None)
}

/// Reads `{"question": […], "answer": […]}`. `None` unless all fields are lists of one length, and none is a chat.
pub(super) fn read_lists(object: &Object<'_>) -> Result<Option<Grid>, Problem> {
    let Some((_, first)) = object.0.first() else { return Ok(None) };
    let length = elements(first).count();
    if length == 0 || !object.0.iter().all(|(_, json)| may_be_column(json) && elements(json).count() == length) {
        return Ok(None);
    }
    let columns = object.0.iter().map(|(_, json)| elements(json)).collect();
    let mut grid = build(&quoted_names(object), transposed(columns), "each field was read as a column")?;
    grid.warnings.push(format!(
        "The file is one object whose lists have the same length, so each list was read as a column; {ONE_ROW_REMEDY}."
    ));
    Ok(Some(grid))
}

/// Checks an object that is about to be read as one row. Returns a warning if it may hold columns.
pub(super) fn check_single_row(object: &Object<'_>, mapping: &Mapping) -> Result<Option<String>, Problem> {
    if has_same_keys(object) && !object.0.iter().any(|(_, json)| is_message(json)) {
        let inner = Object::parse(object.0[0].1).map(|inner| inner.0).unwrap_or_default();
        let is_by_column = inner.len() > 1 && fit(&object.0, mapping) != Fit::None;
        if object.0.len() > 1 && (is_by_column || fit(&inner, mapping) == Fit::Whole) {
            return Err(Problem::AmbiguousLayout);
        }
    }
    let columns = object.0.iter().filter(|(_, json)| may_be_column(json) || is_numbered(json));
    if fit(columns, mapping) != Fit::Whole {
        return Ok(None);
    }
    Ok(Some(format!(
        "The file was read as one row, although its task and its answer are lists or numbered objects; if those are \
         columns, save one object for each row, and {ONE_ROW_REMEDY}."
    )))
}

/// The names as JSON strings, and the list of rows, of `{"columns": […], "data": [[…]]}`.
fn split_layout<'a>(object: &Object<'a>, mapping: &Mapping) -> Option<(Vec<String>, &'a str)> {
    let list = |wanted: &str| object.0.iter().find(|(name, json)| name == wanted && json.starts_with('['));
    let (_, names) = list("columns")?;
    let (_, rows) = list("data")?;
    // A question about a table has that table beside it.
    if fit(&object.0, mapping) == Fit::Whole || !elements(rows).all(|row| row.starts_with('[')) {
        return None;
    }
    let quote = |name: &str| if name.starts_with('"') { name.to_owned() } else { Value::from(name).to_string() };
    Some((elements(names).take(MAX_COLUMNS).map(quote).collect(), rows))
}

fn build<'a>(names: &[String], rows: impl Iterator<Item = Vec<&'a str>>, note: &str) -> Result<Grid, Problem> {
    let mut builder = GridBuilder::new("item");
    for (number, cells) in (1..).zip(rows) {
        match row_object(names, &cells) {
            Ok(row) => builder.add(number, Ok(row.as_bytes()))?,
            Err(error) => builder.add(number, Err(error))?,
        }
    }
    let mut grid = builder.finish();
    if grid.rows.is_empty() {
        return Err(Problem::NoRows);
    }
    grid.notes.push(note.to_owned());
    Ok(grid)
}

/// A row as JSON lines would have it, so that a case has the same key in every layout.
fn row_object(names: &[String], cells: &[&str]) -> Result<String, RowError> {
    if cells.len() != names.len() {
        return Err(RowError::CellCount { cells: cells.len(), columns: names.len() });
    }
    // Every row repeats the names, so long ones must not be copied.
    if names.iter().zip(cells).map(|(name, cell)| name.len() + cell.len()).sum::<usize>() > MAX_ROW_BYTES {
        return Err(RowError::TooLong);
    }
    let fields: Vec<String> = names.iter().zip(cells).map(|(name, cell)| format!("{name}:{cell}")).collect();
    Ok(format!("{{{}}}", fields.join(",")))
}

/// The rows of one or more columns.
fn transposed<'a>(mut columns: Vec<impl Iterator<Item = &'a str>>) -> impl Iterator<Item = Vec<&'a str>> {
    std::iter::from_fn(move || columns.iter_mut().map(Iterator::next).collect())
}

fn quoted_names(object: &Object<'_>) -> Vec<String> {
    object.0.iter().map(|(name, _)| Value::from(name.as_str()).to_string()).collect()
}

fn fit<'a, 'b: 'a>(fields: impl IntoIterator<Item = &'a (String, &'b str)>, mapping: &Mapping) -> Fit {
    let columns: Vec<Column> = fields.into_iter().map(|(name, _)| Column::of_header(name)).collect();
    Fit::of(&columns, mapping)
}

/// Whether there are fields, and all are objects with the same keys in the same order.
fn has_same_keys(object: &Object<'_>) -> bool {
    let Some((_, first)) = object.0.first() else { return false };
    object.0.iter().all(|(_, json)| json.starts_with('{') && keys(json).eq(keys(first)))
}

/// Whether a value is an object with fields, whose keys are all integers.
fn is_numbered(json: &str) -> bool {
    let is_integer = |key: &str| key.trim_matches('"').parse::<i64>().is_ok();
    json.starts_with('{') && keys(json).next().is_some() && keys(json).all(is_integer)
}

fn may_be_column(json: &str) -> bool {
    json.starts_with('[') && !elements(json).next().is_some_and(is_message)
}

fn is_message(json: &str) -> bool {
    let may_be_message = json.starts_with('{') && json.len() <= MAX_ROW_BYTES;
    may_be_message && chats::messages(Cell { source: &format!("[{json}]"), kind: CellKind::Json }).is_some()
}

fn keys(object: &str) -> impl Iterator<Item = &str> {
    elements(object).step_by(2)
}

fn values(object: &str) -> impl Iterator<Item = &str> {
    elements(object).skip(1).step_by(2)
}

/// The elements of a valid JSON list, or the keys and values of a valid object in turn. Nothing is collected, because
/// a file may have far more of them than a table may have rows.
fn elements(json: &str) -> impl Iterator<Item = &str> {
    let mut rest = json;
    std::iter::from_fn(move || {
        let start = rest.trim_start().strip_prefix(['[', '{', ',', ':'])?.trim_start();
        let element = <&RawValue>::deserialize(&mut serde_json::Deserializer::from_str(start)).ok()?.get();
        rest = &start[element.len()..];
        Some(element)
    })
}
