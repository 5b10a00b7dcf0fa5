//! Fixes that change the command line.

use super::{Episode, Instruction};
use crate::action::ToolKind;
use crate::goal::{essence, runs_tests};
use crate::outcome::{is_transient, is_unresolved, is_usage_error};
use crate::shell::{Command, is_assignment, is_interpreter, unquote};
use crate::text::{among, basename, has_extension, is_id, is_typo, mentions};

/// Real programs whose names are one letter apart.
const NEAR_NAMES: &str = "npm pnpm npx pip pipx cc gcc g++ make gmake cmake sed gsed awk gawk mvn gradle sh zsh rg ag";
/// Longest changed part of a command that is still advice.
const MAX_CHANGE_BYTES: usize = 160;

/// How the retry's command differs. `None` if the difference explains the success but teaches nothing: a typo, a
/// wrong path, or leaving out the part that failed.
pub(super) fn fix(episode: &Episode<'_>) -> Option<Vec<Instruction>> {
    let (failed, retry) = (episode.failed.command?, episode.retry.command?);
    let (old, new) = (words(episode, failed), words(episode, retry));
    let last = words(episode, episode.last.command?);
    let variables: Vec<&str> = environment(retry).filter(|word| !environment(failed).any(|old| old == *word)).collect();
    // The error may come from a later stage of the pipeline.
    let consumer = |command: &Command| command.display().split_once(" | ").map(|(_, rest)| rest.to_owned());
    if failed.inline_script().is_none() && consumer(failed) != consumer(retry) {
        return None;
    }
    let mut fix = Vec::new();
    if !variables.is_empty() {
        fix.push(super::setup::set_variables(&variables));
    }
    if old == new {
        return Some(fix);
    }
    let removed: Vec<&str> = old.iter().copied().filter(|word| !new.contains(word)).collect();
    let added: Vec<&str> = new.iter().copied().filter(|word| !old.contains(word)).collect();
    let error = episode.error.line();
    let was_quoted = |word: &&&str| {
        added.iter().any(|new| new != *word && (unquote(new) == **word || new.replace('\\', "") == **word))
    };
    if removed.iter().find(was_quoted).is_some_and(|word| word.contains(['*', '?', '['])) {
        let text = "put quotes around arguments that contain *, ? or [";
        return regex!("(?i)match|paths must|pattern").is_match(error).then(|| vec![Instruction::new(text.to_owned())]);
    }
    let is_blamed = |word: &&str| mentions(error, basename(unquote(word)));
    let is_misspelt = |word: &&str| {
        is_usage_error(episode.error) && !among(word, NEAR_NAMES) && added.iter().any(|new| is_typo(word, new))
    };
    let same_program = old.first() == new.first();
    let is_wrong_path = |word: &&str| is_target(word) && is_blamed(word) && !old.contains(&"-m");
    let only_looks = ToolKind::of_command(failed) != ToolKind::Execute;
    // Only this task has the agent's own script, or asks for the option that does not exist yet.
    let is_own_interface =
        same_program && old.get(1) == Some(&"<script>") && new.get(1) == old.get(1) && is_interpreter(failed.program());
    let is_requested = |word: &&str| word.starts_with("--") && added.is_empty() && mentions(episode.trace.task, word);
    if is_own_interface
        || new.first() != last.first()
        || !is_explained(episode, &removed, &added)
        || removed.iter().any(is_requested)
        || removed.iter().any(is_misspelt)
        || same_program && removed.iter().any(is_wrong_path)
        || same_program && only_looks && !removed.iter().any(|word| word.starts_with('-') && is_blamed(word))
        || added.iter().any(|word| !last.contains(word) && !is_target(word))
    {
        return None;
    }
    let text = if removed.is_empty() && same_program && !added.is_empty() {
        // Selecting fewer tests avoids an error without fixing it.
        let selects = regex!(r"^(-k|-t|--(ignore|deselect|exclude|skip|grep).*|[^-].*)$").is_match(added[0]);
        if runs_tests(failed) && selects {
            return None;
        }
        format!(
            "add `{}` to the command",
            changed_part(&new, &old)
                .iter()
                .map(|word| if word.contains(' ') || is_id(word) { "…" } else { word })
                .collect::<Vec<_>>()
                .join(" ")
        )
    } else if (added.is_empty()
        || added.len() > 2 && matches!(removed[..], [word] if word.starts_with("--") && is_blamed(&word)))
        && same_program
        && !removed.is_empty()
    {
        let new: Vec<&str> = old.iter().copied().filter(|word| new.contains(word)).collect();
        removed.first().filter(|word| word.starts_with('-'))?;
        format!("use `{}` without `{}`", without_targets(&new, &old), removed.join(" "))
    } else {
        // Where the program is replaced, the options were this task's choice.
        let is_option = |word: &&str| {
            !same_program && word.starts_with("--") && word.len() > 2
                || *word == "--" && !same_program && old.contains(word)
        };
        let [new, old] = [&new, &old].map(|words| words.split(is_option).next().unwrap_or_default());
        let (new, old) = (without_targets(new, old), without_targets(old, new));
        (!old.starts_with(&format!("{new} ")) && new != old).then(|| format!("use `{new}` instead of `{old}`"))?
    };
    fix.push(Instruction::new(Some(text).filter(|text| text.len() <= MAX_CHANGE_BYTES)?));
    Some(fix)
}

