//! Inserts text into the bytes of a JSON request, and leaves all other bytes as they are.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use axum::body::Bytes;
use serde_json::{Value, value::RawValue};

use super::{api::Api, gemini::RESULT_FIELDS, mark_syntax::CacheMark};

/// From a tool result through its list of parts and a part to the text.
const MAX_DEPTH: u8 = 4;
/// The field that is added to a result that has no text of its own.
const NOTE_FIELD: &str = "folklore";
/// The types of parts that hold an image, a recording or a file. Gemini and Converse have a field of this name instead.
const MEDIA: [&str; 14] = [
    "image",
    "image_url",
    "input_image",
    "audio",
    "input_audio",
    "video",
    "video_url",
    "document",
    "file",
    "input_file",
    "inlineData",
    "inline_data",
    "fileData",
    "file_data",
];

/// Where text can go, with its offset in the body.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Spot {
    offset: usize,
    kind: SpotKind,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum SpotKind {
    /// A new object before an element of a list. `opening` is its JSON up to the text.
    BeforeElement {
        opening: &'static str,
        mark: Option<CacheMark>,
    },
    /// The same before a string, which ends at `end` and becomes the second object of a list.
    BeforeString {
        opening: &'static str,
        mark: Option<CacheMark>,
        end: usize,
    },
    StartOfString,
    EndOfString,
    EndOfObject {
        is_empty: bool,
    },
    /// A new object in a list. `opening` is its JSON up to the text.
    NewElement {
        opening: &'static str,
    },
}

impl Spot {
    /// The end of the last text in `value`, which is a slice of `body`, or a new part if media come last.
    ///
    /// A spot never depends on cache marks. Clients move them with each request, and turn a string into a list of parts
    /// to set one, while added text must stay where it was.
    pub fn in_value(api: Api, body: &[u8], value: &RawValue) -> Option<Self> {
        // Each look for another API's form of a result would parse the whole value again.
        if matches!(api, Api::Chat | Api::Messages | Api::Responses | Api::Ollama) {
            return Self::at_end(api, body, value, MAX_DEPTH);
        }
        if let Some(blocks) = field(value, "toolResult").and_then(|result| elements(field(result, "content")?))
            && let Some(spot) = Self::after_media(api, body, &blocks[blocks.len().saturating_sub(1)..])
        {
            return Some(spot);
        }
        match returned_value(value) {
            Some(response) if response.get().starts_with('{') => {
                let fields = fields(response)?;
                let text =
                    RESULT_FIELDS.iter().filter_map(|name| fields.get(*name)).find(|it| it.get().starts_with('"'));
                let whole = (response, SpotKind::EndOfObject { is_empty: fields.is_empty() });
                let (last, kind) = text.map_or(whole, |text| (*text, SpotKind::EndOfString));
                Some(Self { offset: span(body, last).end - 1, kind })
            }
            returned => Self::at_end(api, body, returned.unwrap_or(value), MAX_DEPTH),
        }
    }

    fn at_end(api: Api, body: &[u8], value: &RawValue, depth: u8) -> Option<Self> {
        let depth = depth.checked_sub(1)?;
        match value.get().bytes().next()? {
            b'"' => Some(Self { offset: span(body, value).end - 1, kind: SpotKind::EndOfString }),
            b'[' => elements(value)?.into_iter().rev().find_map(|part| {
                Self::after_media(api, body, &[part]).or_else(|| Self::at_end(api, body, part, depth))
            }),
            _ => {
                let fields = fields(value)?;
                let names = ["text", "content", "output", "stderr"];
                names.iter().find_map(|name| Self::at_end(api, body, fields.get(*name)?, depth))
            }
        }
    }

    /// A new part after the media with which `parts` begin, if they do. They must be elements of a list.
    ///
    /// The text before media is their caption, or fixed instructions that a cache may hold.
    pub fn after_media(api: Api, body: &[u8], parts: &[&RawValue]) -> Option<Self> {
        let count = parts.iter().take_while(|part| is_media(part) || field(part, "cachePoint").is_some()).count();
        if !parts[..count].iter().any(|part| is_media(part)) {
            return None;
        }
        let opening = opening_of_text(api);
        Some(Self { offset: span(body, parts[count - 1]).end, kind: SpotKind::NewElement { opening } })
    }

