//! `folklore team init` and `team join`. Both say who will see the lessons, and ask, before anything is sent.

use std::collections::BTreeSet;

use clap::{Args, ValueEnum};
use folklore_api::{ApiError, ApiResult, ErrorCode, GitEnvironment, TeamJoined, TeamRequest};
use folklore_client::typed;
use folklore_config::Drift;
use folklore_hooks::installed_hooks;
use folklore_workspace::{Agent, Project, TeamFile, project::OPT_OUT_FILE, remote, user_dir};
use serde::Serialize;

use super::{call, current_project, exit_code, moved, report, without_remote};
use crate::cli::{
    Context,
    background::ensure_running,
    install, prompt,
    words::{count, indent, len},
};

/// Leaves room for the suffix that makes a bank's name unique.
const BANK_NAME_BYTES: usize = 56;

#[derive(Debug, Args)]
pub(in crate::cli) struct InitArgs {
    /// Keep the lessons in this repository instead of the project's own, for example if that one is public
    #[arg(long, value_name = "URL")]
    remote: Option<String>,
    /// Start another team although the project has one. With --share-existing it carries on with that team's lessons,
    /// for example if the owner is gone
    #[arg(long)]
    new: bool,
    #[command(flatten)]
    member: MemberArgs,
}

#[derive(Debug, Args)]
pub(in crate::cli) struct JoinArgs {
    /// For a CI job or a sandbox: ask nothing, enable the repository's hooks, sync when the agent starts and stops,
    /// share one vote as "ci", and push only what was learned or rated
    #[arg(long)]
    ci: bool,
    /// Join nothing, and stop conversations from inviting you to this team
    #[arg(long, conflicts_with = "ci")]
    pub(super) dismiss: bool,
    /// The repository has moved without the team's mailbox: push all the team's lessons to its new location
    #[arg(long = "move", conflicts_with_all = ["ci", "dismiss"])]
    moved: bool,
    #[command(flatten)]
    member: MemberArgs,
}

#[derive(Debug, Args)]
struct MemberArgs {
    /// Do not ask. Earlier lessons stay private unless --share-existing is given too
    #[arg(long, short)]
    yes: bool,
    /// Your name in the team. Machines with the same name share one vote [default: git's user.name]
    #[arg(long)]
    name: Option<String>,
    /// Also share the lessons that this machine has already learned in the project, after listing them. Those of
    /// personal notes, excluded folders and forks stay private
    #[arg(long)]
    share_existing: bool,
    /// Connect this coding agent, like 'folklore install' [default: those in use here, if none is connected]
    #[arg(long)]
    client: Vec<Agent>,
    /// Leave the coding agents' settings as they are
    #[arg(long, conflicts_with = "client")]
    no_install: bool,
    /// Use a branch of Folklore's own if the host refuses other refs
    #[arg(long)]
    branch: bool,
}

#[derive(Clone, Copy, PartialEq)]
enum EntryMode {
    Start,
    Join,
    /// Join again with the mailbox in another repository, which the team file then names.
    Relocate,
}

#[derive(Serialize)]
struct Report {
    #[serde(flatten)]
    team: TeamJoined,
    /// The coding agents whose hooks were installed.
    connected: Vec<&'static str>,
    /// The coding agents whose committed hooks were enabled.
    enabled: Vec<&'static str>,
    team_file: String,
}

