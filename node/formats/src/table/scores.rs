//! Reads the scores of evaluation platforms: `[0]`, `{"accuracy": 1}` or `[{"name": "accuracy", "value": 1}]`.

use folklore_store::run::RunStatus;
use serde_json::Value;

use super::{
    grid::Grid,
    names::{has, spaced},
    verdicts::{self, Meaning},
};
use crate::{
    value::{field, string, text_of, unwrapped},
    verdict::{Clarity, read_verdict},
};

/// The last words of scores that say whether the answer is right.
const DECISIVE: &str = "accuracy accurate factuality exactmatch";
/// Words of scores that judge only one side of an answer.
const ASPECTS: &str = "faithfulness relevancy relevance helpfulness groundedness coherence conciseness completeness \
                       similarity rouge bleu";
/// Words of scores on which a high value is bad.
const HARMS: &str =
    "toxicity toxic harmfulness harmful maliciousness bias hallucinations refusal error errors noise pii";
/// Words of figures that are logged as scores and judge nothing.
const FIGURES: &str = "latency cost tokens duration length count";
const MAX_DEPTH: usize = 4;

/// What a column of scores is worth.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ScoreKind {
    /// It grades the answer.
    Grade,
    /// It grades the answer only for want of any other evidence.
    Aspect,
    /// A high value speaks against the answer, and a low one says nothing.
    Harm,
    /// It measures something else, such as the retrieval.
    Unrelated,
}

impl ScoreKind {
    /// `None` for a column without scores.
    pub fn of(grid: &Grid, at: usize) -> Option<Self> {
        let column = &grid.columns[at];
        let is_named = column.starts_with("scores")
            || column.ends_with(DECISIVE)
            || column.is("feedback_stats exact_match accuracy_score correctness_score");
        if column.starts_with("context") && column.ends_with("precision recall relevancy relevance utilization") {
            return Some(Self::Unrelated);
        }
        if column.has_word(ASPECTS) && grid.is_mostly(at, |text| status(text).is_some()) {
            return Some(Self::Aspect);
        }
        if !is_named && !has_lists_of_scores(grid, at) {
            return None;
        }
        let is_empty = grid.values(at).all(|text| status(&text) == Some(RunStatus::Unknown));
        Some(match Polarity::of(&column.field) {
            Polarity::Harm => Self::Harm,
            Polarity::Decisive | Polarity::Other if !is_empty => Self::Grade,
            _ => Self::Unrelated,
        })
    }
}

/// Langfuse writes a list under each score's name. A longer list of numbers is data, such as an embedding.
fn has_lists_of_scores(grid: &Grid, at: usize) -> bool {
    let column = &grid.columns[at];
    let is_trace_table = grid.columns.iter().any(|column| column.is("timestamp"));
    let has_any_scale = is_trace_table || column.has_word(ASPECTS) || column.has_word("quality score");
    let is_score = |text: &str| match text.parse::<f64>() {
        Ok(number) => has_any_scale || (0.0..=1.0).contains(&number),
        Err(_) => read_verdict(text.trim_matches(['"', '\''])).is_some_and(|(_, clarity)| clarity != Clarity::Reply),
    };
    let is_list = |text: &str| {
        text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).map(str::trim).is_some_and(is_score)
    };
    !column.ends_with("tags labels ids")
        && grid.is_mostly(at, |text| text == "[]" || is_list(text))
        && grid.values(at).any(|text| is_list(&text))
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Polarity {
    Decisive,
    Harm,
    Unrelated,
    Other,
}

impl Polarity {
    fn of(name: &str) -> Self {
        let words = spaced(name);
        let has_word = |known: &str| words.split_whitespace().any(|word| has(known, word));
        match Meaning::of(name) {
            Meaning::Objection => Self::Harm,
            Meaning::Verdict => Self::Decisive,
            Meaning::Unknown if has_word(HARMS) => Self::Harm,
            Meaning::Unknown if has_word(FIGURES) => Self::Unrelated,
            Meaning::Unknown if has_word(DECISIVE) || has_word("correctness match") => Self::Decisive,
            Meaning::Unknown => Self::Other,
        }
    }
}

/// A row's grade, as its table states it.
#[derive(Clone, Copy, Default)]
pub(super) struct Stated {
    pub status: RunStatus,
    /// It is about the answer being right, and not about its style or the call having worked.
    pub is_decisive: bool,
}

/// The grade in a cell, which may hold several scores. `None` for a text that is no grade.
pub(super) fn status(cell: &str) -> Option<RunStatus> {
    if cell.starts_with(['[', '{']) {
        return read([("", cell)]).map(|stated| stated.status);
    }
    verdicts::plain_status(cell)
}

/// The grade that some named cells give together. Scores of correctness outrank the others, and scores that disagree
/// are a partial success. `None` if one that counts is on an unknown scale.
pub(super) fn read<'a>(cells: impl IntoIterator<Item = (&'a str, &'a str)>) -> Option<Stated> {
    let mut scores = Vec::new();
    for (name, text) in cells {
        collect(&unwrapped(&Value::from(text)), Polarity::of(name), MAX_DEPTH, &mut scores);
    }
    let is_decisive = scores.iter().any(|(polarity, _)| *polarity == Polarity::Decisive);
    let mut combined = RunStatus::Unknown;
    for (polarity, status) in scores {
        let status = match polarity {
            Polarity::Harm if status == Some(RunStatus::Success) => RunStatus::Failure,
            Polarity::Decisive => status?,
            Polarity::Other if !is_decisive => status?,
            _ => continue,
        };
        combined = if combined == RunStatus::Unknown || combined == status { status } else { RunStatus::Partial };
    }
    Some(Stated { status: combined, is_decisive })
}

fn collect(value: &Value, polarity: Polarity, depth: usize, scores: &mut Vec<(Polarity, Option<RunStatus>)>) {
    let named = |name: &str| match Polarity::of(name) {
        Polarity::Other if name.is_empty() => polarity,
        own => own,
    };
    match value {
        Value::Array(_) | Value::Object(_) if depth == 0 => scores.push((polarity, None)),
        Value::Array(values) => values.iter().for_each(|value| collect(value, polarity, depth - 1, scores)),
        // Langfuse gives a category the `value` 0, whatever its `stringValue` says.
        Value::Object(fields) => match field(value, &["stringValue", "pass", "passed", "score", "value", "avg"]) {
            Value::Null if fields.contains_key("name") || fields.contains_key("avg") => {}
            Value::Null => fields.iter().for_each(|(name, value)| collect(value, named(name), depth - 1, scores)),
            score => collect(score, named(string(value, &["name", "key"])), depth - 1, scores),
        },
        scalar => {
            let text = text_of(scalar);
            let status = if text.starts_with(['[', '{']) { None } else { verdicts::plain_status(&text) };
            if status != Some(RunStatus::Unknown) {
                scores.push((polarity, status));
            }
        }
    }
}
