//! Bag-of-words overlap between documents.

use std::collections::HashMap;

use super::{LexicalIndex, TermCounts, background::idf, packed::Unpack};

/// Sums of the same weights in different orders differ by less than this share.
const ROUNDING: f32 = 1e-3;

/// The terms of a document by number with their counts, ascending: for comparing documents with each other.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bag(Vec<(u32, u32)>);

/// Numbers for terms that the index does not know, so that documents outside it can be compared with each other.
#[derive(Debug, Default)]
pub struct Strangers(HashMap<String, u32>);

impl Bag {
    /// Terms counted with repetition.
    #[must_use]
    pub fn length(&self) -> u32 {
        self.0.iter().map(|(_, count)| *count).sum()
    }
}

impl LexicalIndex {
    /// The terms of the document in `slot`, if any.
    #[must_use]
    pub fn bag(&self, slot: u32) -> Option<Bag> {
        Some(Bag(Unpack::new(self.packed(self.place(slot)?)).collect()))
    }

    /// The terms of a document outside the index. Documents to be compared must share `strangers`.
    #[must_use]
    pub fn bag_of(&self, document: &TermCounts, strangers: &mut Strangers) -> Bag {
        let mut bag = Vec::with_capacity(document.counts.len());
        for (term, &count) in &document.counts {
            let id = match self.id_of(term) {
                Some(id) => id,
                // Count down from the maximum, to avoid the ids of indexed terms.
                None => {
                    let next = u32::MAX - strangers.0.len() as u32;
                    *strangers.0.entry(term.clone()).or_insert(next)
                }
            };
            bag.push((id, count));
        }
        bag.sort_unstable();
        Bag(bag)
    }

    /// The idf-weighted Jaccard similarity of two documents, from 0 to 1.
    #[must_use]
    pub fn overlap(&self, a: &Bag, b: &Bag) -> f32 {
        let mut known = foldhash::HashMap::default();
        self.weigh_bag(a, self.len(), &mut known).overlap(&self.weigh_bag(b, self.len(), &mut known))
    }

    /// Adds each term's idf among `total` documents to a bag. `known` keeps them until the index changes.
    pub(crate) fn weigh_bag(&self, bag: &Bag, total: usize, known: &mut foldhash::HashMap<u32, f32>) -> WeightedBag {
        let weigh = |id: u32| {
            let term = self.term_at(id);
            let documents = term.map_or(0, |term| term.documents as usize);
            idf(term.map_or(0.0, |term| term.background), documents.max(1), total.max(1))
        };
        let weighted = |&(id, count): &(u32, u32)| (id, *known.entry(id).or_insert_with(|| weigh(id)) * count as f32);
        let terms: Vec<(u32, f32)> = bag.0.iter().map(weighted).collect();
        WeightedBag { total: terms.iter().map(|(_, weight)| weight).sum(), terms }
    }
}

/// A [`Bag`] whose counts are multiplied by their terms' idf.
#[derive(Debug, Default)]
pub(crate) struct WeightedBag {
    terms: Vec<(u32, f32)>,
    total: f32,
}

impl WeightedBag {
    /// See [`LexicalIndex::overlap`].
    pub fn overlap(&self, other: &Self) -> f32 {
        let (mut both, mut either) = (0.0, 0.0);
        for (a, b) in self.paired(other) {
            both += a.min(b);
            either += a.max(b);
        }
        if either > 0.0 { both / either } else { 0.0 }
    }

    /// Whether the overlap is at least `min`. Stops as soon as the bags differ too much.
    pub fn overlaps_by(&self, other: &Self, min: f32) -> bool {
        // The overlap is (total - difference) / (total + difference).
        let allowed = (self.total + other.total) * ((1.0 - min) / (1.0 + min) + ROUNDING);
        let mut difference = 0.0;
        let is_close = self.paired(other).all(|(a, b)| {
            difference += (a - b).abs();
            difference <= allowed
        });
        is_close && self.overlap(other) >= min
    }

    /// Each term's weight in both bags. The highest ids come first: they were met late, so they tend to be rare.
    fn paired(&self, other: &Self) -> impl Iterator<Item = (f32, f32)> {
        let mut ours = self.terms.iter().rev().peekable();
        let mut theirs = other.terms.iter().rev().peekable();
        std::iter::from_fn(move || {
            let id = ours.peek().map(|term| term.0).max(theirs.peek().map(|term| term.0))?;
            let a = ours.next_if(|term| term.0 == id).map_or(0.0, |term| term.1);
            let b = theirs.next_if(|term| term.0 == id).map_or(0.0, |term| term.1);
            Some((a, b))
        })
    }
}

#[cfg(test)]
mod tests {
    use proptest::{collection::vec, prop_assert_eq, proptest};

    use super::*;

    proptest! {
        #[test]
        fn stopping_early_does_not_change_whether_bags_overlap(texts in vec("([a-f]x ){0,12}", 2..5), min in 0f32..1.0) {
            let mut index = LexicalIndex::new();
            (0..).zip(&texts).for_each(|(slot, text)| index.add(slot, &[text]));
            let bags = [0, 1].map(|slot| index.bag(slot).unwrap());
            let [a, b] = bags.map(|bag| index.weigh_bag(&bag, index.len(), &mut Default::default()));
            for min in [min, a.overlap(&b)] {
                prop_assert_eq!(a.overlaps_by(&b, min), a.overlap(&b) >= min);
            }
        }
    }
}
