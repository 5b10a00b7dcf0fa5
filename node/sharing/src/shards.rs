//! Creates, joins, shares and governs the shards of a bank together.
//!
//! A member of one shard is a member of all: it holds some of them, or none, and queries the rest.

use std::collections::BTreeSet;

use folklore_api::{self as api, ApiError, ApiResult, BankChange, Ticket, Tickets};
use folklore_banks::{Members, ids, is_whole_name, wait};
use folklore_formats::brief;
use folklore_protocol::{
    AuthorId, BankId, MAX_BANK_NAME_BYTES,
    canonical::{Lines, normalise},
};
use folklore_recall::CorrectionRule;
use folklore_store::{
    catalogue::QueryOnly,
    storage::{bank::BankInfo, shard::ShardName},
};
use parking_lot::Mutex;

use super::{governance::Governance, invitations::Invitations, joining::Joining, rotation::generate_key};

/// Keeps a shard from being opened as query-only in the background while a ticket opens it to be copied.
static JOINING: Mutex<()> = Mutex::new(());

impl Joining {
    /// Creates a bank. Of a sharded one, this node holds the first shard. Idempotent.
    pub fn create(&self, request: &api::BankCreateRequest) -> ApiResult<api::BankInfo> {
        let mut create = request.clone();
        if let Some(count) = request.shards {
            create.name = self.first_shard_name(&normalise(&create.name, Lines::One), count)?;
        } else {
            self.check_not_sharded(&normalise(&create.name, Lines::One))?;
        }
        let existing = self.banks.store.banks();
        let created = self.banks.create(&create)?;
        let is_new = existing.iter().all(|bank| bank.id.to_string() != created.id);
        if is_new && !create.public && request.shards.is_none() {
            // A record, and not a default, so that older banks keep their rule.
            let bank = self.banks.resolve(Some(&created.id))?;
            self.ingest.claim(&bank.id, vec![CorrectionRule::default().set(true).to_claim()])?;
        }
        if request.shards.is_some() {
            let first = self.banks.resolve(Some(&created.id))?;
            let was_shard = self.banks.shard(&first).is_some();
            self.open_shards_of(&first)?;
            // A public bank's id follows from its name, so a restored node may be creating one that it has lost.
            let may_have_existed = create.public && self.banks.store.seq_floor() > 0;
            if !was_shard && !may_have_existed {
                self.banks.assume_complete(&first.id)?;
            }
        }
        self.open_other_shards()?;
        self.save_copy_histories()?;
        Ok(created)
    }

    /// An ordinary bank beside a sharded one of the same name would make that name ambiguous.
    fn check_not_sharded(&self, name: &str) -> ApiResult<()> {
        let own: Vec<BankInfo> = self.banks.all().into_iter().filter(|bank| self.banks.owns(bank)).collect();
        if own.iter().any(|bank| is_whole_name(&own, bank, name)) && own.iter().all(|bank| bank.name != name) {
            let name = brief(name);
            return Err(ApiError::bad_request(format!(
                "bank '{name}' already exists with shards: choose another name"
            )));
        }
        Ok(())
    }

    fn first_shard_name(&self, name: &str, count: usize) -> ApiResult<String> {
        let shard = |index| ShardName::new(name, index, count).map(|shard| shard.to_string());
        let Some((first, last)) = shard(1).zip(shard(count)) else {
            return Err(ApiError::bad_request(format!("give a name, and 2 to {} shards", ShardName::MAX_COUNT)));
        };
        if last.len() > MAX_BANK_NAME_BYTES {
            let limit = MAX_BANK_NAME_BYTES - (last.len() - name.len());
            return Err(ApiError::bad_request(format!(
                "the name of a bank with {count} shards has 1 to {limit} bytes"
            )));
        }
        let is_rival = |bank: &BankInfo| {
            self.banks.shard(bank).map_or(bank.name == name, |it| it.bank == name && it.count != count)
        };
        if self.banks.all().iter().any(is_rival) {
            let name = brief(name);
            return Err(ApiError::bad_request(format!(
                "bank '{name}' already exists with another number of shards, which cannot be changed: choose another name"
            )));
        }
        // An empty one may be left by a creation that was interrupted.
        let is_ordinary =
            |bank: &BankInfo| self.banks.shard(bank).is_none() && !self.banks.store.record_ids(&bank.id).is_empty();
        let names: Vec<String> = (1..=count).filter_map(shard).collect();
        let is_taken = |bank: &BankInfo| names.contains(&bank.name) && self.banks.owns(bank) && is_ordinary(bank);
        if let Some(bank) = self.banks.all().into_iter().find(is_taken) {
            let name = brief(&bank.name);
            return Err(ApiError::bad_request(format!(
                "bank '{name}' already exists and is no shard: choose another name"
            )));
        }
        Ok(first)
    }

