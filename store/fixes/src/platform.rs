//! Rewrites the errors of PowerShell, cmd, and the Windows and macOS toolchains as one line each, free of the
//! console's width, the shell's version and the machine's folders.
//!
//! The results are hashed into stored tags, so a rule may be added but must not change what it writes.

use std::borrow::Cow;

use regex::Captures;

/// Starts a line that is known to state an error, whatever its words.
pub(crate) const MARK: char = '\x1f';

/// `output` has `\n` line ends and no colours. Borrowed if there is nothing to rewrite.
pub(crate) fn restate(output: &str) -> Cow<'_, str> {
    let steps = [powershell_5, powershell_7, missing_command, system_messages, paths];
    steps.iter().fold(Cow::Borrowed(output), |text, step| match step(&text) {
        Cow::Owned(changed) if changed != text => Cow::Owned(changed),
        _ => text,
    })
}

/// A record is `COMMAND : MESSAGE`, a position in any language, the code, a category and an id.
fn powershell_5(output: &str) -> Cow<'_, str> {
    if !output.contains("+ CategoryInfo") {
        return output.into();
    }
    // A parser error has its message after the code.
    let output = regex!(r"(?m)^.*[0-9] \S*\s?: ?[0-9]+\n(?:\+.*\n){0,5}\+ +~+ *\n([^\s+].*)")
        .replace_all(output, format!("{MARK}ParserError: $1"));
    let record = regex!(
        r"(?m)^(?:(?<command>\S+|[A-Za-z]:\\.*?) : (?<wrapped>(?:.+\n){1,6}?)",
        r"(?:.*[0-9] \S*\s?: ?[0-9]+\n(?:\+.*\n){1,6})?",
        r"|(?<thrown>.+)\n.*[0-9] \S*\s?: ?[0-9]+\n(?:\+.*\n){1,6})",
        r" *\+ CategoryInfo[^(\n]*\((?<target>[^:\n]*).*\n(?:.*\n){0,3}? *\+ FullyQualifiedErrorId : (?<id>\w*).*",
    );
    let fold = |parts: &Captures<'_>| {
        let part = |name| parts.name(name).map_or("", |part| part.as_str());
        let message = part("wrapped").split_whitespace().collect::<Vec<_>>().join(" ");
        match part("id") {
            // PowerShell wraps the first line that a program writes to standard error, even if it is no error.
            "NativeCommandError" => message + part("thrown"),
            "CommandNotFoundException" => not_recognized(part("target")),
            _ if message.is_empty() => format!("{MARK}Exception: {}", part("thrown")),
            _ => format!("{MARK}{}: {message}", part("command")),
        }
    };
    record.replace_all(&output, fold).into_owned().into()
}

/// A record is `COMMAND: LOCATION`, then the code and the message behind a margin.
fn powershell_7(output: &str) -> Cow<'_, str> {
    if !output.contains("\nLine |\n") {
        return output.into();
    }
    let record = regex!(r"(?m)^(\S+):.*\nLine \|\n(?: *[0-9]+ \|.*\n)+(?: +\| *~+ *\n)?( +\|.*(?:\n +\|.*)*)");
    record.replace_all(output, |parts: &Captures<'_>| {
        let lines: Vec<_> = parts[2].lines().map(|line| line.trim_start_matches([' ', '|']).trim_end()).collect();
        format!("{MARK}{}: {}", &parts[1], lines.join(" "))
    })
}

/// Each version of PowerShell has its own wording.
fn missing_command(output: &str) -> Cow<'_, str> {
    if !output.contains(": The term '") {
        return output.into();
    }
    regex!(r"(?m)^\S+ ?: The term '([^'\n]+)' is not recognized as (?:a|the) name of a cmdlet.*")
        .replace_all(output, |parts: &Captures<'_>| not_recognized(&parts[1]))
}

fn not_recognized(name: &str) -> String {
    let kinds = "a cmdlet, function, script file, or operable program";
    format!("{name}: The term '{name}' is not recognized as the name of {kinds}.")
}

/// Marks the messages that have no label such as `error:`, or have it in an unusual place.
fn system_messages(output: &str) -> Cow<'_, str> {
    let message = regex!(
        // cmd, and the Windows messages that programs pass on.
        r"(?m)^((?:\S+: )?(?:Access is denied|The system cannot (?:find|execute|open)",
        r"|The process cannot access the file|The syntax of the command is incorrect",
        r"|The filename, directory name, or volume label syntax is incorrect",
        r"|The (?:input line|command line|filename or extension) is too long|A required privilege is not held",
        r"|Python was not found; |\S+ was unexpected at this time\.|(?:File )?\S.*\.ps1 cannot be loaded)",
        // PowerShell 7 puts a cmdlet or a category before the error of a one-line command.
        r"|(?:Get|Set|New|Remove|Copy|Move|Rename|Add|Invoke|Start|Stop|Import|Select|Test|Resolve|Out)",
        r"-[A-Z]\w+: \w+ \w+ ",
        r"|(?:Write-Error|Invalid(?:Argument|Operation|Data)|OperationStopped|ResourceUnavailable): ",
        // The loader and the linker of macOS.
        r"|dyld(?:\[[0-9]+\])?: (?:Library not loaded|Symbol not found)|Undefined symbols for architecture ",
        r"|ld: (?:library|framework) .*not found|(?:zsh|\(eval\))(?::[0-9]+)?: (?:bad CPU type|exec format error))",
        // Microsoft's build tools put the tool or an object file first.
        r"|^(?:[0-9]+>)?(?:\S+|[A-Za-z]:\\.*) : ((?:fatal |Command line )?error [A-Z]+[0-9]+ ?: )",
    );
    message.replace_all(output, format!("{MARK}$1$2"))
}

/// Makes an absolute path one word. A space, or the slash after a drive, would leave parts of it in the signature.
fn paths(output: &str) -> Cow<'_, str> {
    if !output.contains(":\\") && !output.contains(":/") {
        return output.into();
    }
    let folders = regex!(
        r"\b[A-Zc-f]:([\\/]+(?:(?:\[REDACTED:[\w-]+\]",
        r#"|[^\x00- \\/:'"`]+(?: [^\x00- \\/:'"`]+){0,4})[\\/]+)*)"#,
    );
    folders.replace_all(output, |parts: &Captures<'_>| {
        let path = if parts[1].starts_with('/') { &parts[1] } else { &parts[0] };
        if path.contains([' ', '/']) { path.replace([' ', '(', ')'], "_") } else { path.to_owned() }
    })
}
