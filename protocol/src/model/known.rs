//! The set of record ids that a node knows in one bank.

use std::collections::BTreeSet;

pub use super::id_tree::{IdTree, LEAF_IDS, NodeHash, Prefix, Root, ShortId, Subtree};

use super::{record::RecordId, sketch::Sketch};

/// Maximum declined ids remembered. On overflow the half with the lowest ids is evicted, and may be fetched again.
const MAX_DECLINED: usize = 100_000;

/// A bank's *known* ids: those *held* in storage plus those *declined* by the policy. Reconciling the known set keeps
/// declined records from being fetched repeatedly.
#[derive(Debug, Clone, Default)]
pub struct Known {
    held: IdTree,
    declined: BTreeSet<RecordId>,
    /// Held and declined together; absent while nothing is declined, when it would equal `held`.
    all: Option<IdTree>,
    /// Covers both held and declined ids.
    sketch: Sketch,
}

impl Known {
    /// A bank that holds `ids`.
    pub fn holding(ids: impl IntoIterator<Item = RecordId>) -> Self {
        let held: IdTree = ids.into_iter().collect();
        let sketch = Sketch::of(held.len(), &mut |each| held.for_each(each));
        Self { held, sketch, ..Self::default() }
    }

    /// Marks a record as stored. Returns false if it already was.
    pub fn hold(&mut self, id: RecordId) -> bool {
        let declined = self.declined.remove(&id);
        let new = self.held.insert(id);
        if new && !declined {
            if let Some(all) = &mut self.all {
                all.insert(id);
            }
            self.add_to_sketch(&id);
        }
        new
    }

    /// Marks a record as declined by the current policy.
    pub fn decline(&mut self, id: RecordId) {
        if self.held.contains(&id) || !self.declined.insert(id) {
            return;
        }
        if self.declined.len() > MAX_DECLINED {
            let kept = self.declined.iter().skip(MAX_DECLINED / 2).copied().collect();
            for dropped in std::mem::replace(&mut self.declined, kept).difference(&self.declined) {
                if *dropped != id {
                    self.sketch.remove(dropped);
                }
            }
            self.all = None;
        }
        match &mut self.all {
            Some(all) => {
                all.insert(id);
            }
            None => {
                let mut all = self.held.clone();
                self.declined.iter().for_each(|id| {
                    all.insert(*id);
                });
                self.all = Some(all);
            }
        }
        if self.declined.contains(&id) {
            self.add_to_sketch(&id);
        }
    }

    /// Whether so many ids are declined that some may have been evicted.
    pub(crate) fn is_flooded(&self) -> bool {
        self.declined.len() >= MAX_DECLINED / 2
    }

    /// Forgets all declined ids, so that they are checked again under a new policy.
    pub fn forget_declined(&mut self) {
        for id in std::mem::take(&mut self.declined) {
            self.sketch.remove(&id);
        }
        self.all = None;
    }

    /// Adds an id to the sketch and grows the cell cache if necessary.
    fn add_to_sketch(&mut self, id: &RecordId) {
        self.sketch.add(id);
        if let Some(cells) = self.sketch.outgrown() {
            // The cache grows only while the set is small enough to encode in one step.
            self.make_cells(cells);
        }
    }

    pub(crate) fn sketch(&self) -> &Sketch {
        &self.sketch
    }

    /// Runs one encoding step. Returns true once `cells` cells are available.
    pub(crate) fn make_cells(&mut self, cells: usize) -> bool {
        let all = self.all.as_ref().unwrap_or(&self.held);
        self.sketch.grow(cells, &mut |each| all.for_each(each))
    }

    /// Shrinks the cell cache to its normal size.
    pub(crate) fn trim_sketch(&mut self) {
        self.sketch.trim();
    }

    /// Corrupts the sketch, for fault injection.
    #[cfg(test)]
    pub(crate) fn break_sketch(&mut self, how: impl FnOnce(&mut Sketch)) {
        how(&mut self.sketch);
    }

    /// The known ids that start with `short`.
    pub(crate) fn with_short(&self, short: ShortId) -> Vec<RecordId> {
        self.all.as_ref().unwrap_or(&self.held).with_short(short)
    }

    /// Visits every known id in ascending order.
    pub(crate) fn for_each(&self, each: impl FnMut(&RecordId)) {
        self.all.as_ref().unwrap_or(&self.held).for_each(each);
    }

    /// Number of held and declined ids.
    pub fn known_len(&self) -> usize {
        self.sketch.len()
    }

    /// Whether `id` is held or declined.
    pub fn contains(&self, id: &RecordId) -> bool {
        self.held.contains(id) || self.declined.contains(id)
    }

    /// Whether `id` is held.
    pub fn holds(&self, id: &RecordId) -> bool {
        self.held.contains(id)
    }

    /// Records held.
    pub fn held_len(&self) -> usize {
        self.held.len()
    }

    /// The Merkle root of the held ids.
    pub fn held_root(&mut self) -> Root {
        self.held.root()
    }

    /// The Merkle root of the held and declined ids, which reconciliation compares.
    pub fn known_root(&mut self) -> Root {
        self.tree().root()
    }

    /// The tree that reconcile walks.
    pub fn tree(&mut self) -> &mut IdTree {
        self.all.as_mut().unwrap_or(&mut self.held)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(n: u32) -> RecordId {
        RecordId(*blake3::hash(&n.to_le_bytes()).as_bytes())
    }

    #[test]
    fn a_declined_record_is_known_but_not_held_until_the_policy_changes() {
        let mut known = Known::holding([id(1)]);
        let held = known.held_root();
        assert_eq!(known.known_root(), held);
        known.decline(id(2));
        assert!(known.contains(&id(2)) && !known.holds(&id(2)));
        assert_eq!(known.held_root(), held);
        assert_ne!(known.known_root(), held);
        known.hold(id(2));
        assert_eq!(known.known_root(), known.held_root());
        known.decline(id(3));
        known.forget_declined();
        assert!(!known.contains(&id(3)));
        assert_eq!(known.known_root(), known.held_root());
    }
}
