//! `folklore install` and `uninstall`: connect a coding agent through its hooks and MCP.

mod bank;
mod import;
mod reflection;
mod sandbox;

use std::{io, path::PathBuf};

use clap::Args;
use folklore_api::{ApiError, ApiResult};
use folklore_hooks::{
    CheckoutSetup, FailureLog, HookCommand, InstallScope, McpCommand, hooks_file, mcp_file, remove_duplicates,
    set_hooks, set_mcp_server, set_up_checkout,
};
use folklore_workspace::Agent;
use serde::Serialize;

pub(super) use self::sandbox::enable_committed_hooks;
use super::{Context, EXIT_SKIPPED, reachability};

const NO_ANTIGRAVITY: &str = "Folklore has no hooks for Antigravity CLI, which replaces Gemini CLI for individual \
                              accounts. To let it recall and teach, add `folklore mcp` to its MCP servers.";

/// The settings files to edit.
#[derive(Debug, Args)]
pub(super) struct Target {
    /// The coding agent
    client: Agent,
    /// Edit the settings of the project in the current directory instead of the user's
    #[arg(long)]
    project: bool,
    /// Edit only the hooks, and leave the client's MCP servers as they are
    #[arg(long)]
    no_mcp: bool,
    /// Show what would change, and change nothing
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Args)]
pub(super) struct InstallArgs {
    #[command(flatten)]
    target: Target,
    /// Share lessons with the members of this private bank, by name or id [default: keep them on this node]
    #[arg(long)]
    bank: Option<String>,
    /// Learn from the client's existing transcripts without asking; peers cannot fetch them
    #[arg(long)]
    import: bool,
    /// Do not scan existing transcripts or offer to learn from them
    #[arg(long, conflicts_with = "import")]
    no_import: bool,
    /// Have the client learn from each finished conversation, on your login: about one model call for each
    #[arg(long)]
    reflect: bool,
    /// Do not offer to learn from finished conversations
    #[arg(long, conflicts_with = "reflect")]
    no_reflect: bool,
    /// Write hooks to commit for cloud agents and CI jobs. They act only where 'team join --ci' has run
    #[arg(long, conflicts_with_all = ["project", "bank", "import", "reflect"])]
    ci: bool,
}

#[derive(Serialize)]
struct Edit {
    client: &'static str,
    settings: String,
    mcp_settings: Option<String>,
    changed: bool,
    dry_run: bool,
}

impl Edit {
    fn action(&self) -> &'static str {
        match (self.changed, self.dry_run) {
            (false, _) => "Already installed:",
            (true, true) => "Would install",
            (true, false) => "Installed",
        }
    }

    fn files(&self) -> String {
        match &self.mcp_settings {
            Some(other) if *other != self.settings => format!("{} and {other}", self.settings),
            _ => self.settings.clone(),
        }
    }
}

#[derive(Serialize)]
struct Installed {
    #[serde(flatten)]
    edit: Edit,
    command: String,
    approved_tools: &'static [&'static str],
    #[serde(flatten)]
    sharing: bank::Sharing,
    #[serde(flatten)]
    transcripts: import::Report,
    reflection: Option<reflection::Report>,
}

impl Target {
    fn project_dir(&self) -> ApiResult<Option<PathBuf>> {
        self.project.then(|| locate("the current directory", std::env::current_dir())).transpose()
    }

    /// Installs the commands, or with `None` removes them. No file is written if one is invalid.
    fn edit(
        &self,
        scope: InstallScope<'_>,
        installation: Option<(&CheckoutSetup, (&HookCommand, &McpCommand))>,
    ) -> ApiResult<Edit> {
        let (client, (setup, commands)) = (self.client, installation.unzip());
        let edit_hooks = |dry_run| set_hooks(client, scope, commands.map(|(hook, _)| hook), dry_run);
        let edit_mcp = |dry_run| if self.no_mcp { Ok(false) } else { set_mcp_server(client, scope, commands, dry_run) };
        let hooks_changed = edit_hooks(true)?;
        let mcp_changed = edit_mcp(true).map_err(|error| ApiError::failed(format!("{error}, or use --no-mcp")))?;
        let checkout_changed = set_up_checkout(client, scope, setup, self.dry_run)?;
        if !self.dry_run {
            // Each edit reads its file again, because some clients have one file for both.
            edit_hooks(false)?;
            edit_mcp(false).map_err(|error| ApiError::failed(format!("only the hooks were updated: {error}")))?;
        }
        let removed_duplicates = remove_duplicates(client, scope, setup.is_some(), !self.no_mcp, self.dry_run)?;
        let mcp_path = (!self.no_mcp).then_some(mcp_file(client, scope)?);
        Ok(Edit {
            client: self.client.name(),
            settings: hooks_file(client, scope)?.display().to_string(),
            mcp_settings: mcp_path.map(|path| path.display().to_string()),
            changed: hooks_changed || mcp_changed || checkout_changed || removed_duplicates,
            dry_run: self.dry_run,
        })
    }
}

