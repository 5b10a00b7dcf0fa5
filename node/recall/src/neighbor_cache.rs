//! Keeps the lessons that are nearest to a text until the catalogue changes. Agents repeat many of their calls.

use std::sync::Arc;

use folklore_protocol::{BankId, LessonId};
use folklore_store::{catalogue::Catalogue, memo::Memo, search::recall::Scored, storage::bank::Store};

const MAX_SEARCHES: usize = 256;

type Neighbors = Arc<[(LessonId, Scored)]>;

#[derive(PartialEq, Eq, Hash)]
struct Search {
    revision: u64,
    bank: BankId,
    text: blake3::Hash,
    count: usize,
}

/// A search during which a read failed is kept as `None`, because it may have left a lesson out.
#[derive(Clone)]
pub(crate) struct NeighborCache(Arc<Memo<Search, Option<Neighbors>>>);

impl Default for NeighborCache {
    fn default() -> Self {
        Self(Arc::new(Memo::new(MAX_SEARCHES)))
    }
}

impl NeighborCache {
    pub fn get(&self, store: &Store, catalogue: &Catalogue, bank: BankId, text: &str, count: usize) -> Neighbors {
        let key = Search { revision: catalogue.revision(), bank, text: blake3::hash(text.as_bytes()), count };
        let search = || Neighbors::from(catalogue.neighbors(&bank, text, count));
        let kept = self.0.get_or_compute(key, || {
            let reads = store.watch_reads();
            let found = search();
            reads.check().is_ok().then_some(found)
        });
        kept.unwrap_or_else(search)
    }
}
