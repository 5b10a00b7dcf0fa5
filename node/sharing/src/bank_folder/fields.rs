//! The front matter of a lesson's file: texts and lists of texts, each with its line.
//!
//! Each [value](values) is read by itself, so that YAML and unquoted code can stand side by side.

use std::{collections::BTreeMap, fmt::Display, path::Path};

use super::values;

const DELIMITER: &str = "---";

#[derive(Debug)]
pub(crate) struct Mistake {
    line: usize,
    message: String,
}

impl Mistake {
    pub fn new(line: usize, message: impl Display) -> Self {
        Self { line, message: message.to_string() }
    }

    pub fn in_file(&self, path: &Path) -> String {
        format!("{}:{}: {}", path.display(), self.line, self.message)
    }
}

pub(crate) struct Value {
    pub line: usize,
    pub text: String,
}

impl Value {
    /// The text, unless it is empty or too long.
    pub fn within(self, what: &str, max_bytes: usize) -> Result<String, Mistake> {
        if self.text.is_empty() || self.text.len() > max_bytes {
            return Err(Mistake::new(self.line, format!("{what} must have 1 to {max_bytes} bytes")));
        }
        Ok(self.text)
    }
}

/// A line's number and text.
pub(crate) type Line<'a> = (usize, &'a str);

/// The fields that a kind of file may have.
pub(crate) type Keys = &'static [&'static str];

pub(crate) struct Fields {
    keys: Keys,
    values: BTreeMap<&'static str, Vec<Value>>,
}

impl Fields {
    /// The fields, if `lines` start with any, and the lines after them.
    pub fn split<'a>(lines: &'a [Line<'a>], keys: Keys) -> Result<(Self, &'a [Line<'a>]), Mistake> {
        let mut fields = Self { keys, values: BTreeMap::new() };
        let is_delimiter = |(_, text): &Line<'_>| text.trim() == DELIMITER;
        let Some((first, rest)) = lines.split_first().filter(|(first, _)| is_delimiter(first)) else {
            return Ok((fields, lines));
        };
        let end = rest.iter().position(is_delimiter);
        let end = end.ok_or_else(|| Mistake::new(first.0, "the fields never end: add a line '---' below them"))?;
        let mut open = None;
        let mut unread = &rest[..end];
        while let Some((&(line, text), below)) = unread.split_first() {
            unread = below;
            if is_blank_or_comment(text) {
                continue;
            }
            let at_line = |message: String| Mistake::new(line, message);
            let (key, value) = match open.zip(item(text)) {
                Some(entry) => entry,
                None => fields.new_field(text).map_err(at_line)?,
            };
            let (continuation, after) = below.split_at(continuation_len(text, value, below, keys));
            let texts = read_value(text, value, continuation).map_err(at_line)?;
            fields.values.entry(key).or_default().extend(texts.into_iter().map(|text| Value { line, text }));
            open = Some(key);
            unread = after;
        }
        Ok((fields, &rest[end + 1..]))
    }

    fn new_field<'a>(&self, text: &'a str) -> Result<(&'static str, &'a str), String> {
        let (key, value) = field(text, self.keys)?;
        if self.values.contains_key(key) {
            return Err(format!("the field '{key}' is given twice"));
        }
        // Only a phrase, a condition or a name can contain ` #`.
        let is_free_text = matches!(key, "when" | "applies_when" | "not_when" | "author" | "place");
        Ok((key, if is_free_text { value } else { value.split(" #").next().unwrap_or(value).trim_end() }))
    }

    pub fn take_list(&mut self, key: &str) -> Vec<Value> {
        self.values.remove(key).unwrap_or_default()
    }

    pub fn take(&mut self, key: &str) -> Result<Option<Value>, Mistake> {
        let mut values = self.take_list(key);
        match values.get(1) {
            Some(second) => Err(Mistake::new(second.line, format!("the field '{key}' takes one value"))),
            None => Ok(values.pop()),
        }
    }
}

/// The key and the value in `KEY: VALUE`.
fn field(text: &str, keys: Keys) -> Result<(&'static str, &str), String> {
    let (name, value) = text.split_once(':').ok_or("expected 'FIELD: VALUE' or '- ITEM'")?;
    let name = name.trim().trim_matches(['"', '\'']);
    let key = keys.iter().copied().find(|key| key.eq_ignore_ascii_case(name));
    let key = key.ok_or_else(|| format!("unknown field '{name:.40}': use {}", keys.join(", ")))?;
    Ok((key, value.trim()))
}

/// The value in `- VALUE`.
fn item(text: &str) -> Option<&str> {
    text.trim().strip_prefix('-').filter(|rest| rest.starts_with(char::is_whitespace)).map(str::trim)
}

fn is_blank_or_comment(text: &str) -> bool {
    text.trim().is_empty() || text.trim().starts_with('#')
}

fn indentation(text: &str) -> usize {
    text.len() - text.trim_start().len()
}

/// How many of the lines `below` continue the `value` that starts in the line `first`.
fn continuation_len(first: &str, value: &str, below: &[Line<'_>], keys: Keys) -> usize {
    let is_block = matches!(value.split(" #").next().map(str::trim_end), Some("|" | "|-" | "|+" | ">" | ">-" | ">+"));
    let mut len = 0;
    for (index, (_, text)) in below.iter().enumerate() {
        let is_deeper = indentation(text) > indentation(first);
        if is_block && is_deeper {
            len = index + 1;
        } else if !is_blank_or_comment(text) {
            let starts_entry = item(text).is_some() || field(text, keys).is_ok();
            if starts_entry || !(is_deeper || text.trim_start().starts_with([']', '"', '\''])) {
                break;
            }
            len = index + 1;
        }
    }
    len
}

fn read_value(first: &str, value: &str, continuation: &[Line<'_>]) -> Result<Vec<String>, String> {
    if continuation.is_empty() {
        return if item(first).is_some() { values::of_item(value) } else { values::of_field(value) };
    }
    let lines: Vec<&str> = continuation.iter().map(|(_, text)| *text).collect();
    values::of_yaml(&format!("- {value}\n  {}\n", lines.join("\n  ")))
}
