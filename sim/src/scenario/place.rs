//! A place in a scenario file, which gives an error its line, its key and the value found.

use std::fmt::Display;

use toml::{Spanned, Value, de::DeValue};

use super::{ScenarioError, schema::ARRAYS_OF_TABLES};

pub(super) type Result<T = ()> = std::result::Result<T, ScenarioError>;

#[derive(Clone)]
pub(super) struct ScenarioPosition<'a> {
    text: &'a str,
    offset: usize,
    value: &'a DeValue<'a>,
    /// The keys from the root, without list indices.
    path: Vec<&'a str>,
}

impl<'a> ScenarioPosition<'a> {
    pub fn root(text: &'a str, document: &'a DeValue<'a>) -> Self {
        Self { text, offset: 0, value: document, path: Vec::new() }
    }

    /// The place of a key in this table. An absent key has the table's line.
    pub fn key(&self, key: &'a str) -> Self {
        let mut child = self.child(self.value.get(key));
        child.path.push(key);
        child
    }

    /// The place of an item in this list. A single value is its own item.
    pub fn item(&self, index: usize) -> Self {
        self.child(self.value.get(index))
    }

    fn child(&self, child: Option<&'a Spanned<DeValue<'a>>>) -> Self {
        match child {
            Some(child) => Self { offset: child.span().start, value: child.get_ref(), ..self.clone() },
            None => self.clone(),
        }
    }

    /// Converts the items of this list, each with its own place.
    pub fn each<I: IntoIterator, T>(
        &self,
        items: I,
        mut convert: impl FnMut(I::Item, &Self) -> Result<T>,
    ) -> Result<Vec<T>> {
        items.into_iter().enumerate().map(|(index, item)| convert(item, &self.item(index))).collect()
    }

    pub fn error(&self, message: String) -> ScenarioError {
        ScenarioError::at(line_at(self.text, self.offset), message)
    }

    /// An error about this whole table. The message follows the table's name.
    pub fn table_error(&self, message: impl Display) -> ScenarioError {
        self.error(format!("{} {message}", table_name(&self.path)))
    }

    pub fn missing(&self, key: &str) -> ScenarioError {
        self.table_error(format!("needs the key `{key}`"))
    }

    /// The error that this key is not among the `known` keys of its table.
    pub fn unknown(&self, known: &[&str]) -> ScenarioError {
        let (key, table) = self.path.split_last().unwrap_or((&"", &[]));
        self.error(format!("{} has no key `{key}`; it may have {}", table_name(table), known.join(", ")))
    }

    pub fn must_be(&self, expected: impl Display) -> ScenarioError {
        let found = match self.value {
            DeValue::String(text) => format!("\"{text}\""),
            DeValue::Integer(number) => number.to_string(),
            DeValue::Float(number) => number.to_string(),
            DeValue::Boolean(truth) => truth.to_string(),
            other => format!("a value of type {}", other.type_str()),
        };
        self.error(format!("{} must be {expected}, not {found}", key_name(&self.path)))
    }

    pub fn must_be_list(&self) -> ScenarioError {
        match array_header(&self.path) {
            Some(header) => self.must_be(format!("an array of tables, written `{header}`")),
            None => self.must_be("a list in brackets"),
        }
    }

    pub fn require(&self, is_valid: bool, expected: impl Display) -> Result {
        if is_valid { Ok(()) } else { Err(self.must_be(expected)) }
    }

    /// Unwraps the value of a key that this table must have.
    pub fn required<T>(&self, key: &str, value: Option<T>) -> Result<T> {
        value.ok_or_else(|| self.missing(key))
    }

    /// Refuses the first key of this table that is not `known`.
    pub fn allow_only(&self, known: &[&str]) -> Result {
        let keys = self.value.as_table().into_iter().flat_map(|table| table.keys());
        let unknown = keys.filter(|key| !known.contains(&key.get_ref().as_ref()));
        match unknown.min_by_key(|key| key.span().start) {
            Some(key) => Err(self.key(key.get_ref()).unknown(known)),
            None => Ok(()),
        }
    }

    /// Looks up `name` among the `choices`.
    pub fn one_of<'n, T>(&self, name: &Value, choices: impl IntoIterator<Item = (&'n str, T)>) -> Result<T> {
        let mut names = Vec::new();
        for (candidate, choice) in choices {
            if name.as_str() == Some(candidate) {
                return Ok(choice);
            }
            names.push(candidate);
        }
        Err(self.must_be(format!("one of {}", names.join(", "))))
    }
}

/// The line of a byte, from 1.
pub(super) fn line_at(text: &str, offset: usize) -> usize {
    1 + text.bytes().take(offset).filter(|byte| *byte == b'\n').count()
}

/// For example `about` or `[run] seeds`.
fn key_name(path: &[&str]) -> String {
    match path {
        [table @ .., key] if !table.is_empty() => format!("{} {key}", table_name(table)),
        _ => path.concat(),
    }
}

/// For example `[run]`, `[[fault]]` or `[links] within`.
fn table_name(path: &[&str]) -> String {
    array_header(path).unwrap_or_else(|| match path {
        [] => "the file".into(),
        [section] => format!("[{section}]"),
        _ => key_name(path),
    })
}

fn array_header(path: &[&str]) -> Option<String> {
    let path = path.join(".");
    if ARRAYS_OF_TABLES.contains(&path.as_str()) { Some(format!("[[{path}]]")) } else { None }
}
