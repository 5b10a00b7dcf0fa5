//! The team service: private banks whose members are those who can push to a git remote.

mod status;

use std::sync::Arc;

use folklore_protocol::{Evidence, Lesson, State, Statement, Status};
use folklore_store::bank::BankInfo;

pub(super) use self::status::describe;
use super::{banks::Banks, governance::Governance, joining::Joining};
use crate::{
    api::{self, Answer, ApiError, GitEnvironment, TeamRequest},
    config::home::refuse_secret,
    ingest::Ingest,
    mailbox::{Link, Location, Mailboxes, Settings},
    project::{self, TeamFile, remote},
    sanitize::{brief, redacted},
    sharing::Source,
};

const CI_NAME: &str = "ci";

pub(crate) struct Teams {
    pub(super) banks: Arc<Banks>,
    pub(super) joining: Arc<Joining>,
    pub(super) governance: Arc<Governance>,
    pub(super) mailboxes: Arc<Mailboxes>,
    pub(super) ingest: Ingest,
}

/// What `init` and `join` derive from their request.
struct Checkout {
    tags: Vec<String>,
    user: Option<String>,
    /// The places that may hold the mailbox, best first. Never empty.
    locations: Vec<Location>,
}

/// The lessons about a project that its team lacks.
#[derive(Default)]
struct Earlier {
    shareable: Vec<(Lesson, Evidence)>,
    withheld: Vec<api::WithheldLesson>,
}

impl Teams {
    /// Creates the bank and its mailbox. Repeating it for the same project returns the same team.
    pub fn init(&self, request: &TeamRequest) -> Answer<api::TeamJoined> {
        let _changing = self.mailboxes.changing.lock();
        let Checkout { tags, user, mut locations } = self.checkout(request, "new")?;
        let (mut location, earlier) = (locations.remove(0), self.mailboxes.of_project(&tags));
        let name = member_name(request, earlier.as_deref(), user)?;
        let is_elsewhere = |link: &&Link| request.remote.is_none() && link.settings.location.url != location.url;
        if let Some(link) = earlier.as_deref().filter(is_elsewhere) {
            let url = &link.settings.location.url;
            return Err(ApiError::refused(format!(
                "this project's team keeps its lessons at {url}: give that, or their new place, as --remote"
            )));
        }
        // Before anything is created.
        let reached = self.mailboxes.look_up(&location, &request.environment, request.ci);
        self.mailboxes.remove_unused_copies();
        reached?;
        let bank = match earlier.and_then(|link| link.bank()) {
            Some(bank) => bank,
            None => self.create_bank(&request.bank)?,
        };
        location.slot = Location::slot_of(&bank);
        self.enter(&bank, location, tags, name, request)
    }

    /// Never adopts an existing bank, whose lessons were not written for this team.
    fn create_bank(&self, name: &str) -> Answer<BankInfo> {
        let taken = self.banks.store.banks();
        let mut names = (1..).map(|n| if n == 1 { name.to_owned() } else { format!("{name}-{n}") });
        let name = names.find(|name| taken.iter().all(|bank| bank.name != *name)).unwrap_or_default();
        let bank = self.banks.resolve(Some(&self.banks.create(&api::BankCreateRequest { name, public: false })?.id))?;
        let mut claims = self.banks.roster(&bank).close(&[]).claims;
        claims.push(Statement::EnrolmentOpened.to_claim());
        self.ingest.claim(&bank.id, claims)?;
        Ok(bank)
    }

    pub fn join(&self, request: &TeamRequest) -> Answer<api::TeamJoined> {
        if !TeamFile::is_id(&request.bank) {
            return Err(ApiError::bad_request(format!("bank must be the id in {}", TeamFile::NAME)));
        }
        let _changing = self.mailboxes.changing.lock();
        let Checkout { tags, user, locations } = self.checkout(request, &request.bank)?;
        let earlier = self.mailboxes.all().into_iter().find(|link| link.settings.location.slot == request.bank);
        let name = member_name(request, earlier.as_deref(), user)?;
        let found = self.find(locations, request, earlier.as_deref());
        let (bank, location) = found.inspect_err(|_| self.mailboxes.remove_unused_copies())?;
        self.joining.join_mailbox(&bank)?;
        self.enter(&bank, location, tags, name, request)
    }

