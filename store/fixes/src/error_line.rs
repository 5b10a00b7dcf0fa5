//! Finds the lines of tool output that state an error.

use crate::passed_tests::without_passed_tests;
use crate::platform::MARK;
use crate::text::{MAX_LINE_CHARS, head};

/// Lines that are returned.
const MAX_LINES: usize = 32;

/// In longer output, a line without a sign of an error is not taken for one.
const MAX_TERSE_LINES: usize = 4;

/// How clearly a line states an error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Confidence {
    /// The wordiest line of a short output that has no sign of an error.
    Guess,
    /// It has an error word or a source location, as prose and search results do too.
    Possible,
    /// A message of a platform. It ranks below a diagnostic, whose tag stored lessons may carry.
    Marked,
    /// A diagnostic of a compiler, a shell or another tool.
    Diagnostic,
    /// An exception with its type.
    Exception,
}

/// The output without colours, carriage returns and the clients' markup.
pub(crate) fn plain(output: &str) -> String {
    // An edit tool ends its error with the text that it searched for, which may contain error words of its own.
    let output = regex!(r"(?is)(string to replace[^\n]*)\nString: .*").replace(output, "$1");
    let markup = regex!(
        r"\x1b\[[0-9;]*[A-Za-z]|<returncode>-?[0-9]+</returncode>|(?s:<warning>.*?</warning>)",
        r"|</?(output\w*|tool_use_error|error|stderr|stdout)>",
    );
    let output = markup.replace_all(&output, "");
    if output.contains('\r') { output.replace("\r\n", "\n").replace('\r', "\n") } else { output.into_owned() }
}

/// The candidate error lines of [`plain`] output, best first.
///
/// The last exception is the one that ended the program. The first diagnostic is the cause of those that follow.
pub(crate) fn error_lines(plain: &str) -> Vec<(Confidence, String)> {
    let plain = without_passed_tests(plain);
    let lines: Vec<&str> =
        plain.split('\n').map(|line| head(line, MAX_LINE_CHARS)).filter(|line| !line.trim().is_empty()).collect();
    let mut found = Vec::new();
    let is_terse = lines.len() <= MAX_TERSE_LINES;
    let mut longest = None;
    let mut in_traceback = false;
    for (at, raw) in lines.iter().enumerate() {
        let line = without_log_prefix(raw);
        if line.starts_with("File \"") {
            in_traceback = true;
        }
        if line.starts_with("File \"") || in_traceback && raw.starts_with("    ") && !is_exception(line) {
            continue;
        }
        let ends_traceback = std::mem::take(&mut in_traceback) && regex!(r"^[\w.]*[A-Z]\w+(: |:?$)").is_match(line);
        if raw.starts_with(MARK) && confidence(line) != Some(Confidence::Diagnostic) {
            found.push((Confidence::Marked, at));
        } else if ends_traceback || is_exception(line) {
            found.push((Confidence::Exception, at));
        } else {
            if let Some(confidence) = confidence(line)
                && !is_noise(line)
            {
                found.push((confidence, at));
            }
            if is_terse && !is_noise(line) {
                longest = longest.max(Some((line.split_whitespace().count(), at)));
            }
        }
    }
    if let Some((_, at)) = longest {
        found.push((Confidence::Guess, at));
    }
    found.sort_by_key(|&(confidence, at)| {
        (std::cmp::Reverse(confidence), if confidence == Confidence::Exception { lines.len() - at } else { at })
    });
    found.into_iter().take(MAX_LINES).map(|(confidence, at)| (confidence, with_details(&lines[at..]))).collect()
}

/// Whether [`plain`] output ends with a Python traceback. One that more output follows was caught, or is in a log.
pub(crate) fn ends_with_traceback(plain: &str) -> bool {
    let Some((_, frames)) = plain.rsplit_once("Traceback (most recent call last)") else { return false };
    regex!(r"\n[\w.]*([A-Z][a-z]+[A-Z]\w+|Error|Exception)(:.*)?(\n[ \t].*)*$").is_match(frames.trim_end())
}

/// The first line, joined with the following ones while it ends in a colon.
fn with_details(lines: &[&str]) -> String {
    let mut joined = String::new();
    let details = lines.iter().skip(1).take(2).take_while(|line| !regex!(r"^[\s>0-9]*[│|]").is_match(line));
    for line in lines.iter().take(1).chain(details) {
        joined = format!("{joined} {}", without_log_prefix(line));
        if !joined.ends_with(':') || joined.split(' ').count() > 10 {
            break;
        }
    }
    joined.trim().to_owned()
}

