//! Fixes of structured tool calls: other arguments, another tool, or another call first.
//!
//! A coding client's own tools teach nothing: their messages state the remedy, and every agent gets them anyway.

mod arguments;
mod prerequisite;

use self::arguments::ArgumentChange;
use super::{Basis, Clause, Instruction, Repair, Verb, confounder, setup};
use crate::action::{Call, ToolKind};
use crate::outcome::is_transient;
use crate::text::{is_typo, mentions, stems};

/// More changes than this make a different request.
const MAX_CHANGES: usize = 3;

/// A call with other arguments that comes more steps after the failure has another purpose.
const MAX_DISTANCE: usize = 5;

/// Arguments that select what a tool does.
const OPERATION_KEYS: [&str; 3] = ["action", "command", "operation"];

pub(super) fn fix(repair: &Repair<'_>, failed: &Call, retry: &Call) -> Vec<Instruction> {
    // No call repairs a tool's own crash, and a poll has nothing to repair.
    let crashed = regex!(r"Cannot read properties|NullPointer|'NoneType'|(?i)internal (server )?error")
        .is_match(repair.error.line());
    let needs_consent = regex!(r"(?i)(confirm with|ask) the user").is_match(repair.output());
    let is_malformed =
        regex!(r"(?i)(not be parsed as|invalid|malformed) JSON|expected object, received").is_match(repair.output());
    if crashed
        || failed.is_client_tool(repair.output())
        || is_malformed
        || is_garbled(failed)
        || needs_consent
        || ToolKind::of_tool(&failed.name) == ToolKind::Wait
    {
        return Vec::new();
    }
    if failed.name != retry.name {
        let clause = Clause::new(Verb::Call, &retry.name, " instead");
        let is_slip = is_typo(&failed.name, &retry.name) && !repair.error.line().contains("deprecated");
        return if is_slip { Vec::new() } else { vec![Instruction::new(clause)] };
    }
    same_tool_fix(repair, failed, retry)
}

/// Whether the model's own markup leaked into an argument's name or a one-word value.
fn is_garbled(call: &Call) -> bool {
    let mut values = OPERATION_KEYS.into_iter().filter_map(|key| call.text(key));
    call.arguments.keys().any(|key| key.contains(['<', '>', '{', '}', '\n']))
        || values.any(|value| regex!(r"^\w*(</?\w+>|\n\s)|^$").is_match(value))
}

fn same_tool_fix(repair: &Repair<'_>, failed: &Call, retry: &Call) -> Vec<Instruction> {
    // A tool that echoes the call names every argument.
    let message = regex!(r"(?i)received arguments").split(repair.output()).next().unwrap_or_default();
    let mut changes = arguments::compare(&failed.arguments, &retry.arguments, message);
    let changed = changes.len();
    let is_missing = regex!("(?i)not exist|not found|no such|EISDIR").is_match(repair.error.line());
    let is_named = |change: &ArgumentChange| !stems(&change.name).is_disjoint(&stems(message));
    let is_incidental = |change: &ArgumentChange| change.advice.is_none() || !is_named(change);
    // A name of one word, such as `file`, may be mere prose in the error.
    let is_blamed = |change: &ArgumentChange| change.name.contains('_') && mentions(repair.error.line(), &change.name);
    if changes.is_empty() || asks_for_order(repair) && changes.iter().all(|c| is_incidental(c) && !is_blamed(c)) {
        return prerequisite::find(repair, failed).or_else(|| shell_setup(repair)).into_iter().collect();
    }
    // A call that lacks all of its arguments was cut off.
    let was_cut_off = failed.arguments.is_empty() && changes.len() > 1;
    if changes_operation(repair, failed, retry) || was_cut_off || changes.len() > 1 && !changes.iter().any(is_named) {
        return Vec::new();
    }
    // Asking for something else avoids a missing thing without fixing anything.
    let is_budget =
        |change: &ArgumentChange| regex!("(?i)time|wait|limit|size|max|async|background|stream").is_match(&change.name);
    let same_keys = failed.arguments.keys().all(|key| retry.arguments.contains_key(key));
    if is_missing && !same_keys
        || repair.steps().len() > MAX_DISTANCE
        || is_transient(repair.error) && !(repair.is_within(1) && changes.iter().any(is_budget))
    {
        return Vec::new();
    }
    // Where the error names some of the changed arguments, the others are incidental.
    if changes.iter().any(|change| is_named(change) && change.advice.is_some()) {
        // Dropping several arguments that the error does not mention makes it another request.
        let dropped = changes.iter().filter(|change| !is_named(change) && !retry.arguments.contains_key(&change.name));
        // Other data cannot satisfy a schema, but it may be what cured any other error.
        let changes_data =
            changes.iter().any(|change| is_incidental(change) && failed.arguments.contains_key(&change.name));
        if dropped.count() > 1 || changes_data && !rejects_argument(repair) {
            return Vec::new();
        }
        changes.retain(is_named);
    }
    // If more changed than the name of the missing thing, the retry is another request.
    let is_other_request = is_missing && changed > 1;
    let basis = match changes.iter().map(|change| change.basis).min() {
        Some(weakest) if !is_other_request => weakest,
        _ => Basis::Doubtful,
    };
    let advice: Option<Vec<Clause>> = changes.into_iter().map(|change| change.advice).collect();
    let mut advice = advice.unwrap_or_default();
    advice.dedup();
    if advice.len() > MAX_CHANGES {
        Vec::new()
    } else {
        advice.into_iter().map(|clause| Instruction { basis, ..Instruction::new(clause) }).collect()
    }
}

/// Whether the retry asks the tool for something else. Only an operation that the tool rejects can be replaced.
fn changes_operation(repair: &Repair<'_>, failed: &Call, retry: &Call) -> bool {
    let line = repair.error.line();
    let misses_argument = regex!("(?i)required").is_match(line);
    let is_rejected = |key: &str| mentions(line, key) && (failed.text(key).is_none() || !misses_argument);
    OPERATION_KEYS.iter().any(|key| failed.text(key) != retry.text(key) && !is_rejected(key))
}

/// Whether the error is about the form of the arguments, not about their effect.
fn rejects_argument(repair: &Repair<'_>) -> bool {
    regex!(r"(?i)valid|expected|unknown|unsupported|requir|missing|must|not allowed|is false|available")
        .is_match(repair.error.line())
}

fn asks_for_order(repair: &Repair<'_>) -> bool {
    regex!(r"(?i)\b(first|before)\b").is_match(repair.error.line())
}

/// The shell commands that made the unchanged retry work.
fn shell_setup(repair: &Repair<'_>) -> Option<Instruction> {
    let commands = setup::choose(repair, false).filter(|commands| !commands.is_empty())?;
    if confounder::omits_command(repair, &commands) {
        return None;
    }
    setup::describe(repair, &commands)
}
