//! The rows and columns of a table, whatever the format of its file.

use std::{borrow::Cow, iter, ops::Range};

use super::{
    MAX_BYTES, MAX_COLUMNS,
    error::{Problem, RowError},
    names::{self, listed, quoted},
};
use crate::spreadsheet::is_missing;

/// The text of a workbook's cell whose formula has no saved result.
pub(super) const UNCALCULATED: &str = "#UNCALCULATED!";
const MAX_ROWS: usize = 1_000_000;
const MAX_CELLS: usize = 50_000_000;

#[derive(Default)]
pub(super) struct Grid {
    /// The word for a row, such as `line`.
    pub unit: &'static str,
    pub columns: Vec<Column>,
    pub rows: Vec<Row>,
    /// Clauses on how the file was read.
    pub notes: Vec<String>,
    pub warnings: Vec<String>,
    /// The rows are only a part of the file: a sheet, or a list inside an object.
    pub is_part: bool,
    pub is_json: bool,
    /// The text had invalid bytes, which have become U+FFFD.
    pub is_damaged: bool,
    bytes: u64,
    cells: usize,
}

pub(super) struct Column {
    /// The header, or the dotted path of a nested field.
    pub name: String,
    /// The last part of the path.
    pub field: String,
    /// `field` in lower case and without punctuation.
    pub letters: String,
    /// The column of the object that has this field.
    pub parent: Option<usize>,
}

pub(super) struct Row {
    pub number: u64,
    pub cells: Result<Cells, Box<RowError>>,
}

/// The cells of a row, as parts of one text. A nested field lies within the part of its object.
pub(super) struct Cells {
    text: Box<str>,
    spans: Box<[Span]>,
}

pub(super) struct Span {
    column: u16,
    kind: CellKind,
    range: Range<u32>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum CellKind {
    Text,
    Json,
    /// A JSON object whose fields are cells too.
    Parent,
}

#[derive(Clone, Copy)]
pub(super) struct Cell<'a> {
    pub source: &'a str,
    pub kind: CellKind,
}

impl Grid {
    pub fn new(unit: &'static str) -> Self {
        Self { unit, ..Self::default() }
    }

    pub fn with_header<'a>(unit: &'static str, names: impl Iterator<Item = &'a str>) -> Self {
        Self { columns: names.take(MAX_COLUMNS).map(Column::of_header).collect(), ..Self::new(unit) }
    }

    pub fn add(&mut self, number: u64, cells: Result<Cells, RowError>) -> Result<(), Problem> {
        if let Ok(cells) = &cells {
            self.bytes += cells.text.len() as u64;
            self.cells += cells.spans.len();
        }
        if self.rows.len() == MAX_ROWS {
            return Err(Problem::TooManyRows(MAX_ROWS));
        }
        if self.cells > MAX_CELLS {
            return Err(Problem::TooManyCells(MAX_CELLS));
        }
        // A workbook may repeat one stored text in any number of cells.
        if self.bytes > MAX_BYTES {
            return Err(Problem::TooLarge(MAX_BYTES));
        }
        self.rows.push(Row { number, cells: cells.map_err(Box::new) });
        Ok(())
    }

    pub fn readable_rows(&self) -> impl Iterator<Item = &Cells> {
        self.rows.iter().filter_map(|row| row.cells.as_ref().ok())
    }

    /// The texts of a column, without the missing ones.
    pub fn values(&self, column: usize) -> impl Iterator<Item = Cow<'_, str>> {
        self.readable_rows().map(move |row| row.text(column)).filter(|text| !is_missing(text))
    }

    /// Whether a column has values, and more than half of its first ones pass the test.
    pub fn is_mostly(&self, column: usize, test: impl Fn(&str) -> bool) -> bool {
        const SAMPLE: usize = 500;
        let results: Vec<bool> = self.values(column).take(SAMPLE).map(|text| test(&text)).collect();
        2 * results.iter().filter(|passed| **passed).count() > results.len()
    }

    pub fn place(&self, number: u64) -> String {
        format!("{} {number}", self.unit)
    }

    /// A column, and then the objects around it.
    pub fn lineage(&self, column: usize) -> impl Iterator<Item = usize> {
        iter::successors(Some(column), |at| self.columns[*at].parent)
    }

    /// Whether a column is one of `outer`, or nested in one.
    pub fn is_within(&self, column: usize, outer: &[usize]) -> bool {
        self.lineage(column).any(|at| outer.contains(&at))
    }

    /// Whether one of `inner` is this column, or nested in it.
    pub fn holds_any(&self, column: usize, inner: &[usize]) -> bool {
        inner.iter().any(|at| self.is_within(*at, &[column]))
    }

    pub fn children(&self, parent: Option<usize>) -> impl Iterator<Item = usize> {
        (0..self.columns.len()).filter(move |at| self.columns[*at].parent == parent)
    }

    pub fn child(&self, parent: usize, letters: &str) -> Option<usize> {
        self.children(Some(parent)).find(|at| self.columns[*at].letters == letters)
    }

    /// A column's name, quoted for a message.
    pub fn name(&self, column: usize) -> String {
        quoted(&self.columns[column].name)
    }

    pub fn names(&self, columns: &[usize]) -> String {
        listed(columns.iter().map(|at| self.columns[*at].name.as_str()))
    }

    /// The names that a flag may choose from, the outer ones first.
    pub fn all_names(&self) -> String {
        let mut columns: Vec<usize> = (0..self.columns.len()).filter(|at| !self.columns[*at].name.is_empty()).collect();
        columns.sort_by_key(|at| self.lineage(*at).count());
        self.names(&columns)
    }
}

