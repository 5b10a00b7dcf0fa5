//! CSV as spreadsheets save it, for label tables and tables of examples.

use csv::{Reader, ReaderBuilder, Trim};

/// The separators that are tried, in order.
pub(super) const SEPARATORS: [u8; 4] = *b",;\t|";
/// Rows searched for the header, which may follow a title.
pub(super) const MAX_TITLE_ROWS: usize = 32;

/// Whether a cell is what spreadsheets and databases write for a missing value. `none` may be a real answer.
pub(super) fn is_missing(cell: &str) -> bool {
    ["", "-", "na", "n/a", "#n/a", "nan", "null", r"\N"].iter().any(|word| cell.eq_ignore_ascii_case(word))
}

/// Reads rows of any length, the header among them, and trims their cells.
pub(super) fn reader(text: &str, separator: u8) -> Reader<&[u8]> {
    let mut builder = ReaderBuilder::new();
    builder.delimiter(separator).has_headers(false).flexible(true).trim(Trim::All);
    builder.from_reader(text.as_bytes())
}