    /// Joins the bank of `tickets` with all its shards.
    pub(crate) fn join_shards(&self, tickets: &Tickets, request: &api::JoinRequest) -> ApiResult<api::Joined> {
        let first = tickets.first();
        let held = request.shard.map(|shard| held_shard(tickets, shard, request)).transpose()?;
        if request.assume_complete && held.is_none() {
            return Err(ApiError::bad_request("assume_complete needs shard"));
        }
        let join = |ticket: &Ticket| {
            let mut request = request.clone();
            request.keep_default |= ticket != first;
            if held.as_ref().is_some_and(|held| *held != ticket.bank()) {
                request.query_only = true;
                request.keep_mode = true;
            }
            self.join_one(ticket, &request)
        };
        let joining = JOINING.lock();
        let mut all = tickets.in_joining_order().map(join).collect::<ApiResult<Vec<_>>>()?;
        drop(joining);
        let bank = first.bank();
        match &held {
            Some(held) => self.open_shards_of(held)?,
            None => self.await_shard_decision(&bank)?,
        }
        self.open_other_shards()?;
        let mut joined = all.pop().ok_or_else(|| ApiError::failed("the ticket names no bank"))?;
        for other in all {
            joined.joined.dialing.extend(other.joined.dialing);
            joined.query_only &= other.query_only;
            joined.notice = joined.notice.or(other.notice);
        }
        if let Some(shard) = self.banks.shard(&bank) {
            self.save_copy_histories()?;
            if request.assume_complete
                && let Some(held) = &held
            {
                self.banks.assume_complete(&held.id)?;
            }
            joined.joined.name = shard.bank.to_owned();
            joined.joined.dialing.sort();
            joined.joined.dialing.dedup();
            let is_held = |shard: &BankInfo| self.banks.catalogue.query_only(&shard.id).is_none();
            joined.held_shards = Some(bank.shards().into_iter().filter(is_held).map(|shard| shard.name).collect());
        }
        Ok(joined)
    }

    /// Saves which copies are new, so that a restart does not take half a download for the whole.
    pub fn save_copy_histories(&self) -> ApiResult<()> {
        for shard in self.banks.all().iter().filter(|bank| self.banks.shard(bank).is_some()) {
            wait(self.banks.engine.review_copy(shard.id, None))?;
        }
        Ok(())
    }

    /// Saves the holders of a shard that this node is about to copy. The engine forgets them when the node's role
    /// changes, and an empty copy would then look complete.
    pub(crate) fn save_copy_sources(&self, bank: &BankInfo) -> ApiResult<()> {
        if self.banks.shard(bank).is_some() {
            wait(self.banks.engine.review_copy(bank.id, None))?;
            let holders = wait(self.banks.engine.bank_peers(bank.id))?.sharing;
            let bytes: Vec<u8> = holders.iter().flat_map(|holder| holder.0).collect();
            self.banks.store.set_setting(&copy_sources_setting(&bank.id), &bytes)?;
        }
        Ok(())
    }

