//! Compares texts by their words. That only chooses what the writer reads together, and decides nothing.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::canonical::shorten;
use folklore_store::search::index::tokens::tokenize;

const MAX_TEXT_BYTES: usize = 4_000;
const MAX_TERMS: usize = 512;

/// Short hashes of the stems of some texts. Numbers are left out, because they differ in every case.
#[derive(Default)]
pub(crate) struct Terms(BTreeSet<u32>);

impl Terms {
    pub fn of<'t>(texts: impl IntoIterator<Item = &'t str>) -> Self {
        let mut hashes = BTreeSet::new();
        for token in texts.into_iter().flat_map(|text| tokenize(&shorten(text, MAX_TEXT_BYTES))) {
            if hashes.len() == MAX_TERMS {
                break;
            }
            if !token.term.contains(char::is_numeric) {
                let [a, b, c, d, ..] = *blake3::hash(token.term.as_bytes()).as_bytes();
                hashes.insert(u32::from_le_bytes([a, b, c, d]));
            }
        }
        Self(hashes)
    }

    pub fn from_hashes(hashes: Vec<u32>) -> Self {
        Self(BTreeSet::from_iter(hashes))
    }

    pub fn into_hashes(self) -> Vec<u32> {
        Vec::from_iter(self.0)
    }

    /// Adds the terms of `other`, and returns those that are new.
    pub fn add_new(&mut self, other: &Self) -> Self {
        Self(other.0.iter().copied().filter(|term| self.0.insert(*term)).collect())
    }

    /// The share of these terms that `other` has too. Zero if there are none.
    pub fn share_in(&self, other: &Self) -> f64 {
        self.0.intersection(&other.0).count() as f64 / self.0.len().max(1) as f64
    }
}

/// The number of texts that have each term.
pub(crate) struct Frequencies(BTreeMap<u32, u32>);

impl Frequencies {
    pub fn of<'t>(texts: impl IntoIterator<Item = &'t Terms>) -> Self {
        let mut counts = BTreeMap::new();
        for term in texts.into_iter().flat_map(|terms| &terms.0) {
            *counts.entry(*term).or_default() += 1;
        }
        Self(counts)
    }

    /// Like [`Self::of`], for only the terms of `wanted`.
    pub fn of_wanted<'t>(wanted: &[&Terms], texts: impl IntoIterator<Item = &'t Terms>) -> Self {
        let mut counts = BTreeMap::from_iter(wanted.iter().flat_map(|terms| &terms.0).map(|term| (*term, 0)));
        for term in texts.into_iter().flat_map(|terms| &terms.0) {
            if let Some(count) = counts.get_mut(term) {
                *count += 1;
            }
        }
        Self(counts)
    }

    /// The weight in millionths of those of `terms` that are counted, in which rare ones weigh more.
    pub fn weight_of_known(&self, terms: &Terms) -> u32 {
        let counts = terms.0.iter().filter_map(|term| self.0.get(term));
        counts.map(|count| (1e6 / f64::from((*count).max(1)).sqrt()) as u32).sum()
    }

    /// A Jaccard similarity in thousandths, in which rare terms weigh more.
    pub fn similarity(&self, one: &Terms, other: &Terms) -> u32 {
        let weight = |term: &u32| 1.0 / f64::from(self.0.get(term).copied().unwrap_or(1)).sqrt();
        let shared: f64 = one.0.intersection(&other.0).map(weight).sum();
        let all: f64 = one.0.union(&other.0).map(weight).sum();
        (1_000.0 * shared / all.max(f64::MIN_POSITIVE)) as u32
    }
}
