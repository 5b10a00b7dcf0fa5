//! Decides which new items a thread's log takes, and which old ones a tombstone erases.

use std::collections::BTreeSet;

use super::{Address, Content, ItemId, ThreadIndex, ThreadItem};

/// What adding some items does to a log.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Merge {
    /// The items to append, in order.
    pub items: Vec<(ItemId, ThreadItem)>,
    /// A later generation has begun, so the existing log must be discarded.
    pub starts_over: bool,
    /// If set, the log must be rewritten with only the items that this keeps.
    pub sweep: Option<Sweep>,
    /// An item was left out because a chunk that it refers to is missing.
    pub is_incomplete: bool,
}

impl ThreadIndex {
    /// Plans the addition of verified items, whose chunks belong to `generation`. Chunks must precede their users.
    pub fn merge(&self, generation: u32, items: Vec<(ItemId, ThreadItem)>) -> Merge {
        let is_tombstone = |(_, item): &(ItemId, ThreadItem)| match item {
            ThreadItem::Entry(entry) => entry.generation == generation && entry.content == Content::Deleted,
            ThreadItem::Chunk(_) => false,
        };
        let own = self.summary().generation;
        if generation == own {
            return self.merge_within(generation, items);
        }
        // Only a signed tombstone ends a generation. It is the first item of every later log.
        if generation > own && items.iter().any(is_tombstone) {
            return Merge { starts_over: true, ..Self::default().merge_within(generation, items) };
        }
        Merge { is_incomplete: generation > own, ..Merge::default() }
    }

    fn merge_within(&self, generation: u32, items: Vec<(ItemId, ThreadItem)>) -> Merge {
        let mut merge = Merge::default();
        let mut new_ids = BTreeSet::new();
        let mut new_chunks = BTreeSet::new();
        let mut dropped = BTreeSet::new();
        let mut has_garbage = false;
        for (id, item) in items {
            if self.position(&id).is_some() || new_ids.contains(&id) {
                continue;
            }
            if let ThreadItem::Entry(entry) = &item {
                if entry.generation != generation {
                    continue;
                }
                if entry.content.address().is_some_and(|address| self.is_dropped(&address)) {
                    // Its chunks may have arrived before it.
                    has_garbage |= !item.refs().is_empty();
                    continue;
                }
                if let Content::Dropped(addresses) = &entry.content {
                    dropped.extend(addresses);
                }
            }
            if !item.refs().iter().all(|id| self.has_chunk(id) || new_chunks.contains(id)) {
                merge.is_incomplete = true;
                continue;
            }
            if matches!(item, ThreadItem::Chunk(_)) {
                new_chunks.insert(id);
            }
            new_ids.insert(id);
            merge.items.push((id, item));
        }
        if has_garbage || !dropped.is_empty() {
            merge.sweep = Some(Sweep { dropped, needed: BTreeSet::new() });
        }
        merge
    }
}

/// Finds the items of a log that are still needed. It must see them in reverse order, newest first.
#[derive(Debug)]
pub struct Sweep {
    dropped: BTreeSet<Address>,
    needed: BTreeSet<ItemId>,
}

impl Sweep {
    /// Whether the item stays.
    pub fn keeps(&mut self, id: &ItemId, item: &ThreadItem) -> bool {
        let stays = match item {
            ThreadItem::Chunk(_) => self.needed.remove(id),
            ThreadItem::Entry(entry) => entry.content.address().is_none_or(|address| !self.dropped.contains(&address)),
        };
        if stays {
            self.needed.extend(item.refs());
        }
        stays
    }
}