pub(super) async fn init(InitArgs { remote, new, member }: InitArgs, context: &mut Context) -> ApiResult<u8> {
    let project = checkout(context)?;
    remote.as_deref().map(remote::check_shared).transpose().map_err(ApiError::bad_request)?;
    let file = TeamFile::read(&project.root)?;
    // Repeating the command must not move a private mailbox into the project's own repository.
    let is_given = remote.is_some();
    let remote = remote.or_else(|| file.as_ref()?.remote.clone());
    if let Some(file) = file.filter(|_| !new) {
        let is_member = super::current_bank(context).is_some_and(|bank| bank.starts_with(&file.bank));
        // After `git remote set-url`, naming that same remote here says that the project has moved there.
        let is_own_remote = is_given && remote.as_deref().map(remote::normalise).as_ref() == Some(&project.name);
        let has_moved = is_own_remote && moved::drift(context) == Some(Drift::Renamed);
        if !is_member && !has_moved {
            let message = format!(
                "this project has a team, in {}: run 'folklore team join'. If that file came with a fork or a \
                 template, --new starts a separate team",
                TeamFile::NAME
            );
            return Err(ApiError::new(ErrorCode::Conflict, message));
        }
        let request = TeamRequest { bank: file.bank, remote, moved: is_given, ..TeamRequest::default() };
        let entry = if is_given { EntryMode::Relocate } else { EntryMode::Join };
        return enter(entry, &project, request, member, context).await;
    }
    let folder = project.root.file_name().unwrap_or_default().to_string_lossy();
    let name = project.name.rsplit_once('/').map_or(&*folder, |(_, name)| name);
    let bank = folklore_store::run::shorten(name, BANK_NAME_BYTES);
    let take_over = member.share_existing && has_had_team_file(&project);
    let request = TeamRequest { bank, remote, new, take_over, ..TeamRequest::default() };
    enter(EntryMode::Start, &project, request, member, context).await
}

pub(super) async fn join(JoinArgs { ci, moved, member, .. }: JoinArgs, context: &mut Context) -> ApiResult<u8> {
    let project = checkout(context)?;
    let Some(file) = TeamFile::read(&project.root)? else {
        let remedy = "pull the latest commits, or start one with 'folklore team init'";
        return Err(ApiError::not_found(format!(
            "this checkout has no team, as it has no {}: {remedy}",
            TeamFile::NAME
        )));
    };
    let (project, remote) = if project.remote_url().is_some() {
        (project, file.remote)
    } else {
        without_remote::locate(project, &file, &context.data()?, ci)?
    };
    let request = TeamRequest { bank: file.bank, remote, ci, moved, ..TeamRequest::default() };
    enter(EntryMode::Join, &project, request, MemberArgs { yes: member.yes || ci, ..member }, context).await
}

/// Whether a missing team file was deleted. A branch from before the team never had it.
fn has_had_team_file(project: &Project) -> bool {
    let mut git = std::process::Command::new("git");
    git.arg("-C").arg(&project.root).args(["rev-list", "--max-count=1", "HEAD", "--", TeamFile::NAME]);
    git.output().is_ok_and(|listed| !listed.stdout.is_empty())
}

fn checkout(context: &Context) -> ApiResult<Project> {
    if context.remote()?.is_some() {
        return Err(ApiError::bad_request(
            "a team is joined on the daemon's machine: run this without --url or FOLKLORE_URL",
        ));
    }
    match current_project().filter(|project| project.root.join(".git").exists()) {
        None => Err(ApiError::bad_request("this is not a git checkout: run the command in the project's folder")),
        Some(project) if project.opted_out => {
            Err(ApiError::refused(format!("{OPT_OUT_FILE} turns Folklore off for this project")))
        }
        Some(project) => Ok(project),
    }
}

