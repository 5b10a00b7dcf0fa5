//! Recognises the tool calls whose output is the text of files. A message in that text is no error that has occurred.

use std::sync::LazyLock;

use folklore_fixes::ToolKind;
use folklore_workspace::tool_call;
use regex::Regex;
use serde_json::{Map, Value};

/// The arguments by which a tool is known to work on files.
const FILE_ARGUMENTS: &str =
    "file file_path filePath path paths absolute_path target_file notebook_path pattern glob_pattern";

/// A simple command that prints or searches files or their history.
static VIEWER: LazyLock<Regex> = LazyLock::new(|| {
    pattern(
        r"(?x)^(xargs(\ -\S+)*\ )?(\S*/)?(
            cat|bat|nl|head|tail|sed|awk|less|more|type|diff|jq|[ef]?grep|rg|ag|ack|findstr|apply_patch
            |Get-Content|Select-String|gh\ pr\ diff
            |git(\ -[Cc]\ \S+|\ --\S+)*\ (diff|show|log|grep|blame|cat-file)
        )(\s|$)",
    )
});
/// A simple command that prints no other program's messages.
static NEUTRAL: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r"^((cd|pwd|ls|find|fd|echo|printf|sort|uniq|cut|tr|wc|true|for|done|git (status|ls-files))(\s|$)|#|$)")
});
/// Quoted text and redirections, in which `|` and `&` separate no commands.
static LITERAL: LazyLock<Regex> = LazyLock::new(|| pattern(r#"'[^']*'|"(\\.|[^"\\])*"|\\(?s:.)|>&|&>"#));
/// The name of a file that holds a program's output.
static LOG: LazyLock<Regex> = LazyLock::new(|| {
    pattern(r#"(\.(log|out|err|output)(\.[0-9]+)?|(log|out|output|err|errors)\.txt)([\s"';|]|$)|/var/log/"#)
});

fn pattern(text: &str) -> Regex {
    Regex::new(text).expect("the pattern is valid")
}

/// Whether `action` only reads, searches or edits files other than logs.
pub(super) fn shows_source(action: &str) -> bool {
    let Some((tool, arguments)) = tool_call::parse(action) else { return only_views(action) };
    match ToolKind::of_tool(tool) {
        ToolKind::Execute => script(&arguments).is_some_and(only_views),
        ToolKind::Read | ToolKind::Search | ToolKind::Edit => {
            let files: Vec<&Value> = FILE_ARGUMENTS.split(' ').filter_map(|key| arguments.get(key)).collect();
            !files.is_empty() && !files.iter().any(|file| LOG.is_match(&file.to_string()))
        }
        _ => false,
    }
}

/// The names of the files, if `action` is a call of a tool that edits them.
pub(super) fn edited_files(action: &str) -> Option<String> {
    let (_, arguments) = tool_call::parse(action).filter(|(tool, _)| ToolKind::of_tool(tool) == ToolKind::Edit)?;
    let files: Vec<&str> = FILE_ARGUMENTS.split(' ').filter_map(|key| arguments.get(key)?.as_str()).collect();
    (!files.is_empty()).then(|| files.join("\n"))
}

pub(super) fn names_log(action: &str) -> bool {
    LOG.is_match(action)
}

/// The shell commands in the arguments of a tool that runs them.
pub(super) fn script(arguments: &Map<String, Value>) -> Option<&str> {
    ["command", "cmd"].iter().find_map(|key| arguments.get(*key)?.as_str())
}

fn only_views(script: &str) -> bool {
    let plain = LITERAL.replace_all(script, "_");
    let commands = plain.split(['|', '&', ';', '\n']).map(|command| command.trim().trim_start_matches("do "));
    let mut printing = commands.filter(|command| !NEUTRAL.is_match(command)).peekable();
    printing.peek().is_some() && printing.all(|command| VIEWER.is_match(command)) && !LOG.is_match(script)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_and_their_history_are_source() {
        for action in [
            r#"Read {"file_path":"src/bus.py"}"#,
            r#"Grep {"pattern":"abort"}"#,
            r#"Edit {"file_path":"bus.js","new_string":"console.log x"}"#,
            r#"run_shell_command {"command":"cat bus.py"}"#,
            "cd src && sed -n 1,40p bus.py 2>&1 | head",
            "rg 'dial|abort' src; echo done",
            "git --no-pager -C app diff main",
            "find . -name '*.py' | xargs grep -n abort",
            "for f in *.py; do cat $f; done",
        ] {
            assert!(shows_source(action), "{action}");
        }
    }

    #[test]
    fn logs_and_the_output_of_programs_are_not() {
        for action in [
            r#"Read {"file_path":"build/test.log"}"#,
            r#"get_order {"id":7}"#,
            "tail -n 50 server.log",
            "pytest 2>&1 | grep Error",
            "cat bus.py && python bus.py",
            "docker logs broker | tail",
            "git push",
            "catalog sync",
            "",
        ] {
            assert!(!shows_source(action), "{action}");
        }
    }
}
