//! A git remote as a mailbox, for members that are never online together. See `docs/guides/team.md`.
//!
//! The mailbox is a ref whose files are bundles of the bank's signed records. A node admits them like a peer's, and
//! pushes those that the mailbox lacks. It keeps no cursor: what to push follows from comparing the store with the
//! mailbox, so any member repairs any loss.
//!
//! [`Mailboxes`] has a [`MailboxLink`] for each bank, which decides when to sync. One sync is an `exchange`, which
//! compares the store with the mailbox's `contents`. Those are read from a local `repository` by running `git`.
//!
//! The list of joined mailboxes and their locations are in the crate `config`.

mod addresses;
mod batch;
mod cause;
mod contents;
mod context;
mod error;
mod exchange;
mod git;
mod lesson_files;
pub(crate) mod link;
mod notices;
mod page;
mod page_writes;
mod project_names;
mod publisher;
mod repository;
mod reversals;
mod schedule;
mod versions;
mod warning;

use std::{path::Path, sync::Arc, time::Duration};

use folklore_api::{ApiResult, GitEnvironment, Ticket};
use folklore_banks::local_bank;
use folklore_config::{Home, JoinedMailbox, MailboxLocation, TeamInvitation};
use folklore_ingest::Ingest;
use folklore_net::NetworkHandle;
use folklore_pacing::{Pacer, activity};
use folklore_privacy::{BankUse, Readers};
use folklore_protocol::BankId;
use folklore_recall::Approvals;
use folklore_store::storage::bank::BankInfo;
use folklore_workspace::{ProjectHistory, TeamFile};
use parking_lot::Mutex;
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use self::{contents::Contents, context::Context, git::config_value, schedule::PushLog};
pub(crate) use self::{link::MailboxLink, page::PageState, reversals::Standoff, versions::Version};

/// The directory in a home with the copies of its mailboxes.
const DIR: &str = "mailboxes";
/// How soon new records or a new conversation affect the time of the next sync.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Timers stand still while a laptop is suspended, so the wall clock is read at least this often.
const MAX_SLEEP: Duration = Duration::from_secs(30);
const SLEEP_WITHOUT_MAILBOX: Duration = Duration::from_secs(3600);

/// A node's mailboxes. Unless they are `async`, its methods block.
pub struct Mailboxes {
    home: Home,
    context: Arc<Context>,
    links: Mutex<Vec<Arc<MailboxLink>>>,
    /// Held while a mailbox is looked for, added or removed.
    pub(crate) changing: Mutex<()>,
}

impl Mailboxes {
    pub fn new(home: &Home, ingest: Ingest, approvals: Approvals, network: NetworkHandle) -> Self {
        let dir = std::path::absolute(home.dir()).unwrap_or_else(|_| home.dir().to_owned()).join(DIR);
        let context = Arc::new(Context {
            dir,
            approvals,
            ingest,
            network,
            options: home.config().mailbox.clone(),
            pushes: PushLog::default(),
            history: ProjectHistory::new(home.dir()),
            stop: CancellationToken::new(),
        });
        Self { home: home.clone(), context, links: Mutex::default(), changing: Mutex::default() }
    }

    /// Reads the home's settings. Call it before any hook event is handled.
    pub fn load(&self) -> ApiResult<()> {
        let saved = JoinedMailbox::load(&self.home)?.into_iter();
        self.set_links(saved.map(|settings| Arc::new(MailboxLink::new(self.context.clone(), settings))).collect());
        Ok(())
    }

    fn set_links(&self, links: Vec<Arc<MailboxLink>>) {
        let limited = links.iter().map(|link| &link.settings).filter(|it| !it.packages.is_empty());
        let banks = limited.filter_map(|it| Some((it.bank.parse().ok()?, it.packages.clone())));
        self.context.ingest.library().limit_to_packages(banks.collect());
        *self.links.lock() = links;
        activity::note();
    }

    pub fn all(&self) -> Vec<Arc<MailboxLink>> {
        self.links.lock().clone()
    }

    pub fn of_bank(&self, bank: &BankId) -> Option<Arc<MailboxLink>> {
        let id = bank.to_string();
        self.all().into_iter().find(|link| link.settings.bank == id)
    }

    /// A team's bank is closed like a fleet's, but has a mailbox. Its agents get a team's advice.
    pub fn use_for_advice(&self, bank: &BankId) -> BankUse {
        if self.of_bank(bank).is_some() { BankUse::General } else { self.context.ingest.library().bank_use(bank) }
    }

    /// Whether a bank is a fleet's, and not a team's.
    pub fn is_fleet(&self, bank: &BankId) -> bool {
        self.use_for_advice(bank) == BankUse::Fleet
    }

    /// Who reads a bank. Does not block.
    pub fn readers(&self, bank: &BankInfo) -> Readers {
        if local_bank::is_local(bank) {
            Readers::ThisNode
        } else if bank.is_public() {
            Readers::Public
        } else {
            self.of_bank(&bank.id).map_or(Readers::Members, |link| self.with_team_names(link.settings.readers()))
        }
    }

    /// A team may get the revision of a lesson that it has under another of the project's names.
    fn with_team_names(&self, readers: Readers) -> Readers {
        let Readers::Team(mut projects) = readers else { return readers };
        let names = projects.iter().filter_map(|tags| self.history().team_names(tags)).flatten();
        projects.extend(names.map(|tag| vec![tag]).collect::<Vec<_>>());
        Readers::Team(projects)
    }

    pub fn history(&self) -> &ProjectHistory {
        &self.context.history
    }

    /// The mailbox of the team that gets the lessons of a project with these tags. Does not block.
    pub fn of_project(&self, tags: &[String]) -> Option<Arc<MailboxLink>> {
        self.all().into_iter().find(|link| link.settings.covers(tags))
    }

