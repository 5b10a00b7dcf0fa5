//! Decides whether a step failed, and what kind of error it met.

use crate::action::{Action, Call, ToolKind};
use crate::error_line::{ends_with_traceback, plain};
use crate::goal::runs_tests;
use crate::passed_tests::{is_passed_test, without_passed_tests};
use crate::refusal::is_refused_call;
use crate::shell::Command;
use crate::signature::{ErrorSignature, Output};
use crate::status::{has_failure_status, starts_with_error};
use crate::step::without_exit_code;
use crate::text::among;
use crate::wrapper::announces_failure;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Outcome {
    Succeeded,
    Failed(ErrorSignature),
    /// A command failed without a message, or the step was refused or interrupted, or is still running. This proves nothing.
    Unknown,
}

/// The error that a step failed with. An error that is merely printed by a file viewer or a search is no failure.
pub fn failure(action: &str, observation: &str) -> Option<ErrorSignature> {
    Outcome::of(&Action::parse(action), &Output::new(observation)).error()
}

/// Whether a line that an earlier release took for an error is a person's refusal, or reports a test that passed.
pub fn is_mistaken_error(line: &str) -> bool {
    is_refused_call(line) || is_passed_test(line)
}

impl Outcome {
    pub fn of(action: &Action, output: &Output<'_>) -> Self {
        let start = output.start();
        let observation = output.text;
        if *action == Action::Message || did_not_finish(start) || output.is_refusal() || awaits_input(observation) {
            return Self::Unknown;
        }
        let only_looks = matches!(action, Action::Shell(commands)
            if commands.iter().all(|c| c.program() == "cd" || ToolKind::of_command(c) != ToolKind::Execute));
        if has_failure_status(start) {
            if let Action::Call(call) = action
                && without_exit_code(observation).trim().is_empty()
            {
                return Self::Failed(ErrorSignature::hidden(&call.name));
            }
            // A line that starts with the program's name is its own message, not text that it found.
            let is_own = action.commands().iter().any(|command| start.contains(&format!("\n{}: ", command.program())));
            let errors = if only_looks && !is_own { output.stated() } else { output.likely() };
            return errors.first().cloned().map_or(Self::Unknown, Self::Failed);
        }
        // A pipe hides the exit code, and some agents do not record it.
        let error = match action {
            Action::Call(call) if starts_with_error(start) || announces_failure(start, &call.name) => {
                output.likely().first().cloned()
            }
            Action::Call(call) if shows_failure_of(call, output) => output.likely().first().cloned(),
            Action::Call(_) if action.kind() != ToolKind::Execute || output.json_error().is_some() => None,
            _ if only_looks => regex!(r"^\S*sh: .*").find(start).and_then(|line| ErrorSignature::of(line.as_str())),
            _ if tests_passed(observation) || action.commands().iter().any(shows_files) => None,
            _ if action.commands().last().is_some_and(runs_tests) && ends_with_pass(observation) => None,
            _ => output.stated().first().cloned(),
        };
        error.map_or(Self::Succeeded, Self::Failed)
    }

    pub fn error(self) -> Option<ErrorSignature> {
        if let Self::Failed(error) = self { Some(error) } else { None }
    }
}

/// Whether a result that does not start with an error is one all the same: a JSON error, or a code tool's traceback.
pub(crate) fn shows_failure_of(call: &Call, output: &Output<'_>) -> bool {
    match output.json_error() {
        Some(error) => error.is_failure_of(call),
        None => call.runs_code() && ends_with_traceback(&plain(output.text)),
    }
}

/// Whether the command displays files. Errors in its output may be old, or mere text.
pub(crate) fn shows_files(command: &Command) -> bool {
    among(command.program(), "cat head tail sed grep rg nl Get-Content Select-String findstr")
        && ToolKind::of_command(command) != ToolKind::Edit
}

/// Whether the output starts by saying that the call was refused, was interrupted or is still running.
pub(crate) fn did_not_finish(start: &str) -> bool {
    regex!(
        r"(?i)user (doesn't want|rejected|denied|cancell?ed)|(interrupted|rejected|aborted|cancell?ed) by (the )?user",
        r"|denied this tool|blocked by .*hook|failed for `",
        r"|requires? approval|requested permissions|permission to use|(was not|none was) (run|executed)",
        r"|^\[still running\]|^sudo: .*password",
        r"|running in (the )?background|process running with|command.* timed out|sibling tool call|cancelled: parallel",
        r"|call was cancell?ed|^cannot execute multiple",
    )
    .is_match(start)
}

