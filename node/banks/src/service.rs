//! The bank service: name resolution, the default bank and creation.

use std::sync::Arc;

use folklore_api::{self as api, ApiError, ApiResult, LOCAL_BANK};
use folklore_config::{DEFAULT_BANK_SETTING, Home, HomeLock, refuse_secret};
use folklore_formats::brief;
use folklore_protocol::{
    AuthorId, BankId, Event, Keypair, LessonId, MAX_BANK_NAME_BYTES, PUBLIC_SALT, Roster,
    canonical::{Lines, normalise},
};
use folklore_store::{
    catalogue::Catalogue,
    storage::{
        bank::{BankInfo, Store},
        runs::log::Lease,
        shard::ShardName,
    },
};

use super::{
    blocking::wait,
    engine::{EngineHandle, Snapshot, local_bank},
    shards::{Shards, all_shards, is_within, shard_name, sharded_banks, whole_bank},
    views::voice_name,
    visibility::View,
};

/// Candidates listed in the error for an ambiguous name.
const MAX_NAMED_BANKS: usize = 8;

pub struct Banks {
    pub view: View,
    pub me: AuthorId,
    pub home: Home,
    pub lock: Arc<HomeLock>,
    pub store: Store,
    pub catalogue: Arc<Catalogue>,
    pub engine: EngineHandle,
    pub key: Keypair,
}

impl Banks {
    /// The visible banks that this node has not left.
    pub fn all(&self) -> Vec<BankInfo> {
        self.view.banks(&self.store).into_iter().filter(|bank| !self.catalogue.has_left(&bank.id)).collect()
    }

    pub fn roster(&self, bank: &BankInfo) -> Arc<Roster> {
        self.catalogue.roster(&bank.id).unwrap_or_else(|| Arc::new(Roster::new(bank.owner)))
    }

    /// Whether this node is a curator of the bank, which the catalogue need not know yet.
    pub fn curates(&self, bank: &BankInfo) -> bool {
        self.roster(bank).role(&self.me).curator
    }

    /// Unlike `bank.owner`, follows key rotations, handovers and further owners.
    pub fn owns(&self, bank: &BankInfo) -> bool {
        self.roster(bank).owners().contains(&self.me)
    }

