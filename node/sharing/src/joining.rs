//! This node's own membership: joining banks, redeeming invitations and leaving.

use std::{collections::BTreeSet, sync::Arc};

use folklore_api::{self as api, ApiError, ApiResult, Credential, DefaultChange, Ticket, TicketError, Tickets};
use folklore_banks::{Banks, Peers, local_bank, parse_node_id, published, split_address, undecided_setting, wait};
use folklore_config::{DEFAULT_BANK_SETTING, Membership};
use folklore_ingest::Ingest;
use folklore_protocol::{
    Admission, BankId, Denial, Event, Incoming, Keypair, PUBLIC_SALT, Record, Statement, Status, UnverifiedRecord,
};
use folklore_store::{catalogue::QueryOnly, replica::Replica, storage::bank::BankInfo};

/// The cache is kept in memory and indexed at every start.
const MAX_CACHE_LESSONS: usize = 10_000;

pub struct Joining {
    pub banks: Arc<Banks>,
    pub peers: Arc<Peers>,
    pub ingest: Ingest,
}

impl Joining {
    /// Joins the bank of a ticket, or a public bank by `OWNER/NAME`.
    pub fn join(&self, request: &api::JoinRequest) -> ApiResult<api::Joined> {
        let text = &request.ticket;
        let tickets: Tickets = match text.split_once('/') {
            None => text.parse().map_err(|error: TicketError| ApiError::bad_request(error.to_string()))?,
            Some((owner, name)) => {
                let owner = parse_node_id(owner)?;
                let ticket = Ticket::new(owner, PUBLIC_SALT, name, Vec::new());
                ticket.map_err(|error| ApiError::bad_request(error.to_string()))?.into()
            }
        };
        tickets.in_joining_order().try_for_each(|ticket| self.check_redeemable(ticket))?;
        self.join_shards(&tickets, request)
    }

    /// Joins an ordinary bank, or one shard.
    pub(crate) fn join_one(&self, ticket: &Ticket, request: &api::JoinRequest) -> ApiResult<api::Joined> {
        let (bank, default) = (ticket.bank(), self.banks.default_bank()?);
        let previous_default = self.banks.resolve(None).ok().map(|bank| self.banks.label(&bank));
        let change = if !self.may_become_default(&bank) || bank.id == default {
            DefaultChange::Unchanged
        } else if self.banks.home.pinned_bank()?.is_some() {
            DefaultChange::Pinned
        } else if request.keep_default {
            DefaultChange::Kept
        } else {
            DefaultChange::Moved
        };
        let notice = self.set_mode(&bank, request)?;
        // Without this setting, the next start would take the saved ticket for one left by `init --join`.
        self.banks.store.set_setting(DEFAULT_BANK_SETTING, &default.0)?;
        let joined = self.connect(ticket)?;
        self.banks.home.keep_ticket(&self.banks.lock, ticket)?;
        if change == DefaultChange::Moved {
            self.banks.store.set_setting(DEFAULT_BANK_SETTING, &bank.id.0)?;
        }
        self.save_memberships()?;
        Ok(api::Joined {
            joined,
            default_change: Some(change),
            previous_default,
            query_only: self.banks.catalogue.query_only(&bank.id).is_some(),
            notice,
            held_shards: None,
        })
    }

    /// Joins a bank that was found in a mailbox. It does not become the default, because a team has only its projects.
    pub(crate) fn join_mailbox(&self, bank: &BankInfo) -> ApiResult<()> {
        if self.banks.all().contains(bank) && self.banks.catalogue.query_only(&bank.id).is_none() {
            return Ok(());
        }
        let ticket = Ticket::new(bank.owner, bank.salt, &bank.name, Vec::new());
        let ticket = ticket.map_err(|error| ApiError::failed(error.to_string()))?.to_string();
        self.join(&api::JoinRequest { ticket, keep_default: true, ..api::JoinRequest::default() }).map(drop)
    }

