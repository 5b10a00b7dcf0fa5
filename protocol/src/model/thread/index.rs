//! What a thread's entries mean. All of it is a function of the set, except the positions of items in the local log.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Bound,
};

use super::{Address, Content, ItemId, NameHash, Summary, ThreadEntry, ThreadItem, name_hash};

/// An entry's place in the order of its thread: its clock, and its id to break ties.
pub type Rank = (u64, ItemId);

const FIRST_RANK: Rank = (0, ItemId([0; 16]));
const LAST_RANK: Rank = (u64::MAX, ItemId([255; 16]));

/// A checkpoint that was written more than once keeps its first place and its last content.
#[derive(Debug, Clone, Copy)]
struct Checkpoint {
    first: Rank,
    last: Rank,
}

#[derive(Debug, Clone, Copy)]
struct Logged {
    id: ItemId,
    is_entry: bool,
}

/// Indexes the log of one thread, without its data. In a log, every chunk precedes the items that refer to it.
///
/// The index only grows. After a tombstone, the driver rewrites the log and builds another.
#[derive(Debug, Clone, Default)]
pub struct ThreadIndex {
    log: Vec<Logged>,
    positions: BTreeMap<ItemId, u32>,
    summary: Summary,
    clock: u64,
    updated_ms: u64,
    checkpoints: BTreeMap<Address, Checkpoint>,
    order: BTreeMap<Rank, Address>,
    namespaces: BTreeMap<(NameHash, Rank), Address>,
    /// The addresses that some checkpoint names as its parent.
    parents: BTreeSet<Address>,
    tips: BTreeMap<(NameHash, Rank), Address>,
    writes: BTreeSet<(Address, Rank)>,
    pub(super) dropped: BTreeSet<Address>,
}

impl ThreadIndex {
    /// Adds the next item of the log, which is a chunk.
    pub fn add_chunk(&mut self, id: ItemId) {
        self.push(Logged { id, is_entry: false });
    }

    /// Adds the next item of the log, which [`ThreadIndex::merge`] has accepted.
    pub fn add(&mut self, id: ItemId, item: &ThreadItem) {
        match item {
            ThreadItem::Chunk(_) => self.add_chunk(id),
            ThreadItem::Entry(entry) => self.add_entry(id, entry),
        }
    }

    fn push(&mut self, item: Logged) {
        self.positions.insert(item.id, self.len());
        self.log.push(item);
    }

    fn add_entry(&mut self, id: ItemId, entry: &ThreadEntry) {
        self.push(Logged { id, is_entry: true });
        self.summary.digest.toggle(id);
        self.summary.entries += 1;
        self.summary.generation = entry.generation;
        self.clock = self.clock.max(entry.clock);
        self.updated_ms = self.updated_ms.max(entry.at_ms);
        let rank = (entry.clock, id);
        match &entry.content {
            Content::Checkpoint { namespace, id, parent, .. } => {
                let address = Address::new(namespace, id);
                self.add_checkpoint(address, rank);
                if let Some(parent) = parent {
                    self.add_parent(Address { id: name_hash(parent), ..address });
                }
            }
            Content::Writes { namespace, checkpoint, .. } => {
                self.writes.insert((Address::new(namespace, checkpoint), rank));
            }
            Content::Dropped(addresses) => {
                self.dropped.extend(addresses);
                self.summary.dropped = u32::try_from(self.dropped.len()).unwrap_or(u32::MAX);
            }
            Content::Deleted => {}
        }
    }

    fn add_checkpoint(&mut self, address: Address, rank: Rank) {
        let mut checkpoint = Checkpoint { first: rank, last: rank };
        if let Some(known) = self.checkpoints.get(&address) {
            checkpoint = Checkpoint { first: known.first.min(rank), last: known.last.max(rank) };
            self.order.remove(&known.first);
            self.namespaces.remove(&(address.namespace, known.first));
            self.tips.remove(&(address.namespace, known.first));
        }
        self.checkpoints.insert(address, checkpoint);
        self.order.insert(checkpoint.first, address);
        self.namespaces.insert((address.namespace, checkpoint.first), address);
        if !self.parents.contains(&address) {
            self.tips.insert((address.namespace, checkpoint.first), address);
        }
    }

    fn add_parent(&mut self, parent: Address) {
        self.parents.insert(parent);
        if let Some(checkpoint) = self.checkpoints.get(&parent) {
            self.tips.remove(&(parent.namespace, checkpoint.first));
        }
    }

