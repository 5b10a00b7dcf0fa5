//! The words of an erasure request. They must be adjacent, because "Ann Lee" must not select Ann Roe's letter to Bo Lee.

use std::cell::Cell;

use serde::Serialize;
use serde_json::Value;

use crate::{
    api::{Answer, ApiError},
    learning::induction::quotation::single_spaced,
};

const MAX_BYTES: usize = 1024;
/// Fewer letters and digits occur within many unrelated words.
const MIN_DISTINCTIVE_CHARS: usize = 4;

pub(super) struct Phrase {
    /// In lower case, with single spaces.
    text: String,
    /// Its longest run of letters and digits, which neither spacing nor JSON's escapes change.
    anchor: String,
    /// Whether a searched text had it only within longer words, as "Joann Leeds" has "Ann Lee".
    has_matched_inside: Cell<bool>,
}

impl Phrase {
    pub fn parse(words: &str) -> Answer<Self> {
        let text = single_spaced(&words.to_lowercase());
        let parts = text.split(|it: char| !it.is_alphanumeric());
        let anchor = parts.max_by_key(|part| part.len()).unwrap_or_default().to_owned();
        if anchor.is_empty() || words.len() > MAX_BYTES {
            return Err(ApiError::bad_request(format!(
                "the words need a letter or a digit, and at most {MAX_BYTES} bytes"
            )));
        }
        Ok(Self { text, anchor, has_matched_inside: Cell::new(false) })
    }

    /// Whether it may have selected another person's text.
    pub fn is_ambiguous(&self) -> bool {
        self.has_matched_inside.get()
            || self.text.chars().filter(|it| it.is_alphanumeric()).count() < MIN_DISTINCTIVE_CHARS
    }

    pub fn is_in(&self, text: &str) -> bool {
        let text = text.to_lowercase();
        if !text.contains(&self.anchor) {
            return false;
        }
        let text = single_spaced(&text);
        let is_word = |it: char| it.is_ascii_alphanumeric();
        let is_whole = |at: usize| !text[..at].ends_with(is_word) && !text[at + self.text.len()..].starts_with(is_word);
        let has_whole_match = text.match_indices(&self.text).map(|(at, _)| is_whole(at)).max();
        if has_whole_match == Some(false) {
            self.has_matched_inside.set(true);
        }
        has_whole_match.is_some()
    }

    /// Searches the strings at any depth, but not the names of fields.
    pub fn is_in_fields(&self, value: &impl Serialize) -> bool {
        serde_json::to_value(value).is_ok_and(|value| self.is_in_json(&value))
    }

    /// Searches a line of JSON or of plain text.
    pub fn is_in_line(&self, line: &str) -> bool {
        line.to_lowercase().contains(&self.anchor)
            && serde_json::from_str::<Value>(line).map_or_else(|_| self.is_in(line), |value| self.is_in_json(&value))
    }

    fn is_in_json(&self, value: &Value) -> bool {
        match value {
            Value::String(text) => self.is_in(text),
            Value::Array(items) => items.iter().any(|item| self.is_in_json(item)),
            Value::Object(fields) => fields.values().any(|field| self.is_in_json(field)),
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_phrase_matches_adjacent_words_in_any_case_and_spacing() {
        let phrase = Phrase::parse(" Änn  Lee").unwrap();
        assert!(phrase.is_in_line(r#"{"steps":[{"text":"to änn\nLEE."}]}"#));
        assert!(!phrase.is_in_line(r#"{"änn lee":"Änn Roe and Bo Lee"}"#));
        assert!(!phrase.is_ambiguous());
        assert!(phrase.is_in("Joänn Leeds") && phrase.is_ambiguous());
        assert!(Phrase::parse(" * ").is_err());
    }
}
