//! Fixes that edit code: a missing import, or the set-up of the agent's own script.

use std::collections::BTreeSet;

use super::diff::{Hunk, hunks, imported_names, is_import};
use super::transfer::{can_teach, is_blamed, resolves_name};
use super::{Basis, Clause, Instruction, Kind, Repair, Verb, remedy};
use crate::edit::{Change, Edit, is_config};
use crate::outcome::{Outcome, is_encoding_error, is_unresolved};
use crate::text::{among, clip, identifiers, mentions, stems};

/// A hunk that adds more lines is a rewrite, not a fix.
const MAX_ADDED: usize = 9;
/// A hunk that removes more lines is a rewrite too.
const MAX_REMOVED: usize = 3;
/// The score that a hunk needs when there are others to choose from.
const MIN_SCORE: usize = 3;

pub(super) struct FileChanges {
    pub any: bool,
    /// Whether the project's source or configuration changed, as opposed to the agent's own scripts.
    pub touches_project: bool,
    pub fix: Option<Instruction>,
}

pub(super) fn changes(repair: &Repair<'_>) -> FileChanges {
    let (all, touches_project) = script_hunks(repair);
    let mut changed = all.clone();
    changed.retain(|hunk| can_teach(repair, hunk, touches_project));
    FileChanges {
        any: touches_project || !all.is_empty(),
        touches_project,
        fix: moved_import(repair, &changed)
            .or_else(|| select(repair, &changed, &all))
            .or_else(|| if all.is_empty() { added_import(repair) } else { None }),
    }
}

/// The changes to the agent's own scripts between the failure and the retry, and whether the project changed too.
fn script_hunks(repair: &Repair<'_>) -> (Vec<Hunk>, bool) {
    let Repair { trace, failed, retry, .. } = repair;
    let mut found = Vec::new();
    let mut touches_project = false;
    let runs_own_script = failed.command.is_some_and(|command| trace.script(command, failed.at).is_some());
    let mut compared: Vec<&str> = Vec::new();
    if let [Some(old), Some(new)] = [failed, retry].map(|attempt| trace.script(attempt.command?, attempt.at)) {
        found.extend(hunks(&one_statement_per_line(&old), &one_statement_per_line(&new)));
        compared.extend(retry.command.and_then(|command| trace.script_path(command, retry.at)));
    }
    for (at, step) in (failed.at + 1..).zip(repair.steps()) {
        let mut others = step.action.commands().iter().filter(|command| Some(*command) != retry.command);
        touches_project |= others.any(|command| {
            let reverts = regex!(r"^git (checkout|restore|stash|reset|revert)").is_match(&command.text);
            let rewrites = |script: String| regex!(r"\.write(lines|_text|File\w*)?\(").is_match(&script);
            reverts && failed.command.is_some_and(|failed| failed.program() != "git")
                || step.outcome == Outcome::Succeeded && trace.script(command, at).is_some_and(rewrites)
        });
        for edit in &step.edits {
            if compared.iter().any(|path| edit.is_of(path)) {
                continue;
            }
            if is_config(&edit.path) || !runs_own_script || !trace.created(&edit.path, at) {
                touches_project = true;
            } else if let Some(old) = trace.content(&edit.path, failed.at) {
                found.extend(hunks(&old, &trace.content(&edit.path, retry.at).unwrap_or_default()));
                compared.push(&edit.path);
            } else if let Change::Replace { old, new } = &edit.change {
                found.extend(hunks(old, new));
            }
        }
    }
    (found, touches_project)
}

fn one_statement_per_line(script: &str) -> String {
    if script.trim().contains('\n') { script.to_owned() } else { script.replace("; ", "\n") }
}

