//! The scores, right answers and corrections that a row or a tracing platform attaches to a run.
//!
//! `platforms` and [`Score::in_record`] bring them into one shape, `names` says what each is about, and `review` draws
//! the conclusion.

mod names;
pub(crate) mod platforms;
mod review;
mod scales;

pub(crate) use names::Meaning;
pub(crate) use review::Review;
pub(crate) use scales::Scales;

use serde_json::Value;

use crate::{
    answers::answer_text,
    json::same_name,
    spreadsheet::is_missing,
    value::{list, text_of},
    verdict::read_verdict,
};

/// Bytes of a correction, which says what would have been right in a run.
pub const MAX_CORRECTION_BYTES: usize = 16 * 1024;

/// Who gave a score, the most trusted first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Judge {
    Person,
    /// The traced program, or an unknown source.
    Program,
    Model,
}

/// One named value about a run.
#[derive(Debug, Clone)]
pub(crate) struct Score {
    /// What its source calls it, such as `langfuse score`.
    pub noun: &'static str,
    pub name: String,
    pub meaning: Meaning,
    pub value: Value,
    pub comment: String,
    pub judge: Judge,
    pub at_ms: Option<u64>,
    /// Whether it is about one step, and not about the whole run.
    pub is_of_step: bool,
}

impl Score {
    pub(crate) fn new(noun: &'static str, name: &str, value: Value) -> Self {
        let meaning = Meaning::of(name, &value);
        let name = name.to_owned();
        Self {
            noun,
            name,
            meaning,
            value,
            comment: String::new(),
            judge: Judge::Program,
            at_ms: None,
            is_of_step: false,
        }
    }

    /// The fields of a chat's row or of a label table's row that judge the run or say what was right.
    pub(crate) fn in_record(record: &Value) -> Vec<Self> {
        let Some(fields) = record.as_object() else { return Vec::new() };
        let mut scores = Vec::new();
        let mut expected = names::EXPECTED.iter().flat_map(|name| fields.iter().filter(|it| same_name(it.0, name)));
        if let Some((name, value)) = expected.find(|(_, value)| !is_blank(value)) {
            scores.push(Self::new("field", name, value.clone()));
        }
        for (name, value) in fields.iter().filter(|(_, value)| !is_blank(value)) {
            match (Meaning::of_name(name), value) {
                (_, Value::Object(named)) if same_name(name, "scores") => {
                    scores.extend(named.iter().map(|(name, value)| Self::new("score", name, value.clone())));
                }
                (_, Value::Array(listed)) if same_name(name, "scores") => {
                    scores.extend(listed.iter().flat_map(Self::listed));
                }
                (Meaning::Aspect | Meaning::Expected, _) => {}
                // A list of calls is one correction, and a list of texts is several.
                (Meaning::Correction, _) if !list(value).iter().all(Value::is_string) => {
                    scores.push(Self::new("field", name, value.clone()));
                }
                _ => scores.extend(list(value).iter().map(|value| Self::new("field", name, value.clone()))),
            }
        }
        scores
    }

    fn listed(entry: &Value) -> Vec<Self> {
        match entry {
            _ if entry["key"].is_string() => platforms::langsmith_feedback(entry),
            Value::Object(_) => vec![Self { noun: "score", ..platforms::langfuse_score(entry) }],
            _ => vec![Self::new("field", "score", entry.clone())],
        }
    }

    /// Its value as a text. Structured values stay JSON, apart from chat messages.
    pub(crate) fn text(&self) -> String {
        answer_text(&self.value)
    }
}

/// Whether a value is null, empty, or a spreadsheet's word for a missing value.
fn is_blank(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => is_missing(text.trim()),
        _ => false,
    }
}

/// Whether a value is a sentence, and not a category.
fn is_prose(value: &Value) -> bool {
    let text = text_of(value);
    value.is_string() && text.split_whitespace().count() > 2 && read_verdict(text.trim()).is_none()
}
