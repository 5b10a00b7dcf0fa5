//! Finds the identifying fields of a text, also in tables and in markup, and the choices and labels that it offers.

use std::sync::LazyLock;

use regex::Regex;

use crate::privacy::sanitize::{
    fields::{self, Field, FieldKind},
    sentence::MAX_NAME_WORDS,
    text::range_in,
};

/// A longer cell is a part of a sentence, and no column's name.
const MAX_HEADER_WORDS: usize = 3;

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

/// The text after an opening tag, as in `<button>Save` and `<name>Ada`.
static ELEMENT: LazyLock<Regex> = LazyLock::new(|| pattern(r"<(\w+)[^<>]*>\s*([^<>\n]+)"));

/// In the order of the text.
pub(super) fn identifying_fields(text: &str) -> Vec<Field<'_>> {
    let mut found = fields::identifying(text);
    for element in ELEMENT.captures_iter(text) {
        let (whole, [key, value]) = element.extract();
        if text[range_in(text, whole).end..].starts_with("</") {
            found.extend(field(key, value));
        }
    }
    for separator in [',', '|', '\t'] {
        found.extend(table_fields(text, separator));
    }
    found.sort_by_key(|field| range_in(text, field.value).start);
    found
}

fn field<'t>(key: &'t str, value: &'t str) -> Option<Field<'t>> {
    let kind = FieldKind::of(key)?;
    let is_sentence = kind != FieldKind::Contact && value.split_whitespace().count() > MAX_NAME_WORDS;
    if is_sentence || value.is_empty() { None } else { Some(Field { key, kind, value }) }
}

/// A table is a header, and the lines after it that have as many cells.
fn table_fields(text: &str, separator: char) -> Vec<Field<'_>> {
    let rows: Vec<Vec<&str>> = text
        .lines()
        .map(|line| line.split(separator).map(|cell| cell.trim_matches([' ', '"', '*'])).collect())
        .collect();
    let is_column = |cell: &&str| {
        cell.split(' ').count() <= MAX_HEADER_WORDS && cell.chars().all(|c| c.is_alphabetic() || " _".contains(c))
    };
    let mut found = Vec::new();
    for table in rows.chunk_by(|one, next| one.len() == next.len()) {
        let header = &table[0];
        if header.iter().filter(|cell| !cell.is_empty()).count() > 1 && header.iter().all(is_column) {
            let cells = table[1..].iter().flat_map(|row| header.iter().zip(row));
            found.extend(cells.filter_map(|(key, value)| field(key, value)));
        }
    }
    found
}

/// The alternatives of an answer's template or of a schema: `"step": "remind|refer"` and `"enum": ["remind", "refer"]`.
pub(super) fn choices(text: &str) -> impl Iterator<Item = &str> {
    static CHOICES: LazyLock<Regex> =
        LazyLock::new(|| pattern(r#"["'](?:\w+: )?([\w .-]+(?:\|[\w .-]+)+)["']|["']enum["']:\s*\[([^\[\]]*)\]"#));
    let lists = CHOICES.captures_iter(text).filter_map(|found| found.get(1).or(found.get(2)));
    lists.flat_map(|list| list.as_str().split(['|', ',']))
}

/// The labels of a page's elements, in markup or in an accessibility tree: `[7] button 'Save'`.
pub(super) fn labels(text: &str) -> impl Iterator<Item = &str> {
    static NODE: LazyLock<Regex> =
        LazyLock::new(|| pattern(r#"(?m)^\s*(?:\[\w+\] |- )?([A-Za-z]+) ["']([^"'\n]+)["']"#));
    let elements = NODE.captures_iter(text).chain(ELEMENT.captures_iter(text));
    elements.filter_map(|found| Some(found.get(2)?.as_str()))
}
