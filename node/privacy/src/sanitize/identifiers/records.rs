//! Finds the identifying fields of a text, also in tables and in markup, and the choices and labels that it offers.

use std::{borrow::Cow, sync::LazyLock};

use regex::{Captures, Regex};

use super::{MAX_ACRONYM_BYTES, MIN_DIGITS};
use crate::sanitize::{
    codes::RECORDS,
    fields::{self, Field, FieldKind},
    script::is_caseless,
    sentence::{MAX_NAME_WORDS, PERSONS},
    shape::Shape,
    text::range_in,
    words::{among, is_digits, pieces, segments},
};

/// A longer cell is a part of a sentence, and no column's name.
const MAX_HEADER_WORDS: usize = 3;
/// In a script without spaces, a longer value may be a sentence with a name.
const MAX_CASELESS_STATUS_LETTERS: usize = 4;

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

/// The text after an opening tag, as in `<button>Save` and `<name>Ada`.
static ELEMENT: LazyLock<Regex> = LazyLock::new(|| pattern(r"<(\w+)[^<>]*>\s*([^<>\n]+)"));

/// What the value of an identifying field is. Such a field may also hold a choice, a team, or a template's hint.
pub(super) enum ValueKind {
    Description,
    /// The writer decides.
    Doubtful,
    /// Names or addresses.
    Names,
    Ids,
}

impl ValueKind {
    /// `is_everyday` says that the value has no rare word and no number.
    pub fn of(Field { key, kind, value }: &Field, is_everyday: bool) -> Self {
        let key_has = |list: &str| pieces(key).any(|word| among(word, list));
        let is_count = is_digits(value)
            && pieces(key).last().and_then(|it| it.strip_suffix('s')).is_some_and(|it| among(it, PERSONS));
        if is_count || Shape::of(value) == Shape::Inert {
            return Self::Description;
        }
        let words = segments(value).count();
        let has_capitals = value.contains(char::is_uppercase);
        let is_abbreviation =
            segments(value).all(|it| it.len() <= MAX_ACRONYM_BYTES && it.chars().all(char::is_uppercase));
        let is_plain = is_everyday || is_abbreviation;
        let is_name_field = key.to_lowercase().contains("name");
        let is_customers = key_has(RECORDS) || key_has(PERSONS) || key_has("account") || pieces(key).count() == 1;
        match kind {
            FieldKind::Name if has_capitals || !is_everyday || words == 2 && pieces(key).count() == 1 => Self::Doubtful,
            FieldKind::Name => Self::Description,
            FieldKind::Id if is_everyday && !(is_customers && value.contains('_')) => Self::Description,
            FieldKind::Id if !is_customers && (is_plain || value.len() <= MIN_DIGITS) => Self::Doubtful,
            FieldKind::Id => Self::Ids,
            FieldKind::Contact if is_everyday && !has_capitals => Self::Description,
            FieldKind::Contact if is_plain && key_has("email phone birth dob") => Self::Doubtful,
            FieldKind::Contact => Self::Names,
            FieldKind::Person if key_has("owner") && !is_name_field && value.starts_with(is_caseless) => Self::Doubtful,
            FieldKind::Person if !is_plain || value.contains('_') && (is_name_field || key_has("id")) => Self::Names,
            FieldKind::Person if has_capitals && (is_name_field || words > 1 && !key_has("owner")) => Self::Names,
            FieldKind::Person if is_name_field && words == 2 => Self::Names,
            FieldKind::Person if has_capitals || is_name_field || words == 2 && !key_has("owner") => Self::Doubtful,
            FieldKind::Person => Self::Description,
        }
    }
}

/// Decodes `\u00f8`, which is how many programs write a name's letters in JSON.
pub(super) fn with_unicode_decoded(text: &str) -> Cow<'_, str> {
    static ESCAPE: LazyLock<Regex> = LazyLock::new(|| pattern(r"\\+u([0-9a-fA-F]{4})"));
    ESCAPE.replace_all(text, |found: &Captures<'_>| {
        u32::from_str_radix(&found[1], 16).ok().and_then(char::from_u32).unwrap_or(' ').to_string()
    })
}

/// In the order of the text.
pub(in crate::sanitize) fn identifying_fields(text: &str) -> Vec<Field<'_>> {
    /// As in `"customer": {"id": 7, "name": "Ada"` and `Customer 'Ada' not found`.
    static OWNED: LazyLock<Regex> =
        LazyLock::new(|| pattern(r#"(\w+)(?:["']: ?\[?\s*\{[^{}]{0,80}?["']name["']: ?| )["']([^"'\n]+)["']"#));
    let mut found = fields::identifying(text);
    for field in &mut found {
        field.value = field.value.trim_end_matches(['}', ']']);
    }
    let owned = OWNED.captures_iter(text).filter_map(|it| field(it.get(1)?.as_str(), it.get(2)?.as_str()));
    found.extend(owned.filter(|field| field.kind == FieldKind::Person));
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

/// The dates of a text, each with a key that is the same for `1985-03-02`, `2.3.1985` and `1985年3月2日`.
pub(super) fn dates(text: &str) -> impl Iterator<Item = (&str, String)> {
    static DATE: LazyLock<Regex> = LazyLock::new(|| pattern(r"([0-9]+) ?[-./\p{Lo}] ?([0-9]+) ?[-./\p{Lo}] ?([0-9]+)"));
    let found = DATE.captures_iter(text).map(|found| found.extract::<3>());
    found.filter(|(_, [first, _, last])| first.len() == 4 || last.len() == 4).map(|(date, numbers)| {
        let mut numbers = numbers.map(|number| number.trim_start_matches('0'));
        numbers.sort_unstable();
        (date, numbers.join("-"))
    })
}

/// The values of fields such as `"review_status": "Flagged"`, if they are one word.
pub(super) fn statuses(text: &str) -> impl Iterator<Item = &str> {
    static STATUS: LazyLock<Regex> =
        LazyLock::new(|| pattern(r#"(?m)[Ss]tatus["']? ?[:=] ?["']?([\p{L}\p{M}_]+)(?:["',.;]|$)"#));
    let values = STATUS.captures_iter(text).filter_map(|found| Some(found.get(1)?.as_str()));
    values.filter(|value| value.chars().filter(|c| is_caseless(*c)).count() <= MAX_CASELESS_STATUS_LETTERS)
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
    // A table's cell holds data.
    elements
        .filter(|found| !found[1].ends_with("cell") && &found[1] != "td")
        .filter_map(|found| Some(found.get(2)?.as_str()))
}
