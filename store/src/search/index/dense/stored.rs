//! Looks up the vectors found on disk at open by lesson id.

use rayon::prelude::*;

use super::{
    BLOCK_ROWS, DenseIndex,
    block::{ID_PREFIX, Key},
};
use crate::mapped::field;

/// Blocks whose keys are looked up at a time.
const CLAIMED_TOGETHER: usize = 64;

/// Unclaimed vectors. Claims mostly follow insertion order, so the next row is tried first and ids are sorted only
/// after a miss.
#[derive(Debug, Default)]
pub(super) struct Stored {
    /// The row after the most recently claimed vectors.
    next: u32,
    sorted: Option<Vec<(u64, u32)>>,
}

fn prefix(id: &[u8; 32]) -> u64 {
    id.first_chunk::<8>().map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

/// The first bytes of each unclaimed vector's id and its number, ascending.
fn sort(index: &DenseIndex) -> Vec<(u64, u32)> {
    let mut all = Vec::new();
    for (number, block) in index.blocks().enumerate() {
        let base = number * BLOCK_ROWS;
        let unclaimed = (0..block.rows).filter(|row| !index.slots.is_live((base + row) as u32));
        all.extend(unclaimed.filter_map(|row| Some((prefix(&block.key(row)?.0.id), (base + row) as u32))));
    }
    let damaged = damaged(index);
    all.retain(|(_, row)| damaged.binary_search(row).is_err());
    all.sort_unstable();
    all
}

fn damaged(index: &DenseIndex) -> Vec<u32> {
    let mut damaged = index.files.as_ref().map_or_else(Vec::new, |files| files.damaged().to_vec());
    damaged.sort_unstable();
    damaged
}

impl DenseIndex {
    /// Like [`DenseIndex::claim`] for all of the slots below `slots`, in one pass over the keys. `slots_of` gives the
    /// slots of the ids that start with these bytes. Returns the slots that were not claimed.
    pub(crate) fn claim_all(
        &mut self,
        slots: usize,
        slots_of: impl Fn(&[[u8; ID_PREFIX]]) -> Vec<Option<u32>> + Sync,
    ) -> Vec<u32> {
        // Per slot: one bit for each part that was found, and for each that it has.
        let (mut parts, mut most) = (vec![(0u8, 0u8); slots], 0);
        let (damaged, blocks) = (damaged(self), if self.stored.is_some() { self.blocks().count() } else { 0 });
        for first in (0..blocks).step_by(CLAIMED_TOGETHER) {
            let owners = |number: usize| {
                let keys =
                    self.block(number).into_iter().flat_map(|it| (0..it.rows).filter_map(move |row| it.key(row)));
                let (ids, numbers): (Vec<_>, Vec<_>) = keys.map(|(it, _)| (field(&it.id, 0), (it.part, it.of))).unzip();
                ((number * BLOCK_ROWS) as u32, slots_of(&ids), numbers)
            };
            let found: Vec<_> = (first..blocks.min(first + CLAIMED_TOGETHER)).into_par_iter().map(owners).collect();
            for (base, owners, numbers) in found {
                let mut claimed = Vec::with_capacity(owners.len());
                for ((row, slot), (part, of)) in (base..).zip(owners).zip(numbers) {
                    if let Some(slot) = slot.filter(|_| part < of && of < 8 && damaged.binary_search(&row).is_err())
                        && let Some((found, all)) = parts.get_mut(slot as usize)
                        && *found >> part & 1 == 0
                    {
                        (*found, *all) = (*found | 1 << part, *all | ((1 << of) - 1));
                        claimed.push((row, slot));
                        most = most.max(of);
                    }
                }
                self.slots.assign_all(&claimed, most.into());
            }
        }
        let incomplete = (0u32..).zip(parts).filter(|(_, (found, all))| *found == 0 || found != all);
        let unclaimed: Vec<u32> = incomplete.map(|(slot, _)| slot).collect();
        for slot in &unclaimed {
            self.slots.clear(*slot);
        }
        unclaimed
    }
}

impl Stored {
    /// The vectors of `id`, if they are all there and follow those that were claimed last.
    pub fn next(&mut self, index: &DenseIndex, id: &[u8; 32]) -> Option<Vec<u32>> {
        let key = |row: u32| Some(index.block(row as usize / BLOCK_ROWS)?.key(row as usize % BLOCK_ROWS)?.0);
        let of = key(self.next).filter(|first| first.id == *id)?.of;
        let rows: Vec<u32> = (self.next..self.next.checked_add(of.into())?).collect();
        let is_part =
            |(part, row): (u16, &u32)| key(*row) == Some(Key { id: *id, part, of }) && index.slots.slot(*row).is_none();
        let whole = !rows.is_empty() && (0..).zip(&rows).all(is_part);
        let damaged = damaged(index);
        if !whole || rows.iter().any(|row| damaged.binary_search(row).is_ok()) {
            return None;
        }
        self.next += u32::from(of);
        Some(rows)
    }

    /// The vectors of `id`, each part once, if all parts are there.
    pub fn complete(&mut self, index: &DenseIndex, id: &[u8; 32]) -> Option<Vec<u32>> {
        let sorted = self.sorted.get_or_insert_with(|| sort(index));
        let first = sorted.partition_point(|(p, _)| *p < prefix(id));
        let same = sorted.get(first..)?.iter().take_while(|(p, _)| *p == prefix(id));
        let mut parts: Vec<(Key, u32)> = same
            .filter_map(|&(_, row)| {
                let (key, _) = index.block(row as usize / BLOCK_ROWS)?.key(row as usize % BLOCK_ROWS)?;
                (key.id == *id && index.slots.slot(row).is_none()).then_some((key, row))
            })
            .collect();
        parts.sort_unstable_by_key(|(key, row)| (key.part, *row));
        parts.dedup_by_key(|(key, _)| key.part);
        let of = parts.first()?.0.of;
        let whole = parts.len() == usize::from(of) && parts.iter().all(|(key, _)| key.of == of);
        let rows: Vec<u32> = whole.then(|| parts.into_iter().map(|(_, row)| row).collect())?;
        self.next = rows.last().map_or(0, |row| row.saturating_add(1));
        Some(rows)
    }
}
