//! Decides whether a script's exit status says anything about one of its commands.

use crate::goal::is_unrecognized;
use crate::shell::{self, Command};
use crate::text::among;

/// Sets `hides_status`. Each of `separators` follows the command with the same index; the last may be absent.
pub(crate) fn mark_hidden(commands: &mut [Command], separators: &[&str]) {
    let set_options = || commands.iter().filter(|command| command.words[0] == "set").flat_map(|set| &set.words[1..]);
    let stops_at_failure = set_options().any(|option| regex!("^(-[a-z]*e[a-z]*|errexit)$").is_match(option))
        && set_options().all(|option| !option.starts_with('+'));
    let pipes_report = set_options().any(|option| option == "pipefail");
    let count = commands.len();
    let mut reaches_end = true;
    for (at, command) in commands.iter_mut().enumerate().rev() {
        reaches_end &= match separators.get(at).copied() {
            None | Some("&&") => true,
            Some(";" | "\n") => at + 1 == count || stops_at_failure,
            Some(_) => false,
        };
        let is_fallback = at > 0 && separators.get(at - 1) == Some(&"||");
        let is_conditional = among(&command.words[0], "! if elif then else while until do");
        let is_piped = command.view.iter().any(|word| word == "|") && !pipes_report;
        command.hides_status = !reaches_end || is_fallback || is_conditional || is_piped || hides_within(command);
    }
}

/// Whether the command is a shell whose own script hides a status.
fn hides_within(command: &Command) -> bool {
    let script = command.inline_script().filter(|_| among(command.program(), "sh bash"));
    // A script that starts yet another shell is not followed, which bounds the recursion.
    script.is_some_and(|script| {
        regex!(r"\b(ba)?sh\s").is_match(script) || shell::parse(script).iter().any(|inner| inner.hides_status)
    })
}

/// Whether a step in which no error was seen shows that `retry` got past the error of `failed`.
///
/// Its status shows that. Without one, only the very view that displayed the error can show that it is gone, and only
/// if nothing in the output `is_doubtful`.
pub(crate) fn shows_error_gone(failed: &Command, retry: &Command, is_doubtful: bool) -> bool {
    !retry.hides_status || failed.hides_status && failed.view == retry.view && !is_doubtful
}

/// Whether `error` comes from a later stage of the command's pipeline.
pub(crate) fn is_error_of_filter(command: &Command, error: &str) -> bool {
    let mut programs = command.text.split('|').skip(1).filter_map(|stage| stage.split_whitespace().next());
    let reporter = error.split([':', '：']).next();
    programs.any(|program| Some(program) == reporter || is_unrecognized(program, error))
}
