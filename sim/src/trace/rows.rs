//! Splits a trace into rows and fields, whatever its line endings and separator.

use super::TraceError;

/// Further fields of a line are ignored.
const MAX_FIELDS: usize = 64;
/// After a `#`, these are broken cells rather than comments.
const SPREADSHEET_ERRORS: [&str; 6] = ["N/A", "DIV/0!", "VALUE!", "REF!", "NUM!", "NAME?"];

/// A line that has at least one value.
pub(super) struct Row<'a> {
    pub line: usize,
    pub fields: Vec<&'a str>,
    pub is_comment: bool,
}

/// The rows of `text`, including comments, one of which may name the columns.
pub(super) fn all(text: &str) -> impl Iterator<Item = Row<'_>> {
    let ending = if text.contains('\n') { '\n' } else { '\r' };
    let rows = text.split(ending).zip(1..).map(|(text, line)| match comment(text) {
        Some(comment) => Row { line, fields: fields(comment), is_comment: true },
        None => Row { line, fields: fields(text), is_comment: false },
    });
    rows.filter(|row| row.fields.iter().any(|field| !field.is_empty()))
}

fn comment(line: &str) -> Option<&str> {
    let rest = line.trim_start().strip_prefix(['#', '%'])?;
    if SPREADSHEET_ERRORS.iter().any(|error| rest.starts_with(error)) { None } else { Some(rest) }
}

pub(super) fn without_comments(text: &str) -> impl Iterator<Item = Row<'_>> {
    all(text).filter(|row| !row.is_comment)
}

/// Every row has at least three fields, so its separator occurs twice. Otherwise, any white space separates.
fn fields(line: &str) -> Vec<&str> {
    for separator in ['\t', ';', '|', ','] {
        if line.contains(separator) {
            let fields: Vec<&str> = split(line, |c| c == separator).take(MAX_FIELDS).collect();
            if fields.len() >= 3 {
                return fields;
            }
        }
    }
    split(line, char::is_whitespace).filter(|field| !field.is_empty()).take(MAX_FIELDS).collect()
}

/// Splits outside double quotes, and removes those.
fn split(line: &str, is_separator: impl Fn(char) -> bool) -> impl Iterator<Item = &str> {
    let mut is_quoted = false;
    let fields = line.split(move |c| {
        is_quoted ^= c == '"';
        !is_quoted && is_separator(c)
    });
    fields.map(|field| field.trim().trim_matches('"').trim())
}

impl<'a> Row<'a> {
    pub fn error(&self, message: String) -> TraceError {
        TraceError::Line { line: self.line, message }
    }

    /// The error that a column does not hold what is `expected`.
    pub fn unexpected(&self, column: usize, expected: &str) -> TraceError {
        let found = match self.fields.get(column) {
            None | Some(&"") => "nothing".into(),
            Some(field) => format!("{:?}", format!("{field:.40}")),
        };
        self.error(format!("expected {expected} in column {}, found {found}", column + 1))
    }

    /// A field with undecodable bytes is refused, because two different ids could then look the same.
    pub fn field(&self, column: usize, expected: &str) -> Result<&'a str, TraceError> {
        let is_readable = |field: &&&str| !field.is_empty() && !field.contains(char::REPLACEMENT_CHARACTER);
        let field = self.fields.get(column).filter(is_readable);
        field.copied().ok_or_else(|| self.unexpected(column, expected))
    }

    /// Reads a number that is not negative. The ONE simulator writes a decimal comma in some locales. A comma before
    /// three digits is refused, because it could also separate thousands.
    pub fn number(&self, column: usize) -> Option<f64> {
        let field = self.fields.get(column)?;
        let number: f64 = match field.split_once(',') {
            Some((whole, fraction)) if fraction.len() != 3 => format!("{whole}.{fraction}").parse().ok()?,
            _ => field.parse().ok()?,
        };
        (number.is_finite() && number >= 0.0).then_some(number)
    }
}
