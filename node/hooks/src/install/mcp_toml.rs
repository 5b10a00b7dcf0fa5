//! Folklore's MCP entry in Codex's `config.toml`. Edits replace the parser's spans, so all other bytes are kept.

use std::{cmp::Reverse, ops::Range, path::Path};

use folklore_workspace::Agent;
use toml::{
    Spanned,
    de::{DeTable, DeValue},
};
use toml_writer::ToTomlValue;

use super::{
    InstallError,
    mcp_entry::{McpCommand, NAME, NAME_TAKEN},
};

const SERVERS: &str = "mcp_servers";

type Value<'a> = Spanned<DeValue<'a>>;

/// Returns `text` with the entry set to `command`, or removed if there is none. `path` is for errors.
pub(super) fn edit(path: &Path, text: &str, command: Option<&McpCommand>) -> Result<String, InstallError> {
    let edited = edit_command(path, text, command)?;
    Ok(if command.is_some() { Agent::APPROVED_TOOLS.into_iter().fold(edited, approve) } else { edited })
}

/// Appends a tool's approval, unless TOML forbids that: the tool has settings already, or the entry is inline.
fn approve(text: String, tool: &str) -> String {
    let newline = newline(&text);
    let separator = if text.ends_with('\n') { "" } else { newline };
    let approved =
        format!("{text}{separator}[{SERVERS}.{NAME}.tools.{tool}]{newline}approval_mode = \"approve\"{newline}");
    if DeTable::parse(&approved).is_ok() { approved } else { text }
}

fn edit_command(path: &Path, text: &str, command: Option<&McpCommand>) -> Result<String, InstallError> {
    let root = DeTable::parse(text).map_err(|error| {
        let before = text.bytes().take(error.span().unwrap_or_default().start);
        let line = before.filter(|byte| *byte == b'\n').count() + 1;
        InstallError::invalid(path, format!("it is not valid TOML ({} on line {line})", error.message()))
    })?;
    let servers = root.get_ref().get(SERVERS);
    let entry = servers.and_then(|servers| servers.get_ref().get(NAME));
    let is_editable = servers.is_none_or(|it| it.get_ref().is_table() && !text[it.span()].starts_with('{'));
    match (entry.zip(entry.and_then(command_of)), command) {
        (None, None) => Ok(text.to_owned()),
        (None, Some(_)) if entry.is_some() => Err(InstallError::invalid(path, NAME_TAKEN)),
        (Some((_, existing)), Some(command)) if existing == *command => Ok(text.to_owned()),
        (Some((entry, _)), Some(command)) => Ok(update(text, entry, command)),
        _ if !is_editable => Err(InstallError::invalid(path, format!("its servers are not [{SERVERS}.NAME] tables"))),
        (None, Some(command)) => Ok(append(text, command)),
        (Some((entry, _)), None) => Ok(remove(text, entry)),
    }
}

fn command_of(entry: &Value<'_>) -> Option<McpCommand> {
    let text = |value: &Value<'_>| value.get_ref().as_str().map(String::from);
    let args = entry.get_ref().get("args")?.get_ref().as_array()?.iter().filter_map(text).collect();
    McpCommand::recognise(text(entry.get_ref().get("command")?)?, args)
}

fn fields(command: &McpCommand) -> [(&'static str, String); 2] {
    [("command", command.program.to_toml_value()), ("args", command.args.to_toml_value())]
}

fn newline(text: &str) -> &'static str {
    if text.contains("\r\n") { "\r\n" } else { "\n" }
}

fn append(text: &str, command: &McpCommand) -> String {
    let newline = newline(text);
    let separator = if text.is_empty() { "" } else { newline };
    let fields = fields(command).map(|(key, value)| format!("{key} = {value}{newline}")).concat();
    format!("{text}{separator}[{SERVERS}.{NAME}]{newline}{fields}")
}

fn update(text: &str, entry: &Value<'_>, command: &McpCommand) -> String {
    let locate = |(key, value): (&str, String)| Some((entry.get_ref().get(key)?.span(), value));
    let mut edits: Vec<_> = fields(command).into_iter().filter_map(locate).collect();
    edits.sort_by_key(|(span, _)| Reverse(span.start));
    let mut text = text.to_owned();
    for (span, value) in edits {
        text.replace_range(span, &value);
    }
    text
}

/// Drops every line that holds a header or a value of the entry. Outside inline tables, no line holds two entries.
fn remove(text: &str, entry: &Value<'_>) -> String {
    let spans = spans(entry);
    let (mut kept, mut end) = (String::new(), 0);
    for line in text.split_inclusive('\n') {
        end += line.len();
        if !spans.iter().any(|span| span.start < end && span.end > end - line.len()) {
            kept += line;
        }
    }
    // If the entry was last, the separator that `append` wrote goes too.
    kept.strip_suffix(newline(text)).filter(|_| text.starts_with(&kept)).unwrap_or(&kept).to_owned()
}

fn spans(value: &Value<'_>) -> Vec<Range<usize>> {
    let mut all = vec![value.span()];
    match value.get_ref() {
        DeValue::Table(table) => all.extend(table.values().flat_map(spans)),
        DeValue::Array(array) => all.extend(array.iter().flat_map(spans)),
        _ => {}
    }
    all
}
