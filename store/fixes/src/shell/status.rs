//! Decides whether a script's exit status says anything about one of its commands.

use super::{Command, parse};
use crate::text::among;

/// Sets `hides_status`. Each of `separators` follows the command with the same index; the last may be absent.
pub(super) fn mark_hidden(commands: &mut [Command], separators: &[&str]) {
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
    if !among(command.program(), "sh bash") {
        return false;
    }
    let Some(script) = command.inline_script() else { return false };
    // A script that starts yet another shell is not followed, which bounds the recursion.
    regex!(r"\b(ba)?sh\s").is_match(script) || parse(script).iter().any(|inner| inner.hides_status)
}
