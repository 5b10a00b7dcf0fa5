//! Names the elements that an action refers to by id.
//!
//! ```text
//! click {"index":12}    becomes    click {"element":"link 'Orders'","index":12}
//! click('12')           becomes    click('12')  # link 'Orders'
//! ```

use std::ops::Range;

use serde_json::{Map, Value};

use super::{
    Page,
    node::{is_name, names_password, quoted},
};
use crate::{arguments::call_text, value};

const NAME_FIELD: &str = "element";
const COMMENT: &str = "  # ";
/// How the names of arguments that hold an element's id end, in lower case.
const ID_FIELDS: [&str; 5] = ["index", "ref", "target", "id", "element"];
const COORDINATE_FIELDS: [&str; 4] = ["x", "coordinate", "coordinate_x", "path"];
/// The names of the arguments that hold what is typed.
pub const TYPED_FIELDS: [&str; 4] = ["text", "value", "content", "keys"];
/// Parts of the names of tools that act on an element. Other tools take numbers too, such as a count to report.
const VERBS: [&str; 13] =
    ["click", "tap", "fill", "type", "input", "select", "hover", "press", "focus", "clear", "check", "drag", "upload"];

impl Page {
    /// The action, with the role and label of each element of this page that it refers to. Each line is one call.
    pub fn named(&self, action: &str) -> String {
        let named = |call: &str| self.named_call(call).unwrap_or_else(|| call.to_owned());
        action.split('\n').map(named).collect::<Vec<_>>().join("\n")
    }

    /// The ids of the elements that are named as a password's field.
    pub fn password_fields(&self) -> Vec<String> {
        self.names.iter().filter(|(_, name)| names_password(name)).map(|(id, _)| id.clone()).collect()
    }

    fn named_call(&self, call: &str) -> Option<String> {
        let Some((tool, mut fields)) = structured(call) else {
            return Some(format!("{call}{COMMENT}{}", self.name_of(id_at(call, first_argument(call)?))?));
        };
        let ids = fields.iter().filter(|(field, _)| is_id_field(field)).filter_map(|(_, id)| value::id(id));
        let names: Vec<&str> = ids.filter_map(|id| self.name_of(&id)).collect();
        if names.is_empty() || !acts_on_element(tool) {
            return None;
        }
        fields.insert(NAME_FIELD.into(), names.join(", ").into());
        Some(call_text(tool, &fields.into()))
    }
}

/// A [named](Page::named) action without its ids, so that it holds on another page. `None` if it has only an id or a
/// position for an element. An action that is not on a page stays as it is.
pub fn by_label(action: &str) -> Option<String> {
    Some(action.split('\n').map(call_by_label).collect::<Option<Vec<_>>>()?.join("\n"))
}

fn call_by_label(call: &str) -> Option<String> {
    if let Some((tool, mut fields)) = structured(call) {
        let name = fields.get(NAME_FIELD).and_then(Value::as_str).unwrap_or_default();
        if name.contains(' ') && (is_pointer_tool(tool) || is_name(name)) {
            fields.retain(|field, _| field == NAME_FIELD || !is_id_field(field));
            return Some(call_text(tool, &fields.into()));
        }
        return (!has_position(tool, &fields)).then(|| call.to_owned());
    }
    let Some(argument) = first_argument(call) else { return Some(call.to_owned()) };
    match call[argument.end..].rsplit_once(COMMENT).filter(|(_, comment)| is_name(comment)) {
        Some((rest, name)) if name.ends_with('\'') => Some(format!("{}<{name}>{rest}", &call[..argument.start])),
        None if !is_pointer_tool(tool_of(call)) => Some(call.to_owned()),
        _ => None,
    }
}

/// Whether the arguments, or those of a batch among them, point at something on one particular screen.
fn has_position(tool: &str, fields: &Map<String, Value>) -> bool {
    let kinds = ["type", "action"].into_iter().filter_map(|field| fields.get(field)?.as_str());
    let is_position = |(field, value): (&String, &Value)| {
        let is_coordinate = COORDINATE_FIELDS.contains(&field.as_str()) && !value.is_string();
        is_coordinate || (is_id_field(field) && value::id(value).is_some_and(|id| is_id(&id)))
    };
    let mut batch = fields.values().filter_map(Value::as_array).flatten().filter_map(Value::as_object);
    (kinds.chain([tool]).any(is_pointer_tool) && fields.iter().any(is_position))
        || batch.any(|inner| has_position(tool, inner))
}