/// Whether the error accounts for the change. Otherwise the agent probably went on to something else.
fn is_explained(episode: &Episode<'_>, removed: &[&str], added: &[&str]) -> bool {
    let (Some(failed), Some(retry)) = (episode.failed.command, episode.retry.command) else { return false };
    let error = episode.error.display(|_| false);
    let name =
        |word: &str| basename(unquote(word)).trim_start_matches('-').split('=').next().unwrap_or_default().to_owned();
    let is_blamed = is_usage_error(episode.error)
        || regex!(r"(?i)\buse\b|support|invalid|illegal|deprecated|instead").is_match(&error);
    let is_blamed = is_blamed && removed.iter().any(|word| mentions(&error, &name(word)));
    let is_suggested = added.iter().any(|word| word.starts_with("--") && episode.output().contains(word))
        || failed.program() != retry.program() && mentions(&error, retry.program());
    let is_environmental = is_usage_error(episode.error)
        || is_unresolved(episode.error)
        || regex!(r"(?i)syntax|version|bad |permi|root|managed|support").is_match(&error);
    let (old, new) = (essence(failed), essence(retry));
    let is_relaunched = failed.words.first() != retry.words.first()
        && (new.ends_with(old.get(1..).unwrap_or_default()) || failed.inline_script().is_some());
    let is_option = |command: &Command, word: &&str| {
        word.starts_with(['-', '+'])
            || is_assignment(word)
            || command.words.windows(2).any(|pair| pair[0].starts_with('-') && pair[1] == *word)
    };
    let changes_options = !added.is_empty()
        && added.len() <= 4
        && added.iter().all(|word| is_option(retry, word))
        && removed.iter().all(|word| is_option(failed, word));
    let is_echoed = |word: &&str| episode.output().contains(&name(word));
    let adds_option = removed.is_empty()
        && added.first().is_some_and(|word| word.starts_with('-') && added[1..].iter().all(is_echoed));
    is_blamed
        || is_suggested
        || is_relaunched && is_environmental
        || (changes_options || adds_option) && episode.is_within(4) && !is_transient(episode.error)
}

fn environment(command: &Command) -> impl Iterator<Item = &str> {
    command
        .words
        .iter()
        .map(String::as_str)
        .filter(|word| *word != "env")
        .take_while(|word| is_assignment(word))
        .filter(|word| !regex!(r"^\w*(TRACE|DEBUG|VERBOSE|_LOG|COLOR)\w*=").is_match(word))
}

/// The words that affect what a command does, with a placeholder for the agent's own script.
fn words<'c>(episode: &Episode<'_>, command: &'c Command) -> Vec<&'c str> {
    let script = command.inline_script().or_else(|| episode.trace.script_path(command, episode.last.at));
    let is_prefix = |word: &&str| is_assignment(word) || regex!(r"^(env|time|timeout|[0-9]+[sm]?)$").is_match(word);
    let is_verbosity =
        |word: &str| regex!(r"^(-[xvsq]+|-v[0-9]|--(verbos|quiet|silent|tb=|no-header).*)$").is_match(word);
    let words = command.words.iter().map(String::as_str).skip_while(is_prefix);
    let words = words.filter(|word| script.is_none() || !among(word, "- -c -e"));
    let words = words.filter(|word| !is_verbosity(word) || mentions(episode.error.line(), word));
    let words = words.map(|word| if Some(unquote(word)) == script { "<script>" } else { word });
    words.chain(command.heredoc.as_ref().map(|_| "<script>")).collect()
}

/// A file, a test name or quoted text: what a command works on in one particular task.
fn is_target(word: &str) -> bool {
    let is_dotted_name = regex!(r"^[A-Za-z_]\w*(\.[A-Za-z_]\w*)+$|::").is_match(word);
    let is_path = word.contains('/') && !word.contains(['=', '@']) || has_extension(word);
    !word.starts_with('-') && (is_path || is_id(word) || is_dotted_name || word.contains(' ') || word == "<script>")
}

/// `words` without the start and the end that it shares with `other`.
fn changed_part<'w>(words: &'w [&'w str], other: &[&str]) -> &'w [&'w str] {
    let start = words.iter().zip(other).take_while(|(a, b)| a == b).count();
    let end = words[start..].iter().rev().zip(other[start..].iter().rev()).take_while(|(a, b)| a == b).count();
    &words[start..words.len() - end]
}

/// The command with an ellipsis for its targets, and without those at its end.
fn without_targets(words: &[&str], other: &[&str]) -> String {
    let mut shown: Vec<&str> = Vec::new();
    for (at, word) in words.iter().enumerate() {
        let previous = at.checked_sub(1).map_or("", |before| words[before]);
        let is_program = at == 0 || is_interpreter(basename(previous)) || among(previous, "sudo -m");
        let is_new_value = previous.starts_with('-') && !other.contains(word);
        let is_shared_input = at + 1 == words.len() && other.last() == Some(word) && at > 0 && other.len() > 1;
        let hide = is_target(word) && (is_shared_input || word.contains(' ') || !is_program && !is_new_value);
        shown.push(if hide { "…" } else { word });
    }
    shown.dedup();
    shown.join(" ").trim_end_matches(" …").to_owned()
}
