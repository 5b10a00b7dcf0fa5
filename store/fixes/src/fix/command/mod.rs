//! Fixes that change the command line.

mod basis;

use super::{Clause, Instruction, Repair, Verb, setup};
use crate::action::ToolKind;
use crate::goal::{INSTALL_VERBS, essence, installs, is_offered_replacement, is_respelling, runs_tests, skips_check};
use crate::outcome::{
    is_launch_error, is_missing_module, is_missing_program, is_syntax_error, is_transient, is_unresolved,
    is_usage_error, is_wrong_pattern,
};
use crate::shell::{Command, is_assignment, is_interpreter, unquote};
use crate::text::{among, basename, has_extension, is_id, is_typo, mentions, stems};

/// Real programs whose names are one letter apart.
const NEAR_NAMES: &str = "npm pnpm npx pip pipx cc gcc g++ make gmake cmake sed gsed awk gawk mvn gradle sh zsh rg ag";
/// With more words changed, it is unclear which of them mattered.
const MAX_CHANGED_WORDS: usize = 5;
/// Longest changed part of a command that is still advice.
const MAX_CHANGE_BYTES: usize = 160;

/// How the retry's command differs. `None` if the difference explains the success but teaches nothing.
pub(super) fn fix(repair: &Repair<'_>) -> Option<Vec<Instruction>> {
    let (failed, retry) = (repair.failed.command?, repair.retry.command?);
    // The error may come from a later stage of the pipeline.
    let consumer = |command: &Command| command.display().split_once(" | ").map(|(_, rest)| rest.to_owned());
    if failed.inline_script().is_none() && consumer(failed) != consumer(retry) {
        return None;
    }
    let variables: Vec<&str> = environment(retry).filter(|word| !environment(failed).any(|old| old == *word)).collect();
    let is_tied = |variable: &&str| variable.contains("PATH=") || is_echoed(repair, variable);
    if !variables.is_empty() && !repair.is_controlled(2) && !variables.iter().any(is_tied) {
        return None;
    }
    // Another value for a variable is another input, unless the error is about that variable.
    let is_input = |variable: &&str| {
        let name = variable.split('=').next().unwrap_or_default();
        !is_tied(&&variable[..=name.len()]) && environment(failed).any(|old| old.split('=').next() == Some(name))
    };
    if variables.iter().any(is_input) {
        return None;
    }
    // Code can fail to parse for countless reasons, and the message would not tell when the variable is one.
    if !variables.is_empty() && is_syntax_error(repair.error) {
        return None;
    }
    let mut fix = Vec::new();
    if !variables.is_empty() {
        let basis = setup::basis::of_variables(repair, &variables);
        fix.push(Instruction { basis, ..setup::set_variables(&variables) });
    }
    let (old, new) = (words(repair, failed), words(repair, retry));
    if old != new {
        // If both a variable and the program changed, either change may be unnecessary.
        if !fix.is_empty() && old.first() != new.first() {
            return None;
        }
        let removed = old.iter().copied().filter(|word| !new.contains(word)).collect();
        let added = new.iter().copied().filter(|word| !old.contains(word)).collect();
        let change = WordChange { repair, failed, old, new, removed, added };
        let instruction = change.instruction().filter(|it| it.clause.to_string().len() <= MAX_CHANGE_BYTES)?;
        fix.push(Instruction { basis: basis::of(&change)?, ..instruction });
    }
    Some(fix)
}

/// The words of the failed command and of the retry.
struct WordChange<'a> {
    repair: &'a Repair<'a>,
    failed: &'a Command,
    old: Vec<&'a str>,
    new: Vec<&'a str>,
    removed: Vec<&'a str>,
    added: Vec<&'a str>,
}