    /// A new message after `item`, which is an element of a list in the Responses API.
    pub fn after_item(body: &[u8], item: &RawValue) -> Self {
        Self { offset: span(body, item).end, kind: SpotKind::NewElement { opening: r#"{"role":"user","content":"# } }
    }

    /// The start of `part`, if it is a string or a text part.
    pub fn at_start(body: &[u8], part: &RawValue) -> Option<Self> {
        let text = field(part, "text").unwrap_or(part);
        text.get().starts_with('"').then(|| Self { offset: span(body, text).start + 1, kind: SpotKind::StartOfString })
    }

    /// A new part before `part`, which is an element of a list.
    pub fn before_part(api: Api, body: &[u8], part: &RawValue, mark: Option<CacheMark>) -> Self {
        Self { offset: span(body, part).start, kind: SpotKind::BeforeElement { opening: opening_of_text(api), mark } }
    }

    /// A new part before `content`, which is a string where the API also takes a list of parts.
    pub fn before_string(api: Api, body: &[u8], content: &RawValue, mark: Option<CacheMark>) -> Self {
        let Range { start, end } = span(body, content);
        Self { offset: start, kind: SpotKind::BeforeString { opening: opening_of_text(api), mark, end } }
    }

    /// Removes a mark that the server may not know. Returns whether it had one.
    pub fn remove_untried_mark(&mut self) -> bool {
        match &mut self.kind {
            SpotKind::BeforeElement { mark, .. } | SpotKind::BeforeString { mark, .. } => {
                mark.take_if(|mark| mark.is_untried).is_some()
            }
            _ => false,
        }
    }

    pub fn is_new_element(self) -> bool {
        matches!(self.kind, SpotKind::NewElement { .. })
    }
}

/// The JSON of a text part, up to its text.
fn opening_of_text(api: Api) -> &'static str {
    match api {
        Api::Chat | Api::Messages | Api::Interactions | Api::Ollama => r#"{"type":"text","text":"#,
        Api::Responses => r#"{"type":"input_text","text":"#,
        Api::Gemini | Api::Converse => r#"{"text":"#,
    }
}

pub(crate) fn is_media(part: &RawValue) -> bool {
    let fields = fields(part).unwrap_or_default();
    match fields.get("type") {
        Some(kind) => MEDIA.contains(&kind.get().trim_matches('"')),
        None => MEDIA.iter().any(|name| fields.get(*name).is_some_and(|media| media.get().starts_with('{'))),
    }
}

/// The position of `value`, which is a slice of `source`.
pub(crate) fn span(source: &[u8], value: &RawValue) -> Range<usize> {
    let start = value.get().as_ptr().addr() - source.as_ptr().addr();
    start..start + value.get().len()
}

/// `source` with `new` in place of its slice `old`.
pub(crate) fn replace(source: &[u8], old: &RawValue, new: &[u8]) -> Vec<u8> {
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

pub(crate) fn elements(value: &RawValue) -> Option<Vec<&RawValue>> {
    serde_json::from_str(value.get()).ok()
}

pub(crate) fn fields(value: &RawValue) -> Option<BTreeMap<String, &RawValue>> {
    serde_json::from_str(value.get()).ok()
}

pub(crate) fn field<'a>(value: &'a RawValue, name: &str) -> Option<&'a RawValue> {
    fields(value)?.remove(name)
}

pub(crate) fn one_or_more(value: &RawValue) -> Vec<&RawValue> {
    elements(value).unwrap_or_else(|| vec![value])
}

#[cfg(test)]
pub(crate) fn splice(body: &[u8], additions: Vec<(Spot, Arc<str>)>) -> Bytes {
    pieces(&Bytes::copy_from_slice(body), additions).concat().into()
}

/// The slices of `body` with the texts between them. Texts for the same spot keep their order.
pub(crate) fn pieces(body: &Bytes, additions: Vec<(Spot, Arc<str>)>) -> Vec<Bytes> {
    let mut by_spot = BTreeMap::<Spot, Vec<Arc<str>>>::new();
    for (spot, text) in additions {
        by_spot.entry(spot).or_default().push(text);
    }
    let mut insertions = Vec::new();
    for (Spot { offset, kind }, texts) in by_spot {
        let quoted = Value::from(texts.join("\n\n")).to_string();
        let escaped = &quoted[1..quoted.len() - 1];
        // Some servers join parts with nothing between them, so a part before the task ends with an empty line too.
        let leading_part = |opening: &str, mark: Option<CacheMark>| {
            format!("{opening}\"{escaped}\\n\\n\"{}", mark.map_or("}", CacheMark::closing))
        };
        let inserted = match kind {
            SpotKind::BeforeElement { opening, mark } => format!("{},", leading_part(opening, mark)),
            SpotKind::BeforeString { opening, mark, end } => {
                insertions.push((end, "}]".to_owned()));
                format!("[{},{opening}", leading_part(opening, mark))
            }
            SpotKind::StartOfString => format!("{escaped}\\n\\n"),
            SpotKind::EndOfString => format!("\\n\\n{escaped}"),
            SpotKind::EndOfObject { is_empty: true } => format!("\"{NOTE_FIELD}\":{quoted}"),
            SpotKind::EndOfObject { is_empty: false } => format!(",\"{NOTE_FIELD}\":{quoted}"),
            SpotKind::NewElement { opening } => format!(",{opening}{quoted}}}"),
        };
        insertions.push((offset, inserted));
    }
    insertions.sort_by_key(|(offset, _)| *offset);
    let mut spliced = Vec::new();
    let mut start = 0;
    for (offset, inserted) in insertions {
        spliced.push(body.slice(start..offset));
        spliced.push(inserted.into());
        start = offset;
    }
    spliced.push(body.slice(start..));
    spliced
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
            let spot = Spot::in_value(Api::Gemini, before.as_bytes(), serde_json::from_str(before).unwrap()).unwrap();
            assert_eq!(splice(before.as_bytes(), vec![(spot, "x".into()), (spot, "\"y\"".into())]), after);
        }
    }
}