async fn enter(
    entry: EntryMode,
    project: &Project,
    request: TeamRequest,
    args: MemberArgs,
    context: &mut Context,
) -> ApiResult<u8> {
    let mut request = TeamRequest {
        checkout: project.root.clone(),
        projects: project.names(),
        name: args.name.clone(),
        branch: args.branch,
        environment: GitEnvironment::current(),
        ..request
    };
    let (clients, is_new) = (clients_to_connect(&args), entry == EntryMode::Start);
    context.out.note(&terms(is_new, &request, &clients));
    if !args.yes && !prompt::confirm(context, "Continue?")? {
        return Err(prompt::declined(context, "nothing was joined or sent"));
    }
    // A new user has no home to note the checkout in until the daemon has started.
    ensure_running(&context.data()?, &[]).await?;
    moved::observe_checkout(context);
    let route = if is_new { "team/init" } else { "team/join" };
    let mut team: TeamJoined = typed(&call(route, &request, context).await?)?;
    // A second request must not start a second team.
    (request.new, request.take_over) = (false, false);
    if entry != EntryMode::Join {
        let bank = TeamFile::id_of(&team.mailbox.bank.bank).to_owned();
        // A query may hold a token.
        let origin = project.remote_url().filter(|url| remote::check_shared(url).is_ok() && !url.contains('?'));
        TeamFile { bank, remote: request.remote.clone(), origin }.write(&project.root)?;
    } else if request.ci || project.remote_url().is_none() {
        // A job may have a read-only checkout, and needs this only if it loses its remote.
        if let Err(error) = project.keep_names(&request.bank) {
            context.out.note(&format!("folklore: warning: without a remote, this checkout gets no lessons: {error}"));
        }
        moved::observe_checkout(context);
    }
    if !team.unshared.is_empty() && (args.share_existing || !args.yes) {
        context.out.note(&preview(&team));
        if args.yes || prompt::confirm(context, "Share them with the team?")? {
            request.share_existing = true;
            team = TeamJoined { started: team.started, ..typed(&call(route, &request, context).await?)? };
        }
    }
    for &client in &clients {
        install::connect(client, context).map_err(|error| {
            ApiError::new(error.code, format!("you are in the team, but {} is not connected: {error}", client.name()))
        })?;
    }
    let enabled = if request.ci && !args.no_install { enable_committed_hooks(project, context) } else { Vec::new() };
    let connected = clients.iter().map(|it| it.name()).collect();
    let report = Report { team, connected, enabled, team_file: TeamFile::NAME.into() };
    context.show_own(&report, |report| text(report, entry))?;
    if request.ci && !args.no_install && report.enabled.is_empty() && !context.out.is_json() {
        context.out.note("A cloud agent may load only committed hooks: 'folklore install CLIENT --ci' writes them.");
    }
    Ok(exit_code(&[report.team.mailbox], context))
}

/// Returns the names of their clients. After a failure, the hooks still find a home that is in its default place.
fn enable_committed_hooks(project: &Project, context: &mut Context) -> Vec<&'static str> {
    let clients = install::enable_committed_hooks(&project.root, context).unwrap_or_else(|error| {
        context
            .out
            .note(&format!("folklore: warning: the repository's hooks may not find this data directory: {error}"));
        Vec::new()
    });
    if !clients.is_empty() && folklore_os::process::find_program("folklore").is_none() {
        context.out.note("folklore: warning: the repository's hooks do nothing until 'folklore' is on PATH");
    }
    clients.into_iter().map(Agent::name).collect()
}

/// A user who has connected one agent has chosen, so no other is added unasked.
fn clients_to_connect(args: &MemberArgs) -> Vec<Agent> {
    let mut clients = args.client.clone();
    if clients.is_empty() && !args.no_install && !has_connected_agent() {
        clients
            .extend(Agent::value_variants().iter().filter(|agent| user_dir(**agent).is_some_and(|dir| dir.is_dir())));
    }
    clients.retain(|client| installed_hooks(*client).is_empty());
    clients
}

fn has_connected_agent() -> bool {
    Agent::value_variants().iter().any(|agent| !installed_hooks(*agent).is_empty())
}

fn terms(is_new: bool, request: &TeamRequest, clients: &[Agent]) -> String {
    let place = request.remote.as_deref().unwrap_or("this project's git remote");
    let mut text = format!(
        "The lessons that your agents learn in {} will be pushed to {place}.\n\
         Anyone who can read that repository can read them: they quote commands, errors and your corrections.\n\
         Anyone who can push to it can teach your agents. Conversations stay on this machine.",
        request.projects[0]
    );
    if request.moved {
        text += "\nAll lessons that the team already has will be pushed there too.";
    }
    if is_new && request.remote.is_none() {
        text += "\nIf the repository is public, put the lessons in a private one with --remote URL.";
    }
    if !clients.is_empty() {
        let names: Vec<_> = clients.iter().map(|client| client.name()).collect();
        text += &format!("\nFolklore's hooks and MCP server will be added to your settings of {}.", names.join(", "));
    }
    text
}

