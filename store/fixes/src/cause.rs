//! Identifies a failure by its cause, such as a lint rule, rather than by one task's file or symbol.
//!
//! The tags are stored in lessons. A cause's exact tag is that of its [`ErrorSignature`], so older lessons match too.

use std::borrow::Cow;

use crate::action::{Action, ToolKind};
use crate::error_line::is_noise;
use crate::error_tag;
use crate::goal::runs_program;
use crate::lint;
use crate::outcome::{
    Outcome, did_not_finish, is_failed_check, is_launch_error, is_missing_dependency, is_rejected_option,
    is_runtime_bug, is_syntax_error, is_unresolved, ran_tests, shows_failure_of,
};
use crate::passed_tests::without_passed_tests;
use crate::platform::restate;
use crate::shell::Command;
use crate::signature::{ErrorSignature, Output};
use crate::status::has_failure_status;
use crate::step::without_exit_code;
use crate::text::{among, clip, head};

const MAX_TEXT_CHARS: usize = 160;

/// What kind of failure a [`Cause`] is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum CauseKind {
    /// The environment, a tool or the project's workflow stood in the way.
    Pitfall,
    /// A linter cited a rule.
    LintRule,
    /// A compiler or a program rejected code. That is the task's own bug if an edit cures it.
    Code,
    /// A test found a wrong result.
    FailedCheck,
    /// A wrong path, a misused file tool, or a message that names no cause.
    Slip,
}

/// One reason for a failure.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Cause {
    /// Its kind.
    pub kind: CauseKind,
    /// The normalised error, or "lint rule NAME".
    pub text: String,
    /// The tag of this very error.
    pub exact_tag: String,
    /// The same error without the files and symbols in it, unless they are its point.
    pub general: Option<GeneralCause>,
    /// The line as the tool printed it, or the name of the lint rule.
    pub line: String,
}

/// An error without its files and symbols.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct GeneralCause {
    /// The tag that all such errors share.
    pub tag: String,
    /// The error with an ellipsis for each name.
    pub text: String,
    /// The names that were left out. A lesson that mentions one is not general.
    pub names: Vec<String>,
}

impl Cause {
    /// The tag under which occurrences are counted.
    pub fn id(&self) -> &str {
        self.general.as_ref().map_or(&self.exact_tag, |general| &general.tag)
    }

    /// The tags under which a lesson about it is stored.
    pub fn tags(&self) -> impl Iterator<Item = &str> {
        std::iter::once(self.exact_tag.as_str()).chain(self.general.as_ref().map(|general| general.tag.as_str()))
    }

    fn of_rule(rule: String) -> Self {
        let text = format!("lint rule {rule}");
        Self { kind: CauseKind::LintRule, exact_tag: error_tag::lint_rule(&rule), text, general: None, line: rule }
    }

    fn of_error(error: &ErrorSignature, kind: CauseKind) -> Self {
        // Which package, program or variable is missing decides the remedy.
        let is_variable = |name: &str| regex!("^[A-Z][A-Z0-9_]+$").is_match(name);
        let names_matter = is_missing_dependency(error) || is_unresolved(error) || error.names().any(is_variable);
        let nameless = if names_matter { None } else { error.without_names() };
        let general = nameless.map(|(tag, text)| GeneralCause {
            tag,
            text: clip(&text, MAX_TEXT_CHARS),
            names: error.names().map(str::to_owned).collect(),
        });
        let text = clip(&error.display(|_| false), MAX_TEXT_CHARS);
        Self { kind, text, exact_tag: error.tag(), general, line: error.line().to_owned() }
    }
}

/// The causes in the output of a command that is known to have failed.
pub fn causes_in(output: &str) -> Vec<Cause> {
    of_output(&Output::new(output))
}

pub(crate) fn of_output(raw: &Output<'_>) -> Vec<Cause> {
    let rules = lint::rules(&plain(raw.text));
    if !rules.is_empty() {
        return rules.into_iter().map(Cause::of_rule).collect();
    }
    errors_in(raw).iter().map(|error| Cause::of_error(error, CauseKind::Pitfall)).collect()
}

