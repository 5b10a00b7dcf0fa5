//! Offers reflection through the client that was just installed, and turns it on only if the user agrees.

use std::path::{Path, PathBuf};

use folklore_api::{ApiError, ApiResult};
use folklore_client::detach;
use folklore_config as config;
use folklore_models::headless::{Client, ClientModel};
use folklore_workspace::{Agent, path_variable};
use serde::Serialize;

use super::InstallArgs;
use crate::cli::{
    Context,
    prompt::{confirm, is_interactive},
    up::SavedFlags,
};

/// Spares a subscription's rate limit. Further jobs wait.
const CALLS_AN_HOUR: u32 = 20;

/// Null for a remote daemon, whose settings are on another machine.
#[derive(Serialize)]
pub(super) struct Report {
    /// The client that this command has made the daemon's model.
    enabled: Option<&'static str>,
    /// Whether the home had a model already, whose settings are left as they are.
    configured: bool,
    cost: String,
}

/// The client that would reflect: the installed one if it can run without a terminal, or else any that can.
fn author(agent: Agent) -> Option<Client> {
    let own = match agent {
        Agent::ClaudeCode => Some(Client::ClaudeCode),
        Agent::Codex => Some(Client::Codex),
        Agent::Gemini => Some(Client::GeminiCli),
        Agent::Cursor | Agent::OpenCode | Agent::Copilot => None,
    };
    let candidates = own.map_or(vec![Client::ClaudeCode, Client::Codex, Client::GeminiCli], |own| vec![own]);
    candidates.into_iter().find(|client| client.locate().is_ok())
}

fn has_model(home: &Path) -> bool {
    let saved = SavedFlags::read(home).and_then(|flags| flags.parse()?.config(home));
    saved.is_ok_and(|config| config.induction.options.provider.is_some())
}

/// Fails if `--reflect` cannot be followed. Call it before anything is installed.
pub(super) fn check(args: &InstallArgs, context: &Context) -> ApiResult<()> {
    if !args.reflect {
        return Ok(());
    }
    if context.remote()?.is_some() {
        return Err(ApiError::bad_request("--reflect needs a local daemon: set induction.provider on the remote one"));
    }
    if author(args.target.client).is_none() && !has_model(&context.data()?) {
        return Err(ApiError::bad_request(
            "--reflect needs the client's program (claude, codex or gemini) on PATH: install it, or set \
             induction.provider in folklore.toml",
        ));
    }
    Ok(())
}

pub(super) fn offer(args: &InstallArgs, context: &mut Context) -> ApiResult<Option<Report>> {
    if context.remote()?.is_some() {
        return Ok(None);
    }
    let home = context.data()?;
    let cost = format!(
        "one call for each conversation that is not trivial, and more for a long or resumed one; an estimated \
         2,000 to 20,000 tokens a call, and at most {CALLS_AN_HOUR} calls an hour"
    );
    let mut report = Report { enabled: None, configured: has_model(&home), cost };
    if report.configured && args.reflect {
        say(
            context,
            "A model is configured already. It learns from conversations unless induction.episodes or .ended is \
             false.",
        );
    }
    let author = author(args.target.client).filter(|_| !report.configured && !args.no_reflect);
    let Some(client) = author else { return Ok(Some(report)) };
    let author = client.name();
    let terms = format!(
        "\nLearning from conversations: {author} can read a redacted digest of each finished conversation, with the \
         project's instruction files, and write the lessons that the agent did not. This covers every client and \
         project on this machine, the gateway and the SDK.\n\
         Cost, on your own login: {}.",
        report.cost
    );
    say(context, &terms);
    if let Some(notice) = ClientModel::new(client, String::new(), PathBuf::new()).withheld_notice() {
        say(context, &format!("It uses its own login and settings: {notice}."));
    }
    if args.target.dry_run {
        return Ok(Some(report));
    }
    let may_ask = is_interactive(context) && !context.out.is_json();
    if !(args.reflect || may_ask && confirm(context, "Learn from conversations?")?) {
        say(context, "Learning from conversations is off. To turn it on, repeat this command with --reflect.");
        return Ok(Some(report));
    }
    // `ended` would also have every recorded run judged, which the user has not agreed to.
    let mut settings =
        format!("provider = \"{author}\"\nepisodes = true\nended = false\ncalls_an_hour = {CALLS_AN_HOUR}\n");
    // A daemon that a hook starts does not pass this folder on, so the setting must name it.
    if let Some(folder) = path_variable(client.folder_variable()) {
        // A JSON string is a valid TOML string.
        let entry = serde_json::json!(format!("{}={}", client.folder_variable(), folder.display()));
        settings += &format!("client_env = [{entry}]\n");
    }
    let path = config::toml_file::add_section(&home, "induction", &settings)?;
    report.enabled = Some(author);
    say(
        context,
        &format!(
            "Learning from conversations is on. To turn it off, set 'episodes = false' in {}, and drop what is queued \
             with 'folklore jobs'.",
            path.display()
        ),
    );
    if detach::is_active(&home).unwrap_or(false) {
        context
            .out
            .note("folklore: the running daemon learns from conversations once it has restarted: run 'folklore down'");
    }
    Ok(Some(report))
}

fn say(context: &mut Context, text: &str) {
    if !context.out.is_json() {
        context.out.text(text);
    }
}
