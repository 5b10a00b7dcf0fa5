//! `folklore bank publish`: publishes one of this node's banks, or a folder of lessons.

use std::path::{Path, PathBuf};

use clap::Args;
use folklore_api::{
    ApiError, ApiResult, CommunityRequest, FolderChanges, FolderRequest, GitEnvironment, PublishedFolder,
};
use folklore_client::{Client, typed};
use folklore_config::{Home, UpOptions};
use folklore_os::dirs::canonicalize;
use folklore_protocol::{Keypair, canonical::single_spaced};
use folklore_sharing::BankFolder;
use serde_json::{json, value::RawValue};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;

use crate::cli::{Context, team, words::count};

const KEY_VARIABLE: &str = "FOLKLORE_CURATOR_KEY";

#[derive(Debug, Args)]
pub(in crate::cli) struct PublishArgs {
    /// Name or id of a public bank that this node owns or moderates
    #[arg(required_unless_present = "from")]
    bank: Option<String>,
    /// The repository's URL
    #[arg(value_name = "GIT_URL", required_unless_present = "from")]
    remote: Option<String>,
    /// Publish the Markdown lessons in this folder instead, with the key in FOLKLORE_CURATOR_KEY. Needs no data
    /// directory
    #[arg(long, value_name = "DIR", conflicts_with_all = ["bank", "remote"])]
    from: Option<PathBuf>,
    /// The repository for --from [default: the remote of the folder's checkout]
    #[arg(long, value_name = "GIT_URL", conflicts_with = "bank")]
    to: Option<String>,
    /// Only check the files of --from. Needs no key
    #[arg(long, conflicts_with = "bank")]
    check: bool,
    /// Publish --from even if that may undo newer work, as from an older commit or another folder
    #[arg(long, conflicts_with_all = ["bank", "check"])]
    force: bool,
    /// Use a branch of Folklore's own if the host refuses other refs
    #[arg(long)]
    branch: bool,
    /// Add the branch folklore-lessons, whose README.md shows the lessons [default: with --from, or if the repository
    /// has no branch]
    #[arg(long)]
    page: bool,
    /// Do not add that branch, even to an empty repository
    #[arg(long, conflicts_with = "page")]
    no_page: bool,
}

pub(super) async fn run(args: PublishArgs, context: &mut Context) -> ApiResult<u8> {
    let PublishArgs { bank, remote, from, to, check, force, branch, page, no_page } = args;
    let Some(folder) = from else {
        let page = (page || no_page).then_some(page);
        let remote = remote.unwrap_or_default();
        let request = CommunityRequest { remote, bank, branch, page, ..CommunityRequest::default() };
        return team::community(request, context).await;
    };
    let files = read_folder(&folder, "published", context)?.files;
    let lessons = files.len() as u64;
    let held: Vec<&str> = files.iter().filter(|file| file.is_risky()).map(|file| file.path.as_str()).collect();
    for path in &held {
        let warning =
            "this risky lesson is pending review at each follower until approved there, and the page omits it";
        context.out.note(&single_spaced(&format!("{}:1: warning: {warning}", folder.join(path).display())));
    }
    if check {
        let text = format!("{} can be published.", count(lessons, "lesson"));
        return context.show_own(&json!({ "lessons": lessons, "held": held }), |_| text);
    }
    let key = curator_key()?;
    let mut environment = GitEnvironment::current();
    environment.0.remove(KEY_VARIABLE);
    let folder = canonicalize(&folder).unwrap_or(folder);
    let request = FolderRequest { folder, remote: to.map(team::absolute_remote), branch, no_page, force, environment };
    let answer = publish_as(&key, &request).await?;
    context.show(&answer, summary)?;
    Ok(team::exit_code(&[typed(&answer)?], context))
}

/// Prints each mistake on a line of its own, in the form that editors and CI logs link to. `action` is what a mistake
/// prevents, such as "published".
pub(in crate::cli) fn read_folder(folder: &Path, action: &str, context: &mut Context) -> ApiResult<BankFolder> {
    BankFolder::read(folder).map_err(|mistakes| {
        for mistake in &mistakes {
            context.out.note(&single_spaced(mistake));
        }
        ApiError::bad_request(format!("nothing was {action}, because of {}", count(mistakes.len() as u64, "mistake")))
    })
}

fn curator_key() -> ApiResult<Keypair> {
    let text = std::env::var(KEY_VARIABLE).unwrap_or_default();
    Home::parse_key(text.as_bytes()).ok_or_else(|| {
        ApiError::bad_request(format!(
            "{KEY_VARIABLE} must hold the moderator's key, which is 64 hex digits. For a new bank, make one with \
             'openssl rand -hex 32' and keep it. To check the files without a key, add --check"
        ))
    })
}

/// Runs a daemon in this process, on a temporary home. What it fails to push is gone with that home, so no later sync
/// can publish a part of it.
async fn publish_as(key: &Keypair, request: &FolderRequest) -> ApiResult<Box<RawValue>> {
    let scratch = tempfile::tempdir();
    let scratch =
        scratch.map_err(|error| ApiError::failed(format!("cannot create a temporary data directory: {error}")))?;
    let dir = scratch.path().join("home");
    let home = Home::create_with_key(&dir, key)?;
    let lock = home.lock()?;
    let stop = CancellationToken::new();
    let (ready, is_ready) = oneshot::channel();
    let options = UpOptions { no_listen: true, ..UpOptions::default() };
    let daemon = Box::pin(folklore_daemon::run(home, lock, options, stop.clone(), ready));
    let call = async {
        let _stopping = stop.drop_guard();
        is_ready.await.map_err(|_| ApiError::failed("the temporary daemon did not start"))?;
        Client::find(&dir)?.post_long("bank/publish-folder", request, team::SYNC_TIME).await
    };
    let (ended, answer) = tokio::join!(daemon, call);
    ended.and(answer)
}

fn summary(PublishedFolder { published, changes }: &PublishedFolder) -> String {
    if published.mailbox.undelivered > 0 {
        return "Nothing was published.".into();
    }
    let FolderChanges { added, replaced, withdrawn, unchanged } = changes;
    let lessons = format!("{added} added, {replaced} replaced, {withdrawn} withdrawn, {unchanged} unchanged");
    team::published_text(published, &lessons)
}