/// Strips timestamps and the margins that test runners and shell tools add.
fn without_log_prefix(line: &str) -> &str {
    let line = line.trim_start_matches(MARK).trim();
    let prefix = regex!(r"^(E\s{2,}|(Output|Stdout|Stderr): |\[?[0-9]{4}[-/][0-9/T :.,+Z-]{12,}\]?\s*)").find(line);
    &line[prefix.map_or(0, |prefix| prefix.end())..]
}

pub(crate) fn is_stack_frame(line: &str) -> bool {
    regex!(r#"^\s+(at |File ")"#).is_match(line)
}

fn is_exception(line: &str) -> bool {
    regex!(
        r#"^(Caused by: |Uncaught |Unhandled exception\. |Exception in thread "[^"]*" )?"#,
        r"(([\w$]+\.)*[A-Z]\w*(Error|Exception)( \[\w+\])?(: |:?$)|([a-z_]\w*\.){2,}[A-Z]\w+: )",
        r"|^\S+:[0-9]+:in .*\([\w:]+Error\)$|^thread '.*panicked at ",
    )
    .is_match(line)
}

/// Summaries, warnings, stack frames and source excerpts, which accompany many different errors.
pub(crate) fn is_noise(line: &str) -> bool {
    regex!(
        r"(?i)^(exit code|exit status|process exited|command (failed|exited) with|process group|signal:|wall time)",
        r"|^(traceback \(|during handling|the above exception|at \S|throw |raise |note:|hint:|help:|usage:)",
        r"|^(#\[|= |--> )",
        r"|(^|: |\[|npm )\w*warn(ing)?\b|: note: |: in function |^[0-9]*\s*\||^[^\p{L}]*$|^error: \(none\)",
        r"|could not compile|aborting due to|ld returned|linker command failed|linking with .* failed",
        r"|\*\*\* \[.*\] error|compilation (terminated|aborted|error|failure)|build fail(ed|ure)|^node\.js v",
        r"|^npm (err!|error)( (code|errno|syscall|path|dest) | a complete log|$)|subprocess-exited-with-error",
        r"|^(error|fail): \S+ \([\w.]+\)|^failed \(|^[=_!-]{3,} |^(found )?[0-9]+ errors?\b|\b(0|no) (errors?|fail)",
        r"|exited with (exit )?code [0-9]+$|task failed$|elifecycle",
        r"|[0-9] (issue|problem|error)s?(\(s\)| found|:?$| \()",
        r"|^error\??: (\w+( \| \w+)*;|.*[,{])$|^\$ |\.\.\.$|^\S+\s+pass\b",
        r"|something went wrong\.( |$)|(check|see) the (errors?|logs?|output) (below|above)",
        r"|failed to push some refs|^\[full output",
r"|child returned status|error is not recoverable|exiting with failure status",
r"|^for more information|^\((open file|current directory):|^bash-\$|^\[(the command|command finished|current w)",
    )
    .is_match(line)
}

fn confidence(line: &str) -> Option<Confidence> {
    let diagnostic = regex!(
        r"(?i)(^|^\S+( -|:) |^\S+ \S+: |^php )(fatal |parse |syntax )?(error|fatal|panic|exception)",
        r"( ?\[[\w-]+\]| [a-z]+[0-9]+| [0-9]+( \(\w+\))?| response from \w+| from server[^:]*)?:(\s|$)",
        r#"|^(npm (err!|error) |\[(error|fatal)\] |e: |err_\w+ |\{\s*"error\w*"\s*:\s*("[^"]|\{)|\S+: \*\*\* )"#,
        r"|^\S+:( .*)? (command not found|no such file or directory|permission denied|no module named",
        r"|undefined reference|connection refused|address already in use|operation not permitted",
        r"|(invalid|illegal|unrecognized|unknown) (option|flag)",
        r"|bad substitution|bad interpreter|syntax error|no matches found)",
        r"|^an error occurred \(\w+\)",
        r"|^! \[[a-z ]*rejected\]|^\S+: .*: not found$|^can't locate \S+|is not recognized as (an internal|the name)",
    );
    let possible = regex!(
        r"(?i)^\S+\.\w+:[0-9]+(:[0-9]+)?: |\b(errors?|fail(s|ed|ure)?|cannot|can't|could not|couldn't|unable to|denied",
        r"|refused|rejected|invalid|missing|unknown|undefined|unsupported|unrecognized|no such|must|requires?|required",
        r"|not (found|set|allowed|installed|defined|supported)|does not exist|forbidden|unauthorized|timed out)\b",
        r"|^[×✖✗❌]",
    );
    if diagnostic.is_match(line) {
        Some(Confidence::Diagnostic)
    } else {
        (possible.is_match(line) && !line.ends_with([';', '{'])).then_some(Confidence::Possible)
    }
}
