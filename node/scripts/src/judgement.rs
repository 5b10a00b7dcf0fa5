//! Decides what one call of a routine shows about that routine.
//!
//! A routine that is asked for a record which does not exist has to fail, and that is no fault. Code cannot always tell
//! this from a changed format, so such a call counts neither way. The writer still reads its run, and judges it.

use folklore_script_engine::{RoutineUse, UseOutcome};
use folklore_stats::CallOutcome;
use serde_json::Value;

use crate::service::InnerCall;

/// `made` has all calls of its script.
pub(crate) fn outcome_of(call: &RoutineUse, made: &[InnerCall]) -> CallOutcome {
    if !call.warnings.is_empty() {
        return CallOutcome::Warned;
    }
    let own_calls = made.get(call.calls.clone()).unwrap_or_default();
    let last_round = own_calls.chunk_by(|one, next| one.round == next.round).next_back().unwrap_or_default();
    let has_last_round_failed = !last_round.is_empty() && last_round.iter().all(|it| it.has_failed);
    let is_missing_record = match &call.outcome {
        UseOutcome::Open => return CallOutcome::Stopped,
        UseOutcome::Aborted => return CallOutcome::Failed,
        _ if has_last_round_failed => !call.inputs.is_empty() && last_round.iter().all(says_not_found),
        UseOutcome::Returned => return CallOutcome::Returned,
        UseOutcome::Threw(_) if last_round.is_empty() => false,
        UseOutcome::Threw(error) => {
            last_round.iter().any(is_empty_result) || names_absent_input(error, call, own_calls)
        }
    };
    if is_missing_record { CallOutcome::NotFound } else { CallOutcome::Failed }
}

fn says_not_found(call: &InnerCall) -> bool {
    regex::regex!(r"(?i-u)not[ _]?found|no such|does ?not ?exist|\b404\b").is_match(&call.result.text)
}

/// Whether a result is null, an empty list, or an object that has a list and only empty ones.
fn is_empty_result(call: &InnerCall) -> bool {
    fn lists_in<'a>(value: &'a Value, lists: &mut Vec<&'a [Value]>) {
        match value {
            Value::Array(items) => lists.push(items),
            Value::Object(fields) => fields.values().for_each(|field| lists_in(field, lists)),
            _ => {}
        }
    }

    let Ok(result) = serde_json::from_str::<Value>(&call.result.text) else { return false };
    let mut lists = Vec::new();
    lists_in(&result, &mut lists);
    result.is_null() || (!lists.is_empty() && lists.iter().all(|items| items.is_empty()))
}

/// Whether the routine's error is about one of its inputs, which none of its results has.
fn names_absent_input(error: &str, call: &RoutineUse, own_calls: &[InnerCall]) -> bool {
    let is_absent = |input: &str| own_calls.iter().all(|it| says_not_found(it) || !it.result.text.contains(input));
    call.inputs.iter().any(|input| error.contains(input) && is_absent(input))
}
