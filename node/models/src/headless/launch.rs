//! The command line that runs each client without tools, MCP servers or its coding instructions.

use std::{
    collections::BTreeSet,
    ffi::OsStr,
    io,
    path::{Path, PathBuf},
};

use serde_json::{Value, json};
use tokio::{fs, process::Command};
use toml::de::DeTable;

use super::{Client, GUARD, environment::Variables, process};

/// Replaces the client's own system prompt, which costs up to 10,000 tokens a call.
const SYSTEM_PROMPT: &str = "Answer the message in the form that it asks for. You have no tools.";
const GEMINI_POLICY: &str = "[[rule]]\ntoolName = \"*\"\ndecision = \"deny\"\npriority = 999\n";
/// Given as settings, because `--disable` fails for a feature that the installed version does not know.
const CODEX_FEATURES: &str = "apps browser_use code_mode code_mode_host code_mode_only computer_use daemon_auto_start \
                              goals hooks image_generation memories multi_agent multi_agent_v2 plugins shell_snapshot \
                              shell_tool sleep_tool unbounded_connection_retries view_image";
const CODEX_SETTINGS: [&str; 8] = [
    "agents.enabled=false",
    "approval_policy=\"never\"",
    "notify=[]",
    "project_doc_max_bytes=0",
    "skills.include_instructions=false",
    "tools.experimental_request_user_input.enabled=false",
    "tools.update_plan.enabled=false",
    "web_search=\"disabled\"",
];

/// Writes the files that the client needs to `folder`, and gives it an empty working directory below that.
/// `variables` replace this process's environment.
pub(super) async fn command(
    client: Client,
    program: &Path,
    model: &str,
    folder: &Path,
    variables: &Variables,
) -> io::Result<Command> {
    let (work, instructions) = (folder.join("folklore-author"), folder.join("instructions.md"));
    fs::create_dir(&work).await?;
    fs::write(&instructions, SYSTEM_PROMPT).await?;
    let new = || {
        let mut command = Command::new(program);
        command.env_clear().envs(variables);
        command.current_dir(&work).env("PWD", &work).env(GUARD, "1").env("NO_BROWSER", "1");
        command
    };
    let mut command = new();
    match client {
        Client::ClaudeCode => {
            command.args(["-p", "--safe-mode", "--tools", "", "--strict-mcp-config", "--no-session-persistence"]);
            command.args(["--output-format", "json", "--system-prompt", SYSTEM_PROMPT]);
        }
        Client::Codex => {
            command.args(["exec", "--ephemeral", "--skip-git-repo-check", "--sandbox", "read-only", "--json"]);
            let mut settings = CODEX_SETTINGS.map(String::from).to_vec();
            settings.extend(CODEX_FEATURES.split(' ').map(|feature| format!("features.{feature}=false")));
            settings.push(path_setting("model_instructions_file", &instructions));
            settings.push(codex_servers_off(variables).await);
            if let Some(catalog) = codex_catalog_without_tools(new()).await {
                let path = folder.join("models.json");
                fs::write(&path, catalog.to_string()).await?;
                settings.push(path_setting("model_catalog_json", &path));
            }
            command.args(settings.iter().flat_map(|setting| ["-c", setting.as_str()]));
        }
        Client::GeminiCli => {
            fs::write(folder.join("deny.toml"), GEMINI_POLICY).await?;
            command.env("GEMINI_SYSTEM_MD", &instructions);
            // The path is relative because the option splits its value at commas.
            command.args(["--skip-trust", "--policy", "../deny.toml", "--extensions", "none"]);
            command.args(["--allowed-mcp-server-names", "none", "--output-format", "json"]);
        }
    }
    if !model.is_empty() {
        command.arg(format!("--model={model}"));
    }
    Ok(command)
}

/// A JSON string is a valid TOML string.
fn path_setting(key: &str, path: &Path) -> String {
    format!("{key}={}", json!(path.to_string_lossy()))
}

/// The setting that disables each MCP server of the user and the system. Codex has no switch for all of them.
async fn codex_servers_off(variables: &Variables) -> String {
    let moved = variables.get(OsStr::new(Client::Codex.folder_variable())).filter(|value| !value.is_empty());
    let home = moved.map(PathBuf::from).or_else(|| Some(std::env::home_dir()?.join(".codex")));
    let mut servers = BTreeSet::new();
    for dir in home.into_iter().chain([PathBuf::from("/etc/codex")]) {
        // Codex itself reports a file that cannot be read.
        let text = fs::read_to_string(dir.join("config.toml")).await.unwrap_or_default();
        let Ok(config) = DeTable::parse(&text) else { continue };
        let table = config.get_ref().get("mcp_servers").and_then(|servers| servers.get_ref().as_table());
        let names = table.into_iter().flat_map(|table| table.keys());
        servers.extend(names.map(|name| format!("{}={{enabled=false}}", json!(name.get_ref()))));
    }
    format!("mcp_servers={{{}}}", Vec::from_iter(servers).join(","))
}

/// Codex takes some tools from its model catalog, whatever the settings say. Older versions cannot print one.
async fn codex_catalog_without_tools(mut command: Command) -> Option<Value> {
    command.args(["debug", "models"]);
    let mut catalog: Value = serde_json::from_slice(&process::run(command, &[]).await.ok()?.stdout).ok()?;
    for model in catalog.get_mut("models")?.as_array_mut()?.iter_mut().filter_map(Value::as_object_mut) {
        model.retain(|key, _| !["tool_mode", "multi_agent_version", "apply_patch_tool_type"].contains(&key.as_str()));
        model.insert("experimental_supported_tools".into(), json!([]));
        model.insert("supports_search_tool".into(), json!(false));
    }
    Some(catalog)
}
