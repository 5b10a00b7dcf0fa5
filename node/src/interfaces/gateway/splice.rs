//! Inserts text into the bytes of a JSON request, and leaves all other bytes as they are.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use axum::body::Bytes;
use serde_json::{Value, value::RawValue};

use super::gemini::RESULT_FIELDS;

/// From a tool result through its list of parts and a part to the text.
const MAX_DEPTH: u8 = 4;
/// The field that is added to a result that has no text of its own.
const NOTE_FIELD: &str = "folklore";

/// Where text can go, with its offset in the body.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Spot {
    offset: usize,
    kind: SpotKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum SpotKind {
    EndOfString,
    EndOfObject { is_empty: bool },
}

impl Spot {
    /// The end of the last text in `value`, which is a slice of `body`.
    ///
    /// Text added there stays the same if a client turns a string into a list of parts, as it does to mark a cache.
    pub fn in_value(body: &[u8], value: &RawValue) -> Option<Self> {
        let (last, kind) = match returned_value(value) {
            Some(response) if response.get().starts_with('{') => {
                let fields = fields(response)?;
                let text =
                    RESULT_FIELDS.iter().filter_map(|name| fields.get(*name)).find(|it| it.get().starts_with('"'));
                let whole = (response, SpotKind::EndOfObject { is_empty: fields.is_empty() });
                text.map_or(whole, |text| (*text, SpotKind::EndOfString))
            }
            returned => (last_text(returned.unwrap_or(value), MAX_DEPTH)?, SpotKind::EndOfString),
        };
        Some(Self { offset: span(body, last).end - 1, kind })
    }
}

/// The position of `value`, which is a slice of `source`.
fn span(source: &[u8], value: &RawValue) -> Range<usize> {
    let start = value.get().as_ptr().addr() - source.as_ptr().addr();
    start..start + value.get().len()
}

/// `source` with `new` in place of its slice `old`.
pub(super) fn replace(source: &[u8], old: &RawValue, new: &[u8]) -> Vec<u8> {
    let Range { start, end } = span(source, old);
    [&source[..start], new, &source[end..]].concat()
}

/// What a tool has returned, in the APIs where that may be any object: Gemini's two, and Converse.
fn returned_value(part: &RawValue) -> Option<&RawValue> {
    let part = fields(part)?;
    if let Some(result) = part.get("functionResponse").or(part.get("function_response")).copied() {
        return field(result, "response");
    }
    if let Some(result) = part.get("toolResult").copied() {
        let blocks = elements(field(result, "content")?)?;
        return blocks.into_iter().rev().find_map(|block| field(block, "text").or_else(|| field(block, "json")));
    }
    if part.get("type")?.get() == "\"function_result\"" { part.get("result").copied() } else { None }
}

fn last_text(value: &RawValue, depth: u8) -> Option<&RawValue> {
    let depth = depth.checked_sub(1)?;
    match value.get().bytes().next()? {
        b'"' => Some(value),
        b'[' => elements(value)?.into_iter().rev().find_map(|part| last_text(part, depth)),
        _ => {
            let fields = fields(value)?;
            ["text", "content", "output", "stderr"].iter().find_map(|name| last_text(fields.get(*name)?, depth))
        }
    }
}

pub(super) fn elements(value: &RawValue) -> Option<Vec<&RawValue>> {
    serde_json::from_str(value.get()).ok()
}

pub(super) fn fields(value: &RawValue) -> Option<BTreeMap<String, &RawValue>> {
    serde_json::from_str(value.get()).ok()
}

pub(super) fn field<'a>(value: &'a RawValue, name: &str) -> Option<&'a RawValue> {
    fields(value)?.remove(name)
}

pub(super) fn one_or_more(value: &RawValue) -> Vec<&RawValue> {
    elements(value).unwrap_or_else(|| vec![value])
}

/// Texts for the same spot keep their order.
pub(super) fn splice(body: &[u8], additions: Vec<(Spot, Arc<str>)>) -> Bytes {
    let mut by_spot = BTreeMap::<Spot, Vec<Arc<str>>>::new();
    for (spot, text) in additions {
        by_spot.entry(spot).or_default().push(text);
    }
    let mut spliced = Vec::with_capacity(body.len());
    let mut copied = 0;
    for (Spot { offset, kind }, texts) in by_spot {
        let quoted = Value::from(texts.join("\n\n")).to_string();
        let inserted = match kind {
            SpotKind::EndOfString => format!("\\n\\n{}", &quoted[1..quoted.len() - 1]),
            SpotKind::EndOfObject { is_empty: true } => format!("\"{NOTE_FIELD}\":{quoted}"),
            SpotKind::EndOfObject { is_empty: false } => format!(",\"{NOTE_FIELD}\":{quoted}"),
        };
        spliced.extend_from_slice(&body[copied..offset]);
        spliced.extend_from_slice(inserted.as_bytes());
        copied = offset;
    }
    spliced.extend_from_slice(&body[copied..]);
    spliced.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_goes_to_the_last_text_or_into_a_field_of_its_own() {
        for (before, after) in [
            (
                r#"{"content": [{"text": "a"}, {"image": 1}]}"#,
                r#"{"content": [{"text": "a\n\nx\n\n\"y\""}, {"image": 1}]}"#,
            ),
            (
                r#"{"functionResponse": {"response": {"error": "no"}}}"#,
                r#"{"functionResponse": {"response": {"error": "no\n\nx\n\n\"y\""}}}"#,
            ),
            (
                r#"{"functionResponse": {"response": {"id": "B7"}}}"#,
                r#"{"functionResponse": {"response": {"id": "B7","folklore":"x\n\n\"y\""}}}"#,
            ),
            (
                r#"{"function_response": {"response": {}}}"#,
                r#"{"function_response": {"response": {"folklore":"x\n\n\"y\""}}}"#,
            ),
        ] {
            let spot = Spot::in_value(before.as_bytes(), serde_json::from_str(before).unwrap()).unwrap();
            assert_eq!(splice(before.as_bytes(), vec![(spot, "x".into()), (spot, "\"y\"".into())]), after);
        }
    }
}
