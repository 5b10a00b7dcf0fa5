//! The text that a model gets at a script's end. Its first line is made by code, so no routine can hide a call.

use std::fmt::Write;

use folklore_api::{ACCOUNT_AFTER_ID, ACCOUNT_START, script_id_in};
use folklore_script_engine::Call;
use folklore_store::run::{one_line, shorten_unredacted};

use crate::service::InnerCall;

const MAX_ARGUMENT_BYTES: usize = 300;
const MAX_FAILURE_BYTES: usize = 300;
const MAX_WARNING_BYTES: usize = 300;
const MAX_REASON_BYTES: usize = 4_000;
const MAX_LAST_RESULTS_BYTES: usize = 40_000;
const STOPPED: &str = "\nThe script stopped: ";
const MADE: &str = "\nThese calls were made, and have taken effect unless they failed:";
const NOT_MADE: &str = "\nThese were next, and were not made:";
const LAST_RESULTS: &str = "\nThe results of the last round:";
const FAILED: &str = "\nThese calls failed:";
const RETURNED: &str = "\nThe script returned:";
const NO_VALUE: &str = "The script returned nothing. Its code is already the body of a function: yield calls at its top \
    level, and end with `return VALUE` to see a result.";

/// What a routine has passed to `warn`.
pub(crate) struct Warning<'a> {
    pub call_name: &'a str,
    pub text: &'a str,
}

/// A script's result without its first line and its lists of calls, which name tools that no tool's result has named.
pub fn without_account(text: &str) -> String {
    let Some(id) = script_id_in(text) else { return text.to_owned() };
    let (before, summary) = text.split_once(&format!("{ACCOUNT_START}{id}")).unwrap_or((text, ""));
    let rest = summary.split_once(']').map_or(summary, |(_, rest)| rest);
    for (heading, next_heading) in [(MADE, LAST_RESULTS), (NOT_MADE, LAST_RESULTS), (FAILED, RETURNED)] {
        if let Some((opening, lists)) = rest.split_once(heading) {
            return format!("{before}{opening}{}", lists.split_once(next_heading).map_or("", |(_, results)| results));
        }
    }
    format!("{before}{rest}")
}

/// What a script's result says went wrong: the warning of the routine with this call name, or else why the script has
/// stopped, or else its first failed call. A stored step has no field for these.
pub fn trouble_in<'a>(result: &'a str, call_name: &str) -> Option<&'a str> {
    let (_, account) = result.split_once(&format!("{ACCOUNT_START}{}", script_id_in(result)?))?;
    let headings = [warning_heading(call_name), STOPPED.to_owned(), format!("{FAILED}\n- ")];
    headings.iter().find_map(|heading| account.split_once(heading.as_str())?.1.lines().next())
}

/// Lists the failed calls, because what a script returns may claim that all went well.
pub(crate) fn of_return(id: &str, made: &[InnerCall], warnings: &[Warning<'_>], returned: Option<&str>) -> String {
    let mut text = format!("{}{}", summary(id, made), warning_lines(warnings));
    let failed = call_lines(made.iter().filter(|it| it.has_failed));
    if !failed.is_empty() {
        let _ = write!(text, "{FAILED}{failed}{RETURNED}");
    }
    let _ = write!(text, "\n{}", returned.unwrap_or(NO_VALUE));
    text
}

/// Says all that the model needs to go on without repeating a call.
pub(crate) fn of_stop(
    id: &str,
    made: &[InnerCall],
    warnings: &[Warning<'_>],
    not_made: &[Call],
    reason: &str,
) -> String {
    let mut text = format!("{}{STOPPED}{}", summary(id, made), shorten_unredacted(reason, MAX_REASON_BYTES));
    text.push_str(&warning_lines(warnings));
    if !made.is_empty() {
        let _ = write!(text, "{MADE}{}", call_lines(made));
    }
    if !not_made.is_empty() {
        text.push_str(NOT_MADE);
    }
    for call in not_made {
        // The model may have to make this call, so it needs all of the arguments.
        let _ = write!(text, "\n- {} {}", one_line(&call.tool), call.arguments);
    }
    if let Some(last_round) = made.chunk_by(|one, next| one.round == next.round).next_back() {
        text.push_str(LAST_RESULTS);
        for inner in last_round {
            let _ =
                write!(text, "\n{}", shorten_unredacted(&inner.result.text, MAX_LAST_RESULTS_BYTES / last_round.len()));
        }
    }
    text
}

/// Such as `[script abcdefghijklm called: search 1, fetch 4 (1 failed)]`.
fn summary(id: &str, made: &[InnerCall]) -> String {
    let mut tools: Vec<&str> = Vec::new();
    for inner in made {
        if !tools.contains(&inner.call.tool.as_str()) {
            tools.push(&inner.call.tool);
        }
    }
    let count = |tool: &str| {
        let calls = Vec::from_iter(made.iter().filter(|it| it.call.tool == tool));
        match calls.iter().filter(|it| it.has_failed).count() {
            0 => format!("{tool} {}", calls.len()),
            failed => format!("{tool} {} ({failed} failed)", calls.len()),
        }
    };
    let counts = Vec::from_iter(tools.into_iter().map(count));
    format!(
        "{ACCOUNT_START}{id}{ACCOUNT_AFTER_ID}{}]",
        if counts.is_empty() { "nothing".into() } else { counts.join(", ") }
    )
}

/// A line for each call, with the reason if it has failed.
fn call_lines<'a>(calls: impl IntoIterator<Item = &'a InnerCall>) -> String {
    let mut lines = String::new();
    let mut last_failure = None;
    for InnerCall { call, result, has_failed, .. } in calls {
        let _ = write!(lines, "\n- {} {}", call.tool, shorten_unredacted(call.arguments.get(), MAX_ARGUMENT_BYTES));
        if !has_failed {
            continue;
        }
        if last_failure.replace(&result.text) == Some(&result.text) {
            lines.push_str(" (failed): the same error");
        } else {
            let _ = write!(lines, " (failed): {}", shorten_unredacted(&one_line(&result.text), MAX_FAILURE_BYTES));
        }
    }
    lines
}

/// Folklore adds these, so the model reads them even if its script discards what the routine has returned.
fn warning_lines(warnings: &[Warning<'_>]) -> String {
    let mut lines = String::new();
    for Warning { call_name, text } in warnings {
        let text = shorten_unredacted(&one_line(text), MAX_WARNING_BYTES);
        let _ = write!(lines, "{}{text}", warning_heading(call_name));
    }
    lines
}

fn warning_heading(call_name: &str) -> String {
    format!("\nWarning from {call_name}, whose result may be incomplete: ")
}