/// The causes of a step that may or may not have failed.
pub(crate) fn of_step(action: &Action, raw: &Output<'_>, outcome: &Outcome) -> Vec<Cause> {
    let start = raw.start();
    let has_status = has_failure_status(start);
    let was_stopped = *outcome == Outcome::Unknown && did_not_finish(start) && !is_guard(start);
    if *action == Action::Message || was_stopped || raw.is_refusal() {
        return Vec::new();
    }
    let commands = action.commands();
    let hides_status = commands.len() > 1 || commands.iter().any(|command| command.text.contains('|'));
    if !has_status && !hides_status && !matches!(outcome, Outcome::Failed(_)) {
        return Vec::new();
    }
    let output = plain(raw.text);
    let runs = commands.iter().any(runs_program);
    if runs && (has_status || hides_status) {
        let rules = lint::rules(&output);
        if !rules.is_empty() {
            return rules.into_iter().map(Cause::of_rule).collect();
        }
    }
    let own_message = || program_message(action, &output);
    let errors = match outcome {
        Outcome::Failed(_) if has_status || hides_status || output.lines().nth(4).is_none() => errors_in(raw),
        Outcome::Failed(_) if matches!(action, Action::Call(call) if shows_failure_of(call, raw)) => errors_in(raw),
        Outcome::Unknown if has_status && (runs || commands.is_empty()) => errors_in(raw),
        // A search fails when it finds nothing, so only a complaint about the command itself counts.
        _ if has_status => errors_in(raw).into_iter().filter(is_rejected_option).chain(own_message()).take(1).collect(),
        _ if hides_status && runs => own_message().or_else(|| failed_tests(&output)).into_iter().collect(),
        _ if hides_status => own_message().into_iter().collect(),
        _ => Vec::new(),
    };
    errors.iter().map(|error| Cause::of_error(error, classify(action, error, &output, raw))).collect()
}

/// The output without colours, carriage returns, its exit code and the tests that passed. The markup of clients stays.
fn plain(output: &str) -> String {
    without_passed_tests(&without_colours(output)).into_owned()
}

fn without_colours(output: &str) -> String {
    regex!(r"\x1b\[[0-9;]*[A-Za-z]").replace_all(without_exit_code(output), "").replace("\r\n", "\n")
}

/// Whether one of the project's own hooks or policies stopped the call.
fn is_guard(text: &str) -> bool {
    regex!(r"(?i)\bhook\b|\bblocked\b|\bpolicy\b").is_match(text)
}

/// The errors of a failed command: its clear diagnostics, else those in another language, else its last sentence.
fn errors_in(raw: &Output<'_>) -> Vec<ErrorSignature> {
    // A hook or task runner reports every failure of its script in the same words.
    let text = plain(raw.text);
    let shortened = regex!(r"(?im)^.*\b(hook|script|task) (failed|exited)\b.{0,20}$").replace_all(&text, "");
    let parsed = if matches!(shortened, Cow::Owned(_)) { &Output::new(&shortened) } else { raw };
    if !parsed.stated().is_empty() {
        return parsed.stated().to_vec();
    }
    let output = restate(&shortened);
    let lines = || output.lines().map(|line| head(line.trim(), 500)).filter(|line| !is_noise(line));
    let found = lines()
        .find(|line| is_shell_message(line) || is_localised_error(line))
        .map(|line| ErrorSignature::from_line(line.to_owned()));
    let is_sentence = |line: &&str| line.split_whitespace().nth(3).is_some() || !line.is_ascii();
    let last = || lines().rfind(is_sentence).map(|line| ErrorSignature::from_line(line.to_owned()));
    let mut errors: Vec<_> = found.into_iter().chain(parsed.likely().iter().cloned()).collect();
    errors.dedup();
    if errors.is_empty() { last().into_iter().collect() } else { errors }
}

fn is_shell_message(line: &str) -> bool {
    regex!(r"^(\S*/)?(-?(ba|z|da|k)?sh|\(eval\))[:：]").is_match(line)
}

