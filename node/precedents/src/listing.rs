//! The values that a run's own system prompt and schemas list.

use std::sync::OnceLock;

use folklore_store::run::shorten;
use serde_json::Value;

/// What is searched of a system prompt, and of the schemas.
const MAX_TEXT_BYTES: usize = 64 * 1024;

/// What an agent is told before its task. Showing it any of that again discloses no text.
#[derive(Default)]
pub struct Listing {
    prompt: String,
    schemas: Vec<String>,
    /// Made at the first search, because most agents have no precedents.
    lower_case: OnceLock<String>,
}

impl Listing {
    /// `schemas` are in JSON: the tools' definitions, and the form of the answer.
    pub fn new<'a>(prompt: &str, schemas: impl IntoIterator<Item = &'a str>) -> Self {
        let mut bytes = 0;
        let fitting = schemas.into_iter().take_while(|schema| {
            bytes += schema.len();
            bytes <= MAX_TEXT_BYTES
        });
        let schemas = fitting.map(String::from).collect();
        Self { prompt: shorten(prompt, MAX_TEXT_BYTES), schemas, lower_case: OnceLock::new() }
    }

    pub fn has(&self, value: &str) -> bool {
        has_phrase(self.lower_case.get_or_init(|| self.text().to_lowercase()), value)
    }

    fn text(&self) -> String {
        let mut text = self.prompt.clone();
        for schema in self.schemas.iter().filter_map(|schema| serde_json::from_str(schema).ok()) {
            add_texts(&schema, &mut text);
        }
        text
    }
}

fn add_texts(value: &Value, text: &mut String) {
    text.push('\n');
    match value {
        Value::Object(fields) => {
            for (name, value) in fields {
                text.push('\n');
                text.push_str(name);
                add_texts(value, text);
            }
        }
        Value::Array(items) => items.iter().for_each(|item| add_texts(item, text)),
        Value::String(string) => text.push_str(string),
        other => text.push_str(&other.to_string()),
    }
}

/// Whether a text in lower case has `phrase`, and not just within a longer word.
pub fn has_phrase(lower_case: &str, phrase: &str) -> bool {
    let phrase = phrase.to_lowercase();
    // A script without spaces shows no ends of words. Its characters have three bytes.
    let is_letter = |it: char| (it.is_alphanumeric() && it.len_utf8() < 3) || it == '_';
    lower_case.match_indices(&phrase).any(|(at, _)| {
        let continues_before = phrase.starts_with(is_letter) && lower_case[..at].ends_with(is_letter);
        let continues_after = phrase.ends_with(is_letter) && lower_case[at + phrase.len()..].starts_with(is_letter);
        !continues_before && !continues_after
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_listed_only_as_a_whole() {
        let schema = r#"{"properties": {"desk": {"enum": ["caf\u00e9", 4010]}}}"#;
        let listing = Listing::new("One of: Fixtures, Fittings; card_lost. 分類は旅費か食費。", [schema]);
        for value in ["fixtures, fittings", "card_lost", "旅費", "Café", "4010", "desk"] {
            assert!(listing.has(value), "{value}");
        }
        for value in ["card", "Fix", "401", "Tipping"] {
            assert!(!listing.has(value), "{value}");
        }
    }
}
