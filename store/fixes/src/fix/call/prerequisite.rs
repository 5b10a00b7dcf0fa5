//! Fixes of a tool call that call another tool first.

use serde_json::Value;

use super::arguments::is_option;
use super::{MAX_DISTANCE, asks_for_order};
use crate::action::{Action, Call, ToolKind};
use crate::fix::{Basis, Clause, Instruction, Kind, Repair, Verb, confounder};
use crate::outcome::{Outcome, is_transient};
use crate::text::stems;

/// The calls that made the unchanged retry work.
pub(super) fn find(repair: &Repair<'_>, failed: &Call) -> Option<Instruction> {
    let error = &stems(repair.error.line()) - &stems(&failed.name);
    let mut named = Vec::new();
    let mut others = Vec::new();
    let mut lookups = Vec::new();
    // What is not there yet may appear by itself, as an element does on a page that is loading.
    let is_absent = regex!(r"(?i)not (found|match|visible)|no (match|element)").is_match(repair.error.line());
    for step in repair.steps().iter().filter(|step| step.outcome == Outcome::Succeeded && step.edits.is_empty()) {
        let Action::Call(call) = &step.action else { continue };
        if call.text("prompt").is_some() || regex!("(?i)^batch(tool)?$|parallel$").is_match(&call.name) {
            return None; // A subagent or a batch did something that the steps do not show.
        }
        // The path was wrong for the working directory, which no other task will repeat.
        if regex!("(?i)^(cd|ch(ange)?_?dir(ectory)?)$").is_match(&call.name)
            && regex!("(?i)no such|not (found|exist)").is_match(repair.error.line())
        {
            return None;
        }
        let changes_state = matches!(step.action.kind(), ToolKind::Other | ToolKind::Execute | ToolKind::Edit);
        if changes_state && (is_general(call, failed) || carries_document(call)) && call.name != failed.name {
            return None;
        }
        if !stems(&call.name).is_disjoint(&error)
            && (changes_state || asks_for_order(repair) && !call.name.to_lowercase().contains("todo"))
        {
            named.push(call);
        } else if call.name != failed.name
            && changes_state
            && repair.steps().len() <= MAX_DISTANCE
            && !is_transient(repair.error)
            && !is_absent
        {
            others.push(call);
        } else if call.name != failed.name && !changes_state && call.may_act() {
            lookups.push(call);
        }
    }
    // A tool whose whole name is in the error beats those that merely share a word with it.
    let is_spelt_out = |call: &&Call| stems(&call.name).is_subset(&error);
    if named.iter().any(is_spelt_out) {
        named.retain(is_spelt_out);
    }
    let has_edits = repair.steps().iter().rev().skip(1).any(|step| !step.edits.is_empty());
    if named.is_empty() && (has_edits || confounder::omits_command(repair, &[])) {
        return None;
    }
    // Nothing else explains the success, so a call that reads like a lookup must have acted.
    let mut is_guess = false;
    if named.is_empty() && others.is_empty() && is_soon_repeated(repair) && !is_transient(repair.error) {
        let is_mentioned = |call: &&Call| !stems(&call.name).is_disjoint(&error);
        if lookups.iter().any(is_mentioned) {
            others.extend(lookups.into_iter().filter(is_mentioned));
            is_guess = is_absent;
        } else if lookups.len() == 1 && !is_absent {
            others = lookups;
            is_guess = true;
        }
    }
    let basis = match (&named[..], others.len()) {
        _ if is_guess => Basis::Doubtful,
        ([], 1) => Basis::Observed,
        ([], _) => Basis::Doubtful,
        // The call meets one demand of a list.
        _ if regex!(r"(?m)^\s*2[.)] ").is_match(repair.output()) => Basis::Doubtful,
        // The advice does not say how often to call the tool, or for what.
        ([_, _, ..], _) if named.iter().any(|call| ToolKind::of_tool(&call.name) != ToolKind::Read) => Basis::Doubtful,
        _ => Basis::Requested,
    };
    let mut calls = if named.is_empty() { others } else { named };
    // Of several calls of one tool, the last one worked.
    calls.reverse();
    calls.dedup_by(|a, b| a.name == b.name);
    calls.reverse();
    let rest = match calls[..] {
        [only] => with_options(only, failed),
        [first, second] => {
            format!("{}, then `{}`{}", with_options(first, failed), second.name, with_options(second, failed))
        }
        _ => return None,
    };
    let clause = Clause::new(Verb::FirstCall, &calls[0].name, rest);
    let calls = calls.iter().map(|call| call.name.clone()).collect();
    Some(Instruction { kind: Kind::Setup, basis, calls, ..Instruction::new(clause) })
}

/// Whether the retry is the very same call, a few steps later and within the same turn.
fn is_soon_repeated(repair: &Repair<'_>) -> bool {
    let steps = &repair.trace.steps;
    steps[repair.failed.at].action == steps[repair.retry.at].action && repair.is_within(MAX_DISTANCE)
}

/// Whether a call gives its own text to a general tool, whose name does not say what to do with it.
fn is_general(call: &Call, failed: &Call) -> bool {
    let is_own_text = |value: &Value| value.is_string() && failed.arguments.values().all(|subject| subject != value);
    regex!(r"(?i)^(edit|write|execute|run)$").is_match(&call.name)
        || regex!(r"(?i)code$|script$|eval").is_match(&call.name) && call.arguments.values().any(is_own_text)
}

/// Whether a call's effect lies in a document that it is given, which advice cannot repeat.
fn carries_document(call: &Call) -> bool {
    let holds_object = |value: &Value| value.as_array().is_some_and(|items| items.iter().any(Value::is_object));
    call.arguments.values().any(|value| value.is_object() || holds_object(value))
}

/// The words that follow the name of `call` in advice. Empty if it has no option of its own.
fn with_options(call: &Call, failed: &Call) -> String {
    let is_own = |value: &Value| !failed.arguments.values().any(|subject| subject == value);
    let only_looks = matches!(ToolKind::of_tool(&call.name), ToolKind::Read | ToolKind::Search);
    let options = call.arguments.iter().filter(|(key, value)| !only_looks && is_option(key, value) && is_own(value));
    let mut options: Vec<String> = options.take(2).map(|(key, value)| format!("`\"{key}\": {value}`")).collect();
    options.dedup();
    if options.is_empty() { String::new() } else { format!(" with {}", options.join(", ")) }
}
