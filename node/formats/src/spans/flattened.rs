//! Rebuilds the lists and objects that an instrumentation has spread over attributes such as `prompt.0.role`.

use std::collections::BTreeMap;

use serde_json::Value;

use super::span::Attributes;

/// The parts of a key below its prefix. A longer key is left out.
const MAX_DEPTH: usize = 12;
/// OpenInference puts every element of a list into an object with one of these keys.
const WRAPPERS: [&str; 3] = ["message", "message_content", "tool_call"];

type Field<'a> = (&'a [&'a str], &'a Value);

/// The list whose elements' keys start with `prefix`, if there is one.
pub(super) fn list(attributes: &Attributes, prefix: &str) -> Option<Value> {
    let mut paths = Vec::new();
    for (key, value) in attributes {
        let Some(rest) = key.strip_prefix(prefix) else { continue };
        let path: Vec<&str> = rest.split('.').filter(|part| !WRAPPERS.contains(part)).take(MAX_DEPTH + 1).collect();
        if path.len() <= MAX_DEPTH && path.first().is_some_and(|first| first.parse::<u32>().is_ok()) {
            paths.push((path, value));
        }
    }
    (!paths.is_empty()).then(|| nest(paths.iter().map(|(path, value)| (&path[..], *value)).collect()))
}

fn nest(fields: Vec<Field<'_>>) -> Value {
    let mut children: BTreeMap<(Option<u32>, &str), Vec<Field<'_>>> = BTreeMap::new();
    for (path, value) in fields {
        let Some((name, rest)) = path.split_first() else { return value.clone() };
        children.entry((name.parse().ok(), *name)).or_default().push((rest, value));
    }
    if children.keys().all(|(index, _)| index.is_some()) {
        children.into_values().map(nest).collect()
    } else {
        Value::Object(children.into_iter().map(|((_, name), fields)| (name.to_owned(), nest(fields))).collect())
    }
}
