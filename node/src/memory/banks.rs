//! The bank service: name resolution, creation, invitations and joining.

use std::sync::Arc;

use folklore_protocol::{
    AuthorId, BankId, Event, Keypair,
    bank::{MAX_BANK_NAME_BYTES, PUBLIC_SALT},
    canonical::{Lines, normalise},
};
use folklore_store::{
    bank::{BankInfo, Store},
    catalogue::Catalogue,
    runs::log::Lease,
};

use super::{peers::parse_node_id, visibility::View};
use crate::{
    api::{self, Answer, ApiError},
    engine::{EngineHandle, Snapshot, split_address},
    home::{Home, HomeLock, refuse_secret},
    local_bank,
    network::{NetworkHandle, with_peer},
    sanitize::brief,
    ticket::{Ticket, TicketError},
};

/// Store setting with the id of the default bank.
const DEFAULT_BANK: &str = "default-bank";
/// Candidates listed in the error for an ambiguous name.
const MAX_NAMED_BANKS: usize = 8;

pub(super) struct Banks {
    pub view: View,
    pub me: AuthorId,
    pub home: Home,
    pub lock: Arc<HomeLock>,
    pub store: Store,
    pub catalogue: Arc<Catalogue>,
    pub engine: EngineHandle,
    pub network: NetworkHandle,
    pub key: Keypair,
}

impl Banks {
    /// Resolves a bank name, id or id prefix; `None` gives the default bank.
    pub fn resolve(&self, name: Option<&str>) -> Answer<BankInfo> {
        let banks = self.view.banks(&self.store);
        let Some(name) = name else {
            let default = self.default_bank();
            return banks
                .into_iter()
                .find(|b| b.id == default)
                .ok_or_else(|| ApiError::failed("this node has no bank: start the daemon again to make its own"));
        };
        // Resolve the reserved name first, so that a joined bank cannot shadow the local bank.
        if name == local_bank::NAME && self.view.may_affect_node() {
            return local_bank::ensure(&self.store, &self.catalogue, &self.key).map_err(ApiError::from);
        }
        let named: Vec<&BankInfo> = banks.iter().filter(|b| b.name == name || b.id.to_string() == name).collect();
        let begins = |b: &&BankInfo| self.view.accepts_prefix(name) && b.id.to_string().starts_with(name);
        let found = if named.is_empty() { banks.iter().filter(begins).collect() } else { named };
        match found[..] {
            [] => Err(ApiError::not_found(format!("no bank here is called '{name}': see 'folklore bank list'"))),
            [bank] => Ok(bank.clone()),
            _ => {
                let ids: Vec<String> = found.iter().take(MAX_NAMED_BANKS).map(|bank| bank.id.to_string()).collect();
                let more = if found.len() > ids.len() { ", ..." } else { "" };
                Err(ApiError::bad_request(format!(
                    "{} banks match '{name}': give one of the ids {}{more} ('folklore bank list' shows the owners)",
                    found.len(),
                    ids.join(", ")
                )))
            }
        }
    }

    /// The bank to restrict a search to: the named one, or else the only visible one.
    pub fn search_filter(&self, name: Option<&str>) -> Answer<Option<BankId>> {
        name.map_or(Ok(self.view.bank), |name| Ok(Some(self.resolve(Some(name))?.id)))
    }

    /// Parses `NAME@LEASE` of a visible run.
    pub fn lease(&self, text: &str) -> Answer<Lease> {
        let lease: Lease = text.parse()?;
        self.view.run(&self.store, &lease.name)?;
        Ok(lease)
    }

    /// The bank last joined by ticket, else the home's own. Never a public bank, which must be named explicitly.
    fn default_bank(&self) -> BankId {
        if let Some(only) = self.view.bank {
            return only;
        }
        let set = self.store.setting(DEFAULT_BANK).and_then(|bytes| bytes.try_into().ok()).map(BankId);
        let held = |id: &BankId| self.store.banks().iter().any(|b| b.id == *id && !b.is_public());
        set.filter(held).or_else(|| self.home.bank().ok().map(|own| own.id)).unwrap_or(BankId([0; 32]))
    }

    pub fn list(&self, snapshot: &Snapshot) -> Vec<api::BankInfo> {
        let default = self.default_bank();
        let info = |bank: BankInfo| {
            let view = snapshot.banks.get(&bank.id)?;
            Some(api::BankInfo {
                id: bank.id.to_string(),
                owner: bank.owner.to_string(),
                records: view.records as u64,
                lessons: self.catalogue.lesson_count(&bank.id) as u64,
                known_root: view.known_root.to_string(),
                held_root: view.held_root.to_string(),
                default: bank.id == default,
                public: bank.is_public(),
                name: bank.name,
            })
        };
        self.view.banks(&self.store).into_iter().filter_map(info).collect()
    }

