//! Finds the short parts of an answer, which may be labels, and tells prose from other answers.
//!
//! Whether another run may be shown one is decided in [`crate::disclosure`].

use folklore_fixes::step::message_words;
use folklore_store::example::{called_tool, without_thinking};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::words::hash;

/// The field of a call that has its tool's name.
pub(crate) const TOOL_FIELD: &str = "call";
const MAX_LABEL_BYTES: usize = 160;
const MAX_LABEL_WORDS: usize = 12;
const MAX_FIELD_BYTES: usize = 64;
const MAX_LABELS: usize = 12;
const MAX_DEPTH: usize = 3;
/// A shorter sentence, such as "The invoice is booked.", only ends a run.
const MIN_PROSE_WORDS: usize = 6;
const SENTENCE_ENDS: [char; 8] = ['.', '!', '?', '。', '！', '？', '؟', '।'];

/// A whole short answer, or a short value within a record or a call.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Label {
    /// The path of its field, with dots. Empty for a whole answer.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub field: String,
    pub value: String,
    pub provenance: Provenance,
}

/// Where else its run had a label's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Provenance {
    /// Nowhere.
    Chosen,
    /// In a prompt or a tool's result, so it may be a customer's data.
    Copied,
    /// In the system prompt that the operator gave to an import.
    Listed,
}

impl Label {
    /// Equal for labels that differ only in case.
    pub fn key(&self) -> u64 {
        hash(&format!("{}\0{}", self.field, self.value.to_lowercase()))
    }
}

/// Equal for answers with the same labels.
pub fn answer_key(labels: &[Label]) -> u64 {
    labels.iter().fold(0, |sum, label| sum.wrapping_add(label.key()))
}

/// The labels of a message or a call, which is written like a step's action.
pub fn labels_of(action: &str) -> Vec<Label> {
    let text = unfenced(message_words(action).map_or(action, without_thinking));
    let mut labels = Vec::new();
    if let Some(tool) = called_tool(text) {
        add(TOOL_FIELD, tool, &mut labels);
        let arguments = serde_json::Deserializer::from_str(&text[tool.len()..]).into_iter::<Value>().next();
        if let Some(Ok(arguments)) = arguments {
            add_fields("", &arguments, 0, &mut labels);
        }
    } else if let Some(record) = record(text) {
        add_fields("", &record, 0, &mut labels);
    } else {
        add("", text, &mut labels);
    }
    labels
}

/// Whether [`labels_of`] could have found these in one answer.
pub(crate) fn are_well_formed(labels: &[Label]) -> bool {
    let is_label = |Label { field, value, .. }: &Label| {
        let mut found = Vec::new();
        add(field, value, &mut found);
        found.first().is_some_and(|it| it.value == *value)
    };
    labels.len() <= MAX_LABELS && labels.iter().all(is_label)
}

/// Whether a message is written for a person, unlike a label, a record or a closing remark.
pub fn is_prose(message: &str) -> bool {
    let text = unfenced(without_thinking(message));
    let is_markup = text.starts_with('<') && text.ends_with('>');
    !is_markup && called_tool(text).is_none() && record(text).is_none() && is_wordy(text)
}

fn add_fields(path: &str, value: &Value, depth: usize, labels: &mut Vec<Label>) {
    match value {
        Value::Object(fields) if depth < MAX_DEPTH => {
            for (name, value) in fields {
                let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
                add_fields(&path, value, depth + 1, labels);
            }
        }
        Value::Array(items) if depth < MAX_DEPTH => {
            for item in items {
                add_fields(path, item, depth + 1, labels);
            }
        }
        Value::String(text) => add(path, text, labels),
        Value::Bool(_) | Value::Number(_) => add(path, &value.to_string(), labels),
        _ => {}
    }
}

fn add(field: &str, text: &str, labels: &mut Vec<Label>) {
    let is_wrapping = |it: char| it.is_whitespace() || "\"'`*".contains(it);
    let value = text.trim_start_matches(is_wrapping).trim_end_matches(|it| is_wrapping(it) || ".。".contains(it));
    let is_short = !value.is_empty() && value.len() <= MAX_LABEL_BYTES && !is_wordy(text.trim());
    let is_one_line = !value.contains(char::is_control) && !field.contains(char::is_control);
    let label = Label { field: field.to_owned(), value: value.to_owned(), provenance: Provenance::Chosen };
    if is_short
        && is_one_line
        && field.len() <= MAX_FIELD_BYTES
        && labels.len() < MAX_LABELS
        && !labels.contains(&label)
    {
        labels.push(label);
    }
}

fn is_wordy(text: &str) -> bool {
    // In a script without spaces, a word has about two characters of three bytes each.
    let words_in = |chunk: &str| (chunk.chars().filter(|it| it.len_utf8() == 3).count() / 2).max(1);
    let words: usize = if text.contains(' ') { text.split_whitespace().count() } else { words_in(text) };
    let is_sentence = text.ends_with(SENTENCE_ENDS) || text.contains(['?', '!', '。']);
    words > MAX_LABEL_WORDS || (words >= MIN_PROSE_WORDS && is_sentence)
}

fn record(text: &str) -> Option<Value> {
    if text.starts_with(['{', '[']) { serde_json::from_str(text).ok() } else { None }
}

/// The text within a code fence, if that is all of it.
fn unfenced(text: &str) -> &str {
    let text = text.trim();
    let fenced = text.strip_prefix("```").and_then(|it| it.strip_suffix("```")).and_then(|it| it.split_once('\n'));
    fenced.map_or(text, |(_, inner)| inner.trim())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(action: &str) -> Vec<String> {
        labels_of(action).into_iter().map(|label| format!("{}={}", label.field, label.value)).collect()
    }

    #[test]
    fn short_answers_and_fields_are_labels() {
        assert_eq!(found("respond: <think>Hm.</think> **Tipping**."), ["=Tipping"]);
        let record =
            r#"{"a": {"desk": "otter"}, "tags": ["x", "y"], "urgent": true, "why": "It came late, and it was wet."}"#;
        let expected = ["a.desk=otter", "tags=x", "tags=y", "urgent=true"];
        assert_eq!(found(&format!("respond: ```json\n{record}\n```")), expected);
        for call in [r#"book {"account":4010}"#, r#"respond: book {"account":4010}"#] {
            assert_eq!(found(call), ["call=book", "account=4010"]);
        }
    }

    #[test]
    fn prose_has_no_label() {
        for text in
            ["We will send it to you today.", "ご注文の商品は明日発送いたします。", "Sure! It goes to the old address"]
        {
            assert!(is_prose(text) && found(&format!("respond: {text}")).is_empty(), "{text}");
        }
        for text in
            ["Done.", "Repairs & Maint. of Buildings and Fixed Plant", r#"{"why": "It came late, and it was wet."}"#]
        {
            assert!(!is_prose(text), "{text}");
        }
    }
}
