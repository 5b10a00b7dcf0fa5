//! The team service: private banks whose members are those who can push to a git remote.

mod earlier;
mod owners;
mod status;
pub(crate) mod upgrades;

use std::sync::Arc;

use folklore_api::{self as api, ApiError, ApiResult, GitEnvironment, TeamRequest};
use folklore_banks::{Banks, is_whole_name};
use folklore_config::{JoinedMailbox, MailboxLocation, refuse_secret};
use folklore_ingest::Ingest;
use folklore_privacy::redacted;
use folklore_protocol::Statement;
use folklore_store::storage::bank::BankInfo;
use folklore_workspace::{TeamFile, project, remote};

use self::earlier::Earlier;
pub(crate) use self::status::describe;
pub(crate) use self::upgrades::Upgrades;
use super::{
    governance::Governance,
    joining::Joining,
    mailbox::{MailboxLink, Mailboxes},
};

const CI_NAME: &str = "ci";

pub struct Teams {
    pub banks: Arc<Banks>,
    pub joining: Arc<Joining>,
    pub governance: Arc<Governance>,
    pub mailboxes: Arc<Mailboxes>,
    pub ingest: Ingest,
}

/// What `init` and `join` derive from their request.
struct Checkout {
    tags: Vec<String>,
    user: Option<String>,
    /// The places that may hold the mailbox, best first. Never empty.
    locations: Vec<MailboxLocation>,
}

impl Teams {
    /// Creates the bank and its mailbox. Repeating it for the same project returns the same team.
    pub fn init(&self, request: &TeamRequest) -> ApiResult<api::TeamJoined> {
        let changing = self.mailboxes.changing.lock();
        let Checkout { tags, user, mut locations } = self.checkout(request, "new")?;
        let (mut location, earlier) = (locations.remove(0), self.mailboxes.of_project(&tags));
        let name = member_name(request, earlier.as_deref(), user)?;
        let is_elsewhere = |link: &&MailboxLink| request.remote.is_none() && link.settings.location.url != location.url;
        if let Some(link) = earlier.as_deref().filter(is_elsewhere) {
            let url = &link.settings.location.url;
            return Err(ApiError::refused(format!(
                "this project's team keeps its lessons at {url}: give that, or their new location, as --remote"
            )));
        }
        let current = earlier.as_deref().and_then(MailboxLink::bank);
        // Before anything is created.
        let checked = self.check_no_rival(&location, request, request.new || current.is_some());
        self.mailboxes.remove_unused_copies();
        checked?;
        let is_replaced = |bank: &BankInfo| request.new || (request.take_over && !self.banks.owns(bank));
        let (bank, started) = match current.filter(|bank| !is_replaced(bank)) {
            Some(bank) => (bank, false),
            None => (self.create_bank(&request.bank)?, true),
        };
        location.slot = MailboxLocation::slot_of(&bank);
        let joined = self.enter(&bank, location, tags, name, request)?;
        drop(changing);
        self.leave_replaced_teams()?;
        Ok(api::TeamJoined { started, ..joined })
    }

    /// Checks that the repository can be reached, and unless `is_wanted`, that no teammate has started a team there.
    fn check_no_rival(&self, location: &MailboxLocation, request: &TeamRequest, is_wanted: bool) -> ApiResult<()> {
        let teams = self.mailboxes.teams_at(location, &request.environment, request.ci)?;
        if is_wanted {
            return Ok(());
        }
        for id in teams {
            // A repository that is given as `--remote` may serve the teams of several projects.
            if request.remote.is_some() {
                let mailbox = MailboxLocation { slot: id.clone(), ..location.clone() };
                let tickets = self.mailboxes.look_up(&mailbox, &request.environment, request.ci)?.unwrap_or_default();
                if !tickets.iter().any(|ticket| ticket.bank().name == request.bank) {
                    continue;
                }
            }
            return Err(ApiError::new(
                api::ErrorCode::Conflict,
                format!(
                    "{} already has a team's mailbox: pull the latest commits, and run 'folklore team join'. If {} is \
                     lost, its line is: bank = \"{id}\". 'folklore team init --new' starts a separate team",
                    location.url,
                    TeamFile::NAME
                ),
            ));
        }
        Ok(())
    }

    /// Ends the syncing of teams whose projects have all gone to other teams. Their records stay on disk.
    fn leave_replaced_teams(&self) -> ApiResult<()> {
        for link in self.mailboxes.all() {
            if link.settings.name.is_some() && link.settings.projects.is_empty() {
                let bank = link.settings.bank.clone();
                // An owner cannot leave, and keeps the bank without its mailbox.
                if let Err(error) = self.joining.leave(&api::NamedBankRequest { bank: bank.clone() }) {
                    tracing::info!(%error, "keeping the bank of a replaced team");
                }
                self.mailboxes.detach(&bank)?;
            }
        }
        Ok(())
    }