pub(super) async fn install(args: InstallArgs, context: &mut Context) -> ApiResult<u8> {
    let target = &args.target;
    if args.ci {
        return sandbox::write_hooks(target, context);
    }
    let data = locate("the data directory", std::path::absolute(context.data()?))?;
    let program = locate("this program", program_path())?;
    let remote = context.remote()?;
    if remote.is_some() && args.import {
        return Err(ApiError::bad_request("--import needs a local daemon, which keeps transcripts from peers"));
    }
    reflection::check(&args, context)?;
    let sharing = bank::choose(&args, context).await?;
    let (project, remote, bank) = (target.project_dir()?, remote.as_ref(), sharing.bank_id());
    let scope = InstallScope::choose(target.client, project.as_deref());
    let is_portable = matches!(scope, InstallScope::Shared(_));
    let (command, server) = if is_portable {
        (HookCommand::portable(target.client), McpCommand::portable(target.client))
    } else {
        (
            HookCommand::new(target.client, &program, &data, remote, bank)?,
            McpCommand::new(&program, &data, remote, bank)?,
        )
    };
    let (url, ca_file) = (remote.map(ToString::to_string), remote.and_then(|it| it.ca_file()).map(Into::into));
    let setup = CheckoutSetup { data, url, ca_file, bank: bank.map(Into::into), ci: false };
    let edit = target.edit(scope, Some((&setup, (&command, &server))))?;
    let approved_tools: &[&str] = if target.no_mcp { &[] } else { &Agent::APPROVED_TOOLS };
    let (command, transcripts) = (command.to_string(), import::Report::default());
    let mut installed = Installed { edit, command, approved_tools, sharing, transcripts, reflection: None };
    if !context.out.is_json() {
        context.out.text(&text(&installed, target, scope));
    }
    // The import may start the daemon, which must find the setting.
    installed.reflection = reflection::offer(&args, context).map_err(|error| {
        ApiError::new(error.code, format!("the hooks are installed, but learning from conversations is off: {error}"))
    })?;
    installed.transcripts = import::offer(&args, &installed.sharing, context).await.map_err(|error| {
        ApiError::new(error.code, format!("the hooks are installed, but importing transcripts failed: {error}"))
    })?;
    let code = if installed.transcripts.has_skipped() { EXIT_SKIPPED } else { 0 };
    if context.out.is_json() {
        context.out.json(&installed)?;
    }
    if is_portable && folklore_os::process::find_program("folklore").is_none() {
        let remedy = format!("link {} into a folder on PATH, or install without --project", program.display());
        context.out.note(&format!("folklore: warning: these hooks do nothing until 'folklore' is on PATH: {remedy}"));
    }
    if let Some(bank) = installed.sharing.bank_id() {
        reachability::warn_about_bank(bank, context).await;
    }
    Ok(code)
}

/// Installs a client's hooks and MCP server for the user and the local home, without a bank.
pub(super) fn connect(client: Agent, context: &Context) -> ApiResult<()> {
    let (data, program) =
        (locate("the data directory", std::path::absolute(context.data()?))?, locate("this program", program_path())?);
    let (hook, server) =
        (HookCommand::new(client, &program, &data, None, None)?, McpCommand::new(&program, &data, None, None)?);
    let target = Target { client, project: false, no_mcp: false, dry_run: false };
    let setup = CheckoutSetup { data, url: None, ca_file: None, bank: None, ci: false };
    target.edit(InstallScope::choose(client, None), Some((&setup, (&hook, &server)))).map(drop)
}

pub(super) fn uninstall(target: &Target, context: &mut Context) -> ApiResult<u8> {
    let edit = target.edit(InstallScope::choose(target.client, target.project_dir()?.as_deref()), None)?;
    if let (false, Ok(dir)) = (target.dry_run, context.data()) {
        FailureLog::new(&dir, target.client).reset();
    }
    let files = edit.files();
    context.show_own(&edit, |edit| match (edit.changed, edit.dry_run) {
        (false, _) => format!("Found nothing to remove in {files}."),
        (true, true) => format!("Would remove Folklore from {files}."),
        (true, false) => format!("Removed Folklore from {files}.\nLessons are kept. 'folklore down' stops the daemon."),
    })
}