impl WordChange<'_> {
    fn instruction(&self) -> Option<Instruction> {
        let Self { repair, new, removed, added, .. } = self;
        if self.quotes_pattern() {
            let clause = Clause::Prose("put quotes around arguments that contain *, ? or [".to_owned());
            return is_wrong_pattern(repair.error).then(|| Instruction::new(clause));
        }
        if let ([old], [new]) = (&removed[..], &added[..])
            && self.keeps_program()
            && repair.is_controlled(2)
            && is_respelling(unquote(old), unquote(new), repair.error.line())
        {
            if let Some(case) =
                [("upper", old.to_uppercase()), ("lower", old.to_lowercase())].iter().find(|c| c.1 == *new)
            {
                let instruction = Instruction::new(Clause::Prose(format!("write the argument in {} case", case.0)));
                return Some(Instruction { generalises: true, ..instruction });
            }
            // A number or path is one task's value, whatever form the tool wants it in.
            let is_value = old.contains(|c: char| c.is_ascii_digit() || c == '/');
            let shown = |word: &str| if is_value { word.replace(unquote(old), "<value>") } else { word.to_owned() };
            return Some(Instruction::new(Clause::instead_of(Verb::Use, &shown(new), &shown(old))));
        }
        if repair.is_controlled(2) && is_offered_replacement(self.failed, repair.retry.command?, repair.error.line()) {
            return replacement(new, &self.old).map(Instruction::new);
        }
        let last = words(repair, repair.last.command?);
        let was_undone = new.first() != last.first() || added.iter().any(|w| !last.contains(w) && !is_target(w));
        // In a long script, words change for many reasons.
        let is_attributable = is_launch_error(repair.error) || repair.has_few_commands();
        if was_undone
            || !is_attributable
            || self.old.first()?.starts_with('-')
            || self.is_slip()
            || self.is_evasion()
            || !is_explained(repair, removed, added)
        {
            return None;
        }
        if self.keeps_program() { self.other_arguments().map(Instruction::new) } else { self.other_program() }
    }

    fn keeps_program(&self) -> bool {
        self.old.first() == self.new.first()
    }

    fn quotes_pattern(&self) -> bool {
        let was_quoted =
            |word: &str| self.added.iter().any(|new| unquote(new) == word || new.replace('\\', "") == word);
        self.removed.iter().any(|word| word.contains(['*', '?', '[']) && was_quoted(word))
    }

    fn is_blamed(&self, word: &str) -> bool {
        mentions(self.repair.error.line(), basename(unquote(word)))
    }

    fn blamed_option(&self) -> Option<&str> {
        let is_rejected = regex!(
            r"(?i)unknown|unrecogni|unexpected|no such|(invalid|illegal|bad) (option|flag)|support|deprecated|be used"
        );
        // The line may start with the command that prints it.
        let message = self.repair.error.line().rsplit(": error: ").next()?;
        let is_blamed = |word: &&str| word.starts_with('-') && mentions(message, basename(unquote(word)));
        let option = self.removed.iter().copied().find(is_blamed)?;
        is_rejected.is_match(message).then_some(option)
    }

    /// A typo, a wrong path, or a mistake that only this task's own script or feature allows.
    fn is_slip(&self) -> bool {
        let Self { repair, failed, old, new, removed, added } = self;
        let is_misspelt = |word: &&str| !among(word, NEAR_NAMES) && added.iter().any(|new| is_typo(word, new));
        let is_wrong_path = |word: &&str| {
            is_target(word)
                && self.is_blamed(word)
                && !old.windows(2).any(|pair| pair[0] == "-m" && removed.contains(&pair[1]))
        };
        let is_requested =
            |word: &&str| word.starts_with("--") && added.is_empty() && mentions(repair.trace.task, word);
        let is_own_interface =
            is_interpreter(failed.program()) && [old, new].iter().all(|w| w.get(1) == Some(&"<script>"));
        let is_misplaced = failed.argv().next().is_some_and(|a| {
            let is_elsewhere = |b: &&str| *b != a && basename(a) == basename(b);
            let other = repair.retry.command.and_then(|retry| retry.argv().take(2).find(is_elsewhere));
            other.is_some_and(|b| {
                has_extension(a) && a.strip_prefix("./") != Some(b) || a.contains('/') && b.contains("/tmp/")
            })
        });
        let only_looks = ToolKind::of_command(failed) != ToolKind::Execute
            && self.blamed_option().is_none()
            && !added.iter().any(|word| word.starts_with("--") && (repair.suggests(word) || is_echoed(repair, word)));
        is_usage_error(repair.error) && removed.iter().any(is_misspelt)
            || is_misplaced
            || removed.iter().any(is_requested)
            || self.keeps_program() && (is_own_interface || only_looks || removed.iter().any(is_wrong_path))
    }

    /// Skipping a check, or selecting fewer tests, avoids an error without fixing it.
    fn is_evasion(&self) -> bool {
        let selects = regex!(r"^(-k|-t|-run|--(ignore|deselect|exclude|grep|filter|lib|test).*)$");
        let names_tests = self.removed.is_empty()
            && self.added.first().is_some_and(|word| !word.starts_with('-') && !is_assignment(word));
        let narrows = names_tests || self.added.iter().any(|word| selects.is_match(word));
        let names_file = self.keeps_program() && names_tests && self.added.iter().all(|word| is_target(word));
        let overrides = |word: &&str| regex!("^--(force|no-cache)|^-f$").is_match(word) && !self.repair.suggests(word);
        // Without its privileges a command does less, or gets them in a way that the step does not show.
        let drops_privileges = self.removed.contains(&"sudo") && self.repair.error.line().contains("password");
        // Another interpreter's installer puts the package where this one does not look.
        let installs_elsewhere = installs(self.failed) && !self.keeps_program() && is_missing_module(self.repair.error);
        // Without such an option the command acts, where it was meant to report.
        let drops_safeguard = self.removed.iter().any(|word| regex!("^--(check|dry-run|diff|no-?op)").is_match(word));
        // Another selection of rules has other findings.
        let rechecks = self.failed.argv().any(|word| regex!(r"lint|^(check|clippy|ruff|flake8|mypy)$").is_match(word))
            && self.keeps_program()
            && !is_usage_error(self.repair.error)
            && !self.added.iter().any(|word| among(word, "--fix --write") || self.repair.suggests(word));
        // A query about a program succeeds whether or not the program works.
        let only_asks =
            !self.keeps_program() && self.added.iter().any(|word| among(word, "list show info type which help"));
        names_file
            || only_asks
            || drops_safeguard
            || rechecks
            || installs_elsewhere
            || self.added.contains(&"sudo")
            || drops_privileges
            || self.added.iter().any(overrides)
            || self
                .added
                .iter()
                .any(|word| skips_check(word) || regex!("^--(filter|exclude|ignore=)|^-only-").is_match(word))
            || runs_tests(self.failed) && self.keeps_program() && narrows && self.blamed_option().is_none()
    }

    fn other_arguments(&self) -> Option<Clause> {
        let Self { old, new, removed, added, .. } = self;
        let options = |words: &[&str]| words.iter().filter(|word| word.starts_with('-')).count();
        if let Some(option) = self.blamed_option() {
            // Without the option, or with an unrelated one, the command runs but may do something else.
            let successor = new.get(old.iter().position(|word| *word == option)?)?;
            let is_alike = self.repair.suggests(successor) || strsim::jaro(successor, option) > 0.75;
            let is_swap = options(removed) == 1 && options(added) == 1 && added.contains(successor);
            return (is_swap && is_alike && successor.starts_with('-'))
                .then(|| Clause::instead_of(Verb::Use, successor, option));
        }
        if removed.is_empty() {
            return self.added_options();
        }
        if !self.is_equivalent_swap() {
            return None;
        }
        if let ([before], [after]) = (&removed[..], &added[..])
            && let (Some((before, old_value)), Some((after, value))) = (before.split_once('='), after.split_once('='))
            && old_value == value
        {
            return Some(Clause::instead_of(Verb::Use, after, before));
        }
        if old.len() <= 4 {
            return replacement(new, old);
        }
        // In a long command, the other arguments are this task's.
        let (before, after) = (changed_part(old, new), changed_part(new, old));
        // A value that both forms share amid the change is this task's too.
        if after.len() > added.len() + 1 {
            return None;
        }
        replacement(after, before)
    }

    /// Advice to add the options that only the retry has, with an ellipsis for each value that is this task's.
    fn added_options(&self) -> Option<Clause> {
        let Self { old, new, added, .. } = self;
        let part = changed_part(new, old);
        let is_subject = |at: usize| {
            at > 0 && part[at] != part[at - 1] && !part[at - 1].starts_with('-') && self.is_blamed(part[at])
        };
        // The value of a required option was this task's choice, unless the tool proposed it.
        let is_choice = |word: &str| {
            self.repair.error.line().contains("is required")
                && !word.starts_with('-')
                && !is_assignment(word)
                && !mentions(self.repair.output(), word)
        };
        // A value that is made from an operand is this task's too.
        let is_derived = |word: &str| {
            let names = self.failed.operands().filter(|operand| is_target(operand)).map(basename);
            !word.starts_with('-') && names.filter(|name| name.len() > 3).any(|name| word.contains(name))
        };
        let shown = |at: usize| {
            if part[at].contains(' ')
                || is_derived(part[at])
                || part[at].starts_with("/tmp/")
                || is_choice(part[at])
                || is_id(part[at])
                || is_subject(at)
                || at > 0 && part[at - 1] == "--force"
            {
                "…"
            } else {
                part[at]
            }
        };
        let shown: Vec<&str> = (0..part.len()).map(shown).collect();
        let is_option = added.first().is_some_and(|word| word.starts_with(['-', '+']) || is_assignment(word));
        // A one-letter option whose value is hidden is no advice.
        let is_blank = matches!(shown[..], [option, "…"] if option.len() == 2);
        let is_plain = !part.contains(&"--")
            && !part.iter().any(|word| word.contains('\n'))
            && !added.iter().any(|word| word.contains('{'));
        let is_contiguous = part.len() <= added.len() + 1;
        (is_option && !is_blank && is_contiguous && is_plain)
            .then(|| Clause::new(Verb::Add, shown.join(" "), " to the command"))
    }

    /// Whether the new words do what the old ones were meant to. Any other script would succeed too.
    fn is_equivalent_swap(&self) -> bool {
        let Self { repair, failed, removed, added, .. } = self;
        if added.is_empty() || added.len() + removed.len() > MAX_CHANGED_WORDS {
            return false;
        }
        let (old, new) = (removed.join(" "), added.join(" "));
        let is_named = removed.iter().any(|word| self.is_blamed(word) || is_echoed(repair, word));
        if old.starts_with('-') && new.starts_with('-') {
            let is_cluster = !old.starts_with("--") && strsim::levenshtein(&old, &new) <= 1;
            let is_variant = is_cluster || old.split('=').next() == new.split('=').next();
            return (is_variant || is_named && added.len() == removed.len())
                && !regex!(r"(?i)block|danger|discard").is_match(repair.error.line());
        }
        // Another runner does the same job; another test does not.
        let has_launcher = self.old.get(1).is_some_and(|word| among(word, "-m run exec"));
        let runner_words = if has_launcher { 3 } else { 2 };
        let swaps_runner = self.old.iter().take(runner_words).any(|word| removed.contains(word));
        let both_test =
            swaps_runner && runs_tests(failed) && (new == "check" || repair.retry.command.is_some_and(runs_tests));
        let is_renamed = regex!(r"(?i)script|command|target|task").is_match(repair.error.line())
            && !stems(&old).is_disjoint(&stems(&new))
            || old.starts_with(&new);
        let is_offered = self.is_blamed(&new)
            && regex!(r"(?i)\b(use|mean|instead|try|one of|choose|expected|removed|renamed|replaced)\b")
                .is_match(repair.error.line());
        let is_same_package = stems(&old).iter().any(|stem| new.to_lowercase().contains(stem)) || repair.suggests(&new);
        let is_version = [&old, &new].iter().all(|word| regex!(r"^[0-9.]+$").is_match(word));
        is_version || is_named && (both_test || installs(failed) && is_same_package || is_renamed || is_offered)
    }

    fn other_program(&self) -> Option<Instruction> {
        let (old, new) = (&self.old[..], &self.new[..]);
        if old.strip_prefix(&["sudo"]) == Some(new) && is_missing_program(self.repair.error) {
            return Some(Instruction::new(Clause::new(Verb::RunWithout, "sudo", "")));
        }
        // What is searched for is this task's choice.
        if ToolKind::of_command(self.failed) == ToolKind::Search {
            let options = new.iter().skip(1).take_while(|word| regex!("^-[a-zA-Z]{1,4}$").is_match(word)).count();
            return replacement(new.get(..=options)?, old.get(..1)?).map(Instruction::new);
        }
        if basename(unquote(new.first()?)) == old[0] && old[1..] == new[1..] {
            return replacement(&new[..1], &old[..1]).map(Instruction::new);
        }
        // The options after the first shared word were this task's choice.
        let start = |words: &[&str], other: &[&str]| {
            let is_value = |at: usize| at > 0 && words[at - 1].starts_with("--") && words[at - 1] != "--";
            let shared = (0..words.len())
                .find(|&at| other.contains(&words[at]) && words[at] != "-m" && !is_value(at))
                .unwrap_or(0);
            let is_rest = |word: &&str| {
                word.starts_with("--")
                    || (word.starts_with('-') && *word != "-g" || is_target(word)) && other.contains(word)
            };
            let from = shared.max(1).min(words.len());
            words[from..].iter().position(is_rest).map_or(words.len(), |at| from + at)
        };
        let launches_script = old.first().is_some_and(|program| is_target(program) && new.contains(program));
        let (old, new) = if launches_script { (old, new) } else { (&old[..start(old, new)], &new[..start(new, old)]) };
        // An option that the advice leaves out may be the real fix, unless the old program was missing altogether.
        let omits_option = self.added.iter().any(|word| word.starts_with("--") && !new.contains(word));
        let is_missing = is_launch_error(self.repair.error);
        // Some steps later, an unrelated program on the same input does another job.
        let is_related = new.iter().any(|word| strsim::jaro(basename(word), self.failed.program()) > 0.7);
        // A program that takes other options does another job too.
        let keeps_options =
            !self.removed.iter().any(|word| word.starts_with('-') && *word != "-m") && !self.added.contains(&"-");
        let omits_program = self.new[new.len()..].iter().any(|word| mentions(word, self.failed.program()));
        if omits_option && (!is_missing || omits_program || installs(self.failed))
            || !(is_related || runs_tests(self.failed) || self.repair.is_within(2) && keeps_options)
        {
            return None;
        }
        // The packages that both commands install were this task's choice too.
        let is_package = |(a, b): &(&&str, &&str)| a == b && !a.starts_with('-') && !among(a, INSTALL_VERBS);
        let packages = if installs(self.failed) {
            old.iter().rev().zip(new.iter().rev()).take_while(is_package).count()
        } else {
            0
        };
        let (old, new) = (&old[..old.len() - packages], &new[..new.len() - packages]);
        let key = format!("{:?} for {:?}", changed_part(new, old), changed_part(old, new));
        Some(Instruction { key, ..Instruction::new(replacement(new, old)?) })
    }
}

