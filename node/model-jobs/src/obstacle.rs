//! Tells a run that met an obstacle from one that went smoothly.

use folklore_fixes::{failure, is_refused_call};
use folklore_privacy::pieces;
use folklore_store::run::Step;

const MAX_MESSAGE_BYTES: usize = 300;
const MIN_MESSAGE_WORDS: usize = 3;
/// The calls after a refused one in which its retry is looked for.
const MAX_RETRY_CALLS: usize = 8;
/// Words by which a sentence says that a request was not carried out.
const REFUSAL_WORDS: &str = "no not cannot unable must needs required requires missing lacks invalid insufficient \
    exceeds exceeded denied rejected refused failed forbidden unauthorized expired locked blocked closed disabled suspended";

/// Whether a call has failed, or was turned down in plain words and then tried again.
pub fn has_obstacle(steps: &[Step]) -> bool {
    let calls: Vec<&Step> = steps.iter().filter(|step| step.is_call()).collect();
    calls
        .iter()
        .enumerate()
        .any(|(at, call)| failure(&call.action, &call.observation).is_some() || was_refused(call, &calls[at + 1..]))
}

/// A sentence in any language counts if the very same call got another answer later.
fn was_refused(call: &Step, later: &[&Step]) -> bool {
    let may_be_error = is_bare_message(&call.observation) || call.status().is_failure();
    if !may_be_error || is_refused_call(&call.observation) {
        return false;
    }
    let is_plain_refusal = call.status().is_failure() || is_refusal(&call.observation);
    later.iter().take(MAX_RETRY_CALLS).any(|retry| {
        let has_same_tool = retry.action.split_whitespace().next() == call.action.split_whitespace().next();
        retry.observation != call.observation && (retry.action == call.action || (has_same_tool && is_plain_refusal))
    })
}

/// Whether a result is a short sentence, as the bare message of an exception is. A person's refusal is none.
pub fn is_bare_message(result: &str) -> bool {
    let result = result.trim();
    result.len() <= MAX_MESSAGE_BYTES
        && !result.starts_with(['{', '[', '<'])
        && !result.contains('\n')
        && result.split_whitespace().count() >= MIN_MESSAGE_WORDS
        && !is_refused_call(result)
}

pub fn is_refusal(result: &str) -> bool {
    let is_listed = |word: &str| REFUSAL_WORDS.split(' ').any(|listed| listed.eq_ignore_ascii_case(word));
    result.contains("n't ") || pieces(result).any(is_listed)
}

/// The tool that a step calls. `None` for a message or a shell command.
pub fn tool_of(step: &Step) -> Option<&str> {
    let (tool, _) = step.action.split_once(" {")?;
    Some(tool).filter(|tool| !tool.contains([' ', '\n']) && !tool.ends_with(':'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_plain_sentence_is_an_obstacle_only_if_the_agent_tried_again() {
        for (calls, expected) in [
            (vec![("respond: card_arrival", "")], false),
            (vec![("refund {}", "Error: the card is blocked")], true),
            (vec![("close {}", "The ticket is closed."), ("notify {}", "sent")], false),
            (vec![("find {\"n\":1}", "It has been shipped."), ("find {\"n\":2}", "It has been paid.")], false),
            (vec![("pay {\"n\":1}", "That card has expired."), ("pay {\"n\":2}", "paid")], true),
            (vec![("pay {}", "The tool call was denied."), ("unlock {}", "ok"), ("pay {}", "paid")], false),
            (vec![("pay {}", "Das Konto ist gesperrt."), ("unlock {}", "ok"), ("pay {}", "bezahlt")], true),
        ] {
            let step =
                |call: &(&str, &str)| Step { action: call.0.into(), observation: call.1.into(), ..Step::default() };
            assert_eq!(has_obstacle(&calls.iter().map(step).collect::<Vec<_>>()), expected, "{calls:?}");
        }
    }
}
