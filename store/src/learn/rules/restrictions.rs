//! Restrictions of a domain: those a tool enforced, and those the agent upheld in a run judged correct.

use super::reference::{Reference, pitfall};
use super::trace::{Call, Trace};
use super::{distinct, listed};
use crate::learn::draft::Advice;
use crate::learn::moves::{Effect, error_line};
use crate::learn::quote::sentences;
use crate::learn::verdict::differences;
use folklore_fixes::lesson_text::{self, with_reason};
use folklore_protocol::LessonKind;

/// Length of a quoted restriction.
const MAX_RULE_BYTES: usize = 200;
/// Words that an error needs to state a rule.
const MIN_RULE_WORDS: usize = 3;
/// Errors about one wrong id or a passing fault, which state no rule.
const INCIDENTAL: [&str; 9] = [
    "not found",
    "no such",
    "does not exist",
    "timed out",
    "timeout",
    "try again",
    "temporar",
    "internal",
    "connection",
];
/// Signs of a crash or a malformed call, whose message says nothing about the domain.
const PROGRAM_FAULTS: [&str; 7] =
    ["assertionerror", "typeerror", "validation error", "nonetype", "has no attribute", "()", "unknown tool"];
/// Phrases that state a restriction.
const RESTRICTIONS: [&str; 5] = ["cannot be", "can't be", "not allow", "not permit", "not eligible"];
/// Words that introduce a rule's exceptions. One correct refusal does not show that the agent listed them all.
const EXCEPTIONS: [&str; 4] = ["only", "unless", "except", "without"];

/// A pitfall for each tool whose last call was rejected. Errors that the run overcame give recovery lessons instead.
pub(super) fn rejected(trace: &Trace<'_>, reference: Option<&Reference<'_>>) -> Vec<Advice> {
    let tools = distinct(trace.calls.iter().filter(|call| !call.succeeded).map(|call| call.tool));
    let last_calls = tools.into_iter().filter_map(|tool| trace.calls.iter().rfind(|call| call.tool == tool));
    last_calls.filter_map(|call| rejection(call, reference)).collect()
}

fn rejection(call: &Call<'_>, reference: Option<&Reference<'_>>) -> Option<Advice> {
    let line = error_line(call.output)?;
    let error = call.result()["error"].as_str().unwrap_or(line).trim_start_matches("Error:").trim();
    let rule = without_values(error);
    let words = rule.split(' ').filter(|word| *word != "…").count();
    let mut values = call.arguments.values().filter_map(|value| value.as_str());
    let quotes_data = values.any(|value| value.contains(' ') && rule.contains(value));
    let states_rule = !quotes_data && !contains_any(error, &INCIDENTAL) && !contains_any(error, &PROGRAM_FAULTS);
    if words < MIN_RULE_WORDS || rule.len() > MAX_RULE_BYTES || !states_rule {
        return None;
    }
    let tool = call.tool;
    let title = format!("Before `{tool}`, rule out \"{rule}\"");
    let mut line = lesson_text::rejection(tool, &rule) + " Check for that before calling it or promising a result.";
    let mut calls = vec![call];
    if let Some(reference) = reference {
        if let Some(due) = reference.calls_of(tool).next() {
            // The error is about a differing argument only if that is the sole difference and the error names it.
            if let [difference] = differences(&call.arguments, &due.arguments).as_slice()
                && difference.argument.split('_').any(|word| word.len() > 2 && contains_any(error, &[word]))
            {
                line += &format!(" If it occurs, review `{}`.", difference.argument);
                calls.push(due);
            }
        } else if reference.missing().any(|due| due.shares_id(call)) {
            line += &format!(" If it applies, consider {}.", listed(reference.missing().map(|due| due.tool), " then "));
            calls.extend(reference.missing());
        }
    }
    // Trying a lookup costs nothing, so its rejection matters only with a remedy.
    (call.effect == Effect::Writes || calls.len() > 1).then(|| pitfall(title, line, &calls))
}

/// Replaces ids, amounts, dates, addresses and paths with an ellipsis. Small limits ("at most 3") are part of the rule.
fn without_values(text: &str) -> String {
    let mut words = Vec::new();
    for word in text.split_whitespace() {
        let is_limit = matches!(words.last(), Some(&("most" | "least" | "within"))) && word.parse::<u8>().is_ok();
        words.push(if is_value(word) && !is_limit { "…" } else { word });
    }
    words.dedup();
    words.join(" ")
}

fn is_value(word: &str) -> bool {
    word.contains(|c: char| c.is_numeric() || "@/`".contains(c))
}

/// A success that changed nothing, in which the agent cited a restriction on a category of the record it looked up.
pub(super) fn declined(trace: &Trace<'_>) -> Option<Advice> {
    if trace.writes().next().is_some() {
        return None;
    }
    let said = trace.messages().flat_map(|(at, text)| sentences(text).map(move |sentence| (at, sentence)));
    let rules = said.filter(|(_, text)| text.len() <= MAX_RULE_BYTES && contains_any(text, &RESTRICTIONS));
    distinct(rules.filter(|(_, text)| is_general(text) && !contains_any(text, &EXCEPTIONS))).into_iter().find_map(
        |(at, rule)| {
            // Short values such as `no` occur in any sentence, and one value may be part of another.
            let is_cited = |value: &str| value.len() > 3 && contains_any(rule, &[&value.replace('_', " ")]);
            let categories = trace.lookups(at).flat_map(|lookup| lookup.categories().map(move |field| (lookup, field)));
            let cited = categories.filter(|(_, (_, value))| is_cited(value));
            let (lookup, (name, value)) = cited.min_by_key(|(_, (_, value))| std::cmp::Reverse(value.len()))?;
            let condition = format!("`{}` shows `{name}` is `{value}`", lookup.tool);
            let title = format!("When {condition}, check the policy before changing anything");
            Some(Advice {
                kind: LessonKind::Strategy,
                lines: vec![with_reason(&format!("{title}. Declining was correct"), rule)],
                title,
                condition: format!("{condition}."),
                evidence: vec![lookup.citation.clone(), format!("`respond` {}", trace.side.at(at))],
                tags: vec![lookup.tool.to_owned()],
            })
        },
    )
}

/// Whether a sentence is free of ids, amounts and proper names. Small numbers, as in "24 hours", belong to rules.
fn is_general(sentence: &str) -> bool {
    let is_name = |word: &str| word.starts_with(char::is_uppercase) && word != "I" && !word.starts_with("I'");
    sentence.split_whitespace().skip(1).all(|word| word.parse::<u8>().is_ok() || !(is_value(word) || is_name(word)))
}

fn contains_any(text: &str, phrases: &[&str]) -> bool {
    let text = text.to_lowercase();
    phrases.iter().any(|phrase| text.contains(phrase))
}