fn replacement(new: &[&str], old: &[&str]) -> Option<Clause> {
    let (new, old) = (without_targets(new, old), without_targets(old, new));
    let is_only_wrapper = among(&new, "sudo env time timeout nohup xargs npx");
    (new != old && !is_only_wrapper && !new.starts_with('…') && !old.starts_with(&format!("{new} ")))
        .then(|| Clause::instead_of(Verb::Use, &new, &old))
}

/// Whether the error accounts for the change. Otherwise the agent probably went on to something else.
fn is_explained(repair: &Repair<'_>, removed: &[&str], added: &[&str]) -> bool {
    let (Some(failed), Some(retry)) = (repair.failed.command, repair.retry.command) else { return false };
    let error = repair.error.display(|_| false);
    let name =
        |word: &str| basename(unquote(word)).trim_start_matches('-').split('=').next().unwrap_or_default().to_owned();
    let is_blamed = is_usage_error(repair.error)
        || regex!(r"(?i)\buse\b|support|invalid|illegal|deprecated|removed|renamed|replaced|instead").is_match(&error);
    let is_blamed = is_blamed && removed.iter().any(|word| mentions(&error, &name(word)));
    let is_suggested = added.iter().any(|word| word.starts_with("--") && repair.suggests(word))
        || failed.program() != retry.program() && mentions(&error, retry.program());
    let is_environmental = is_usage_error(repair.error)
        || is_unresolved(repair.error)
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
    let is_printed = |word: &&str| repair.output().contains(&name(word));
    let adds_option = removed.is_empty()
        && added.first().is_some_and(|word| word.starts_with('-') && added.iter().skip(2).all(is_printed));
    // A small change that is retried at once is an experiment of its own, unless a flaky test decides it.
    let is_experiment = repair.is_controlled(2) && added.len() <= 3 && (!runs_tests(failed) || is_environmental);
    let is_tied = repair.is_within(4)
        && added.len() <= 3
        && (removed.is_empty() && is_unresolved(repair.error)
            || added.iter().any(|word| word.starts_with('-') && is_echoed(repair, word)));
    let is_other_job = failed.program() == retry.program()
        && !runs_tests(retry)
        && is_unresolved(repair.error)
        && !error.contains("deprecated")
        && !added.iter().any(|word| mentions(&error, word));
    let moves_elsewhere = added.iter().any(|word| regex!("^/(Users|home|tmp)/").is_match(word))
        && !is_unresolved(repair.error)
        && !is_usage_error(repair.error);
    // Unless the retry names another address, the server has come up meanwhile.
    let is_server_starting = regex!(r"(?i)(n't|not|to) connect|connection refused").is_match(&error)
        && !added.iter().any(|word| regex!(r"(?i)host|port|proxy|sock|^-[hpPx46]$").is_match(word));
    is_blamed && (is_relaunched || repair.is_within(5)) && !is_other_job
        || is_suggested && added.len() <= 3 && removed.len() <= 2
        || is_relaunched && is_environmental
        || (changes_options || adds_option)
            && (is_experiment || is_tied)
            && !moves_elsewhere
            && !is_transient(repair.error)
            && !is_server_starting
}