    /// Never adopts an existing bank, whose lessons were not written for this team.
    fn create_bank(&self, name: &str) -> ApiResult<BankInfo> {
        let taken = self.banks.store.banks();
        let mut names = (1..).map(|n| if n == 1 { name.to_owned() } else { format!("{name}-{n}") });
        let name = names
            .find(|name| taken.iter().all(|bank| bank.name != *name && !is_whole_name(&taken, bank, name)))
            .unwrap_or_default();
        let bank = self
            .banks
            .resolve(Some(&self.banks.create(&api::BankCreateRequest { name, public: false, shards: None })?.id))?;
        let mut claims = self.banks.roster(&bank).close(&[]).claims;
        claims.push(Statement::EnrolmentOpened.to_claim());
        self.ingest.claim(&bank.id, claims)?;
        Ok(bank)
    }

    pub fn join(&self, request: &TeamRequest) -> ApiResult<api::TeamJoined> {
        if !TeamFile::is_id(&request.bank) {
            return Err(ApiError::bad_request(format!("bank must be the id in {}", TeamFile::NAME)));
        }
        let changing = self.mailboxes.changing.lock();
        let Checkout { tags, user, locations } = self.checkout(request, &request.bank)?;
        let earlier = self.mailboxes.all().into_iter().find(|link| link.settings.location.slot == request.bank);
        let replaced = self.mailboxes.of_project(&tags);
        let name = member_name(request, earlier.as_deref().or(replaced.as_deref()), user)?;
        let found = self.find(locations, request, earlier.as_deref());
        let (bank, location) = found.inspect_err(|_| self.mailboxes.remove_unused_copies())?;
        self.joining.join_mailbox(&bank)?;
        let joined = self.enter(&bank, location, tags, name, request)?;
        drop(changing);
        self.leave_replaced_teams().map(|()| joined)
    }

