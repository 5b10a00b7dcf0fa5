//! Reads the rows of a table in JSON lines, or in a JSON array. A nested field is a column too.

use std::{collections::HashMap, fmt};

use serde::{
    Deserialize, Deserializer,
    de::{MapAccess, Visitor},
};
use serde_json::value::RawValue;

use super::{
    MAX_COLUMNS, MAX_ROW_BYTES,
    error::{Problem, RowError},
    grid::{CellKind, Cells, Column, Grid, Span},
    names::letters,
};
use crate::{
    json::{repair_surrogates, strip_bom},
    split::Splitter,
};

/// The most parts of a dotted path.
const MAX_DEPTH: usize = 4;

pub(super) fn read_lines(text: &str) -> Result<Grid, Problem> {
    let mut builder = GridBuilder::new("line");
    for (number, line) in (1..).zip(text.lines()).filter(|(_, line)| !line.trim().is_empty()) {
        builder.add(number, Ok(strip_bom(line.as_bytes())))?;
    }
    Ok(builder.grid)
}

/// Reads up to `limit` elements of an array, or objects that follow each other.
pub(super) fn read_items(text: &str, limit: usize) -> Result<Grid, Problem> {
    let mut builder = GridBuilder::new("item");
    let (mut splitter, _) = Splitter::new(text.as_bytes())?;
    for number in (1..).take(limit) {
        let Some(piece) = splitter.next()? else { break };
        let cells = piece.map_err(RowError::from).and_then(|bytes| builder.cells(&bytes));
        builder.grid.add(number, cells)?;
    }
    Ok(builder.grid)
}

pub(super) struct GridBuilder {
    grid: Grid,
    /// The column of each spelling of a field, by the column of its object.
    positions: HashMap<(Option<usize>, String), usize>,
    outer_fields: usize,
    nested_fields: usize,
}

impl GridBuilder {
    pub fn new(unit: &'static str) -> Self {
        let mut grid = Grid::new(unit);
        grid.is_json = true;
        Self { grid, positions: HashMap::new(), outer_fields: 0, nested_fields: 0 }
    }

    /// Adds a row from its JSON object, or the reason why it has none.
    pub fn add(&mut self, number: u64, object: Result<&[u8], RowError>) -> Result<(), Problem> {
        let cells = object.and_then(|bytes| self.cells(bytes));
        self.grid.add(number, cells)
    }

    pub fn finish(self) -> Grid {
        self.grid
    }

    fn cells(&mut self, bytes: &[u8]) -> Result<Cells, RowError> {
        if bytes.len() > MAX_ROW_BYTES {
            return Err(RowError::TooLong);
        }
        let bytes = repair_surrogates(bytes);
        let row = std::str::from_utf8(&bytes).map_err(|_| RowError::NotUtf8)?;
        let object = Object::parse(row).ok_or(RowError::NotAnObject)?;
        let mut spans = Vec::new();
        self.add_fields(row, object, None, &mut spans);
        Ok(Cells::new(row, spans))
    }

    fn add_fields(&mut self, row: &str, object: Object<'_>, parent: Option<usize>, spans: &mut Vec<Span>) {
        for (field, json) in object.0 {
            let Some(column) = self.column(parent, field) else { continue };
            // The parser has borrowed `json` from `row`.
            let start = json.as_ptr().addr() - row.as_ptr().addr();
            let range = start..start + json.len();
            let may_nest = json.starts_with('{') && self.grid.lineage(column).count() < MAX_DEPTH;
            if may_nest && let Some(inner) = Object::parse(json) {
                spans.push(Span::new(column, CellKind::Parent, range));
                self.add_fields(row, inner, Some(column), spans);
            } else {
                spans.push(Span::new(column, CellKind::Json, range));
            }
        }
    }

    /// `None` for a new field beyond the limit.
    fn column(&mut self, parent: Option<usize>, field: String) -> Option<usize> {
        let key = (parent, field);
        if let Some(column) = self.positions.get(&key) {
            return Some(*column);
        }
        // An object that is keyed by ids must not use up the columns of the outer fields.
        let count = if parent.is_some() { &mut self.nested_fields } else { &mut self.outer_fields };
        if *count == MAX_COLUMNS {
            return None;
        }
        *count += 1;

        let field = key.1.as_str();
        let wanted = letters(field);
        let columns = &mut self.grid.columns;
        let is_same = |column: &Column| column.parent == parent && column.letters == wanted;
        let column = columns.iter().position(is_same).unwrap_or_else(|| {
            let name = parent.map_or_else(|| field.to_owned(), |parent| format!("{}.{field}", columns[parent].name));
            columns.push(Column::new(name, field, parent));
            columns.len() - 1
        });
        self.positions.insert(key, column);
        Some(column)
    }
}

/// An object's fields in their order, with their values not yet decoded.
pub(super) struct Object<'a>(pub Vec<(String, &'a str)>);

impl<'a> Object<'a> {
    /// `None` unless `json` is one object.
    pub fn parse(json: &'a str) -> Option<Self> {
        serde_json::from_str(json).ok()
    }
}

impl<'de> Deserialize<'de> for Object<'de> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(ObjectVisitor)
    }
}

struct ObjectVisitor;

impl<'de> Visitor<'de> for ObjectVisitor {
    type Value = Object<'de>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut fields = Vec::new();
        while let Some((name, value)) = map.next_entry::<String, &RawValue>()? {
            if fields.len() < MAX_COLUMNS {
                fields.push((name, value.get()));
            }
        }
        Ok(Object(fields))
    }
}