    /// Makes this node a query-only member of every shard that it lacks of its banks, so that no search omits one.
    pub fn open_other_shards(&self) -> ApiResult<()> {
        let banks = self.banks.all();
        banks.iter().filter(|bank| self.banks.shard(bank).is_some()).try_for_each(|bank| self.open_shards_of(bank))
    }

    /// Makes `bank` a shard, by querying those of the others that this node lacks.
    pub(crate) fn open_shards_of(&self, bank: &BankInfo) -> ApiResult<()> {
        let _joining = JOINING.lock();
        let open = self.banks.all();
        for shard in bank.shards().iter().filter(|shard| !open.contains(shard)) {
            let ticket = Ticket::new(shard.owner, shard.salt, &shard.name, Vec::new());
            let ticket = ticket.map_err(|error| ApiError::bad_request(error.to_string()))?;
            if !self.banks.store.banks().contains(shard) {
                self.banks.catalogue.set_query_only(&shard.id, Some(QueryOnly::default()))?;
            }
            self.connect(&ticket)?;
        }
        Ok(())
    }
}

/// The bank that `--shard` names among those of `tickets`.
fn held_shard(tickets: &Tickets, shard: api::Shard, request: &api::JoinRequest) -> ApiResult<BankInfo> {
    if request.query_only {
        return Err(ApiError::bad_request("a node that holds a shard is not query-only: give only one of the two"));
    }
    let Some(count) = tickets.first().bank().shard().map(|name| name.count) else {
        return Err(ApiError::bad_request("the ticket's bank has no shards: leave out --shard"));
    };
    let held = tickets.in_joining_order().map(Ticket::bank).find(|bank| shard.is_named_by(bank));
    held.ok_or_else(|| {
        ApiError::bad_request(if count == shard.count() {
            "the ticket is for another shard: ask for one of the whole bank".to_owned()
        } else {
            format!("the bank has {count} shards: give --shard 1/{count} to {count}/{count}")
        })
    })
}

impl Invitations {
    /// The ticket of a whole bank. The name of one shard gives only its part, which earlier releases can read.
    pub fn invite(&self, request: &api::InviteRequest) -> ApiResult<api::BankInviteResponse> {
        let own = self.banks.view.bank.unwrap_or(self.banks.home.bank()?.id).to_string();
        let name = request.bank.as_ref().unwrap_or(&own);
        let bank = self.banks.resolve(Some(name))?;
        // With one key, an invitation has the same id in all shards.
        let secret = generate_key()?;
        if self.banks.shard(&bank).is_none() || bank.name == *name {
            return self.invite_to(bank, request, &secret);
        }
        let shards = bank.shards().into_iter().map(|shard| self.invite_to(shard, request, &secret));
        let mut all = shards.collect::<ApiResult<Vec<_>>>()?;
        let ticket = Tickets::join(&all.iter().map(|it| it.ticket.clone()).collect::<Vec<_>>());
        let mut whole = all.remove(0);
        whole.ticket = ticket;
        add_new(&mut whole.warnings, all.into_iter().flat_map(|it| it.warnings));
        Ok(whole)
    }

    /// Whether this node holds another shard of the bank. It then refers newcomers to this shard's holders.
    pub(crate) fn refers_to(&self, shard: &BankInfo) -> bool {
        self.banks.shards(shard).iter().any(|other| self.banks.catalogue.query_only(&other.id).is_none())
    }
}

impl Governance {
    /// Makes a decision in the bank that `decide` finds for the name `bank`, and then in its other shards.
    pub fn in_all_shards(
        &self,
        bank: Option<String>,
        decide: impl Fn(Option<String>) -> ApiResult<BankChange>,
    ) -> ApiResult<BankChange> {
        let mut change = decide(bank)?;
        let decided = self.banks.resolve(Some(&change.policy.bank.bank));
        let Some(decided) = decided.ok().filter(|bank| self.banks.shard(bank).is_some()) else { return Ok(change) };
        for shard in decided.shards().into_iter().filter(|shard| *shard != decided) {
            let other = decide(Some(shard.name.clone())).map_err(|error| {
                let shard = brief(&shard.name);
                ApiError::new(error.code, format!("only the shards before '{shard}' were changed: {error}"))
            })?;
            add_new(&mut change.warnings, other.warnings);
            add_new(&mut change.kept, other.kept);
        }
        Ok(change)
    }