/// The import that supplies a missing name, where it is the only edit. Any other edit to a project is the task's work.
fn added_import(repair: &Repair<'_>) -> Option<Instruction> {
    let edits: Vec<_> = repair.steps().iter().flat_map(|step| &step.edits).collect();
    let [Edit { change: Change::Replace { old, new }, .. }] = edits[..] else { return None };
    let [hunk] = &hunks(old, new)[..] else { return None };
    // Where one of the project's own files lies is a detail of this task.
    let is_library = |line: &String| is_import(line) && !regex!(r#"['"]\.\.?/|from \."#).is_match(line);
    let supplies_name = hunk.removed.is_empty()
        && matches!(&hunk.added[..], [line] if is_library(line))
        && is_unresolved(repair.error)
        && resolves_name(repair, hunk);
    supplies_name.then(|| edit(render(hunk), fingerprint(hunk), Basis::Evident))
}

fn edit(diff: Vec<String>, key: String, basis: Basis) -> Instruction {
    let clause = Clause::Prose("change the code like this".to_owned());
    Instruction { diff, key, kind: Kind::Edit, basis, ..Instruction::new(clause) }
}

/// The fix for an import that failed because it ran before the code that it depends on.
fn moved_import(repair: &Repair<'_>, changed: &[Hunk]) -> Option<Instruction> {
    if changed.is_empty() {
        return None;
    }
    let [old, new] = [repair.failed, repair.last].map(|attempt| repair.trace.script(attempt.command?, attempt.at));
    let (old, new) = (old?, new?);
    let import = old.lines().find(|line| is_import(line) && is_blamed(repair, line.trim()))?.trim();
    let (was_above, is_above) = (old.split_once(import)?.0, new.split_once(import)?.0);
    let statements = regex!(r"(?m)^ {0,4}([a-z_]\w*\.[\w.]+)\((\))?").captures_iter(is_above);
    let calls: Vec<String> = statements
        .filter(|call| !was_above.contains(&call[1]) && old.contains(&call[1]))
        .map(|call| format!("{}({})", &call[1], if call.get(2).is_some() { "" } else { "…" }))
        .collect();
    let (first, others) = calls.split_first()?;
    let others: String = others.iter().map(|call| format!(" and `{call}`")).collect();
    let key = format!("`{first}`{others}");
    let clause = Clause::new(Verb::Run, first, format!("{others} before imports such as `{}`", clip(import, 80)));
    let instruction =
        Instruction { key, generalises: true, kind: Kind::Edit, basis: Basis::Evident, ..Instruction::new(clause) };
    (calls.len() <= 3).then_some(instruction)
}

/// How strongly the error, its traceback and the agent's reasoning point at a hunk. Reasoning alone counts for little.
fn score(repair: &Repair<'_>, hunk: &Hunk, reasoning: &str) -> usize {
    let (old, new) = hunk.texts();
    let introduced = hunk.introduced();
    let wording = stems(&repair.error.display(|_| true).replace("codec", "codec encoding"));
    let shared = |text: &str| stems(text).intersection(&wording).count().min(2);
    let is_named = repair
        .error
        .names()
        .any(|name| mentions(&old, name) != mentions(&new, name) && hunk.removed.len() <= MAX_REMOVED);
    // Replacing the failing line by something unrelated avoids the error without fixing it.
    let is_amended = |line: &String| {
        is_blamed(repair, line.trim()) && hunk.added.iter().any(|new| strsim::sorensen_dice(line, new) > 0.6)
    };
    let evidence = 2 * shared(&introduced.iter().copied().collect::<Vec<_>>().join(" "))
        + 2 * shared(&hunk.remarks).min(1)
        + 3 * usize::from(is_named)
        + 3 * usize::from(hunk.removed.iter().any(is_amended));
    let discussed = introduced.iter().filter(|word| word.len() > 5 && mentions(reasoning, word)).count();
    evidence + discussed.min(if evidence == 0 { MIN_SCORE - 1 } else { MIN_SCORE })
}

/// The one or two hunks that fixed the error. `all` includes those that were ruled out.
fn select(repair: &Repair<'_>, changed: &[Hunk], all: &[Hunk]) -> Option<Instruction> {
    let total = all.len();
    let reasoning: String = repair.steps().iter().flat_map(|step| [step.raw.think, "\n"]).collect();
    let is_moved = |line: &String| changed.iter().any(|h| h.removed.iter().any(|old| old.trim() == line.trim()));
    let is_substantial = |hunk: &Hunk| {
        if hunk.added.is_empty() {
            repair.error.names().any(|name| hunk.lines().any(|line| mentions(line, name) && !is_import(line)))
        } else {
            !hunk.added.iter().all(is_moved)
        }
    };
    // An import mostly serves another hunk, unless a missing name is the error.
    let is_helper = |hunk: &Hunk| total > 1 && hunk.lines().all(is_import) && !is_unresolved(repair.error);
    let candidates = changed.iter().filter(|hunk| is_substantial(hunk) && !is_helper(hunk));
    let mut scored: Vec<_> = candidates.map(|hunk| (score(repair, hunk, &reasoning), hunk)).collect();
    scored.sort_by_key(|(score, hunk)| (std::cmp::Reverse(*score), hunk.added.len()));
    let &(best, top) = scored.first()?;
    // The more else changed or failed on the way, the more evidence it takes.
    let failures =
        repair.steps().iter().rev().skip(1).filter(|step| matches!(step.outcome, Outcome::Failed(_))).count();
    let needed = MIN_SCORE + usize::from(total > 3) + 2 * failures.min(1);
    let is_alone =
        scored.iter().all(|(.., hunk)| hunk.introduced() == top.introduced()) && total == changed.len() && total <= 3;
    let final_script = repair.last.command.and_then(|command| repair.trace.script(command, repair.last.at));
    let was_undone = repair.last.at != repair.retry.at
        && final_script.is_some_and(|script| !top.added.iter().all(|line| script.contains(line.trim())));
    // What replaces a removed line may be in another hunk.
    let is_partial = top.added.is_empty() && total > 1;
    // Being the only change is not enough: the agent may have turned to another question.
    let is_unexplained = best == 0 && !top.removed.is_empty();
    if best < needed && !is_alone || is_unexplained || is_partial || was_undone || top.added.len() > MAX_ADDED {
        return None;
    }
    let key = fingerprint(top);
    let second = scored.iter().find(|(score, hunk)| {
        let is_close = *score >= MIN_SCORE && score * 3 >= best * 2;
        is_close && !hunk.added.is_empty() && fingerprint(hunk) != key && hunk.added.len() <= MAX_ADDED
    });
    let is_chosen = |hunk: &&Hunk| std::ptr::eq(*hunk, top) || second.is_some_and(|(.., h)| std::ptr::eq(*hunk, *h));
    let shown: Vec<&Hunk> = changed.iter().filter(|hunk| is_chosen(hunk) || completes(repair, hunk, top)).collect();
    if !is_whole(repair, &shown, all) || refers_to_new_file(repair, top) {
        return None;
    }
    let added: Vec<&str> = shown.iter().flat_map(|hunk| &hunk.added).map(String::as_str).collect();
    let basis = if remedy::is_code(repair.error, &added.join("\n")) { Basis::Usual } else { basis(repair, top) };
    let shown: Vec<Vec<String>> = shown.into_iter().map(render).collect();
    Some(Instruction { generalises: !is_unresolved(repair.error), ..edit(shown.join(&"  …".to_owned()), key, basis) })
}

fn basis(repair: &Repair<'_>, hunk: &Hunk) -> Basis {
    let error = repair.error;
    let wording = error.display(|_| false);
    let (old, new) = hunk.texts();
    let is_moved = |name: &str| hunk.changed_names().len() == 1 && old.contains(&format!(".{name}"));
    let is_replaced = |name: &str| mentions(&old, name) && (!mentions(&new, name) || is_moved(name));
    let replaces_name = hunk.removed.len() <= 2 && error.names().any(is_replaced);
    let introduced = hunk.introduced().into_iter().collect::<Vec<_>>().join(" ");
    // More uses of a name that is missing do not supply it.
    let misses_name = is_unresolved(error) || regex!("(?i)has no attribute|not a function").is_match(&wording);
    let imports_name = hunk.lines().all(is_import)
        || hunk.added.iter().any(|line| is_import(line) && error.names().any(|name| mentions(line, name)));
    // Any other line may be the script's own report, which shares words with any change to the reporting.
    let is_raised = regex!(r"^[\w.]+: ").is_match(error.line());
    let follows_error = !misses_name && !is_encoding_error(error) && !stems(&introduced).is_disjoint(&stems(&wording));
    // A private name may work, but is not what replaced the missing one.
    let is_workaround = regex!(r"(?i)\binstall \w").is_match(&wording) || regex!(r"(^| )_[a-z]").is_match(&introduced);
    let is_evident = misses_name && (imports_name || replaces_name) || is_raised && (replaces_name || follows_error);
    if is_evident && !is_workaround { Basis::Evident } else { Basis::Doubtful }
}

/// Whether the `shown` hunks work without the rest of `all`.
///
/// A script also changes for other reasons, so a hunk may be left out if it is independent of the shown ones and of the
/// error.
fn is_whole(repair: &Repair<'_>, shown: &[&Hunk], all: &[Hunk]) -> bool {
    let is_repeat = |hunk: &Hunk| {
        shown
            .iter()
            .any(|other| other.changed_names() == hunk.changed_names() && other.introduced() == hunk.introduced())
    };
    let is_needed = |hunk: &Hunk| {
        shown
            .iter()
            .any(|other| other.depends_on(hunk) || completes(repair, hunk, other) && !is_import(&hunk.added.concat()))
            || is_unresolved(repair.error) && !hunk.lines().all(is_import)
    };
    let fits = |hunk: &&Hunk| hunk.added.len() <= MAX_ADDED && hunk.removed.len() <= MAX_REMOVED;
    // A name that loses its qualifier has to be imported.
    let is_imported =
        |name: &str| shown.iter().flat_map(|hunk| &hunk.added).any(|line| is_import(line) && mentions(line, name));
    shown.iter().all(fits)
        && shown.iter().flat_map(|hunk| hunk.unqualified_names()).all(is_imported)
        && shown.iter().all(|hunk| hunk.keeps_nesting())
        && !all.iter().any(|hunk| !is_repeat(hunk) && is_needed(hunk))
}

/// Whether `hunk` imports something that `chosen` uses, or adds a call that the error asks for.
fn completes(repair: &Repair<'_>, hunk: &Hunk, chosen: &Hunk) -> bool {
    let code = chosen.added.join("\n");
    let is_used = |line: &String| imported_names(line).any(|name| mentions(&code, name));
    let is_asked = |name: &&str| repair.error.line().contains(&format!("{name}()")) && !mentions(&code, name);
    let imports = hunk.lines().all(is_import) && !chosen.lines().all(is_import) && hunk.added.iter().any(is_used);
    imports || hunk.introduced().iter().any(is_asked)
}

/// Whether a hunk starts to use a file that was written as part of the fix, and that the advice would not show.
fn refers_to_new_file(repair: &Repair<'_>, hunk: &Hunk) -> bool {
    let written = repair.steps().iter().flat_map(|step| &step.edits).filter(|e| matches!(e.change, Change::Write(_)));
    let new = written.filter(|edit| repair.trace.content(&edit.path, repair.failed.at).is_none());
    let script = repair.failed.command.and_then(|command| repair.trace.script(command, repair.failed.at));
    new.filter_map(|edit| identifiers(&edit.path).next()).any(|module| {
        let is_new = |line: &str| is_import(line) || script.as_ref().is_some_and(|old| !mentions(old, module));
        hunk.added.iter().any(|line| mentions(line, module) && is_new(line))
    })
}

/// The functions that a hunk starts to call, else its text. Variable names differ between two uses of one fix.
fn fingerprint(hunk: &Hunk) -> String {
    let (old, new) = (hunk.removed.join(" "), hunk.added.join(" "));
    let calls = regex!(r#"\b[a-z_]\w*\((['"][\w-]+)?"#).find_iter(&new).map(|call| call.as_str());
    let calls: BTreeSet<&str> = calls.filter(|call| !old.contains(call) && !among(call, "print( str( len(")).collect();
    if calls.is_empty() {
        let text = if new.is_empty() { format!("-{old}") } else { new };
        return text.replace('"', "'").split_whitespace().collect();
    }
    calls.into_iter().collect::<String>().replace('"', "'")
}

fn render(hunk: &Hunk) -> Vec<String> {
    let indent = |line: &String| line.len() - line.trim_start_matches([' ', '\t']).len();
    let margin = hunk.removed.iter().chain(&hunk.added).map(indent).min().unwrap_or(0);
    // The line above helps only where it opens the list or section that is changed.
    let context = hunk.context.iter().filter(|line| regex!(r"[\[({]$|^\[.*\]$").is_match(line));
    let mut lines: Vec<String> = context.map(|line| format!("  {}", clip(line.trim(), 120))).collect();
    for (mark, side) in [('-', &hunk.removed), ('+', &hunk.added)] {
        lines.extend(side.iter().map(|line| format!("{mark} {}", &line[margin..])));
    }
    lines
}