    /// Saves whether this node is a query-only member, before the bank is opened. Returns a notice for the user.
    fn set_mode(&self, bank: &BankInfo, request: &api::JoinRequest) -> ApiResult<Option<String>> {
        let Banks { store, catalogue, engine, .. } = &*self.banks;
        if request.keep_mode && store.banks().contains(bank) {
            return Ok(None);
        }
        let previous = catalogue.query_only(&bank.id);
        if !request.query_only {
            if request.hook_queries || request.cache_lessons.is_some() {
                return Err(ApiError::bad_request("hook_queries and cache_lessons need query_only"));
            }
            if previous.is_none() {
                return Ok(None);
            }
            self.save_copy_sources(bank)?;
            catalogue.set_query_only(&bank.id, None)?;
            if self.banks.all().contains(bank) {
                engine.event_blocking(Event::BankOpened { bank: bank.id, held: store.record_ids(&bank.id) })?;
            }
            return Ok(Some("This node was a query-only member, and now copies the whole bank.".into()));
        }
        if self.banks.owns(bank) || (previous.is_none() && store.banks().contains(bank)) {
            return Err(ApiError::refused(
                "this node has a full copy of the bank, which it cannot drop: join with --query-only from a new data \
                 directory",
            ));
        }
        let mut settings = previous.unwrap_or_default();
        settings.hook_queries = request.hook_queries;
        settings.cache_lessons = request.cache_lessons.unwrap_or(settings.cache_lessons);
        if !(1..=MAX_CACHE_LESSONS).contains(&settings.cache_lessons) {
            return Err(ApiError::bad_request(format!("the cache holds 1 to {MAX_CACHE_LESSONS} lessons")));
        }
        catalogue.set_query_only(&bank.id, Some(settings))?;
        Ok(Some(privacy_notice(bank, settings)))
    }

    fn may_become_default(&self, joined: &BankInfo) -> bool {
        !self.banks.owns(joined) && !joined.is_public()
    }

    /// Applies a saved ticket at start-up. A newly joined private bank becomes the default, unless one is pinned. A bank
    /// that the store has lost becomes the default only if it was before.
    pub fn join_ticket(&self, ticket: &Ticket) -> ApiResult<api::BankJoinResponse> {
        let info = ticket.bank();
        let saved = self.banks.home.memberships()?.remove(&info.id);
        let fresh = !self.banks.all().contains(&info) || self.banks.store.setting(DEFAULT_BANK_SETTING).is_none();
        let joined = self.connect(ticket)?;
        if fresh && self.may_become_default(&info) && saved.is_none_or(|membership| membership.is_default) {
            self.banks.store.set_setting(DEFAULT_BANK_SETTING, &info.id.0)?;
        }
        Ok(joined)
    }

    /// Copies how each bank is joined to `home.json`, so that losing the store cannot redirect writes to a shared bank.
    pub fn save_memberships(&self) -> ApiResult<()> {
        let Banks { home, lock, store, catalogue, .. } = &*self.banks;
        let current = |id: &BankId| {
            let is_stored = store.banks().iter().any(|bank| bank.id == *id);
            let is_default = store.setting(DEFAULT_BANK_SETTING).is_some_and(|default| default == id.0);
            is_stored.then(|| Membership { is_default, query_only: catalogue.query_only(id) })
        };
        Ok(home.save_memberships(lock, current)?)
    }

