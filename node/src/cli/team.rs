//! `folklore team`: share a project's lessons through its git remote.

mod enter;
mod moved;
mod report;
mod without_remote;

use std::time::Duration;

use clap::Subcommand;
use folklore_api::{
    ApiError, ApiResult, CommunityRequest, GitEnvironment, MailboxList, MailboxRequest, MailboxStatus, PublishedBank,
    TeamOwnerRequest, TeamRemoveRequest,
};
use folklore_client::typed;
use folklore_config::{Home, TeamInvitation, team_bank};
use folklore_workspace::{Project, TeamFile};
use serde::Serialize;
use serde_json::value::RawValue;

pub(super) use self::{
    moved::{drift, observe_checkout, warn_of_drift},
    report::{exit_code, synced},
};
use super::{Context, background::ensure_running, words::count};

/// The daemon ends a transfer that stalls, so this bounds only one that is slow.
pub(super) const SYNC_TIME: Duration = Duration::from_secs(3600);

#[derive(Debug, Subcommand)]
pub(super) enum TeamCommand {
    /// Start a team for the checkout in the current directory, and write a small file to commit
    Init(enter::InitArgs),
    /// Join the team of the checkout in the current directory
    Join(enter::JoinArgs),
    /// Show who was last heard from, and what has not been delivered
    Status {
        /// Name or id of the bank [default: every bank that syncs through git]
        #[arg(long)]
        bank: Option<String>,
    },
    /// Fetch and deliver lessons now, and fail if that is not possible; the last step of a CI job
    Sync {
        /// Name or id of the bank [default: every bank that syncs through git]
        #[arg(long)]
        bank: Option<String>,
    },
    /// Make a member, or your other machines, an owner too
    Owner {
        /// The member's name in 'folklore team status', or one machine's node id
        name: String,
        /// Name or id of the bank, if several teams have that name
        #[arg(long)]
        bank: Option<String>,
        /// Stop being an owner on this machine, which stays a member
        #[arg(long)]
        hand_over: bool,
        /// If several machines have the name, make them all owners
        #[arg(long)]
        all: bool,
    },
    /// Remove a member, as an owner of the team
    Remove {
        /// The member's name in 'folklore team status'
        name: String,
        /// Name or id of the bank, if several teams have that name
        #[arg(long)]
        bank: Option<String>,
        /// Also hide the member's lessons. Otherwise they stay, without its votes
        #[arg(long)]
        purge: bool,
    },
}

pub(super) async fn run(command: TeamCommand, context: &mut Context) -> ApiResult<u8> {
    if matches!(command, TeamCommand::Status { .. } | TeamCommand::Sync { .. }) {
        warn_of_drift(context);
    }
    match command {
        TeamCommand::Init(args) => enter::init(args, context).await,
        TeamCommand::Join(args) if args.dismiss => dismiss(context),
        TeamCommand::Join(args) => enter::join(args, context).await,
        TeamCommand::Status { bank } => {
            let request = MailboxRequest { bank, ..MailboxRequest::default() };
            let answer = mailboxes("team/status", &request, context).await?;
            context.show(&answer, |list: &MailboxList| report::each(list, report::status))
        }
        TeamCommand::Sync { bank } => {
            let own = if bank.is_none() { current_bank(context) } else { None };
            let answer =
                mailboxes("team/sync", &MailboxRequest { bank, environment: environment(context)? }, context).await?;
            context.show(&answer, |list: &MailboxList| report::each(list, synced))?;
            let MailboxList { mailboxes } = typed(&answer)?;
            Ok(match own {
                Some(own) => report::exit_code_in_project(mailboxes, &own, context),
                None => exit_code(&mailboxes, context),
            })
        }
        TeamCommand::Owner { name, bank, hand_over, all } => {
            let request = TeamOwnerRequest { name, bank, hand_over, all, environment: environment(context)? };
            let answer = call("team/owner", &request, context).await?;
            context.show(&answer, report::owners)?;
            Ok(exit_code(&[typed(&answer)?], context))
        }
        TeamCommand::Remove { name, bank, purge } => {
            let text = format!(
                "Removed {name}. Also end their right to push: with it, they can join again under a new key.\n\
                 They can read the lessons for as long as they can read the repository."
            );
            let request = TeamRemoveRequest { name, bank, purge, environment: environment(context)? };
            let answer = call("team/remove", &request, context).await?;
            context.show(&answer, |_: &MailboxStatus| text)?;
            Ok(exit_code(&[typed(&answer)?], context))
        }
    }
}

/// Ends the invitations to the team of the current checkout. Needs no daemon.
fn dismiss(context: &mut Context) -> ApiResult<u8> {
    let file = current_project().map(|project| TeamFile::read(&project.root)).transpose()?.flatten();
    let file = file.ok_or_else(|| ApiError::not_found(format!("this checkout has no {}", TeamFile::NAME)))?;
    TeamInvitation::new(&context.data()?, &file.bank).dismiss()?;
    let text = "Conversations will not invite you to this team again. 'folklore team join' still joins it.";
    context.show_own(&serde_json::json!({ "dismissed": file.bank }), |_| text.into())
}