    /// The number of items in the log.
    pub fn len(&self) -> u32 {
        u32::try_from(self.log.len()).unwrap_or(u32::MAX)
    }

    /// Whether the log has no item.
    pub fn is_empty(&self) -> bool {
        self.log.is_empty()
    }

    /// What peers compare.
    pub fn summary(&self) -> Summary {
        self.summary
    }

    /// The highest clock of an entry.
    pub fn clock(&self) -> u64 {
        self.clock
    }

    /// The latest time of an entry.
    pub fn updated_ms(&self) -> u64 {
        self.updated_ms
    }

    /// Whether the thread has a checkpoint or a pending write.
    pub fn has_content(&self) -> bool {
        !self.checkpoints.is_empty() || !self.writes.is_empty()
    }

    /// An item's position in the log.
    pub fn position(&self, id: &ItemId) -> Option<u32> {
        self.positions.get(id).copied()
    }

    /// Whether the log has this item, and it is a chunk.
    pub fn has_chunk(&self, id: &ItemId) -> bool {
        self.position(id).is_some_and(|position| !self.log[position as usize].is_entry)
    }

    /// The ids in the log, from a position on.
    pub fn ids_from(&self, position: u32) -> impl Iterator<Item = ItemId> {
        self.log.get(position as usize..).unwrap_or_default().iter().map(|item| item.id)
    }

    /// The entry that this node stored last.
    pub fn last_entry(&self) -> Option<ItemId> {
        self.log.iter().rev().find(|item| item.is_entry).map(|item| item.id)
    }

    /// The length of the shortest prefix of the log whose entries have this digest.
    pub(crate) fn prefix_with(&self, digest: ItemId) -> Option<u32> {
        let mut remaining = self.summary.digest;
        for (position, item) in self.log.iter().enumerate().rev().filter(|(_, item)| item.is_entry) {
            if remaining == digest {
                return u32::try_from(position + 1).ok();
            }
            remaining.toggle(item.id);
        }
        (remaining == digest).then_some(0)
    }

    /// The last checkpoint of a namespace in the order.
    pub fn latest(&self, namespace: &str) -> Option<Address> {
        self.newest_first(Some(namespace), None).next().map(|(_, address)| address)
    }

    /// The checkpoints of a namespace that have no child, newest first. More than one means that the thread has forked.
    pub fn tips(&self, namespace: &str) -> impl Iterator<Item = Address> + use<'_> {
        let namespace = name_hash(namespace);
        self.tips.range((namespace, FIRST_RANK)..=(namespace, LAST_RANK)).rev().map(|(_, address)| *address)
    }

    /// The checkpoints of one namespace or of all, optionally only those below a rank.
    pub fn newest_first(
        &self,
        namespace: Option<&str>,
        below: Option<Rank>,
    ) -> Box<dyn Iterator<Item = (Rank, Address)> + '_> {
        let below = below.unwrap_or(LAST_RANK);
        let Some(namespace) = namespace.map(name_hash) else {
            return Box::new(self.order.range(..below).rev().map(|(rank, address)| (*rank, *address)));
        };
        let range = (Bound::Included((namespace, FIRST_RANK)), Bound::Excluded((namespace, below)));
        Box::new(self.namespaces.range(range).rev().map(|((_, rank), address)| (*rank, *address)))
    }

    /// The checkpoints with this id, in any namespace.
    pub fn with_id(&self, id: &str) -> impl Iterator<Item = (Rank, Address)> + use<'_> {
        let id = name_hash(id);
        let range = Address { id, namespace: [0; 8] }..=Address { id, namespace: [255; 8] };
        self.checkpoints.range(range).map(|(address, checkpoint)| (checkpoint.first, *address))
    }

    /// A checkpoint's place in the order.
    pub fn rank(&self, address: &Address) -> Option<Rank> {
        self.checkpoints.get(address).map(|checkpoint| checkpoint.first)
    }

    /// The entry that has a checkpoint's content.
    pub fn checkpoint(&self, address: &Address) -> Option<ItemId> {
        self.checkpoints.get(address).map(|checkpoint| checkpoint.last.1)
    }

    /// The entries with a checkpoint's pending writes, oldest first.
    pub fn writes(&self, address: Address) -> impl DoubleEndedIterator<Item = ItemId> {
        self.writes.range((address, FIRST_RANK)..=(address, LAST_RANK)).map(|(_, (_, id))| *id)
    }

    /// Whether a tombstone names this checkpoint.
    pub fn is_dropped(&self, address: &Address) -> bool {
        self.dropped.contains(address)
    }
}
