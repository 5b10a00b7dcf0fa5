//! Parses a step's action that is a structured call: `name {"argument":"value"}`.

use serde_json::{Map, Value};

/// The tool's name and its arguments. `None` for any other action, such as a shell command.
pub fn parse(action: &str) -> Option<(&str, Map<String, Value>)> {
    let (name, arguments) = action.split_once(' ')?;
    Some((name, serde_json::from_str(arguments).ok()?))
}
