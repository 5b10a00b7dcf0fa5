//! The storage side of replication: serves peers, and admits what they send.

use folklore_protocol::{
    AuthorId, BankId, Roster,
    thread::{Address, ItemId, LogReply, LogRequest, StoreOutcome, ThreadIndex, ThreadItem, ThreadKey},
};
use serde::{Deserialize, Serialize};

use super::{LogError, Space, ThreadStore};

/// The entry that a member has stored last, as it reports it in a survey. Field order is part of the wire format.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct LastEntry {
    generation: u32,
    id: ItemId,
    address: Option<Address>,
}

impl LastEntry {
    /// Whether a log has the entry, or has erased it. Logs are copied in order, so it then has the earlier ones too.
    pub fn is_known_to(&self, index: &ThreadIndex) -> bool {
        let generation = index.summary().generation;
        let is_dropped = generation == self.generation && self.address.is_some_and(|it| index.is_dropped(&it));
        index.position(&self.id).is_some() || generation > self.generation || is_dropped
    }
}

impl ThreadStore {
    /// `None` if this node has no entry of the thread, or the very entries with this digest.
    pub(crate) fn last_entry(
        &self,
        bank: BankId,
        key: &ThreadKey,
        digest: ItemId,
    ) -> Result<Option<LastEntry>, LogError> {
        let space = Space::shared(bank);
        if self.catalogue.lock().get(space, key).is_some_and(|listing| listing.summary.digest == digest) {
            return Ok(None);
        }
        self.lock(key).with(space, |log| {
            let Some(id) = log.index().last_entry() else { return Ok(None) };
            Ok(Some(LastEntry { generation: log.generation(), id, address: log.entry(&id)?.content.address() }))
        })
    }

    pub(crate) fn serve(&self, bank: BankId, key: &ThreadKey, request: &LogRequest) -> Result<LogReply, LogError> {
        self.lock(key).with(Space::shared(bank), |log| request.answer(log.index(), |position| log.read(position)))
    }

    pub(crate) fn missing(&self, bank: BankId, key: &ThreadKey, mut ids: Vec<ItemId>) -> Result<Vec<ItemId>, LogError> {
        self.lock(key).with(Space::shared(bank), |log| {
            ids.retain(|id| log.index().position(id).is_none());
            Ok(ids)
        })
    }

    /// A writer vouches for what it passes on, so the entries of a former member still reach every holder.
    pub(crate) fn admit(
        &self,
        (bank, key): (BankId, &ThreadKey),
        roster: &Roster,
        peer: AuthorId,
        generation: u32,
        items: Vec<ThreadItem>,
    ) -> Result<StoreOutcome, LogError> {
        for item in &items {
            let ThreadItem::Entry(entry) = item else { continue };
            if !entry.is_authentic(&bank, key) {
                return Ok(StoreOutcome::Forged);
            }
            if !roster.may_write(&peer) && !roster.may_write(&entry.author) {
                tracing::debug!(%peer, author = %entry.author, "declining a thread's entry by a member that may not write");
                return Ok(StoreOutcome::Failed);
            }
        }
        let items = items.into_iter().map(|item| (item.id(&bank, key), item)).collect();
        self.lock(key).with(Space::shared(bank), |log| {
            let merge = log.index().merge(generation, items);
            let outcome = if merge.is_incomplete { StoreOutcome::Incomplete } else { StoreOutcome::Stored };
            log.commit(merge).map(|()| outcome)
        })
    }
}
