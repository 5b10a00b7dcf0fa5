//! Splits a trace into rows and fields, whatever its encoding, line endings and separator.

use std::borrow::Cow;

use super::TraceError;

/// Further fields of a line are ignored.
const MAX_FIELDS: usize = 64;
/// After a `#`, these are broken cells rather than comments.
const SPREADSHEET_ERRORS: [&str; 6] = ["N/A", "DIV/0!", "VALUE!", "REF!", "NUM!", "NAME?"];

/// UTF-16 needs a byte order mark. Anything else that is not UTF-8 is read as Latin-1, which keeps ids distinct.
pub(super) fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, TraceError> {
    let utf16 = |rest: &[u8], unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = rest.chunks_exact(2).map(|pair| unit([pair[0], pair[1]])).collect();
        Cow::Owned(String::from_utf16_lossy(&units))
    };
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        _ => match std::str::from_utf8(bytes) {
            Ok(text) => Cow::Borrowed(text.trim_start_matches('\u{feff}')),
            Err(_) => bytes.iter().map(|byte| char::from(*byte)).collect(),
        },
    };
    if text.contains('\0') { Err(TraceError::NotText) } else { Ok(text) }
}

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

    pub fn field(&self, column: usize, expected: &str) -> Result<&'a str, TraceError> {
        let field = self.fields.get(column).filter(|field| !field.is_empty());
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