    /// Opens a ticket's bank and keeps dialling its addresses. Idempotent.
    pub(crate) fn connect(&self, ticket: &Ticket) -> ApiResult<api::BankJoinResponse> {
        let (bank, Banks { store, catalogue, engine, .. }) = (ticket.bank(), &*self.banks);
        local_bank::check_shareable(&bank)?;
        let was_open = self.banks.all().contains(&bank);
        if !store.banks().contains(&bank) {
            if bank.shard().is_some() && self.banks.shard(&bank).is_none() {
                store.set_setting(&undecided_setting(&bank.id), &[1])?;
            }
            store.add_bank(bank.clone())?;
            catalogue.open_bank(bank.clone());
        }
        // Peers must see the join before they are asked for anything.
        if let Some(credential) = self.unredeemed(ticket) {
            self.redeem(&bank, credential)?;
        }
        if catalogue.has_left(&bank.id) {
            self.ingest.claim(&bank.id, vec![Statement::Returned.to_claim()])?;
        }
        if !was_open {
            engine.event_blocking(Event::BankOpened { bank: bank.id, held: store.record_ids(&bank.id) })?;
        }
        let (roster, mut dialing) = (self.banks.roster(&bank), Vec::new());
        // Any member may issue a plain ticket, and lists itself first.
        let first = ticket.addresses().first().and_then(|address| split_address(&address.to_string()).0);
        let issuer = first.filter(|_| ticket.credential().is_none()).map(|key| roster.role(&key).current_key);
        let named = issuer.unwrap_or(roster.owner());
        for text in ticket.addresses().iter().map(ToString::to_string) {
            let (peer, address) = split_address(&text);
            let peer = peer.map(|key| roster.role(&key).current_key);
            if peer.is_none_or(|peer| peer != self.banks.me && roster.role(&peer).status != Status::Removed) {
                engine.event_blocking(match peer {
                    // The other members that a ticket lists are ordinary neighbours, which a sync need not reach.
                    Some(peer) if peer != named => Event::PeerFound { peer, address },
                    _ => Event::AddressLearned { peer, address, keep: true },
                })?;
                dialing.push(text);
            }
        }
        // Without saved addresses, a crash would leave a joined bank with no peers.
        engine.remember_peers_blocking()??;
        Ok(api::BankJoinResponse { bank: bank.id.to_string(), name: bank.name, owner: bank.owner.to_string(), dialing })
    }