/// Whether the output ends with a yes-or-no question.
pub(crate) fn awaits_input(output: &str) -> bool {
    regex!(r"(?i)[\[(]y(es)?/no?[\])]:?$").is_match(output.trim_end().lines().next_back().unwrap_or_default())
}

/// Whether output starts or ends with what may be an error, a stack trace, a help text or a question.
pub(crate) fn has_complaint(output: &str) -> bool {
    let lines: Vec<&str> = output.lines().filter(|line| !line.trim().is_empty()).collect();
    let mut edges = lines.iter().take(1).chain(lines.iter().rev().take(2));
    let is_other = regex!(r"(?i)^(usage:|\S*sh: |\? .*›)|--help\b|nothing to be done|^\s+at .*:[0-9]+\)?$|›\s*$");
    // Search results and a linter's findings are what those programs are run for.
    let is_finding = |line: &str| regex!(r"^\S+:[0-9]+:").is_match(line);
    let complains =
        |line: &&str| is_other.is_match(line) || !is_finding(line) && ErrorSignature::candidates(line).next().is_some();
    !tests_passed(output) && !ran_tests(output) && edges.any(complains)
}

/// Whether a test runner got as far as running tests, whatever their result.
pub(crate) fn ran_tests(output: &str) -> bool {
    regex!(r"(?m)\b[1-9][0-9]* pass(ed|ing)\b|^--- PASS: ").is_match(output)
}

/// Whether a test runner reports success. Passing tests often log the errors that they provoke.
fn tests_passed(output: &str) -> bool {
    let passed = regex!(
        r"(?m)^OK\b|test result: ok|\b[0-9]+ (tests? )?pass(ed|ing)?\b",
        r"|(?i:\b0 fail(ed|ures)?\b|\bfail(ed|ures)?:? +0\b|\ball tests (passed|successful))",
    );
    passed.is_match(output) && !reports_failures(output)
}

fn ends_with_pass(output: &str) -> bool {
    let last = output.trim_end().lines().next_back().unwrap_or_default();
    regex!(r"(?i)^\W*(ok|pass(ed)?)\b").is_match(last) && !reports_failures(output)
}

fn reports_failures(output: &str) -> bool {
    regex!(r"FAIL|\b[1-9][0-9]* (fail|error)|(?im:\b(fail(ed|ures)?|errors):? +[1-9][0-9]*(,|$))")
        .is_match(&without_passed_tests(&plain(output)))
}

/// A check ran and found a wrong result. The change that makes it pass is the task's own work.
pub(crate) fn is_failed_check(error: &ErrorSignature) -> bool {
    regex!(
        r"(?i)assert|^(--- )?(?-i:FAIL)|\btests?\b.* failed|[0-9] fail(ed|ing|ures?$|$)|expect\(|^expected.*\bgot\b|reproduced"
    )
    .is_match(error.line())
}

/// The source code does not parse.
pub(crate) fn is_syntax_error(error: &ErrorSignature) -> bool {
    regex!(r"(?i)syntax ?error|IndentationError|TabError|parser? ?error|unterminated|unexpected (token|eof|end)")
        .is_match(error.line())
        && !is_unresolved(error)
}

/// A name, import or API is unavailable. This is a fact about a library or the environment, not about the task.
pub(crate) fn is_unresolved(error: &ErrorSignature) -> bool {
    regex!(
        r"(?i)import|\bmodule([^.]|\.?$|\. )|undefined (name|reference|symbol)|undefined: |not defined|undeclared|not declared",
        r"|implicit declaration|unknown type name|in this scope|current scope|cannot find (symbol|name|package)",
        r"|deprecated|(was|been) (removed|renamed)|no longer|is not a member of|uninitialized constant",
    )
    .is_match(error.line())
}

/// The command could not start as it was written.
pub(crate) fn is_usage_error(error: &ErrorSignature) -> bool {
    regex!(
        r"(?i)not found|no such|no module named|unknown|unrecognized|unexpected argument|invalid (option|choice)",
        r"|is not a \w+ command|missing script|no rule to make|no match",
        r"|(not|n't) (find|open|exist|match)|permission denied|is not recognized as |\.ps1 cannot be loaded",
    )
    .is_match(error.line())
}

