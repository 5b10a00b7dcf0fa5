//! Finds the fields that identify someone: in JSON, in keyword arguments and in `key: value` lines.

use std::sync::LazyLock;

use regex::Regex;

use super::sentence::{MAX_NAME_WORDS, PERSONS};
use crate::sanitize::{
    text::{MAX_VALUE_BYTES, head, quotation},
    words::{among, is_digits, pieces, segments},
};

pub(super) const CONTACTS: &str =
    "address street city town zip zipcode postcode postal email phone mobile birth birthday birthdate dob";
pub(super) const IDS: &str = "id number ref reference serial";
/// What precedes "name" in the key of a person's name.
const NAME_PARTS: &str = "first middle last full given family sur nick maiden legal display contact vor nach";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FieldKind {
    /// A person's name or id.
    Person,
    Contact,
    /// The name of a person or of a thing.
    Name,
    /// The id of a record.
    Id,
}

impl FieldKind {
    pub fn of(key: &str) -> Option<Self> {
        let words: Vec<String> = pieces(key).filter(|piece| !is_digits(piece)).map(str::to_lowercase).collect();
        let (last, qualifiers) = words.split_last()?;
        let ends_in = |list: &str| among(last, list) || among(last.trim_end_matches('s'), list);
        let is_qualified = |list: &str| qualifiers.last().is_some_and(|word| among(word, list));
        if let Some(start) = last.strip_suffix("name") {
            let is_persons = [PERSONS, NAME_PARTS].iter().any(|list| among(start, list) || is_qualified(list));
            Some(if is_persons { Self::Person } else { Self::Name })
        } else if ends_in(CONTACTS)
            || is_qualified(CONTACTS) && ends_in("number code line")
            || is_qualified("birth") && ends_in("date")
        {
            Some(Self::Contact)
        } else if ends_in(PERSONS)
            || ends_in("login handle contact")
            || (ends_in(IDS) || ends_in("code no")) && is_qualified(PERSONS)
        {
            Some(Self::Person)
        } else if ends_in(IDS) || last == "no" && !qualifiers.is_empty() {
            Some(Self::Id)
        } else {
            None
        }
    }
}

pub(super) struct Field<'t> {
    pub key: &'t str,
    pub kind: FieldKind,
    pub value: &'t str,
}

pub(super) fn identifying(text: &str) -> Vec<Field<'_>> {
    static KEY: LazyLock<Regex> =
        LazyLock::new(|| Regex::new(r#"[A-Za-z][A-Za-z0-9_]*["'*]* ?[:=][ *]*"#).expect("the pattern is valid"));
    let keys: Vec<_> = KEY.find_iter(text).collect();
    let kinds: Vec<_> = keys.iter().map(|key| FieldKind::of(key.as_str())).collect();
    let mut fields = Vec::new();
    for (at, key) in keys.iter().enumerate() {
        let Some(mut kind) = kinds[at] else { continue };
        let end = keys.get(at + 1).map_or(text.len(), |next| next.start());
        let Some(value) = value_at(head(&text[key.end()..end], MAX_VALUE_BYTES), kind) else { continue };
        if kind == FieldKind::Name {
            // A tool has such a name, and a person has not.
            if value.contains('_') {
                continue;
            }
            let mut neighbours = kinds[at.saturating_sub(1)..kinds.len().min(at + 2)].iter();
            let is_in_profile = neighbours.any(|it| matches!(it, Some(FieldKind::Person | FieldKind::Contact)));
            if is_in_profile && pieces(key.as_str()).count() == 1 {
                kind = FieldKind::Person;
            }
        }
        fields.push(Field { key: key.as_str(), kind, value });
    }
    fields
}

/// The value that `text` starts with. `None` for a sentence or a call, as in "Customer: my parcel is late".
fn value_at(text: &str, kind: FieldKind) -> Option<&str> {
    if let Some(items) = text.strip_prefix('[') {
        return items.split([']', '{']).next();
    }
    let value = match quotation(text) {
        Some((quoted, _)) => quoted,
        None => {
            let line = text.split(['\n', ';', '|']).next()?.split(". ").next()?;
            if kind == FieldKind::Contact { line } else { line.split([',', ')']).next()? }
        }
    };
    let is_call = value.split(' ').next().is_some_and(|word| word.contains('(') && word.contains('_'));
    let is_long = kind != FieldKind::Contact && value.split_whitespace().count() > MAX_NAME_WORDS;
    let has_grammar =
        segments(value).any(|word| ["the", "my", "is", "are", "was", "a", "I", "for", "please"].contains(&word));
    if is_call || is_long || has_grammar { None } else { Some(value) }
}