    /// `None` unless the bank is a shard.
    pub fn shard<'a>(&self, bank: &'a BankInfo) -> Option<ShardName<'a>> {
        bank.shard().and_then(|_| shard_name(&self.store.banks(), bank))
    }

    /// See [`all_shards`].
    pub fn shards(&self, bank: &BankInfo) -> Vec<BankInfo> {
        all_shards(&self.catalogue, bank)
    }

    /// The label for a response that concerns all shards of a bank.
    pub fn label(&self, bank: &BankInfo) -> api::BankLabel {
        api::BankLabel { shard_of: whole_bank(&self.store.banks(), bank), ..bank.into() }
    }

    /// Whether this node holds a copy of a shard that may lack records. Blocks.
    pub fn is_incomplete(&self, bank: &BankInfo) -> ApiResult<bool> {
        Ok(self.shard(bank).is_some() && wait(self.engine.review_copy(bank.id, None))?.gap.is_some())
    }

    /// Resolves a bank name, id or id prefix; `None` gives the default bank. A sharded bank gives its first shard.
    pub fn resolve(&self, name: Option<&str>) -> ApiResult<BankInfo> {
        let banks = self.all();
        let Some(name) = name else {
            let default = self.default_bank()?;
            let missing = || ApiError::not_found("the default bank is not on this node: run 'folklore bank use NAME'");
            return banks.into_iter().find(|b| b.id == default).ok_or_else(missing);
        };
        // Only a bank that this node created can shadow the local bank's name.
        let shadows = |b: &&BankInfo| self.owns(b) && b.name == name && !local_bank::is_local(b);
        if local_bank::disambiguate(name) == local_bank::SELECTOR {
            if let Some(bank) = banks.iter().find(shadows).or_else(|| banks.iter().find(|b| local_bank::is_local(b))) {
                return Ok(local_bank::open(&self.catalogue, bank.clone()));
            }
            if self.view.may_affect_node() {
                return Ok(local_bank::ensure(&self.store, &self.catalogue, &self.key)?);
            }
        }
        let is_named = |b: &&BankInfo| {
            b.name == name
                || b.id.to_string() == name
                || shard_name(&banks, b).is_some_and(|it| it.bank == name && it.index == 1)
        };
        let named: Vec<&BankInfo> = banks.iter().filter(is_named).collect();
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
    pub fn search_filter(&self, name: Option<&str>) -> ApiResult<Option<BankId>> {
        name.map_or(Ok(self.view.bank), |name| Ok(Some(self.resolve(Some(name))?.id)))
    }

    /// Like [`Self::search_filter`], as the catalogue's filter for all shards of that bank.
    pub fn catalogue_filter(&self, name: Option<&str>) -> ApiResult<Option<BankId>> {
        Ok(self.search_filter(name)?.map(|bank| Shards::of(&self.store, &bank).whole_id()))
    }

    /// The banks that pass a [`Self::search_filter`].
    pub fn within(&self, only: Option<BankId>) -> Vec<BankInfo> {
        self.all().into_iter().filter(|bank| is_within(&self.store, only, &bank.id)).collect()
    }

    /// The name of the whole bank, if a request that resolved to `bank` means all shards: it gave that name, or none. A
    /// shard's own name or id means that shard. Blocks.
    pub fn whole_name(&self, requested: Option<&str>, bank: &BankInfo) -> ApiResult<Option<String>> {
        let Some(shard) = self.shard(bank) else { return Ok(None) };
        let is_whole = match requested {
            Some(name) => name == shard.bank,
            None => self.has_other_held_shard(bank)?,
        };
        Ok(is_whole.then(|| shard.bank.to_owned()))
    }

    /// False while the other shards have no holder, so that this one is all there is.
    fn has_other_held_shard(&self, bank: &BankInfo) -> ApiResult<bool> {
        for other in self.within(Some(bank.id)).iter().filter(|other| other.id != bank.id) {
            if self.catalogue.query_only(&other.id).is_none()
                || !wait(self.engine.bank_peers(other.id))?.sharing.is_empty()
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Refuses a request for [all shards](Self::whole_name) where a `container` has room for only one. Blocks.
    pub fn check_one_shard(&self, requested: Option<&str>, bank: &BankInfo, container: &str) -> ApiResult<()> {
        let Some(whole) = self.whole_name(requested, bank)? else { return Ok(()) };
        let (whole, count) = (brief(&whole), bank.shards().len());
        Err(ApiError::bad_request(format!(
            "bank '{whole}' has {count} shards, and {container} holds only one: name a shard, from \
             '{whole}@1/{count}' to '{whole}@{count}/{count}'"
        )))
    }

    /// Parses `NAME@LEASE` of a visible run.
    pub fn lease(&self, text: &str) -> ApiResult<Lease> {
        let lease: Lease = text.parse()?;
        Ok(Lease { name: self.view.run(&self.store, &lease.name)?.name, ..lease })
    }

    /// The bank of a visible run, given as `NAME@LEASE`.
    pub fn of_run(&self, run: &str) -> ApiResult<BankInfo> {
        let run = self.view.run(&self.store, &run.parse::<Lease>()?.name)?;
        self.resolve(Some(&run.bank.to_string()))
    }

    /// The named bank, or else all: the default bank, the private ones, and then the public ones.
    pub fn preferred(&self, name: Option<&str>) -> ApiResult<Vec<BankInfo>> {
        let (only, default) = (self.search_filter(name)?, self.default_bank().ok());
        let mut banks = self.within(only);
        banks.sort_by_key(|bank| (Some(bank.id) != default, bank.is_public(), bank.id));
        Ok(banks)
    }

    /// The named bank if it has records of the lesson. Without a name, prefers the default bank, then a private one.
    pub fn of_lesson(&self, id: &LessonId, name: Option<&str>) -> ApiResult<BankInfo> {
        self.preferred(name)?.into_iter().find(|bank| self.catalogue.standing(id, Some(&bank.id)).is_some()).ok_or_else(
            || {
                ApiError::not_found(match name {
                    Some(name) => format!("bank '{name}' has no record of lesson {id}"),
                    None => format!("no bank has a record of lesson {id}"),
                })
            },
        )
    }

    /// Names the members whose lessons this node's agents no longer get, if there are any.
    pub fn distrust_warning(&self, bank: &BankInfo) -> Option<String> {
        let roster = self.roster(bank);
        let voices = self.catalogue.distrusted(&bank.id);
        let names: Vec<String> = voices.into_iter().map(|voice| brief(&voice_name(&roster, voice))).collect();
        (!names.is_empty()).then(|| {
            format!(
                "this node distrusts {}, after lessons or votes that were rated 'hurt' or disputed. Its agents get their \
                 lessons only once somebody else confirms them. If those lessons were only outdated, replace them with \
                 'folklore edit'; 'folklore list --sort hurt' shows them",
                names.join(", ")
            )
        })
    }

    /// The pinned bank, else the one last joined by ticket, else the home's own. Never a public bank.
    pub fn default_bank(&self) -> ApiResult<BankId> {
        if let Some(fixed) = self.view.bank.or(self.home.pinned_bank()?) {
            return Ok(fixed);
        }
        let set = self.store.setting(DEFAULT_BANK_SETTING).and_then(|bytes| bytes.try_into().ok()).map(BankId);
        let held = |id: &BankId| self.all().iter().any(|b| b.id == *id && !b.is_public());
        set.filter(held).map_or_else(|| Ok(self.home.bank()?.id), Ok)
    }

    pub fn describe(&self, request: &api::BankRequest) -> ApiResult<api::ResolvedBank> {
        let bank = self.resolve(request.bank.as_deref())?;
        let pinned = self.home.pinned_bank()? == Some(bank.id);
        Ok(api::ResolvedBank { bank: self.label(&bank), pinned, shared: self.is_shared(&bank)? })
    }

    /// Whether other nodes receive a bank, as far as this node knows: an unused plain ticket leaves no trace. Blocks.
    pub fn is_shared(&self, bank: &BankInfo) -> ApiResult<bool> {
        if local_bank::is_local(bank) {
            return Ok(false);
        }
        let (roster, peers) = (self.roster(bank), wait(self.engine.bank_peers(bank.id))?);
        let has_members = !peers.sharing.is_empty()
            || !peers.query_only.is_empty()
            || self.catalogue.authors(&bank.id).keys().any(|key| roster.role(key).current_key != self.me);
        let invites = roster.is_closed() || roster.invitations().next().is_some();
        Ok(bank.is_public() || !self.owns(bank) || has_members || invites)
    }

    /// Makes a bank the default, whatever is joined later.
    pub fn pin(&self, request: &api::NamedBankRequest) -> ApiResult<api::ResolvedBank> {
        let bank = self.resolve(Some(&request.bank))?;
        if bank.is_public() {
            return Err(ApiError::refused("a public bank cannot be the default: name it with --bank in each write"));
        }
        self.home.pin_bank(&self.lock, bank.id)?;
        self.describe(&api::BankRequest { bank: None })
    }

    pub fn list(&self) -> ApiResult<api::BankListResponse> {
        let banks = self.infos(&wait(self.engine.snapshot())?);
        let queried = self.all().into_iter().filter(|bank| self.catalogue.query_only(&bank.id).is_some());
        let query_only = queried.map(|bank| bank.id.to_string()).collect();
        let all = self.all();
        let mut shards = Vec::new();
        let mut incomplete = Vec::new();
        for shard in all.iter().filter(|bank| shard_name(&all, bank).is_some()) {
            shards.push(shard.id.to_string());
            if self.is_incomplete(shard)? {
                incomplete.push(shard.id.to_string());
            }
        }
        let sharded = sharded_banks(&all);
        Ok(api::BankListResponse { banks, query_only, shards, sharded, incomplete })
    }

    pub fn infos(&self, snapshot: &Snapshot) -> Vec<api::BankInfo> {
        let default = self.default_bank().ok();
        let info = |bank: BankInfo| {
            let view = snapshot.banks.get(&bank.id)?;
            Some(api::BankInfo {
                id: bank.id.to_string(),
                // A public bank is joined by its founding key, also after a rotation.
                owner: if bank.is_public() { bank.owner } else { self.roster(&bank).owner() }.to_string(),
                records: view.records as u64,
                lessons: self.catalogue.lesson_count(&bank.id) as u64,
                known_root: view.known_root.to_string(),
                held_root: view.held_root.to_string(),
                default: Some(bank.id) == default,
                public: bank.is_public(),
                name: bank.name,
            })
        };
        self.all().into_iter().filter_map(info).collect()
    }

    /// Idempotent: returns this node's own bank of that name, if there is one.
    pub fn create(&self, request: &api::BankCreateRequest) -> ApiResult<api::BankInfo> {
        let id = self.find_or_add(&request.name, request.public)?.to_string();
        let found = self.infos(&wait(self.engine.snapshot())?).into_iter().find(|bank| bank.id == id);
        found.ok_or_else(|| ApiError::failed("the bank was made but is not open yet: see 'folklore bank list'"))
    }

    fn find_or_add(&self, name: &str, public: bool) -> ApiResult<BankId> {
        let name = normalise(name, Lines::One);
        if name.is_empty() || name.len() > MAX_BANK_NAME_BYTES {
            return Err(ApiError::bad_request(format!("a bank's name has 1 to {MAX_BANK_NAME_BYTES} bytes")));
        }
        refuse_secret("bank", &name)?;
        let own = |b: &BankInfo| self.owns(b) && b.name == name && !local_bank::is_local(b);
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
        if name == LOCAL_BANK {
            return Err(ApiError::bad_request(format!("the bank name '{name}' is reserved; choose another")));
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
    pub(crate) fn open_bank(&self, info: &BankInfo) -> ApiResult<bool> {
        if self.store.banks().iter().any(|b| b.id == info.id) {
            return Ok(false);
        }
        self.store.add_bank(info.clone())?;
        self.catalogue.open_bank(info.clone());
        let held = self.store.record_ids(&info.id);
        self.engine.event_blocking(Event::BankOpened { bank: info.id, held })?;
        Ok(true)
    }

    /// The bank that a task's storage key belongs to.
    pub fn of_task(&self, task_key: &str) -> ApiResult<BankInfo> {
        let place = task_key.split('/').next().unwrap_or_default();
        let bank = self.all().into_iter().find(|bank| bank.id.to_string().starts_with(place));
        bank.ok_or_else(|| ApiError::not_found("the bank of that task is gone"))
    }
}
