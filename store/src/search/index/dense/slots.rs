//! The mapping between vectors and slots, and the bitset used for filters.

use crate::raw::prefetch;

/// No slot, or no further vector.
const NONE: u32 = u32::MAX;

/// The slot of each vector and the vectors of each slot. A vector without a slot is deleted. Some twelve bytes a vector
/// in all.
#[derive(Debug, Clone, Default)]
pub(super) struct Slots {
    slot_of: Vec<u32>,
    /// One bit per vector that has a slot. Every query tests many rows, and the bitset fits in the CPU cache.
    live_rows: NumberSet,
    /// The vector of the same slot that came before.
    before: Vec<u32>,
    /// The last vector of each slot.
    last_of: Vec<u32>,
    /// Slots that have a vector.
    slots: usize,
    /// The most vectors that one slot has had, which bounds how many can rank before the k-th distinct slot.
    per_slot_max: usize,
}

impl Slots {
    /// Gives a vector that has none a slot.
    pub fn assign(&mut self, row: u32, slot: u32) {
        self.link(row, slot);
        self.per_slot_max = self.per_slot_max.max(self.rows(slot).count());
    }

    /// [Assigns](Slots::assign) each row its slot. No slot may then have more than `per_slot` vectors: counting them
    /// would cost a cache miss each.
    pub fn assign_all(&mut self, pairs: &[(u32, u32)], per_slot: usize) {
        let last_of = |(_, slot): &(u32, u32)| self.last_of.get(*slot as usize..=*slot as usize);
        pairs.iter().filter_map(last_of).for_each(|last| prefetch(bytemuck::cast_slice(last)));
        pairs.iter().for_each(|(row, slot)| self.link(*row, *slot));
        self.per_slot_max = self.per_slot_max.max(per_slot);
    }

    fn link(&mut self, row: u32, slot: u32) {
        let needed = row as usize + 1;
        if self.slot_of.len() < needed {
            self.slot_of.resize(needed, NONE);
            self.before.resize(needed, NONE);
        }
        if self.last_of.len() <= slot as usize {
            self.last_of.resize(slot as usize + 1, NONE);
        }
        let (Some(owner), Some(before), Some(last)) = (
            self.slot_of.get_mut(row as usize),
            self.before.get_mut(row as usize),
            self.last_of.get_mut(slot as usize),
        ) else {
            return;
        };
        if *owner != NONE || slot == NONE {
            return;
        }
        self.slots += usize::from(*last == NONE);
        self.live_rows.insert(row);
        (*owner, *before) = (slot, *last);
        *last = row;
    }

    /// Deletes all vectors of a slot; says whether there were any.
    pub fn clear(&mut self, slot: u32) -> bool {
        let rows: Vec<u32> = self.rows(slot).collect();
        for row in &rows {
            if let Some(owner) = self.slot_of.get_mut(*row as usize) {
                *owner = NONE;
            }
            self.live_rows.remove(*row);
        }
        if let Some(last) = self.last_of.get_mut(slot as usize) {
            *last = NONE;
        }
        self.slots -= usize::from(!rows.is_empty());
        !rows.is_empty()
    }

    /// Whether a vector has a slot.
    pub fn is_live(&self, row: u32) -> bool {
        self.live_rows.contains(row)
    }

    /// The slot of a vector, unless that is deleted.
    pub fn slot(&self, row: u32) -> Option<u32> {
        self.slot_of.get(row as usize).copied().filter(|slot| *slot != NONE)
    }

    /// The vectors of a slot, the last first.
    pub fn rows(&self, slot: u32) -> impl Iterator<Item = u32> {
        let present = |row: Option<&u32>| row.copied().filter(|row| *row != NONE);
        std::iter::successors(present(self.last_of.get(slot as usize)), move |row| {
            present(self.before.get(*row as usize))
        })
    }

    /// Slots that have a vector.
    pub fn len(&self) -> usize {
        self.slots
    }

    /// Vectors that have a slot.
    pub fn live(&self) -> usize {
        self.live_rows.len()
    }

    pub fn per_slot_max(&self) -> usize {
        self.per_slot_max.max(1)
    }
}

/// A set of slots.
pub type SlotSet = NumberSet;

/// A set of small numbers, one bit each.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct NumberSet {
    words: Vec<u64>,
    len: usize,
}

impl NumberSet {
    /// Inserts a number. Returns whether it was new.
    pub fn insert(&mut self, number: u32) -> bool {
        let at = number as usize / 64;
        if self.words.len() <= at {
            self.words.resize(at + 1, 0);
        }
        let Some(word) = self.words.get_mut(at) else { return false };
        let new = *word >> (number % 64) & 1 == 0;
        *word |= 1 << (number % 64);
        self.len += usize::from(new);
        new
    }

