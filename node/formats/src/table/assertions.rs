//! Reads promptfoo's assertions, such as `contains:refund`. Only an equality states the right answer.

use std::borrow::Cow;

use serde_json::Value;

use super::{grid::Grid, names::has};
use crate::value::{list, text_of};

/// The first words of the types of assertion.
const TYPES: &str = "equals contains icontains starts regex is javascript python ruby fn eval grade llm model similar \
                     factuality answer context classifier moderation levenshtein rouge bleu gleu meteor latency cost \
                     perplexity webhook file g select finish word";
/// Types that take no value.
const BARE_TYPES: [&str; 5] = ["is-json", "is-sql", "is-xml", "is-html", "is-refusal"];

/// Which assertions give the expected answer.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Accepted {
    Equality,
    /// The user has named the column, so `contains:X` stands for X as well.
    Containment,
}

/// Whether a column holds assertions.
pub(super) fn is_column(grid: &Grid, at: usize) -> bool {
    let column = &grid.columns[at];
    // In a column of another name, a label such as `cost:high` is no assertion.
    let is_unmistakable = |text: &str| {
        split(text).is_some_and(|(kind, _)| has("equals contains icontains regex", kind) || kind.contains('-'))
    };
    column.field.starts_with("__expected")
        || (column.is("assert") && grid.is_mostly(at, |text| text.starts_with('[')))
        || (column.is("expected") && grid.is_mostly(at, is_unmistakable))
}

/// The answer that a cell states, if any.
pub(super) fn answer(cell: &str, accepted: Accepted) -> Option<Cow<'_, str>> {
    let is_accepted =
        |kind: &str| kind == "equals" || (accepted == Accepted::Containment && has("contains icontains", kind));
    if cell.starts_with('[')
        && let Ok(value) = serde_json::from_str::<Value>(cell)
        && list(&value).iter().all(|item| item["type"].is_string())
    {
        let mut stated = list(&value).iter().filter(|item| item["type"].as_str().is_some_and(is_accepted));
        let text = text_of(&stated.next()?["value"]);
        let is_literal = stated.next().is_none() && !text.contains("{{") && !text.starts_with("file://");
        return is_literal.then_some(Cow::Owned(text));
    }
    let text = match split(cell) {
        Some((kind, value)) if is_accepted(kind) => value.trim(),
        Some(_) => return None,
        None => cell,
    };
    // A template is filled in only when the test runs.
    (!text.contains("{{")).then_some(Cow::Borrowed(text))
}

/// The type and the value of an assertion. `None` for a plain text.
fn split(cell: &str) -> Option<(&str, &str)> {
    let (head, value) = cell.split_once(':').unwrap_or((cell, ""));
    // A threshold may follow the type, as in `similar(0.8)`.
    let kind = head.split('(').next().unwrap_or(head);
    let positive = kind.strip_prefix("not-").unwrap_or(kind);
    let is_known = has(TYPES, positive.split('-').next().unwrap_or(positive))
        && positive.chars().all(|c| c.is_ascii_lowercase() || c == '-');
    let is_bare =
        BARE_TYPES.contains(&positive) || positive.starts_with("is-valid-") || positive.starts_with("contains-");
    (is_known && (kind.len() < cell.len() || is_bare)).then_some((kind, value))
}