    /// The first location with the team's mailbox. A member can return to its own although that has lost the bank's
    /// file. Any other must name the bank, or a changed team file could draw the lessons there.
    fn find(
        &self,
        locations: Vec<Location>,
        request: &TeamRequest,
        earlier: Option<&Link>,
    ) -> Answer<(BankInfo, Location)> {
        let (urls, mut failure) = (locations.iter().map(|it| it.url.as_str()).collect::<Vec<_>>().join(", "), None);
        for location in &locations {
            let known = earlier.filter(|link| link.settings.location.url == location.url).and_then(Link::bank);
            match self.mailboxes.look_up(location, &request.environment, request.ci) {
                Ok(Some(tickets)) => {
                    let mut banks = tickets.iter().map(|ticket| ticket.bank()).chain(known);
                    let bank = banks.find(|bank| Location::slot_of(bank) == request.bank).ok_or_else(|| {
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
                Err(error) => failure = failure.or(Some(error)),
            }
        }
        Err(failure.unwrap_or_else(|| {
            ApiError::not_found(format!(
                "the team's mailbox is not in {urls}: ask a member to run 'folklore team sync'. In a fork, add the \
                 original repository as a remote"
            ))
        }))
    }

    fn checkout(&self, request: &TeamRequest, slot: &str) -> Answer<Checkout> {
        let (Some((name, aliases)), true) = (request.projects.split_first(), request.checkout.is_absolute()) else {
            return Err(ApiError::bad_request("give the checkout's absolute path and the project's name"));
        };
        request.remote.as_deref().map(remote::check_shared).transpose().map_err(ApiError::bad_request)?;
        let (user, mut locations) = self.mailboxes.inspect(&request.checkout, slot, &request.environment)?;
        if let Some(url) = request.remote.clone() {
            locations = vec![Location { url, slot: slot.into(), checkout: Some(request.checkout.clone()) }];
        }
        if locations.is_empty() {
            return Err(ApiError::bad_request("the checkout has no remote: add one with 'git remote add origin URL'"));
        }
        Ok(Checkout { tags: project::tags(name, aliases), user, locations })
    }

    /// Sends the project's lessons to the bank from now on, and syncs.
    fn enter(
        &self,
        bank: &BankInfo,
        location: Location,
        tags: Vec<String>,
        name: String,
        request: &TeamRequest,
    ) -> Answer<api::TeamJoined> {
        let earlier = self.mailboxes.of_bank(&bank.id).map(|link| link.settings.clone());
        let branch = request.branch || earlier.as_ref().is_some_and(|earlier| earlier.branch);
        let mut projects = earlier.map(|earlier| earlier.projects).unwrap_or_default();
        projects.extend((!projects.contains(&tags)).then(|| tags.clone()));
        let settings =
            Settings { bank: bank.id.to_string(), location, projects, name: Some(name), ci: request.ci, branch };
        let link = self.mailboxes.attach(settings, &request.environment)?;
        link.sync();
        let Earlier { mut shareable, withheld } = self.earlier_lessons(bank, &tags)?;
        let mut shared = 0;
        if request.share_existing && !shareable.is_empty() {
            shared = shareable.len() as u64;
            self.ingest.teach_stored(&bank.id, std::mem::take(&mut shareable))?;
            link.sync();
        }
        let unshared = shareable.iter().map(|(lesson, _)| redacted(&lesson.title)).collect();
        Ok(api::TeamJoined { mailbox: describe(&self.banks, &link, bank)?, shared, unshared, withheld })
    }

    /// The project's live lessons that this node has taught in other banks, and that the team has never had.
    fn earlier_lessons(&self, team: &BankInfo, tags: &[String]) -> Answer<Earlier> {
        let (catalogue, banks) = (&self.banks.catalogue, self.banks.all());
        let readers = self.mailboxes.readers(team);
        let mut ids: Vec<_> = tags.iter().flat_map(|tag| catalogue.tagged_ids(&[tag])).collect();
        ids.sort_unstable();
        ids.dedup();
        let mut earlier = Earlier::default();
        for id in ids.into_iter().filter(|id| catalogue.standing(id, Some(&team.id)).is_none()) {
            let Some(lesson) = catalogue.lesson(&id)? else { continue };
            let taught_in = |bank: &BankInfo| {
                let (_, state, standing) = catalogue.standing(&id, Some(&bank.id))?;
                let at = standing.authors.iter().position(|author| *author == self.banks.me)?;
                let evidence = standing.evidence.into_iter().nth(at).filter(|_| state == State::Trusted)?;
                Some((readers.admit(&Source::of_stored(&lesson.tags, &self.mailboxes.readers(bank))), evidence))
            };
            // One bank from which it may be shared is enough.
            match banks.iter().filter_map(taught_in).min_by_key(|(verdict, _)| *verdict) {
                Some((Ok(()), evidence)) => earlier.shareable.push((lesson, evidence)),
                Some((Err(reason), _)) => {
                    let source = reason.to_string();
                    earlier.withheld.push(api::WithheldLesson { title: redacted(&lesson.title), source });
                }
                None => {}
            }
        }
        Ok(earlier)
    }

    pub fn status(&self, request: &api::MailboxRequest) -> Answer<api::MailboxList> {
        let links = self.links(request.bank.as_deref())?;
        let mailboxes = links.iter().map(|(link, bank)| describe(&self.banks, link, bank));
        Ok(api::MailboxList { mailboxes: mailboxes.collect::<Answer<_>>()? })
    }

    /// Whether this node is a CI job, which ends after its next sync.
    pub fn is_ci(&self) -> bool {
        self.mailboxes.all().iter().any(|link| link.settings.ci)
    }

    pub fn sync(&self, request: &api::MailboxRequest) -> Answer<api::MailboxList> {
        self.links(request.bank.as_deref())?.iter().for_each(|(link, _)| sync(link, &request.environment));
        self.status(request)
    }

    /// Removes every key of a name. The sync before it lets the member's lessons so far count.
    pub fn remove(&self, request: &api::TeamRemoveRequest) -> Answer<api::MailboxStatus> {
        let keys = |bank: &BankInfo| {
            let roster = self.banks.roster(bank);
            let named = roster
                .roles()
                .filter(|(key, role)| role.current_key == **key && roster.name(key) == Some(&request.name));
            named.map(|(key, role)| (*key, role.status)).collect::<Vec<_>>()
        };
        let mut teams = self.links(request.bank.as_deref())?;
        teams.iter().for_each(|(link, _)| sync(link, &request.environment));
        teams.retain(|(_, bank)| !keys(bank).is_empty());
        let (link, bank) = match &teams[..] {
            [only] => only,
            [] => {
                return Err(ApiError::not_found(format!(
                    "no member is called '{}': see 'folklore team status'",
                    brief(&request.name)
                )));
            }
            _ => return Err(ApiError::bad_request("several teams have a member of that name: give --bank")),
        };
        if let Some(problem) = link.report().problem {
            return Err(ApiError::failed(format!("no member was removed: {problem}")));
        }
        let mut keys = keys(bank);
        // The owner stays, but may remove another machine that uses its name.
        if keys.len() > 1 {
            keys.retain(|(_, status)| *status != Status::Owner);
        }
        for (key, _) in keys.iter().filter(|(_, status)| request.purge || *status != Status::Removed) {
            let (node, bank) = (key.to_string(), Some(bank.id.to_string()));
            self.governance.remove(&api::RemoveRequest { node, bank, purge: request.purge })?;
        }
        link.sync();
        describe(&self.banks, link, bank)
    }

    /// Leaves any bank. One with a mailbox is told so through it.
    pub fn leave(&self, request: &api::NamedBankRequest) -> Answer<api::LeftBank> {
        let left = self.joining.leave(request)?;
        let lost = self.mailboxes.detach(&left.bank.bank)?;
        let warning =
            |problem| format!("the bank has not got this node's last records, and will if you join again: {problem}");
        Ok(api::LeftBank { warnings: lost.map(warning).into_iter().collect(), ..left })
    }

    /// The mailbox of the named bank, or else those of all visible banks.
    fn links(&self, bank: Option<&str>) -> Answer<Vec<(Arc<Link>, BankInfo)>> {
        let only = self.banks.search_filter(bank)?;
        let banks = self.banks.all().into_iter().filter(|bank| only.is_none_or(|only| only == bank.id));
        Ok(banks.filter_map(|bank| Some((self.mailboxes.of_bank(&bank.id)?, bank))).collect())
    }
}

fn sync(link: &Link, environment: &GitEnvironment) {
    link.use_environment(environment);
    link.sync();
}

fn member_name(request: &TeamRequest, earlier: Option<&Link>, git_user: Option<String>) -> Answer<String> {
    let earlier = earlier.and_then(|link| link.settings.name.clone());
    let name = request.name.clone().or(earlier).or(request.ci.then(|| CI_NAME.into())).or(git_user).unwrap_or_default();
    refuse_secret("member", &name)?;
    match Statement::enrol(&name) {
        Some(Statement::Enrolled { name }) => Ok(name),
        _ => Err(ApiError::bad_request("the team needs a name for you: give --name, or set git's user.name")),
    }
}
