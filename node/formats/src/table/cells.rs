//! Turns cells into the text of a task or of an answer.

use std::{borrow::Cow, collections::HashSet};

use serde_json::Value;

use super::{
    Purpose, chats,
    error::RowError,
    grid::{Cell, Cells, Column, Grid},
};
use crate::{
    chat::Role,
    decode,
    value::{field, list, text_of},
};

/// The text of a cell that `role` wrote. A chat stands for its last message in that role, and other structured values
/// stay JSON.
pub(super) fn text<'a>(
    cell: Cell<'a>,
    column: &Column,
    role: &Role,
    purpose: Purpose,
) -> Result<Cow<'a, str>, RowError> {
    if purpose == Purpose::Cases
        && let Some(message) = chats::messages(cell).and_then(|messages| last_message(&messages, role))
    {
        return Ok(message.into());
    }
    let json = cell.source;
    if !cell.is_structured() || json == "null" {
        return Ok(cell.text());
    }
    let value: Value = decode(json.as_bytes())?;
    if let Some(message) = last_message(&value, role) {
        return Ok(message.into());
    }
    // LangSmith's data sets have rows like {"inputs": {"question": …}, "outputs": {"answer": …}}.
    let is_wrapper = matches!(column.field.as_str(), "inputs" | "outputs" | "reference_outputs");
    Ok(match value {
        Value::Object(fields) if is_wrapper && fields.len() == 1 => fields.values().map(text_of).collect(),
        _ if purpose == Purpose::Cases => compact(json).into(),
        other if *role == Role::User && (json.contains('\n') || json.contains("\\u")) => other.to_string().into(),
        // These keep the order of fields and the digits of numbers. No JSON string spans lines.
        _ if json.contains('\n') => json.lines().map(str::trim).collect(),
        _ => json.into(),
    })
}

fn last_message(messages: &Value, role: &Role) -> Option<String> {
    let is_message = |item: &&Value| Role::of(item).as_ref() == Some(role) && item.get("content").is_some();
    list(messages).iter().rfind(is_message).map(|message| text_of(field(message, &["content", "tool_calls"])))
}

/// Writes several cells as one JSON object.
pub(super) struct RecordWriter {
    /// Each column with its key as JSON.
    fields: Vec<(usize, String)>,
}

impl RecordWriter {
    pub fn new(grid: &Grid, columns: &[usize]) -> Self {
        let mut keys = HashSet::new();
        let mut fields = Vec::new();
        for &at in columns {
            let name = &grid.columns[at].name;
            let mut key = name.clone();
            let mut copy = 1;
            while !keys.insert(key.clone()) {
                copy += 1;
                key = format!("{name} ({copy})");
            }
            fields.push((at, Value::from(key).to_string()));
        }
        Self { fields }
    }

    /// An empty text if all the cells are empty.
    pub fn write(&self, row: &Cells) -> String {
        if self.fields.iter().all(|(at, _)| row.text(*at).is_empty()) {
            return String::new();
        }
        let mut record = String::new();
        for (at, key) in &self.fields {
            let Some(cell) = row.get(*at) else { continue };
            let value =
                if cell.is_structured() { compact(cell.source) } else { Value::from(cell.trimmed()).to_string() };
            let lead = if record.is_empty() { "{" } else { "," };
            record.extend([lead, key, ":", &value]);
        }
        record.push('}');
        record
    }
}

/// JSON without spaces or needless escapes. The order of fields and the digits of numbers stay.
pub(super) fn compact(json: &str) -> String {
    let mut text = String::with_capacity(json.len());
    let mut rest = json;
    while let Some(start) = rest.find('"') {
        text.extend(rest[..start].split_whitespace());
        let mut strings = serde_json::Deserializer::from_str(&rest[start..]).into_iter::<Value>();
        let Some(Ok(string)) = strings.next() else { return json.to_owned() };
        text.push_str(&string.to_string());
        rest = &rest[start + strings.byte_offset()..];
    }
    text.extend(rest.split_whitespace());
    text
}