/// Calls a route that lists mailboxes, of which there must be one.
async fn mailboxes(route: &str, request: &MailboxRequest, context: &Context) -> ApiResult<Box<RawValue>> {
    let none = || {
        let has_team = current_project().is_some_and(|project| project.root.join(TeamFile::NAME).exists());
        let command = if has_team { "join" } else { "init" };
        ApiError::not_found(format!("no bank here syncs through git: run 'folklore team {command}' in the checkout"))
    };
    if context.remote()?.is_none() && !has_mailboxes(context) {
        return Err(none());
    }
    let answer = call(route, request, context).await?;
    if typed::<MailboxList>(&answer)?.mailboxes.is_empty() { Err(none()) } else { Ok(answer) }
}

/// Also true if the settings are damaged, which the daemon then reports.
fn has_mailboxes(context: &Context) -> bool {
    context
        .data()
        .is_ok_and(|dir| !folklore_config::JoinedMailbox::load(&Home::at(&dir)).is_ok_and(|all| all.is_empty()))
}

/// Syncs the local home's mailboxes for `folklore sync`.
pub(super) async fn sync_all(context: &Context) -> ApiResult<Vec<MailboxStatus>> {
    if context.remote()?.is_some() || !has_mailboxes(context) {
        return Ok(Vec::new());
    }
    let request = MailboxRequest { bank: None, environment: GitEnvironment::current() };
    Ok(typed::<MailboxList>(&post("team/sync", &request, context).await?)?.mailboxes)
}

/// `bank join GIT_URL`, or with a bank `bank publish`.
pub(super) async fn community(request: CommunityRequest, context: &mut Context) -> ApiResult<u8> {
    let CommunityRequest { remote, bank, branch, page, .. } = request;
    let remote = absolute_remote(remote);
    let (publishes, environment) = (bank.is_some(), environment(context)?);
    if publishes && !context.out.is_json() {
        if context.remote()?.is_none() {
            ensure_running(&context.data()?, &[]).await?;
        }
        super::list::preview_bank(bank.clone(), &folklore_workspace::remote::without_credentials(&remote), context)
            .await;
    }
    let route = if publishes { "bank/publish" } else { "bank/follow" };
    let published = super::incomplete::Taken::One(bank.clone());
    let request = CommunityRequest { remote, bank, branch, page, environment, packages: Vec::new() };
    let answer = call(route, &request, context).await?;
    if publishes {
        super::incomplete::warn(published, "the published bank", context).await?;
    }
    let agents = super::installed::connected_agents(context);
    context.show(&answer, |published: &PublishedBank| {
        let status @ MailboxStatus { bank, remote, .. } = &published.mailbox;
        let (name, lessons) = (&bank.bank_name, count(status.lessons, "lesson"));
        match (publishes, &status.problem) {
            (_, Some(_)) => synced(status),
            (true, None) => published_text(published, &lessons),
            (false, None) => format!(
                "Following the public bank {name} ({lessons}) at {remote}\n\
                 Agents get the lessons that its moderators back: your own through the gateway or the libraries, and \
                 coding agents through their hooks.\n\
                 'folklore share' contributes one of your lessons, or a tool's or a host's playbook.\n\
                 {agents}"
            ),
        }
    })?;
    Ok(exit_code(&[typed(&answer)?], context))
}

/// A local repository's absolute path, or else the URL as it is.
pub(super) fn absolute_remote(remote: String) -> String {
    folklore_os::dirs::canonicalize(&remote).map_or(remote, |path| path.display().to_string())
}

pub(super) fn published_text(PublishedBank { mailbox, page_branch }: &PublishedBank, lessons: &str) -> String {
    let page = match page_branch {
        Some(branch) => format!("Visitors can read its lessons in README.md on the branch {branch}."),
        None => "To show its lessons to visitors on a branch of their own, publish with --page.".into(),
    };
    let MailboxStatus { bank, remote, .. } = mailbox;
    let name = &bank.bank_name;
    format!("Published bank {name} ({lessons}). {page}\nAnyone can follow it with:\n  folklore bank join {remote}")
}

/// Like [`post`], after starting the local daemon if necessary.
pub(super) async fn call(route: &str, request: &impl Serialize, context: &Context) -> ApiResult<Box<RawValue>> {
    if context.remote()?.is_none() {
        ensure_running(&context.data()?, &[]).await?;
    }
    post(route, request, context).await
}

/// Calls a route that may transfer a whole bank.
pub(super) async fn post(route: &str, request: &impl Serialize, context: &Context) -> ApiResult<Box<RawValue>> {
    context.client()?.post_long(route, request, SYNC_TIME).await
}

/// This shell's variables never leave the machine.
pub(super) fn environment(context: &Context) -> ApiResult<GitEnvironment> {
    Ok(if context.remote()?.is_none() { GitEnvironment::current() } else { GitEnvironment::default() })
}

pub(super) fn current_project() -> Option<Project> {
    Some(Project::of(&std::env::current_dir().ok()?))
}

/// The bank of the team that the local home has joined for the current directory.
pub(super) fn current_bank(context: &Context) -> Option<String> {
    let home = context.data().ok().filter(|_| matches!(context.remote(), Ok(None)))?;
    team_bank(&home, &current_project().filter(|project| !project.opted_out)?)
}