    /// The first location with the team's mailbox. A member can return to its own although that has lost the bank's
    /// file. Any other must name the bank, or a changed team file or a fork could draw the lessons there. Only the
    /// user can say that the project has moved.
    fn find(
        &self,
        locations: Vec<MailboxLocation>,
        request: &TeamRequest,
        earlier: Option<&MailboxLink>,
    ) -> ApiResult<(BankInfo, MailboxLocation)> {
        let (urls, mut failure) = (locations.iter().map(|it| it.url.as_str()).collect::<Vec<_>>().join(", "), None);
        for location in &locations {
            let known = earlier.filter(|link| request.moved || link.settings.location.url == location.url);
            let known = known.and_then(MailboxLink::bank);
            match self.mailboxes.look_up(location, &request.environment, request.ci) {
                Ok(Some(tickets)) => {
                    let mut banks = tickets.iter().map(|ticket| ticket.bank()).chain(known);
                    let bank = banks.find(|bank| MailboxLocation::slot_of(bank) == request.bank).ok_or_else(|| {
                        let remedy = "ask a member to run 'folklore team sync', which repairs it";
                        ApiError::failed(format!(
                            "the mailbox at {} is altered, and does not name the team's bank: {remedy}",
                            location.url
                        ))
                    })?;
                    return Ok((bank, location.clone()));
                }
                Ok(None) => {
                    if let Some(bank) = known {
                        return Ok((bank, location.clone()));
                    }
                }
                Err(error) if request.moved => return Err(error),
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        Err(failure.unwrap_or_else(|| {
            let remedy = match earlier {
                Some(link) => format!(
                    "you know it at {}. If the project has moved, 'folklore team join --move' pushes all the team's \
                     lessons to its new location",
                    link.settings.location.url
                ),
                None => "ask a member to run 'folklore team sync', or 'folklore team join --move' if the project has \
                         moved"
                    .to_owned(),
            };
            ApiError::not_found(format!(
                "the team's mailbox is not in {urls}: {remedy}. In a fork, add the original repository as a remote"
            ))
        }))
    }

    fn checkout(&self, request: &TeamRequest, slot: &str) -> ApiResult<Checkout> {
        let (Some((name, aliases)), true) = (request.projects.split_first(), request.checkout.is_absolute()) else {
            return Err(ApiError::bad_request("give the checkout's absolute path and the project's name"));
        };
        request.remote.as_deref().map(remote::check_shared).transpose().map_err(ApiError::bad_request)?;
        let (user, mut locations) = self.mailboxes.inspect(&request.checkout, slot, &request.environment)?;
        if let Some(url) = request.remote.clone() {
            locations = vec![MailboxLocation { url, slot: slot.into(), checkout: Some(request.checkout.clone()) }];
        }
        // A linked worktree is removed sooner than its repository, whose settings it shares.
        for location in &mut locations {
            location.checkout = Some(project::main_tree(&request.checkout));
        }
        if locations.is_empty() {
            return Err(ApiError::bad_request(
                "the checkout has no remote: add one with 'git remote add origin URL'. To join without one, the team \
                 file needs the line origin = \"URL\"",
            ));
        }
        Ok(Checkout { tags: project::tags(name, aliases), user, locations })
    }

    /// Sends the project's lessons to the bank from now on, and syncs.
    fn enter(
        &self,
        bank: &BankInfo,
        location: MailboxLocation,
        tags: Vec<String>,
        name: String,
        request: &TeamRequest,
    ) -> ApiResult<api::TeamJoined> {
        let earlier = self.mailboxes.of_bank(&bank.id).map(|link| link.settings.clone());
        let branch = request.branch || earlier.as_ref().is_some_and(|earlier| earlier.branch);
        let replaced = self.mailboxes.of_project(&tags).filter(|link| link.settings.bank != bank.id.to_string());
        // The same people read both teams, unless this node is starting afresh.
        let keeps_own =
            replaced.as_ref().is_some_and(|link| link.settings.location.url == location.url) && !request.new;
        let predecessor =
            replaced.map(|link| link.settings.bank.clone()).or_else(|| earlier.as_ref()?.predecessor.clone());
        let mut projects = earlier.map(|earlier| earlier.projects).unwrap_or_default();
        projects.extend((!projects.contains(&tags)).then(|| tags.clone()));
        let settings = JoinedMailbox {
            bank: bank.id.to_string(),
            location,
            projects,
            name: Some(name),
            ci: request.ci,
            branch,
            predecessor,
            packages: Vec::new(),
        };
        let link = self.mailboxes.attach(settings, &request.environment)?;
        link.sync();
        let Earlier { mut shareable, withheld, mut carried } =
            self.earlier_lessons(bank, &link.settings, &tags, keeps_own)?;
        let mut shared = 0;
        if request.share_existing {
            shared = (shareable.len() + carried.len()) as u64;
            carried.append(&mut shareable);
        }
        if !carried.is_empty() {
            self.ingest.teach_stored(&bank.id, carried)?;
            link.sync();
        }
        let unshared = shareable.iter().map(|(lesson, _)| redacted(&lesson.title)).collect();
        Ok(api::TeamJoined { mailbox: describe(&self.banks, &link, bank)?, shared, unshared, withheld, started: false })
    }

    pub fn status(&self, request: &api::MailboxRequest) -> ApiResult<api::MailboxList> {
        let links = self.links(request.bank.as_deref())?;
        let mailboxes = links.iter().map(|(link, bank)| describe(&self.banks, link, bank));
        Ok(api::MailboxList { mailboxes: mailboxes.collect::<ApiResult<_>>()? })
    }

    /// Whether this node is a CI job, which ends after its next sync.
    pub fn is_ci(&self) -> bool {
        self.mailboxes.all().iter().any(|link| link.settings.ci)
    }

    pub fn sync(&self, request: &api::MailboxRequest) -> ApiResult<api::MailboxList> {
        self.links(request.bank.as_deref())?.iter().for_each(|(link, _)| sync(link, &request.environment));
        self.status(request)
    }

    /// Leaves any bank. One with a mailbox is told so through it.
    pub fn leave(&self, request: &api::NamedBankRequest) -> ApiResult<api::LeftBank> {
        let left = self.joining.leave(request)?;
        let lost = self.mailboxes.detach(&left.bank.bank)?;
        let warning =
            |problem| format!("the bank has not got this node's last records, and will if you join again: {problem}");
        Ok(api::LeftBank { warnings: lost.map(warning).into_iter().collect(), ..left })
    }

    /// The mailbox of the named bank, or else those of all visible banks.
    fn links(&self, bank: Option<&str>) -> ApiResult<Vec<(Arc<MailboxLink>, BankInfo)>> {
        let only = self.banks.search_filter(bank)?;
        let mut banks = self.banks.within(only);
        // A caller that named one shard reads the first mailbox.
        banks.sort_by_key(|bank| Some(bank.id) != only);
        Ok(banks.into_iter().filter_map(|bank| Some((self.mailboxes.of_bank(&bank.id)?, bank))).collect())
    }
}

fn sync(link: &MailboxLink, environment: &GitEnvironment) {
    link.use_environment(environment);
    link.sync();
}

fn member_name(request: &TeamRequest, earlier: Option<&MailboxLink>, git_user: Option<String>) -> ApiResult<String> {
    let earlier = earlier.and_then(|link| link.settings.name.clone());
    let name = request.name.clone().or(earlier).or(request.ci.then(|| CI_NAME.into())).or(git_user).unwrap_or_default();
    refuse_secret("member", &name)?;
    match Statement::enrol(&name) {
        Some(Statement::Enrolled { name }) => Ok(name),
        _ => Err(ApiError::bad_request("the team needs a name for you: give --name, or set git's user.name")),
    }
}