/// Prefers a link on `PATH` to the file behind it, which a package manager moves with each version.
pub(super) fn program_path() -> io::Result<PathBuf> {
    let program = std::env::current_exe()?;
    let mut links = folklore_os::process::find_programs("folklore".as_ref());
    Ok(links.find(|link| folklore_os::dirs::canonicalize(link).is_ok_and(|file| file == program)).unwrap_or(program))
}

fn locate(what: &str, path: io::Result<PathBuf>) -> ApiResult<PathBuf> {
    path.map_err(|error| ApiError::failed(format!("cannot locate {what}: {error}")))
}

/// The usage error for a coding agent that users may expect among the clients.
pub(super) fn unsupported_client(error: &clap::Error) -> Option<String> {
    let argument = error.get(clap::error::ContextKind::InvalidArg)?.to_string();
    let name = error.get(clap::error::ContextKind::InvalidValue)?.to_string().to_lowercase();
    let is_antigravity = argument.contains("CLIENT") && (name.starts_with("antigravity") || name == "agy");
    is_antigravity.then(|| format!("error: {NO_ANTIGRAVITY}"))
}

/// The setting that hands the token to an MCP server, for clients that filter a server's environment.
fn token_forwarding(client: Agent) -> Option<&'static str> {
    match client {
        Agent::ClaudeCode | Agent::OpenCode => None,
        Agent::Codex => Some(r#"env_vars = ["FOLKLORE_TOKEN"]"#),
        Agent::Gemini | Agent::Copilot => Some(r#""env": {"FOLKLORE_TOKEN": "$FOLKLORE_TOKEN"}"#),
        Agent::Cursor => Some(r#""env": {"FOLKLORE_TOKEN": "${env:FOLKLORE_TOKEN}"}"#),
    }
}

fn version_control_note(scope: InstallScope<'_>) -> Option<&'static str> {
    match scope {
        InstallScope::User => None,
        InstallScope::Folder(_) => Some("The command holds paths of this machine, so keep it out of version control."),
        InstallScope::Local(_) => Some("These settings are yours alone, and git ignores them."),
        InstallScope::Shared(_) => {
            Some("You can commit these files. In another clone they do nothing until this command is run there.")
        }
    }
}

fn text(
    Installed { edit, command, approved_tools, sharing, .. }: &Installed,
    target: &Target,
    scope: InstallScope<'_>,
) -> String {
    let action = edit.action();
    let parts = if target.no_mcp { "hooks" } else { "hooks and the MCP server" };
    let mut lines = vec![
        format!("{action} {parts} in {}", edit.files()),
        format!("  events:  {}", target.client.events().join(", ")),
        format!("  command: {command}"),
    ];
    if !approved_tools.is_empty() {
        let tools = approved_tools.join(", ");
        lines.push(format!("Pre-approved these MCP tools, and nothing else, to run without a prompt: {tools}."));
    }
    lines.push(sharing.to_string());
    lines.push("To exclude a project, create a file named .folklore-ignore in it.".to_owned());
    if target.no_mcp {
        lines.push("An MCP server that was registered earlier keeps its own bank.".to_owned());
    }
    if sharing.is_remote() {
        lines.push("The token is not saved: set FOLKLORE_TOKEN in the client's environment.".to_owned());
        let setting = token_forwarding(target.client).filter(|_| !target.no_mcp);
        lines.extend(setting.map(|setting| format!("To pass it to the MCP server, add {setting} to its entry.")));
        lines.extend(setting.map(|_| "Behind a proxy, pass HTTPS_PROXY in the same way.".to_owned()));
    }
    lines.extend(version_control_note(scope).map(String::from));
    if target.client == Agent::Gemini && edit.changed {
        lines.push(NO_ANTIGRAVITY.to_owned());
    }
    if edit.changed && !edit.dry_run {
        lines.push(match target.client {
            Agent::Codex => "Next: start Codex and trust the hooks in /hooks. It skips them until then.".to_owned(),
            _ if sharing.is_remote() => "Next: restart the client.".to_owned(),
            _ => "Next: restart the client. The daemon starts on first use.".to_owned(),
        });
    }
    lines.join("\n")
}
