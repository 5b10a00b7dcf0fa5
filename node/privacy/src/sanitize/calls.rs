//! Tells the calls of an application's tools from shell commands, work on files and code.

use std::sync::LazyLock;

use folklore_fixes::ToolKind;
use folklore_workspace::tool_call;
use regex::Regex;
use serde_json::{Map, Value as Json};

/// Whether a call is a shell command or work on a file, and not a call of the application's own tools.
pub fn is_local_work(action: &str) -> bool {
    !action.lines().all(|line| service_call(line).is_some()) && service_call(action).is_none() && !is_code(action)
}

/// Whether a call is a command line, or goes to a tool that is named as a shell is.
pub(crate) fn is_shell_command(action: &str) -> bool {
    // The call of a shell is formatted as its bare command.
    let is_shell = |(tool, arguments): (&str, Map<String, Json>)| {
        tool_call::parse(&folklore_formats::steps::action(tool, &arguments.into())).is_none()
    };
    tool_calls(action).into_iter().all(is_shell) && !is_code(action)
}

/// An action has one call of a tool, one on each line, or none.
pub(super) fn tool_calls(action: &str) -> Vec<(&str, Map<String, Json>)> {
    match tool_call::parse(action) {
        Some(call) => vec![call],
        None => action.lines().map(tool_call::parse).collect::<Option<_>>().unwrap_or_default(),
    }
}

/// The tool and the arguments of a call that is neither a shell command nor work on a file.
pub(super) fn service_call(action: &str) -> Option<(&str, Json)> {
    let (tool, arguments) = tool_call::parse(action)?;
    let has = |keys: [&str; 2]| keys.iter().any(|key| arguments.contains_key(*key));
    let is_shell = ToolKind::of_tool(tool) == ToolKind::Execute && has(["command", "cmd"]);
    (!is_shell && !has(["path", "file_path"])).then_some((tool, Json::Object(arguments)))
}

/// The parts of a URL, without its query.
pub(super) struct Url<'t> {
    pub host: &'t str,
    pub port: Option<&'t str>,
    pub path: &'t str,
}

pub(super) fn urls(text: &str) -> impl Iterator<Item = Url<'_>> {
    static URL: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"://(?:[^\s/@"']*@)?([\w-]+(?:\.[\w-]+)*)(?::([0-9]{1,5})\b)?([^\s"'?\\]*)"#)
            .expect("the pattern is valid")
    });
    URL.captures_iter(text).filter_map(|found| {
        let part = |at| found.get(at).map(|part| part.as_str());
        Some(Url { host: part(1)?, port: part(2), path: part(3)? })
    })
}

/// Whether an action begins with an assignment or a function call, as no shell command does.
pub(super) fn is_code(action: &str) -> bool {
    static STATEMENT: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r"^(\w+(, \w+)* = |[\w.]+\(($|[^)]|\)$)|(for|if|try|with|def)\b.*:$)").expect("the pattern is valid")
    });
    let is_preamble = |line: &&str| line.is_empty() || ["#", "import ", "from "].iter().any(|it| line.starts_with(it));
    action.lines().map(str::trim).find(|line| !is_preamble(line)).is_some_and(|line| STATEMENT.is_match(line))
}