    /// A checkout's `user.name`, and the places of the mailbox `slot` in its remotes.
    pub(crate) fn inspect(
        &self,
        checkout: &Path,
        slot: &str,
        environment: &GitEnvironment,
    ) -> ApiResult<(Option<String>, Vec<MailboxLocation>)> {
        let config = self.context.git(environment, false)?.config(checkout)?;
        let user_name = config_value(&config, "user.name").map(Into::into);
        Ok((user_name, MailboxLocation::in_remotes(checkout, &config, slot)))
    }

    /// Fetches a mailbox and returns the banks that it names, or `None` if the repository has no such mailbox.
    pub(crate) fn look_up(
        &self,
        location: &MailboxLocation,
        environment: &GitEnvironment,
        is_ci: bool,
    ) -> ApiResult<Option<Vec<Ticket>>> {
        let links = self.all();
        let sharing = links.iter().find(|link| link.settings.location.key() == location.key());
        let _paused = sharing.map(|link| link.pause());
        let repository = self.context.open(location, environment, is_ci)?;
        let is_first_fetch = repository.tips()?.is_empty();
        let mut contents = Contents::default();
        contents.list(&repository, repository.fetch(is_first_fetch)?)?;
        Ok((!contents.tips.is_empty()).then_some(contents.tickets))
    }

    /// The ids of the teams that have a mailbox in the repository of `location`, whose slot must be unused.
    pub(crate) fn teams_at(
        &self,
        location: &MailboxLocation,
        environment: &GitEnvironment,
        is_ci: bool,
    ) -> ApiResult<Vec<String>> {
        let slots = self.context.open(location, environment, is_ci)?.slots()?;
        Ok(slots.into_iter().filter(|slot| TeamFile::is_id(slot)).collect())
    }

    /// Writes a public bank's page. `create` is the user's choice whether a missing page is created.
    pub(crate) fn publish_page(
        &self,
        link: &MailboxLink,
        bank: &BankInfo,
        create: Option<bool>,
        environment: &GitEnvironment,
    ) -> ApiResult<PageState> {
        let _paused = link.pause();
        let repository = self.context.open(&link.settings.location, environment, false)?;
        Ok(page::publish(&self.context, &repository, bank, create)?)
    }

    /// Starts syncing a bank with a mailbox, in place of any earlier one. A project belongs to one team only.
    pub(crate) fn attach(&self, settings: JoinedMailbox, environment: &GitEnvironment) -> ApiResult<Arc<MailboxLink>> {
        let link = Arc::new(MailboxLink::new(self.context.clone(), settings));
        link.use_environment(environment);
        let mut links = vec![link.clone()];
        for other in self.all().into_iter().filter(|other| other.settings.bank != link.settings.bank) {
            let mut settings = other.settings.clone();
            settings.projects.retain(|tags| !link.settings.covers(tags));
            links.push(if settings == other.settings {
                other
            } else {
                Arc::new(MailboxLink::new(self.context.clone(), settings))
            });
        }
        self.replace(links)?;
        Ok(link)
    }

    /// Stops syncing a bank, after a last attempt to deliver its records. Returns why that failed, if it did.
    pub(crate) fn detach(&self, bank: &str) -> ApiResult<Option<String>> {
        let _changing = self.changing.lock();
        let (leaving, staying): (Vec<_>, Vec<_>) = self.all().into_iter().partition(|link| link.settings.bank == bank);
        let Some(link) = leaving.first() else { return Ok(None) };
        link.sync();
        if link.settings.is_team()
            && let Err(error) = TeamInvitation::new(self.home.dir(), bank).dismiss()
        {
            tracing::warn!(%error, "conversations may invite the user to the team again");
        }
        self.replace(staying)?;
        Ok(link.report().problem)
    }

    fn replace(&self, links: Vec<Arc<MailboxLink>>) -> ApiResult<()> {
        JoinedMailbox::save(&self.home, &links.iter().map(|link| link.settings.clone()).collect::<Vec<_>>())?;
        for old in self.all().iter().filter(|old| !links.iter().any(|link| Arc::ptr_eq(link, old))) {
            old.close();
        }
        self.set_links(links);
        self.remove_unused_copies();
        Ok(())
    }

    pub(crate) fn remove_unused_copies(&self) {
        let used: Vec<String> = self.all().iter().map(|link| link.settings.location.key()).collect();
        for entry in std::fs::read_dir(&self.context.dir).into_iter().flatten().flatten() {
            if !used.iter().any(|key| entry.file_name() == **key)
                && let Err(error) = std::fs::remove_dir_all(entry.path())
            {
                tracing::debug!(%error, "cannot delete the copy of a former mailbox");
            }
        }
    }

    /// Syncs each mailbox when it is due, until `stop`.
    pub async fn maintain(self: Arc<Self>, stop: CancellationToken) {
        let mut running = JoinSet::new();
        let mut pacer = Pacer::new(CHECK_INTERVAL);
        loop {
            let links = self.all();
            let mut max_sleep = if links.is_empty() { SLEEP_WITHOUT_MAILBOX } else { MAX_SLEEP };
            for link in links {
                if link.take_turn() {
                    running.spawn_blocking(move || link.sync_in_background());
                } else if let Some(time_left) = link.time_left() {
                    max_sleep = max_sleep.min(time_left);
                }
            }
            tokio::select! {
                biased;
                () = stop.cancelled() => break,
                Some(_) = running.join_next() => {}
                () = pacer.next_round(max_sleep) => {}
            }
        }
        self.context.stop.cancel();
        while running.join_next().await.is_some() {}
    }
}
