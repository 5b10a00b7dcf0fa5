//! Reads the rows of a table in JSON lines, or in a JSON array.

use std::collections::BTreeMap;

use serde_json::Value;

use super::{
    MAX_ROW_BYTES, chats,
    columns::{Columns, MAX_COLUMNS},
    error::{Problem, RowError},
    rows::{Table, TableBuilder},
    text::Text,
};
use crate::{
    chat::Role,
    decode,
    json::{repair_surrogates, same_name, strip_bom},
    split::Splitter,
    value::{Fields, field, list, text_of},
};

/// Lines that are searched for a whole object, because the first ones may be broken.
const SNIFF_LINES: usize = 16;

/// The columns are the fields of all rows, because a field such as `expected` may occur in only a few.
pub(super) fn read(text: &Text) -> Result<Table, Problem> {
    let mut names: Vec<String> = Vec::new();
    // Each spelling of a name, with its position in `names`.
    let mut positions: BTreeMap<String, usize> = BTreeMap::new();
    for_each_object(&text.content, |_, object| {
        for key in object.into_iter().flat_map(|fields| fields.0.into_keys()) {
            if positions.len() < MAX_COLUMNS && !positions.contains_key(&key) {
                let at = names.iter().position(|name| same_name(name, &key)).unwrap_or(names.len());
                if at == names.len() {
                    names.push(key.clone());
                }
                positions.insert(key, at);
            }
        }
        Ok(())
    })?;
    if names.is_empty() {
        return Err(Problem::NoObjects);
    }
    let columns = Columns::find_in_objects(&names)?;
    let used = columns.used();

    let cells = |fields: Fields<'_>| -> Result<Vec<String>, RowError> {
        let mut cells = vec![String::new(); names.len()];
        for (name, at) in &positions {
            let Some(json) = fields.raw(name) else { continue };
            if columns.is_chat && *at == columns.task {
                let messages: Value = decode(&repair_surrogates(json.as_bytes()))?;
                let (task, answer) = chats::exchange(&messages)?;
                cells[*at] = task;
                cells.push(answer);
            } else if used.contains(at) {
                cells[*at] = cell(name, json, *at == columns.task)?;
            } else {
                // It is only compared with the words for a verdict.
                cells[*at] = serde_json::from_str::<String>(json).unwrap_or_else(|_| json.to_owned());
            }
        }
        Ok(cells)
    };
    let mut table = TableBuilder::new(&columns, text);
    for_each_object(&text.content, |place, object| table.add(place, object.and_then(cells)))?;
    table.finish()
}

fn for_each_object(
    text: &str,
    mut visit: impl FnMut(String, Result<Fields<'_>, RowError>) -> Result<(), Problem>,
) -> Result<(), Problem> {
    if is_json_lines(text) {
        for (at, line) in text.lines().enumerate().filter(|(_, line)| !line.trim().is_empty()) {
            visit(format!("line {}", at + 1), parse_row(strip_bom(line.as_bytes())))?;
        }
        return Ok(());
    }
    let (mut splitter, _) = Splitter::new(text.as_bytes())?;
    let mut number = 0_u64;
    while let Some(piece) = splitter.next()? {
        number += 1;
        let place = format!("item {number}");
        match piece {
            Ok(bytes) => visit(place, parse_row(&bytes))?,
            Err(error) => visit(place, Err(error.into()))?,
        }
    }
    Ok(())
}

fn parse_row(bytes: &[u8]) -> Result<Fields<'_>, RowError> {
    if bytes.len() > MAX_ROW_BYTES {
        return Err(RowError::TooLong);
    }
    Fields::parse(bytes).ok_or(RowError::NotAnObject)
}

pub(super) fn is_json_lines(text: &str) -> bool {
    let text = text.trim_start();
    let is_object = |line: &str| line.starts_with('{') && parse_row(line.as_bytes()).is_ok();
    !text.starts_with('[') && text.lines().take(SNIFF_LINES).any(is_object)
}

/// The text of a field. A structured value stays JSON.
fn cell(name: &str, json: &str, is_task: bool) -> Result<String, RowError> {
    let value: Value = decode(&repair_surrogates(json.as_bytes()))?;
    let role = if is_task { Role::User } else { Role::Assistant };
    let is_message = |item: &&Value| Role::of(item).as_ref() == Some(&role) && item.get("content").is_some();
    if let Some(message) = list(&value).iter().rfind(is_message) {
        return Ok(text_of(field(message, &["content", "tool_calls"])));
    }
    // LangSmith's data sets have rows like {"inputs": {"question": …}, "outputs": {"answer": …}}.
    let is_wrapper = matches!(name, "inputs" | "outputs" | "reference_outputs");
    Ok(match value {
        Value::Null => String::new(),
        Value::String(text) => text,
        Value::Object(fields) if is_wrapper && fields.len() == 1 => fields.values().map(text_of).collect(),
        other if is_task && (json.contains('\n') || json.contains("\\u")) => other.to_string(),
        // These keep the order of fields and the digits of numbers. No JSON string spans lines.
        _ if json.contains('\n') => json.lines().map(str::trim).collect(),
        _ => json.to_owned(),
    })
}