    pub fn create(&self, name: &str, public: bool) -> Answer<BankId> {
        let name = normalise(name, Lines::One);
        if name.is_empty() || name.len() > MAX_BANK_NAME_BYTES {
            return Err(ApiError::bad_request(format!("a bank's name has 1 to {MAX_BANK_NAME_BYTES} bytes")));
        }
        refuse_secret("bank", &name)?;
        if name == local_bank::NAME {
            return Err(ApiError::bad_request(format!("the bank name '{name}' is reserved; choose another")));
        }
        let own = |b: &BankInfo| b.owner == self.me && b.name == name;
        if let Some(bank) = self.store.banks().into_iter().find(own) {
            let is_public = bank.is_public();
            if public != is_public {
                return Err(ApiError::bad_request(format!(
                    "bank '{}' already exists and is {}public, which cannot be changed: choose another name",
                    brief(&name),
                    if is_public { "" } else { "not " }
                )));
            }
            return Ok(bank.id);
        }
        let mut salt = PUBLIC_SALT;
        if !public {
            getrandom::fill(&mut salt)
                .map_err(|error| ApiError::failed(format!("no randomness for the bank's id: {error}")))?;
        }
        let info = BankInfo::new(self.me, salt, &name);
        self.open_bank(&info)?;
        Ok(info.id)
    }

    /// Adds a bank durably and opens it. Returns false if it already exists.
    pub fn open_bank(&self, info: &BankInfo) -> Answer<bool> {
        if self.store.banks().iter().any(|b| b.id == info.id) {
            return Ok(false);
        }
        self.store.add_bank(info.clone())?;
        self.catalogue.open_bank(info.clone());
        let held = self.store.record_ids(&info.id);
        self.engine.event_blocking(Event::BankOpened { bank: info.id, held })?;
        Ok(true)
    }

    pub fn invite(&self, bank: Option<&str>) -> Answer<api::BankInviteResponse> {
        let bank = match bank {
            Some(name) => self.resolve(Some(name))?,
            None => {
                let own = self.view.bank.unwrap_or(self.home.bank()?.id);
                self.resolve(Some(&own.to_string()))?
            }
        };
        local_bank::check_shareable(&bank)?;
        let me = self.me;
        let mut addresses = Vec::new();
        for address in self.network.announced() {
            let whole = with_peer(&address, &me.0).map_err(|error| ApiError::failed(error.to_string()))?;
            if let Ok(address) = whole.parse() {
                addresses.push(address);
            }
        }
        if addresses.is_empty() {
            return Err(ApiError::failed(
                "this node has no listening address for peers to join: start it with 'folklore up --listen ADDR'",
            ));
        }
        addresses.truncate(crate::ticket::MAX_ADDRESSES);
        let ticket =
            Ticket::new(bank.owner, bank.salt, &bank.name, addresses).map_err(|e| ApiError::failed(e.to_string()))?;
        Ok(api::BankInviteResponse { ticket: ticket.to_string(), bank: bank.id.to_string() })
    }

    /// Joins the bank of a ticket, or a public bank by `OWNER/NAME`.
    pub fn join(&self, text: &str) -> Answer<api::BankJoinResponse> {
        let ticket = match text.split_once('/') {
            None => text.parse().map_err(|error: TicketError| ApiError::bad_request(error.to_string()))?,
            Some((owner, name)) => {
                let owner = parse_node_id(owner)?;
                Ticket::new(owner, PUBLIC_SALT, name, Vec::new()).map_err(|e| ApiError::bad_request(e.to_string()))?
            }
        };
        let joined = self.join_ticket(&ticket)?;
        self.home.keep_ticket(&self.lock, &ticket)?;
        if ticket.owner() != self.me && !ticket.bank().is_public() {
            // An explicit join selects the default bank even if the bank was joined before.
            self.store.set_setting(DEFAULT_BANK, &ticket.bank().id.0)?;
        }
        Ok(joined)
    }

    /// Opens a ticket's bank and keeps dialling its addresses. A newly joined private bank becomes the default.
    pub fn join_ticket(&self, ticket: &Ticket) -> Answer<api::BankJoinResponse> {
        let info = ticket.bank();
        local_bank::check_shareable(&info)?;
        let fresh = self.open_bank(&info)? || self.store.setting(DEFAULT_BANK).is_none();
        if fresh && info.owner != self.me && !info.is_public() {
            self.store.set_setting(DEFAULT_BANK, &info.id.0)?;
        }
        let dialing: Vec<String> = ticket.addresses().iter().map(ToString::to_string).collect();
        for address in &dialing {
            let (peer, address) = split_address(address);
            let event = Event::AddressLearned { peer, address, keep: true };
            self.engine.event_blocking(event)?;
        }
        // Without saved addresses, a crash would leave a joined bank with no peers.
        self.engine.remember_peers_blocking()??;
        Ok(api::BankJoinResponse { bank: info.id.to_string(), name: info.name, owner: info.owner.to_string(), dialing })
    }

    /// The bank that a task's storage key belongs to.
    pub fn of_task(&self, task_key: &str) -> Answer<BankInfo> {
        let place = task_key.split('/').next().unwrap_or_default();
        let bank = self.view.banks(&self.store).into_iter().find(|bank| bank.id.to_string().starts_with(place));
        bank.ok_or_else(|| ApiError::not_found("the bank of that task is gone"))
    }
}