/// Lists all that would go to the team, and all that stays.
fn preview(TeamJoined { mailbox, unshared, withheld, .. }: &TeamJoined) -> String {
    let mut text = format!(
        "For team {}, whose lessons are pushed to {}, this machine has {}:\n{}",
        mailbox.bank.bank_name,
        mailbox.remote,
        count(len(unshared), "earlier lesson"),
        indent(&unshared.join("\n"), "  ")
    );
    for source in withheld.iter().map(|lesson| &lesson.source).collect::<BTreeSet<_>>() {
        text += &format!("\nThese stay private, because they come from {source}:");
        for lesson in withheld.iter().filter(|lesson| lesson.source == *source) {
            text += &format!("\n  {}", lesson.title);
        }
    }
    text
}

fn text(Report { team, connected, enabled, team_file }: &Report, entry: EntryMode) -> String {
    let TeamJoined { mailbox, shared, unshared, withheld, started } = team;
    let me = mailbox.members.iter().find(|member| member.this_node);
    let name = me.map(|me| format!(" as {}", me.name)).unwrap_or_default();
    let (verb, bank) = (if *started { "Started" } else { "Joined" }, &mailbox.bank.bank_name);
    let members = mailbox.members.iter().filter(|member| ["owner", "member"].contains(&member.status.as_str())).count();
    let size = format!("{}, {}", count(mailbox.lessons, "lesson"), count(members as u64, "member"));
    let mut lines = vec![format!("{verb} team {bank}{name}: {size}.")];
    lines.extend(mailbox.following.as_ref().map(|reason| format!("{}\n{reason}.", super::report::FOLLOWS)));
    lines.extend(
        me.filter(|me| me.nodes.len() > 1)
            .map(|me| format!("The {} machines with that name share one vote.", me.nodes.len())),
    );
    if let Some(me) = me.filter(|me| report::is_owner_elsewhere(me)) {
        lines.push(format!(
            "To be an owner here too, run this on your other machine: folklore team owner {:?}",
            me.name
        ));
    }
    if entry == EntryMode::Start && !started && !me.is_some_and(|me| me.owns_here) {
        lines.push("The project already had this team. If its owner is gone, add --new --share-existing.".into());
    }
    lines.extend((*shared > 0).then(|| format!("Shared {}.", count(*shared, "earlier lesson"))));
    if !unshared.is_empty() {
        let lessons = count(len(unshared), "earlier lesson");
        lines.push(format!("Kept {lessons} private; 'folklore team join --share-existing' shares them."));
    }
    if !withheld.is_empty() {
        let lessons = count(len(withheld), "lesson");
        lines.push(format!("Never shared: {lessons} from personal notes, excluded folders, forks or other projects."));
    }
    if !enabled.is_empty() {
        lines.push(format!("Enabled the repository's hooks for {}.", enabled.join(", ")));
    }
    if !connected.is_empty() {
        let trust = if connected.contains(&Agent::Codex.name()) { " In Codex, trust the hooks in /hooks." } else { "" };
        lines.push(format!("Connected {}, which must be restarted.{trust}", connected.join(", ")));
    } else if !has_connected_agent() {
        lines.push("No coding agent is connected yet: run 'folklore install claude-code', or name another.".into());
    }
    if *started {
        lines
            .push("So that the team outlives this machine, name a second owner later: folklore team owner NAME".into());
    }
    if entry != EntryMode::Join {
        lines.push(format!(
            "Next: commit and push {team_file}. Teammates then run 'folklore team join' in their clones."
        ));
    }
    lines.join("\n")
}