/// Whether a line is labelled as an error in a language other than English.
fn is_localised_error(line: &str) -> bool {
    regex!(
        r"(?i)(^|[:：] ?)(\S+ )?",
        r"(fehler|schwerwiegend|erreur|errore|erro|fout|fel|błąd|chyba|hata|lỗi|ошибка|помилка|错误|錯誤|致命|エラー|오류) ?[:：]",
    )
    .is_match(line)
}

/// Unix programs put their name before a complaint in every language: `grep: Ungültige Option`.
fn program_message(action: &Action, output: &str) -> Option<ErrorSignature> {
    let commands = action.commands();
    let programs: Vec<&str> =
        commands.iter().map(Command::program).chain(commands.iter().flat_map(Command::filters)).collect();
    let is_own = |line: &str| {
        line.split_once([':', '：']).is_some_and(|(name, rest)| programs.contains(&name) && rest.trim().len() > 8)
    };
    // In longer output, such a line is more often text that the command displays.
    let lines: Vec<&str> = output.lines().map(|line| head(line.trim(), 500)).filter(|line| !line.is_empty()).collect();
    let edges = lines.iter().take(2).chain(lines.iter().rev().take(2));
    let runs = action.kind() == ToolKind::Execute;
    let mut found = edges
        .filter(|line| !is_noise(line) && (is_own(line) || is_shell_message(line) || runs && is_localised_error(line)));
    found.next().map(|line| ErrorSignature::from_line((*line).to_owned()))
}

/// The line in which a test runner reports failures.
fn failed_tests(output: &str) -> Option<ErrorSignature> {
    let report = regex!(r"(?m)^(--- )?FAIL.{0,200}|\b[1-9][0-9]* fail(ed|ing|ures?)?\b").find(output)?;
    Some(ErrorSignature::from_line(report.as_str().to_owned()))
}

fn classify(action: &Action, error: &ErrorSignature, output: &str, raw: &Output<'_>) -> CauseKind {
    let line = error.line();
    let is_compiler = regex!(r"\.\w+[:(][0-9]+[:,)]|error( TS|\[E)[0-9]").is_match(line)
        || regex!(r"(?m)^\S+\.\w+:[0-9]+:[0-9]+: ").is_match(output);
    let is_test_run = ran_tests(&without_colours(raw.text)) || failed_tests(output).is_some();
    if is_slip(action, error, output) {
        CauseKind::Slip
    } else if is_failed_check(error) || output.contains("--- FAIL") {
        CauseKind::FailedCheck
    } else if is_launch_error(error) && !is_compiler {
        CauseKind::Pitfall
    } else if is_compiler || is_test_run || is_runtime_bug(error) || is_syntax_error(error) || is_unresolved(error) {
        CauseKind::Code
    } else {
        CauseKind::Pitfall
    }
}

fn is_slip(action: &Action, error: &ErrorSignature, output: &str) -> bool {
    const FILE_PROGRAMS: &str = "cat cd ls head tail sed grep rg find wc rm mv stat dir type del Get-Content Get-ChildItem \
        Get-Item Set-Location Select-String Remove-Item Move-Item Resolve-Path";
    // Without its paths, which may contain any word.
    let line = &error.display(|_| false);
    if !error.is_specific() && line.is_ascii() && !regex!(r"\b[45][0-9]{2}\b|: \w+ \w+").is_match(line) {
        return true;
    }
    match action {
        Action::Call(call) => (call.is_client_tool(output) || action.kind() == ToolKind::Wait) && !is_guard(line),
        Action::Shell(commands) => {
            let reporter = regex!(r"^(?:\S*(?:sh|\(eval\)):(?: ?line [0-9]+:)? ?)?([\w-]+):").captures(line);
            // cmd's own commands do not give their name.
            let handles_files = reporter.is_some_and(|found| among(&found[1], FILE_PROGRAMS))
                || line.starts_with("The system cannot find") && !commands.iter().any(runs_program);
            handles_files
                && !regex!(r"(?i)option|选项|オプション|flag|expression|command|cmdlet|parameter").is_match(line)
                || regex!(r"pathspec|^CONFLICT|nothing to commit|no changes added|could not apply|merge failed")
                    .is_match(line)
        }
        Action::Message => true,
    }
}