    /// The ticket's invitation, unless this node owns the bank or has signed a join for it.
    fn unredeemed<'t>(&self, ticket: &'t Ticket) -> Option<&'t Credential> {
        let (credential, roster, me) = (ticket.credential()?, self.banks.roster(&ticket.bank()), self.banks.me);
        let own = roster.records().filter(|record| roster.role(&record.author()).current_key == me);
        let has_joined = own.filter_map(|record| Statement::of(record.claim())).any(
            |statement| matches!(statement, Statement::Joined { invitation, .. } if invitation == credential.terms.id),
        );
        (roster.owner() != me && !has_joined).then_some(credential)
    }

    fn check_redeemable(&self, ticket: &Ticket) -> ApiResult<()> {
        if self.unredeemed(ticket).is_some() && ticket.is_expired(api::TimeMs::now().0) {
            return Err(ApiError::refused(Denial::InvitationExpired.to_string()));
        }
        Ok(())
    }

    fn redeem(&self, bank: &BankInfo, credential: &Credential) -> ApiResult<()> {
        let Banks { store, catalogue, engine, me, .. } = &*self.banks;
        let incoming = |it: &Record| Some(Incoming { record: UnverifiedRecord::parse(it.bytes()).ok()?, body: None });
        let items = credential.records.iter().filter_map(incoming).collect();
        let commit = Replica::new(store, catalogue).commit_remote(bank.id, items);
        if commit.outcome.contains(&Admission::Failed) {
            return Err(ApiError::failed("cannot store the invitation: run 'folklore doctor'"));
        }
        engine.event_blocking(published(bank.id, commit.records))?;
        let join = Statement::join(&Keypair::from_seed(&credential.seed), &bank.id, me);
        Ok(self.ingest.claim(&bank.id, vec![join.to_claim()])?)
    }

    /// Stops syncing a bank with all its shards, and hides its lessons. Its records stay on disk.
    pub(crate) fn leave(&self, request: &api::NamedBankRequest) -> ApiResult<api::LeftBank> {
        let (bank, Banks { home, lock, store, engine, .. }) = (self.resolve_joined(&request.bank)?, &*self.banks);
        if self.banks.owns(&bank) {
            let remedy = if self.banks.roster(&bank).allows_enrolment() {
                "first run 'folklore team owner NAME --hand-over'"
            } else {
                "first run 'folklore bank owner NODE --hand-over'"
            };
            return Err(ApiError::refused(format!("the owner cannot leave a bank; {remedy}")));
        }
        let mut open_runs = store.runs_here().into_iter().filter(|run| run.ended.is_none() && run.copy_of.is_none());
        let shards = self.banks.shards(&bank);
        let is_left = |id: BankId| shards.iter().any(|shard| shard.id == id);
        if let Some(run) = open_runs.find(|run| is_left(run.bank)) {
            let remedy = if run.is_state() { "delete it with 'folklore runs drop'" } else { "end it" };
            return Err(ApiError::refused(format!("run '{}' is open in this bank: {remedy} first", run.name)));
        }
        // First, because the next start would rejoin with a saved ticket.
        home.edit_tickets(lock, |ticket| (!is_left(ticket.bank().id)).then_some(ticket))?;
        self.save_memberships()?;
        if home.pinned_bank()?.is_some_and(is_left) {
            home.pin_bank(lock, home.bank()?.id)?;
        }
        for shard in &shards {
            self.ingest.claim(&shard.id, vec![Statement::Left.to_claim()])?;
        }
        // Gives connected members a moment to fetch this node's last records.
        wait(self.peers.sync(api::SyncRequest::default()))?;
        let mut unneeded = BTreeSet::new();
        for shard in &shards {
            unneeded.extend(wait(engine.bank_peers(shard.id))?.sharing);
            wait(engine.close_bank(shard.id))?;
            self.banks.catalogue.trim_cache(&shard.id);
        }
        for other in self.banks.all() {
            let sharing = wait(engine.bank_peers(other.id))?.sharing;
            unneeded.retain(|peer| !sharing.contains(peer) && *peer != other.owner);
        }
        unneeded.into_iter().try_for_each(|peer| wait(engine.drop_peer(peer)).map(drop))?;
        Ok(api::LeftBank {
            bank: self.banks.label(&bank),
            default: self.banks.label(&self.banks.resolve(None)?),
            warnings: Vec::new(),
        })
    }

    /// Prefers a joined bank to this node's own of the same name, since most are called `home`.
    fn resolve_joined(&self, name: &str) -> ApiResult<BankInfo> {
        let mut joined = self.banks.all().into_iter().filter(|bank| bank.name == name && !self.banks.owns(bank));
        match (joined.next(), joined.next()) {
            (Some(only), None) => Ok(only),
            _ => self.banks.resolve(Some(name)),
        }
    }

    /// Disconnects a peer and forgets its addresses, including those in saved tickets.
    pub fn drop_peer(&self, request: &api::DropPeer) -> ApiResult<api::DropPeer> {
        let (peer, Banks { home, lock, engine, .. }) = (parse_node_id(&request.peer)?, &*self.banks);
        home.edit_tickets(lock, |ticket| Some(ticket.without_peer(&peer)))?;
        if !wait(engine.drop_peer(peer))? {
            return Err(ApiError::not_found(format!("unknown peer {peer}: see 'folklore peers'")));
        }
        engine.remember_peers_blocking()??;
        Ok(api::DropPeer { peer: peer.to_string() })
    }
}

fn privacy_notice(bank: &BankInfo, settings: QueryOnly) -> String {
    let who = if bank.is_public() { "The bank is public, so anyone can be one." } else { "Any member can be one." };
    let hooks = match (bank.is_public(), settings.hook_queries) {
        (true, false) => "Hooks send no queries to it, unless you join again with --hook-queries.",
        (true, true) => "Hooks send it each conversation's first prompt and the errors of failed commands.",
        (false, true) => "Hooks installed for this bank send it every prompt, failed output and the project's name.",
        (false, false) => "Hooks installed for this bank send it each first prompt, errors and the project's name.",
    };
    format!(
        "Query-only: the bank's full members will see your queries, with secrets redacted, and this node's id and \
         address.\n{who}\n{hooks}"
    )
}