/// Whether the error has a word in common with an option or variable.
fn is_echoed(repair: &Repair<'_>, word: &str) -> bool {
    let name = word.split("=/").next().unwrap_or(word);
    !stems(name).is_disjoint(&stems(repair.error.line()))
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
fn words<'c>(repair: &Repair<'_>, command: &'c Command) -> Vec<&'c str> {
    let script = command.inline_script().or_else(|| repair.trace.script_path(command, repair.last.at));
    let is_prefix =
        |word: &&str| is_assignment(word) || regex!(r"^(do|then|env|time|timeout|[0-9]+[sm]?)$").is_match(word);
    let is_verbosity = |word: &str| {
        regex!(r"^(-[xvsq]+|-v[0-9]|--(info|debug|(stack)?trace)|--(verbos|quiet|silent|tb=|no-header).*)$")
            .is_match(word)
    };
    let words = command.words.iter().map(String::as_str).skip_while(is_prefix);
    let words = words.filter(|word| command.inline_script().is_none() || !among(word, "- -c -e"));
    let words = words.filter(|word| !is_verbosity(word) || mentions(repair.error.line(), word));
    let words = words.map(|word| if Some(unquote(word)) == script { "<script>" } else { word });
    words.chain(command.heredoc.as_ref().map(|_| "<script>")).collect()
}

/// A file, a test name or quoted text: what a command works on in one particular task.
fn is_target(word: &str) -> bool {
    let is_dotted_name = regex!(r"^[A-Za-z_]\w*(\.[A-Za-z_]\w*)+$|::").is_match(word);
    let is_path = word.contains(['/', '\\']) && !word.contains(['=', '@'])
        || has_extension(word)
        || regex!("=[0-9]{5}").is_match(word);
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
        // Another runner may take the same tests under a shorter name.
        let renames_target =
            !is_program && at > 1 && other.iter().any(|old| old != word && is_target(old) && mentions(old, word));
        let hide = renames_target
            || is_target(word) && (is_shared_input || word.contains(' ') || !is_program && !is_new_value);
        shown.push(if hide { "…" } else { word });
    }
    shown.dedup();
    shown.join(" ").trim_end_matches(" …").to_owned()
}