/// What an action types into a field that is named as a password's.
pub fn typed_passwords(action: &str) -> Vec<String> {
    let mut passwords = Vec::new();
    for call in action.lines().filter(|call| acts_on_element(tool_of(call)) && names_password(call)) {
        match structured(call) {
            Some((_, fields)) => add_typed_passwords(&fields, &mut passwords),
            None => passwords.extend(typed_password_in_code(call).map(String::from)),
        }
    }
    passwords.retain(|password| !password.is_empty());
    passwords
}

/// Like [`typed_passwords`], on a page that has these [password fields](Page::password_fields).
pub fn passwords_typed_into(fields: &[String], action: &str) -> Vec<String> {
    if fields.is_empty() {
        return typed_passwords(action);
    }
    let names = fields.iter().map(|id| (id.clone(), "textbox 'Password'".to_owned())).collect();
    typed_passwords(&Page { names, ..Page::default() }.named(action))
}

fn add_typed_passwords(fields: &Map<String, Value>, passwords: &mut Vec<String>) {
    let texts = fields.iter().filter_map(|(field, text)| Some((field.as_str(), text.as_str()?)));
    let (typed, targets): (Vec<_>, Vec<_>) = texts.partition(|(field, _)| TYPED_FIELDS.contains(field));
    if targets.iter().any(|(_, target)| names_password(target)) {
        passwords.extend(typed.iter().map(|(_, text)| (*text).to_owned()));
    }
    for inner in fields.values().filter_map(Value::as_array).flatten().filter_map(Value::as_object) {
        add_typed_passwords(inner, passwords);
    }
}

fn typed_password_in_code(call: &str) -> Option<&str> {
    let (target, rest) = call.split_once("] [").or_else(|| call.split_once(','))?;
    let is_bracketed = call[target.len()..].starts_with(']');
    let (text, comment) = if is_bracketed { rest.split_once(']')? } else { quoted(&rest[rest.find(['\'', '"'])?..])? };
    (names_password(target) || names_password(comment)).then_some(text)
}

fn structured(call: &str) -> Option<(&str, Map<String, Value>)> {
    let (tool, arguments) = call.split_once(' ')?;
    Some((tool, serde_json::from_str(arguments).ok()?))
}

fn tool_of(call: &str) -> &str {
    call.split([' ', '(', '[']).next().unwrap_or(call)
}

fn acts_on_element(tool: &str) -> bool {
    let lower = tool.to_lowercase();
    VERBS.iter().any(|verb| lower.contains(verb))
}

/// Stricter than [`acts_on_element`], for use without a page: `check_stock` and `select_seat` take lasting ids.
fn is_pointer_tool(tool: &str) -> bool {
    let lower = tool.to_lowercase();
    VERBS.contains(&lower.as_str()) || ["click", "browser", "computer", "mouse"].iter().any(|it| lower.contains(it))
}

fn is_id_field(field: &str) -> bool {
    let lower = field.to_lowercase();
    ID_FIELDS.iter().any(|end| lower.ends_with(end))
}

fn is_id(text: &str) -> bool {
    text.ends_with(|it: char| it.is_ascii_digit())
        && text.chars().all(|it| it.is_ascii_alphanumeric() || "_-".contains(it))
}

/// The place of the id in `click('12')` or `click [12]`, with its quotes.
fn first_argument(call: &str) -> Option<Range<usize>> {
    let start = call.find(['(', '['])? + 1;
    let end = start + call[start..].find([',', ')', ']'])?;
    // `Type (C13)` and `input[0]` are no calls.
    let tool = call[..start].trim_start();
    let tool = tool.strip_suffix('(').or(tool.strip_suffix(" ["))?;
    (!tool.contains(' ') && acts_on_element(tool) && is_id(id_at(call, start..end))).then_some(start..end)
}

fn id_at(call: &str, place: Range<usize>) -> &str {
    call[place].trim_matches([' ', '\'', '"'])
}
