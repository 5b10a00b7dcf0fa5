//! Lenient JSON parsing for external input, shared with the importers.

pub(crate) use folklore_formats::json::same_name;

/// Agents written in JavaScript may cut output in the middle of a surrogate pair, which `serde_json` rejects.
pub fn without_surrogates(json: &str) -> String {
    let escape = regex::Regex::new(r"(\\\\)|\\u[dD][89a-fA-F][[:xdigit:]]{2}").expect("a valid pattern");
    escape.replace_all(json, "$1").into_owned()
}
