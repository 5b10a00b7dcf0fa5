//! `folklore bank discover`: lists the banks that a project's dependencies name, and follows the chosen ones.

use clap::Args;
use folklore_api::{ApiError, ApiResult, CommunityRequest, ErrorCode, MailboxList, MailboxRequest, MailboxStatus};
use folklore_client::typed;
use folklore_config::{Home, JoinedMailbox};
use folklore_protocol::canonical::single_spaced;
use folklore_scope::Ecosystem;
use folklore_sharing::checked_location;
use folklore_workspace::{NamedBanks, Project, remote};
use serde::Serialize;

use crate::cli::{
    Context, installed, prompt, team,
    words::{count, table},
};

const MAX_URL_BYTES: usize = 500;
/// The packages that a hint names.
const MAX_NAMED: usize = 5;

#[derive(Debug, Args)]
pub(in crate::cli) struct DiscoverArgs {
    /// Follow the banks of these packages. Without any, a terminal asks for each bank
    #[arg(value_name = "PACKAGE")]
    packages: Vec<String>,
    /// Follow all listed banks
    #[arg(long, conflicts_with = "packages")]
    all: bool,
}

#[derive(Serialize)]
struct Discovery {
    banks: Vec<FoundBank>,
    /// The dependencies whose metadata was read.
    installed: usize,
    not_installed: Vec<String>,
}

#[derive(Serialize)]
struct FoundBank {
    packages: Vec<String>,
    url: String,
    followed: bool,
    /// Known only for a bank that this command has fetched.
    lessons: Option<u64>,
    /// Why it cannot be followed.
    problem: Option<String>,
}

struct FollowedBank {
    url: String,
    /// Empty if it advises all projects.
    packages: Vec<String>,
}

pub(super) async fn run(args: DiscoverArgs, context: &mut Context) -> ApiResult<u8> {
    let mut discovery = Discovery::here(&followed_banks(context).await?)?;
    if let Some(unknown) = args.packages.iter().find(|name| !discovery.banks.iter().any(|bank| bank.is_of(name))) {
        return Err(ApiError::not_found(format!(
            "no installed dependency called '{unknown}' names a bank: 'folklore bank discover' lists those that do"
        )));
    }
    let mut code = 0;
    for bank in discovery.banks.iter_mut().filter(|bank| !bank.followed) {
        let is_chosen = if args.all || !args.packages.is_empty() {
            args.all || args.packages.iter().any(|name| bank.is_of(name))
        } else {
            let question = format!("Follow the bank of {} at {}?", bank.packages.join(", "), bank.url);
            bank.problem.is_none() && prompt::confirm(context, &question)?
        };
        if is_chosen && bank.problem.is_none() {
            bank.problem = bank.follow(context).await.err().map(|error| single_spaced(&error.message));
        }
        if is_chosen && bank.problem.is_some() {
            code = ErrorCode::Failed.exit_code();
        }
    }
    let agents = installed::connected_agents(context);
    context.show_own(&discovery, |discovery| discovery.text(&agents))?;
    Ok(code)
}

/// A local home's list is read from its file, so that listing starts no daemon.
async fn followed_banks(context: &Context) -> ApiResult<Vec<FollowedBank>> {
    if context.remote()?.is_some() {
        let list: MailboxList = typed(&team::post("team/status", &MailboxRequest::default(), context).await?)?;
        let public = list.mailboxes.into_iter().filter(|it| it.public);
        return Ok(public.map(|it| FollowedBank { url: it.remote, packages: Vec::new() }).collect());
    }
    let mailboxes = JoinedMailbox::load(&Home::at(&context.data()?))?;
    let public = mailboxes.into_iter().filter(|it| !it.is_team());
    Ok(public.map(|it| FollowedBank { url: it.location.url, packages: it.packages }).collect())
}

impl Discovery {
    fn here(followed: &[FollowedBank]) -> ApiResult<Self> {
        let folder = folklore_os::dirs::canonicalize(".");
        let folder = folder.map_err(|error| ApiError::failed(format!("cannot read the current folder: {error}")))?;
        let named = NamedBanks::of(&Project::of(&folder).root, &folder);
        let mut banks = Vec::new();
        for (url, packages) in named.by_url {
            let shown = format!("{:.MAX_URL_BYTES$}", url.escape_default().to_string());
            let mut problem = checked_location(&url).err().map(|error| error.message);
            if shown != url {
                problem = Some("the URL is too long, or has characters that could disguise it".into());
            }
            let applies_here = |known: &FollowedBank| {
                remote::normalise(&known.url) == remote::normalise(&url)
                    && (known.packages.is_empty() || known.packages.iter().any(|it| packages.contains(it)))
            };
            banks.push(FoundBank {
                packages: packages.iter().map(|name| single_spaced(name)).collect(),
                followed: followed.iter().any(applies_here),
                url: shown,
                lessons: None,
                problem,
            });
        }
        banks.sort_by(|one, other| one.packages.cmp(&other.packages));
        Ok(Self { banks, installed: named.installed.len(), not_installed: Vec::from_iter(named.not_installed) })
    }

    fn text(&self, agents: &str) -> String {
        let mut lines = Vec::new();
        if self.banks.is_empty() {
            lines.push(format!(
                "No bank is named by this project's {}.",
                count(self.installed as u64, "installed package")
            ));
        } else {
            lines.push(table(self.banks.iter().map(FoundBank::row)));
        }
        if !self.not_installed.is_empty() {
            let first = &self.not_installed[..self.not_installed.len().min(MAX_NAMED)];
            let packages = count(self.not_installed.len() as u64, "package");
            lines.push(format!(
                "Not installed, and so not checked: {packages}, such as {}.",
                single_spaced(&first.join(", "))
            ));
        }
        if self.banks.iter().any(|bank| !bank.followed && bank.problem.is_none()) {
            lines.push("To follow a bank, run 'folklore bank discover PACKAGE', or add --all.".into());
        }
        if self.banks.iter().any(|bank| bank.followed) {
            lines.push(agents.to_owned());
        }
        lines.join("\n")
    }
}

impl FoundBank {
    /// `name` may have its ecosystem's prefix.
    fn is_of(&self, name: &str) -> bool {
        Ecosystem::ALL.into_iter().any(|ecosystem| {
            let prefix = format!("{}:", ecosystem.prefix());
            let name = ecosystem.normal_name(name.strip_prefix(&prefix).unwrap_or(name));
            self.packages.contains(&format!("{prefix}{name}"))
        })
    }

    async fn follow(&mut self, context: &Context) -> ApiResult<()> {
        let environment = team::environment(context)?;
        let mut request = CommunityRequest { remote: self.url.clone(), environment, ..CommunityRequest::default() };
        request.packages.clone_from(&self.packages);
        let status: MailboxStatus = typed(&team::call("bank/follow", &request, context).await?)?;
        self.followed = true;
        self.lessons = Some(status.lessons);
        status.problem.map_or(Ok(()), |problem| Err(ApiError::failed(problem)))
    }

    fn row(&self) -> Vec<String> {
        let state = match (&self.problem, self.lessons) {
            (Some(problem), _) => format!("failed: {problem}"),
            (None, Some(lessons)) => format!("following, {}", count(lessons, "lesson")),
            (None, None) if self.followed => "following".into(),
            (None, None) => "not followed".into(),
        };
        vec![self.packages.join(", "), self.url.clone(), state]
    }
}