    /// Removes a number. Returns whether it was present.
    pub fn remove(&mut self, number: u32) -> bool {
        let Some(word) = self.words.get_mut(number as usize / 64) else { return false };
        let had = *word >> (number % 64) & 1 == 1;
        *word &= !(1 << (number % 64));
        self.len -= usize::from(had);
        had
    }

    /// Inserts or removes a number.
    pub(crate) fn set(&mut self, number: u32, is_member: bool) {
        if is_member {
            self.insert(number);
        } else {
            self.remove(number);
        }
    }

    /// Intersects with `other` in place.
    pub fn keep(&mut self, other: &NumberSet) {
        let others = other.words.iter().copied().chain(std::iter::repeat(0));
        self.words.iter_mut().zip(others).for_each(|(word, other)| *word &= other);
        self.count();
    }

    /// Adds all members of `other`.
    pub fn add(&mut self, other: &NumberSet) {
        self.words.resize(self.words.len().max(other.words.len()), 0);
        self.words.iter_mut().zip(&other.words).for_each(|(word, other)| *word |= other);
        self.count();
    }

    /// Removes all members of `other`.
    pub(crate) fn subtract(&mut self, other: &NumberSet) {
        self.words.iter_mut().zip(&other.words).for_each(|(word, other)| *word &= !other);
        self.count();
    }

    fn count(&mut self) {
        self.len = self.words.iter().map(|word| word.count_ones() as usize).sum();
    }

    /// Whether a number is in the set.
    #[must_use]
    pub fn contains(&self, number: u32) -> bool {
        self.words.get(number as usize / 64).is_some_and(|word| *word >> (number % 64) & 1 == 1)
    }

    /// How many numbers are in the set.
    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The numbers, ascending.
    pub fn iter(&self) -> impl Iterator<Item = u32> {
        (0u32..).zip(&self.words).flat_map(|(at, &word)| {
            std::iter::successors(Some(word), |word| Some(word & word.wrapping_sub(1)))
                .take_while(|word| *word != 0)
                .map(move |word| at * 64 + word.trailing_zeros())
        })
    }
}

impl FromIterator<u32> for NumberSet {
    fn from_iter<I: IntoIterator<Item = u32>>(numbers: I) -> Self {
        let mut set = NumberSet::default();
        for number in numbers {
            set.insert(number);
        }
        set
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn slots_are_what_a_map_of_lists_is(ops in prop::collection::vec((0u32..9, prop::bool::weighted(0.3)), 0..80)) {
            let (mut slots, mut model) = (Slots::default(), BTreeMap::<u32, Vec<u32>>::new());
            for (row, (slot, clear)) in (0u32..).zip(ops) {
                if clear {
                    prop_assert_eq!(slots.clear(slot), model.remove(&slot).is_some());
                } else {
                    slots.assign(row, slot);
                    model.entry(slot).or_default().insert(0, row);
                }
            }
            prop_assert_eq!(slots.len(), model.len());
            prop_assert_eq!(slots.live(), model.values().map(Vec::len).sum::<usize>());
            for slot in 0..10 {
                prop_assert_eq!(slots.rows(slot).collect::<Vec<_>>(), model.get(&slot).cloned().unwrap_or_default());
            }
            for (slot, rows) in model {
                for row in rows {
                    prop_assert_eq!(slots.slot(row), Some(slot));
                }
            }
        }

        #[test]
        fn sets_are_changed_as_sets_are(
            ours in prop::collection::btree_set(0u32..300, 0..60),
            theirs in prop::collection::btree_set(0u32..300, 0..60),
        ) {
            let set = |slots: &BTreeSet<u32>| slots.iter().copied().collect::<SlotSet>();
            let (mut both, mut either, mut without) = (set(&ours), set(&ours), set(&ours));
            both.keep(&set(&theirs));
            either.add(&set(&theirs));
            for slot in &theirs {
                prop_assert_eq!(without.remove(*slot), ours.contains(slot));
            }
            for (set, model) in [
                (both, ours.intersection(&theirs).copied().collect::<Vec<_>>()),
                (either, ours.union(&theirs).copied().collect()),
                (without, ours.difference(&theirs).copied().collect()),
            ] {
                prop_assert_eq!(set.len(), model.len());
                prop_assert!(set.iter().eq(model));
            }
        }

        #[test]
        fn a_set_of_slots_is_a_set(slots in prop::collection::vec(0u32..300, 0..60)) {
            let set: SlotSet = slots.iter().copied().collect();
            let model: BTreeSet<u32> = slots.into_iter().collect();
            prop_assert_eq!(set.len(), model.len());
            prop_assert!((0..400).all(|slot| set.contains(slot) == model.contains(&slot)));
            prop_assert!(set.iter().eq(model));
        }
    }
}
