//! Inserts text into the bytes of a JSON request, and leaves all other bytes as they are.

use std::{collections::BTreeMap, sync::Arc};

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
        let (last, kind) = match function_response(value) {
            Some(response) => {
                let fields = fields(response)?;
                let text =
                    RESULT_FIELDS.iter().filter_map(|name| fields.get(*name)).find(|it| it.get().starts_with('"'));
                let whole = (response, SpotKind::EndOfObject { is_empty: fields.is_empty() });
                text.map_or(whole, |text| (*text, SpotKind::EndOfString))
            }
            None => (last_text(value, MAX_DEPTH)?, SpotKind::EndOfString),
        };
        let last = last.get();
        Some(Self { offset: last.as_ptr().addr() - body.as_ptr().addr() + last.len() - 1, kind })
    }
}

/// The result in a part of Gemini's API, which is always an object.
fn function_response(part: &RawValue) -> Option<&RawValue> {
    let part = fields(part)?;
    fields(part.get("functionResponse").or(part.get("function_response"))?)?.get("response").copied()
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