impl Column {
    pub fn of_header(name: &str) -> Self {
        let name = name.trim();
        // Tools that flatten JSON write headers such as `item.input`.
        let field = match name.split_once('.') {
            Some((outer, field)) if names::is_among(names::CONTAINERS, &names::letters(outer)) => field,
            _ => name,
        };
        Self::new(name.to_owned(), field, None)
    }

    pub fn new(name: String, field: &str, parent: Option<usize>) -> Self {
        Self { name, field: field.to_owned(), letters: names::letters(field), parent }
    }

    /// Whether it has one of the `known` names, which spaces separate.
    pub fn is(&self, known: &str) -> bool {
        names::is_among(known, &self.letters)
    }

    pub fn starts_with(&self, words: &str) -> bool {
        names::spaced(&self.field).split_whitespace().next().is_some_and(|word| names::has(words, word))
    }

    pub fn ends_with(&self, words: &str) -> bool {
        names::spaced(&self.field).split_whitespace().next_back().is_some_and(|word| names::has(words, word))
    }

    pub fn has_word(&self, words: &str) -> bool {
        names::spaced(&self.field).split_whitespace().any(|word| names::has(words, word))
    }
}

impl Cells {
    pub fn new(text: &str, spans: Vec<Span>) -> Self {
        Self { text: text.into(), spans: spans.into() }
    }

    pub fn of_texts<'a>(cells: impl Iterator<Item = &'a str>) -> Self {
        let mut text = String::new();
        let mut spans = Vec::new();
        for (column, cell) in cells.enumerate() {
            spans.push(Span::new(column, CellKind::Text, text.len()..text.len() + cell.len()));
            text.push_str(cell);
        }
        Self::new(&text, spans)
    }

    pub fn get(&self, column: usize) -> Option<Cell<'_>> {
        let is_wanted = |span: &&Span| usize::from(span.column) == column;
        let span = self.spans.get(column).filter(is_wanted).or_else(|| self.spans.iter().rfind(is_wanted))?;
        Some(self.cell(span))
    }

    /// A cell's text without outer spaces. It is empty if the row has no such cell.
    pub fn text(&self, column: usize) -> Cow<'_, str> {
        self.get(column).map(Cell::trimmed).unwrap_or_default()
    }

    /// The cells with their columns, in the row's own order.
    pub fn iter(&self) -> impl Iterator<Item = (usize, Cell<'_>)> {
        self.spans.iter().map(|span| (usize::from(span.column), self.cell(span)))
    }

    fn cell(&self, span: &Span) -> Cell<'_> {
        Cell { source: &self.text[span.range.start as usize..span.range.end as usize], kind: span.kind }
    }
}

impl Span {
    /// The limits on columns and on the length of a row keep the numbers small.
    pub fn new(column: usize, kind: CellKind, range: Range<usize>) -> Self {
        Self { column: column as u16, kind, range: range.start as u32..range.end as u32 }
    }
}

impl<'a> Cell<'a> {
    /// Whether it is a list, an object, a number or another JSON value that is no string.
    pub fn is_structured(self) -> bool {
        self.kind != CellKind::Text && !self.source.starts_with('"')
    }

    /// A string's content, nothing for null, and any other value as it is written.
    pub fn text(self) -> Cow<'a, str> {
        match self.kind {
            CellKind::Json if self.source == "null" => Cow::Borrowed(""),
            CellKind::Json if !self.is_structured() => match serde_json::from_str::<&str>(self.source) {
                Ok(text) => Cow::Borrowed(text),
                Err(_) => Cow::Owned(serde_json::from_str(self.source).unwrap_or_default()),
            },
            _ => Cow::Borrowed(self.source),
        }
    }

    pub fn trimmed(self) -> Cow<'a, str> {
        match self.text() {
            Cow::Borrowed(text) => Cow::Borrowed(text.trim()),
            Cow::Owned(text) => Cow::Owned(text.trim().to_owned()),
        }
    }
}