    /// Whether `node` is known to hold a shard of `bank`. It is then a member of all.
    pub(crate) fn holds_a_shard(&self, bank: &BankInfo, node: &AuthorId) -> ApiResult<bool> {
        for shard in self.banks.shard(bank).map(|_| bank.shards()).unwrap_or_default() {
            if Members::of(&self.banks, shard)?.peers.sharing.contains(node) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The keys that stay when a shard is closed: its own members, and those that only its other shards have seen.
    pub(crate) fn keys_in_all_shards(&self, members: &Members) -> ApiResult<Vec<AuthorId>> {
        let mut keys = BTreeSet::from_iter(members.keys());
        for shard in self.banks.shards(&members.bank).into_iter().filter(|shard| *shard != members.bank) {
            let other = Members::of(&self.banks, shard)?;
            // An invited member joins each shard with its invitation, whose limits an admission would lift.
            let is_kept = |key: &AuthorId| other.roster.may_read(key) && other.roster.role(key).invitation.is_none();
            keys.extend(other.keys().into_iter().filter(is_kept));
        }
        Ok(keys.into_iter().collect())
    }

    /// Closing a bank and removing a member list the authors whose records stay. An owner that has not copied a shard
    /// does not know them, and would hide their lessons.
    pub(crate) fn check_knows_authors(&self, bank: &BankInfo) -> ApiResult<()> {
        for shard in self.banks.shard(bank).map(|_| bank.shards()).unwrap_or_default() {
            let members = Members::of(&self.banks, shard)?;
            if members.is_query_only() && !members.peers.sharing.is_empty() {
                return Err(ApiError::refused(format!(
                    "this node does not hold shard '{}', so it cannot tell whose lessons must stay: first copy all \
                     shards, by joining the bank's ticket without --shard",
                    brief(&members.bank.name)
                )));
            }
            let awaited = self.awaited_holders(&members)?;
            if !awaited.is_empty() {
                return Err(ApiError::refused(format!(
                    "this node's copy of shard '{}' may be incomplete, so it cannot tell whose lessons must stay: run \
                     'folklore sync --wait' while a holder is online, or 'folklore peers drop ID' for each that is \
                     gone for good. The holders were {}",
                    brief(&members.bank.name),
                    ids(&awaited).join(", ")
                )));
            }
        }
        Ok(())
    }

    /// The [saved](Joining::save_copy_sources) holders of a shard, until a sync has completed or they are dropped.
    fn awaited_holders(&self, shard: &Members) -> ApiResult<Vec<AuthorId>> {
        let setting = copy_sources_setting(&shard.bank.id);
        let saved = self.banks.store.setting(&setting).unwrap_or_default();
        if saved.is_empty() {
            return Ok(Vec::new());
        }
        let peers = wait(self.banks.engine.snapshot())?.peers;
        if peers.iter().any(|peer| peer.complete_as_of.contains_key(&shard.bank.id)) {
            self.banks.store.set_setting(&setting, &[])?;
            return Ok(Vec::new());
        }
        let mut known = BTreeSet::<AuthorId>::new();
        for bank in shard.bank.shards() {
            let seen = wait(self.banks.engine.bank_peers(bank.id))?;
            known.extend(seen.sharing.into_iter().chain(seen.query_only));
        }
        known.extend(peers.iter().map(|peer| peer.id));
        Ok(known.into_iter().filter(|key| saved.chunks(key.0.len()).any(|holder| holder == key.0)).collect())
    }
}

fn copy_sources_setting(bank: &BankId) -> String {
    format!("copy-sources/{bank}")
}

fn add_new(list: &mut Vec<String>, items: impl IntoIterator<Item = String>) {
    for item in items {
        if !list.contains(&item) {
            list.push(item);
        }
    }
}
