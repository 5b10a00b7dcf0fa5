//! Parses tool call arguments given as objects, JSON strings or Python literals.

use serde_json::{Map, Value};

/// Nesting of a Python literal that is followed.
const MAX_LITERAL_DEPTH: usize = 32;

/// An action as text: `name {"argument":"value"}`.
pub(super) fn call_text(name: &str, arguments: &Value) -> String {
    format!("{name} {arguments}")
}

/// A call's arguments as a value; text that is neither JSON nor a Python literal stays text.
pub(super) fn arguments(arguments: &Value) -> Value {
    match arguments {
        Value::String(text) => match serde_json::from_str::<Value>(text) {
            Ok(value) => value,
            Err(_) => literal(text).map(unpack).unwrap_or_else(|| Value::String(text.clone())),
        },
        Value::Null => Value::Object(Map::new()),
        other => other.clone(),
    }
}

/// Such agents also write lists as texts inside the literal: `"['1', '2']"` is the list.
fn unpack(value: Value) -> Value {
    match value {
        Value::Object(map) => Value::Object(map.into_iter().map(|(key, value)| (key, unpack(value))).collect()),
        Value::String(text) if text.starts_with('[') => literal(&text).unwrap_or(Value::String(text)),
        other => other,
    }
}

/// Reads a Python literal made of dicts, lists, tuples, strings, numbers, `True`, `False` and `None`.
pub(super) fn literal(text: &str) -> Option<Value> {
    let mut rest = text.trim_start();
    let value = literal_value(&mut rest, 0)?;
    rest.trim().is_empty().then_some(value)
}

/// Reads the keyword arguments of a Python call, `key=literal, ...`, as an object.
pub(super) fn keywords(text: &str) -> Option<Value> {
    let mut rest = text;
    let mut map = Map::new();
    while !rest.trim().is_empty() {
        let (key, after) = rest.split_once('=')?;
        let key = key.trim();
        rest = after;
        let is_key = !key.is_empty() && key.chars().all(|c| c.is_alphanumeric() || c == '_');
        map.insert(key.to_owned(), literal_value(&mut rest, 0)?);
        let is_separated = eat(&mut rest, ',') || rest.trim().is_empty();
        if !is_key || !is_separated {
            return None;
        }
    }
    Some(Value::Object(map))
}

fn literal_value(rest: &mut &str, depth: usize) -> Option<Value> {
    if depth > MAX_LITERAL_DEPTH {
        return None;
    }
    *rest = rest.trim_start();
    let first = rest.chars().next()?;
    match first {
        '{' => {
            *rest = &rest[1..];
            let mut map = Map::new();
            while !eat(rest, '}') {
                let key = literal_value(rest, depth + 1)?.as_str()?.to_owned();
                if !eat(rest, ':') {
                    return None;
                }
                map.insert(key, literal_value(rest, depth + 1)?);
                separator(rest, '}')?;
            }
            Some(Value::Object(map))
        }
        '[' | '(' => {
            let close = if first == '[' { ']' } else { ')' };
            *rest = &rest[1..];
            let mut list = Vec::new();
            while !eat(rest, close) {
                list.push(literal_value(rest, depth + 1)?);
                separator(rest, close)?;
            }
            Some(Value::Array(list))
        }
        '\'' | '"' => {
            let mut out = String::new();
            let mut chars = rest[1..].char_indices();
            while let Some((at, c)) = chars.next() {
                match c {
                    '\\' => match chars.next()?.1 {
                        'n' => out.push('\n'),
                        't' => out.push('\t'),
                        other => out.push(other),
                    },
                    c if c == first => {
                        *rest = &rest[1 + at + 1..];
                        return Some(Value::String(out));
                    }
                    c => out.push(c),
                }
            }
            None
        }
        _ => {
            let end = rest.find([',', '}', ']', ')', ':']).unwrap_or(rest.len());
            let word = rest[..end].trim();
            *rest = &rest[end..];
            match word {
                "True" => Some(Value::Bool(true)),
                "False" => Some(Value::Bool(false)),
                "None" => Some(Value::Null),
                word => word.parse().ok().map(Value::Number),
            }
        }
    }
}

/// Consumes the comma after an element, which only the last one may lack.
fn separator(rest: &mut &str, close: char) -> Option<()> {
    (eat(rest, ',') || rest.trim_start().starts_with(close)).then_some(())
}

fn eat(rest: &mut &str, wanted: char) -> bool {
    rest.trim_start().strip_prefix(wanted).map(|after| *rest = after).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn literals_that_are_none_stay_text() {
        for text in ["{'a': }", "{'a' 1}", "['a'", "os.system('x')", "'", &"[".repeat(200), "{1: 2}", "['\\"] {
            assert_eq!(arguments(&json!(text)), json!(text), "{text}");
        }
        assert_eq!(arguments(&json!("{'it': \"isn't\", 't': (1, True,)}")), json!({"it": "isn't", "t": [1, true]}));
    }
}
