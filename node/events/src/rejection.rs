//! A rejected call as a step has it, and as feedback.
//!
//! An approver's reason is free text, and may look like an error that the agent should get past. The step of a reported
//! rejection therefore begins with a fixed sentence, which every reader of steps knows for a refusal, also at other sites.

use folklore_api::{Approver, Feedback, TimeMs};
use folklore_fixes::is_rejected_call;
use folklore_privacy::{Strictness, mask_message, mask_step, redacted};
use folklore_store::run::{MAX_REASON_BYTES, Step, clean, elide};

/// Stored steps have it, so never reword it.
const REJECTED: &str = "The tool call was rejected.";

/// The observation for a rejected call whose agent was told `result`.
pub fn rejected_observation(result: &str) -> String {
    let result = without_exit_code(result);
    if is_rejected_call(result) { result.to_owned() } else { format!("{REJECTED} {result}").trim_end().to_owned() }
}

/// The masked feedback for the step of a rejected call.
pub fn rejection_in(step: &Step, approver: Approver, strictness: Strictness, at: TimeMs) -> Feedback {
    let result = without_exit_code(&step.observation);
    let mut call = redacted(&clean(&step.action));
    let mut reason = redacted(clean(result.strip_prefix(REJECTED).unwrap_or(result)).trim());
    mask_step(&mut call, &mut reason);
    mask_message(&mut reason, strictness);
    Feedback::Rejection {
        at,
        call: elide(&call, MAX_REASON_BYTES),
        reason: elide(&reason, MAX_REASON_BYTES),
        by_staff: approver == Approver::Staff,
    }
}

/// Some frameworks flag a rejection as an error.
fn without_exit_code(result: &str) -> &str {
    let flagged = result.strip_prefix("<returncode>").and_then(|rest| rest.split_once("</returncode>"));
    flagged.map_or(result, |(_, words)| words).trim()
}
