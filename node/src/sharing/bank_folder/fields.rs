//! The front matter of a lesson's file: texts and lists of texts, each with its line.
//!
//! It looks like YAML, but values need no quotes. A YAML parser would refuse `versions: >=2`, and read an error
//! message with a colon as a mapping.

use std::{collections::BTreeMap, fmt::Display, path::Path};

const KEYS: [&str; 5] = ["package", "versions", "when", "author", "risky"];
const DELIMITER: &str = "---";

#[derive(Debug)]
pub(super) struct Mistake {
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

pub(super) struct Value {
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
pub(super) type Line<'a> = (usize, &'a str);

#[derive(Default)]
pub(super) struct Fields(BTreeMap<&'static str, Vec<Value>>);

impl Fields {
    /// The fields, if `lines` start with any, and the lines after them.
    pub fn split<'a>(lines: &'a [Line<'a>]) -> Result<(Self, &'a [Line<'a>]), Mistake> {
        let mut fields = Self::default();
        let is_delimiter = |(_, text): &Line<'_>| text.trim() == DELIMITER;
        let Some((first, rest)) = lines.split_first().filter(|(first, _)| is_delimiter(first)) else {
            return Ok((fields, lines));
        };
        let end = rest.iter().position(is_delimiter);
        let end = end.ok_or_else(|| Mistake::new(first.0, "the fields never end: add a line '---' below them"))?;
        let mut open = None;
        for &(line, text) in &rest[..end] {
            let text = text.trim();
            if !text.is_empty() && !text.starts_with('#') {
                open = Some(fields.read_line(line, text, open).map_err(|message| Mistake::new(line, message))?);
            }
        }
        Ok((fields, &rest[end + 1..]))
    }

    /// Returns the key that the line belongs to. `open` is that of the line before.
    fn read_line(&mut self, line: usize, text: &str, open: Option<&'static str>) -> Result<&'static str, String> {
        let item = text.strip_prefix('-').filter(|item| item.starts_with(char::is_whitespace));
        let (key, texts) = if let Some((key, item)) = open.zip(item) {
            (key, vec![scalar(item.trim())?])
        } else {
            let (name, value) = text.split_once(':').ok_or("expected 'FIELD: VALUE' or '- ITEM', on one line")?;
            let key = KEYS.into_iter().find(|key| key.eq_ignore_ascii_case(name.trim()));
            let key = key.ok_or_else(|| format!("unknown field '{name:.40}': use {}", KEYS.join(", ")))?;
            if self.0.contains_key(key) {
                return Err(format!("the field '{key}' is given twice"));
            }
            (key, values(value.trim())?)
        };
        self.0.entry(key).or_default().extend(texts.into_iter().map(|text| Value { line, text }));
        Ok(key)
    }

    pub fn take_list(&mut self, key: &str) -> Vec<Value> {
        self.0.remove(key).unwrap_or_default()
    }

    pub fn take(&mut self, key: &str) -> Result<Option<Value>, Mistake> {
        let mut values = self.take_list(key);
        match values.get(1) {
            Some(second) => Err(Mistake::new(second.line, format!("the field '{key}' takes one value"))),
            None => Ok(values.pop()),
        }
    }
}

fn values(text: &str) -> Result<Vec<String>, &'static str> {
    if text.is_empty() || text.starts_with("# ") {
        Ok(Vec::new())
    } else if text.starts_with('[') {
        serde_json::from_str(text).map_err(|_| "put each item in double quotes, or on a line that starts with '- '")
    } else {
        Ok(vec![scalar(text)?])
    }
}

/// A value without its quotes and its comment.
fn scalar(text: &str) -> Result<String, &'static str> {
    let closing = match text.chars().next() {
        Some(quote @ ('"' | '\'' | '`')) => quote,
        Some('“') => '”',
        _ => return Ok(text.split(" # ").next().unwrap_or(text).trim_end().to_owned()),
    };
    // Both marks of a pair have the same length.
    let width = closing.len_utf8();
    let is_last = |at: &usize| text[at + width..].trim_start().chars().next().is_none_or(|next| next == '#');
    let end = text.match_indices(closing).map(|(at, _)| at).filter(|at| *at > 0).find(is_last);
    let end =
        end.ok_or("a value that starts with a quotation mark must end with it: put all of it in double quotes")?;
    let inner = &text[width..end];
    Ok(match closing {
        '"' => serde_json::from_str(&text[..=end]).unwrap_or_else(|_| inner.to_owned()),
        '\'' if inner.replace("''", "").contains('\'') => text[..=end].to_owned(),
        '\'' => inner.replace("''", "'"),
        _ => inner.to_owned(),
    })
}