/// A program, package or option is unavailable, which no change to the project's source repairs.
pub(crate) fn is_launch_error(error: &ErrorSignature) -> bool {
    is_missing_program(error)
        || is_rejected_option(error)
        || regex!(r"(?i)no module named|cannot find (module|package) '[@\w]|permission denied|missing script|\.ps1 cannot be loaded")
            .is_match(error.line())
}

pub(crate) fn is_missing_program(error: &ErrorSignature) -> bool {
    regex!(
        r"(?i)command ('\S+' )?not found|sh: ([0-9]+: )?\S+: not found$|' is not recognized as |^Python was not found"
    )
    .is_match(error.line())
}

pub(crate) fn is_rejected_option(error: &ErrorSignature) -> bool {
    regex!(r"(?i)(unknown|unrecognized) (flag|option|argument|command)").is_match(error.line())
}

pub(crate) fn is_missing_module(error: &ErrorSignature) -> bool {
    regex!(r"(?i)no module named|cannot find (module|package)").is_match(error.line())
}

/// A file could not be opened, whether for reading or for writing.
pub(crate) fn is_missing_file(error: &ErrorSignature) -> bool {
    regex!(r"(?i)(FileNotFound|\b(open|touch)[ :]).*no such|ENOENT.*open").is_match(error.line())
}

/// Something that can be installed is absent.
pub(crate) fn is_missing_dependency(error: &ErrorSignature) -> bool {
    let other = regex!(
        r"(?i)\binstall(ed)?\b|(find|resolve|locate|load|spawn)\b.*\b(dependency|package|declaration file|executable|library)",
        r"|failed to spawn|dependencies|^\S*make\S*: \w+: no such file|\.h: no such file|ImportError: .*(unable to find|import \w+. failed)",
    );
    is_missing_program(error) || is_missing_module(error) || other.is_match(error.line())
}

/// An installed package lacks something that another version has.
pub(crate) fn is_version_mismatch(error: &ErrorSignature) -> bool {
    regex!(r"module '\w+' has no attribute|cannot import name|ImportError: .*\bversion").is_match(error.line())
}

/// The command needs a project, and did not find one where it ran.
pub(crate) fn is_missing_project(error: &ErrorSignature) -> bool {
    regex!(
        r"(?i)parent director|not a git repo|no makefile found|missing script|script not found|no rule to make target [^,]*$",
        r"|(\bno|not (find|read|locate))\b.{0,30}(manifest|package\.json|pyproject|pom\b|configuration file)",
    )
    .is_match(error.line())
}

/// The shell expanded a pattern that was meant for the program.
pub(crate) fn is_wrong_pattern(error: &ErrorSignature) -> bool {
    regex!("(?i)no matches found|paths must|pattern").is_match(error.line())
}

/// Text could not be converted in the locale's encoding.
pub(crate) fn is_encoding_error(error: &ErrorSignature) -> bool {
    regex!(r"(?i)codec can't|unmappable character|invalid byte sequence").is_match(error.line())
}

/// The error has a few well-known remedies.
pub(crate) fn has_usual_remedy(error: &ErrorSignature) -> bool {
    is_missing_program(error) || is_missing_module(error) || is_wrong_pattern(error) || is_encoding_error(error)
}

/// A language's own report of a wrong value, which any bug can cause.
pub(crate) fn is_runtime_bug(error: &ErrorSignature) -> bool {
    regex!(r"\b(Type|Key|Index|Attribute|Value|Range)Error|NullPointer|panicked").is_match(error.line())
}

/// The line says what failed, but perhaps not why.
pub(crate) fn is_summary(error: &ErrorSignature) -> bool {
    regex!(r"(?i)\bfail(ed|ure)\b|validation|could not read").is_match(error.line())
}

/// The error may go away by itself.
pub(crate) fn is_transient(error: &ErrorSignature) -> bool {
    regex!(
        r"(?i)timed? ?out|temporar|try again later|rate.?limit|too many requests|reset|: EOF|unavailable|\b50[0234]\b"
    )
    .is_match(error.line())
}
