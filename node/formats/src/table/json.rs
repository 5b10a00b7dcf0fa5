//! Finds out how a JSON text lays out its rows.

use serde_json::value::RawValue;

use super::{
    MAX_ROW_BYTES, Mapping,
    error::Problem,
    grid::Grid,
    objects::{Object, read_items, read_lines},
    wrapper,
};

/// Lines that are searched for a whole object, because the first ones may be broken.
const SNIFF_LINES: usize = 16;

/// The columns are the fields of all rows, because a field such as `expected` may occur in only a few.
pub(super) fn read(text: &str, mapping: &Mapping) -> Result<Grid, Problem> {
    let grid = if let Some(grid) = wrapper::read(text, mapping)? {
        grid
    } else if is_json_lines(text) {
        read_lines(text)?
    } else {
        read_items(text, usize::MAX)?
    };
    if !grid.columns.is_empty() {
        return Ok(grid);
    }
    Err(serde_json::from_str::<&RawValue>(text).map_or_else(Problem::InvalidJson, |_| Problem::NoObjects))
}

pub(super) fn is_json_lines(text: &str) -> bool {
    let text = text.trim_start();
    let is_object = |line: &str| line.starts_with('{') && line.len() <= MAX_ROW_BYTES && Object::parse(line).is_some();
    !text.starts_with('[') && text.lines().take(SNIFF_LINES).any(is_object)
}
