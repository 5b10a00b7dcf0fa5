//! Recognises the result that a framework or a coding agent gives a call which a person has not allowed.
//!
//! Such a call never ran. If it is allowed later, the person has changed their mind, so nothing in between is a fix.
//! Model APIs have no field for a refusal, so most reach a step only as a sentence about the call itself. A sentence
//! about the tool's subject, such as "the payment was declined", is an ordinary error.

use crate::error_line::plain;
use crate::text::head;

/// The characters in which a refusal is looked for. A person's reason may come before it in an object.
const MAX_CHARS: usize = 2_000;

/// Whether a result says that a person refused the call, or has yet to approve it.
pub fn is_refused_call(result: &str) -> bool {
    let start = plain(head(result.trim_start(), MAX_CHARS));
    let start = start.trim();
    let is_structured = start.starts_with('{') || regex!(r#"^\[\s*[{"']"#).is_match(start);
    if is_structured {
        // The Vercel AI SDK's type of result. Its reason is free text.
        regex!(r#"["']type["']\s*:\s*["']execution-denied["']"#).is_match(start) || states_refusal(start)
    } else {
        states_refusal(start.lines().next().unwrap_or_default())
    }
}

/// Like [`is_refused_call`], without a call that still waits for its approver.
pub fn is_rejected_call(result: &str) -> bool {
    is_refused_call(result) && !regex!(r"(?i)requires confirmation, please approve").is_match(result)
}

/// Whether a sentence of `text` is a refusal. It may follow a label, or be a string in a wrapper.
fn states_refusal(text: &str) -> bool {
    regex!(
        r#"(?i)(^|["'(\[]|[:.\]] )(error )?(the |this |your |a )?("#,
        // "Tool execution was not approved." With a cause after it, a validator may have rejected the call.
        r"(tool|function)( \S+)?( call| use| execution| invocation){1,2}( was| is| has been)?",
        r#" (not approved|rejected|denied|declined)($|[.!"'])"#,
        // "This tool call requires confirmation, please approve or reject."
        r"|tool( \S+)?( call)? requires confirmation, please approve",
        // "Function call was rejected by the user"
        r"|(\S+ ){0,2}(tool|function|call|command|action|operation|execution|invocation|patch|permission)",
        r"( for)?( \S+)?( was| is| has been)?( manually)? (not approved|rejected|denied|declined|refused|cancell?ed)",
        r" by (the |a )?(user|human|operator|reviewer|approver)\b",
        // "User rejected the tool call for `refund`", "The user has declined to run this tool."
        r"|(user|human|human reviewer|operator|reviewer|approver)( has)?",
        r" (rejected|denied|declined|refused|cancell?ed|(did not|didn't) (allow|approve|confirm)|chose to skip)",
        r"( to (run|execute|approve|allow))?( the| this| your)?( mcp)?",
        r" (tools?|function|calls?|commands?|action|operation|execution|permission|approval)\b",
        r"|user doesn't want to (proceed|take this action)",
        r"|permission for this (tool use|action) (was|has been) denied",
        r"|operation cancelled\] reason:",
        // Strands: `CONFIRMATION_FAILED: Approve "refund"?`
        r"|(?-i:CONFIRMATION_FAILED): ",
        r")",
    )
    .is_match(text)
}
