//! Finds out how a JSON text lays out its rows.

use serde_json::value::RawValue;

use super::{
    MAX_ROW_BYTES, Mapping, columnar,
    error::Problem,
    grid::Grid,
    objects::{Object, read_items, read_lines},
    wrapper,
};

/// Lines that are searched for a whole object, because the first ones may be broken.
const SNIFF_LINES: usize = 16;

/// The columns are the fields of all rows, because a field such as `expected` may occur in only a few.
pub(super) fn read(text: &str, mapping: &Mapping) -> Result<Grid, Problem> {
    let grid = match Object::parse(text) {
        Some(object) => read_object(text, &object, mapping)?,
        None => read_rows(text)?,
    };
    if !grid.columns.is_empty() {
        return Ok(grid);
    }
    Err(serde_json::from_str::<&RawValue>(text).map_or_else(Problem::InvalidJson, |_| Problem::NoObjects))
}

/// A file that is one object may be a data frame, hold a list of rows, or be the only row.
fn read_object(text: &str, object: &Object<'_>, mapping: &Mapping) -> Result<Grid, Problem> {
    if let Some(grid) = columnar::read_frame(text, object, mapping)? {
        return Ok(grid);
    }
    // The lists of `{"train": […], "test": […]}` are no columns, even if they have one length.
    if let Some(grid) = wrapper::read(object, mapping)? {
        return Ok(grid);
    }
    if let Some(grid) = columnar::read_lists(object)? {
        return Ok(grid);
    }
    let warning = columnar::check_single_row(object, mapping)?;
    let mut grid = read_rows(text)?;
    grid.warnings.extend(warning);
    Ok(grid)
}

fn read_rows(text: &str) -> Result<Grid, Problem> {
    if is_json_lines(text) { read_lines(text) } else { read_items(text, usize::MAX) }
}

pub(super) fn is_json_lines(text: &str) -> bool {
    let text = text.trim_start();
    let is_object = |line: &str| line.starts_with('{') && line.len() <= MAX_ROW_BYTES && Object::parse(line).is_some();
    !text.starts_with('[') && text.lines().take(SNIFF_LINES).any(is_object)
}
