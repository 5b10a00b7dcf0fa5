//! Decides whether an error line identifies the cause that a fix removes.
//!
//! A lesson is offered wherever its error line appears. A fix that was right in its run still misleads if that line
//! usually has another cause.

use crate::condition;
use crate::fix::{Basis, Instruction, Kind, Repair};
use crate::outcome::{has_usual_remedy, is_launch_error, is_missing_project, is_runtime_bug, is_summary, ran_tests};
use crate::shell::Command;
use crate::signature::ErrorSignature;
use crate::text::{among, clip, share_stem};

/// Characters of an error line that advice quotes.
pub(crate) const MAX_QUOTED_CHARS: usize = 140;
/// Among more lines that look like errors, the chosen one may be a symptom or a mere log message.
const MAX_ERROR_LINES: usize = 3;

/// Whether other occurrences of the error line probably have the cause that `fix` removes.
pub(crate) fn identifies_cause(repair: &Repair<'_>, fix: &[Instruction], basis: Basis) -> bool {
    let error = repair.error;
    // These errors have their usual remedies. Any other fix is for a rare cause.
    if is_launch_error(error) || has_usual_remedy(error) || is_missing_project(error) {
        return basis >= Basis::Usual;
    }
    let quoted = clip(&error.display(|_| false), MAX_QUOTED_CHARS);
    // A summary repeats the step that failed, so any change to that step shares words with it.
    let repeats_step = is_summary(error) && fix.iter().any(|part| part.kind == Kind::Edit);
    let shares_words = condition::introduced_stems(repair, fix).iter().any(|stem| share_stem(stem, &quoted));
    let is_credible = basis == Basis::Requested || stays_within_tool(repair, fix);
    matches!(basis, Basis::Evident | Basis::Usual)
        || shares_words && !repeats_step
        || condition::cause(repair, fix).is_some()
        || is_credible && is_diagnosis(repair, basis, &quoted)
}

/// Whether one tool both reported the error and cured it: a tool call, or a bare subcommand such as `reindex`.
fn stays_within_tool(repair: &Repair<'_>, fix: &[Instruction]) -> bool {
    let Some(failed) = repair.failed.command else { return true };
    let is_subcommand = |command: &Command| command.program() == failed.program() && command.words.len() == 2;
    // These programs report the errors of whatever they run or fetch.
    let is_general = among(failed.program(), "git make npm pnpm yarn bun cargo go uv pip poetry docker");
    !is_general && matches!(fix, [part] if matches!(&part.commands[..], [command] if is_subcommand(command)))
}

/// Whether the line is a tool's own, specific account of the failure, although it does not point at the fix.
fn is_diagnosis(repair: &Repair<'_>, basis: Basis, quoted: &str) -> bool {
    let error = repair.error;
    let output = repair.output();
    let is_generic = is_summary(error)
        || is_runtime_bug(error)
        || regex!(r"(?i)(server|internal|unknown|unexpected) (error|response)|\b(400|422|500)\b").is_match(quoted);
    let mut lines: Vec<String> = ErrorSignature::candidates(output).map(|line| line.tag()).collect();
    lines.sort();
    lines.dedup();
    let stands_out = lines.len() <= MAX_ERROR_LINES && !ran_tests(output);
    !is_generic
        && match basis {
            Basis::Requested => stands_out || ErrorSignature::of(output).is_some(),
            _ => stands_out && !error.hides_subject(),
        }
}
