//! Bag-of-words overlap between documents.

use std::collections::HashMap;

use super::{LexicalIndex, TermCounts, packed::Unpack, weigh::idf};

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
        self.overlap_with(a, b, &mut foldhash::HashMap::default())
    }

    /// Like [`Self::overlap`]. `weights` keeps each term's idf for further comparisons, until the index changes.
    pub(crate) fn overlap_with(&self, a: &Bag, b: &Bag, weights: &mut foldhash::HashMap<u32, f32>) -> f32 {
        let weigh = |id: u32| {
            let known = self.term_at(id);
            let documents = known.map_or(0, |term| term.documents as usize);
            idf(known.map_or(0.0, |term| term.background), documents.max(1), self.len().max(1))
        };
        let (mut both, mut either) = (0.0, 0.0);
        let (mut a, mut b) = (a.0.iter().copied().peekable(), b.0.iter().copied().peekable());
        loop {
            let id = match (a.peek(), b.peek()) {
                (None, None) => break,
                (Some((id, _)), None) | (None, Some((id, _))) => *id,
                (Some((x, _)), Some((y, _))) => *x.min(y),
            };
            let of_a = a.next_if(|(x, _)| *x == id).map_or(0, |(_, count)| count);
            let of_b = b.next_if(|(x, _)| *x == id).map_or(0, |(_, count)| count);
            let weight = *weights.entry(id).or_insert_with(|| weigh(id));
            both += weight * of_a.min(of_b) as f32;
            either += weight * of_a.max(of_b) as f32;
        }
        if either > 0.0 { both / either } else { 0.0 }
    }
}
