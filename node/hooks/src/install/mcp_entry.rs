//! Folklore's entry among a client's MCP servers.

use std::path::Path;

use folklore_api::LOCAL_BANK;
use folklore_client::Remote;
use folklore_workspace::{Agent, Platform};
use jsonc_parser::cst::{CstInputValue, CstNode, CstObject};

use super::{
    InstallError, InstallScope, SettingsFile,
    checkout::{self, Checkout},
    hook_entries::{is_blank, is_folklore},
};

/// The name under which the server is registered.
pub(super) const NAME: &str = "folklore";
pub(super) const NAME_TAKEN: &str = "it has another MCP server named \"folklore\"";

/// The process that a client starts as its MCP server. No shell is involved.
#[derive(PartialEq)]
pub struct McpCommand {
    pub(super) program: String,
    pub(super) args: Vec<String>,
}

impl McpCommand {
    /// Without `bank`, the server writes to the bank that is never shared, as hooks do.
    pub fn new(program: &Path, data: &Path, remote: Option<&Remote>, bank: Option<&str>) -> Result<Self, InstallError> {
        let text = |path: &Path| path.to_str().map(String::from).ok_or_else(|| InstallError::NotText(path.into()));
        let args = ["mcp", "--data", &text(data)?, "--bank", bank.unwrap_or(LOCAL_BANK)].map(String::from);
        let flags = remote.into_iter().flat_map(Remote::flags).map(|word| text(word.as_ref()));
        Ok(Self { program: text(program)?, args: args.into_iter().map(Ok).chain(flags).collect::<Result<_, _>>()? })
    }

    /// For a file that other machines may read.
    pub fn portable(agent: Agent) -> Self {
        // Cursor may start a server outside the project.
        let folder = ["--project", "${workspaceFolder}"].into_iter().filter(|_| agent == Agent::Cursor);
        let args = ["mcp", checkout::FLAG, agent.name()].into_iter().chain(folder);
        Self { program: "folklore".into(), args: args.map(String::from).collect() }
    }

    /// The command of an existing entry, if it runs `folklore mcp`.
    pub(super) fn recognise(program: String, args: Vec<String>) -> Option<Self> {
        (is_folklore(Path::new(&program)) && args.iter().any(|arg| arg == "mcp")).then_some(Self { program, args })
    }
}

/// Registers the command. An existing entry keeps its position and its other fields.
pub(super) fn add(
    settings: &SettingsFile,
    agent: Agent,
    scope: InstallScope<'_>,
    command: &McpCommand,
) -> Result<(), InstallError> {
    let parent = parent_keys(scope).iter().try_fold(settings.root()?, |parent, key| settings.object(&parent, key))?;
    let entry = settings.object(&settings.object(&parent, servers_key(agent))?, NAME)?;
    match command_of(&entry) {
        Some(existing) if existing == *command => return Ok(()),
        None if !entry.properties().is_empty() => return Err(settings.invalid(NAME_TAKEN)),
        _ => {}
    }
    let args = command.args.iter().map(|arg| arg.as_str().into());
    let program = CstInputValue::from(command.program.as_str());
    let fields = if agent == Agent::OpenCode {
        [("type", "local".into()), ("command", CstInputValue::Array([program].into_iter().chain(args).collect()))]
    } else {
        [("command", program), ("args", CstInputValue::Array(args.collect()))]
    };
    for (key, value) in fields {
        match entry.get(key) {
            Some(property) => property.set_value(value),
            None => drop(entry.append(key, value)),
        }
    }
    Ok(())
}

/// Removes the entry, and the list of servers if it held nothing else.
pub(super) fn remove(settings: &SettingsFile, agent: Agent, scope: InstallScope<'_>) {
    if let Some(root) = settings.existing_root()
        && let Some(parent) = parent_keys(scope).iter().try_fold(root, |parent, key| parent.object_value(key))
        && let Some(property) = parent.get(servers_key(agent))
        && let Some(servers) = property.object_value()
        && let Some(entry) = servers.get(NAME)
        && entry.object_value().as_ref().and_then(command_of).is_some()
    {
        entry.remove();
        if is_blank(&servers.children()) {
            property.remove();
        }
    }
}

/// The way to the object that lists the servers. Claude Code files those of the local scope under the main working tree.
fn parent_keys(scope: InstallScope<'_>) -> Vec<String> {
    let InstallScope::Local(dir) = scope else { return Vec::new() };
    let tree = Checkout::of(dir).map_or_else(|| dir.to_owned(), |checkout| checkout.main_tree());
    vec!["projects".to_owned(), Platform::CURRENT.portable(&tree.to_string_lossy())]
}

fn servers_key(agent: Agent) -> &'static str {
    if agent == Agent::OpenCode { "mcp" } else { "mcpServers" }
}

fn command_of(entry: &CstObject) -> Option<McpCommand> {
    let text = |node: CstNode| node.as_string_lit()?.decoded_value().ok();
    if let Some(words) = entry.array_value("command") {
        let mut words = words.elements().into_iter().filter_map(text);
        return McpCommand::recognise(words.next()?, words.collect());
    }
    let args = entry.array_value("args")?.elements().into_iter().filter_map(text).collect();
    McpCommand::recognise(text(entry.get("command")?.value()?)?, args)
}
