//! Keeps the lessons with given tags until the catalogue changes. Conversations look up the same errors again and again.
//!
//! Only the catalogue's answer is kept. Trust, pins, approvals, expiry and counts are applied to it at each use.

use std::collections::BTreeMap;

use folklore_protocol::BankId;
use folklore_store::catalogue::{Listed, QueryOptions};
use parking_lot::Mutex;

use super::library::Library;

/// Lessons that are read per bank and query, before the trust and project rules are applied.
pub(crate) const CANDIDATES: usize = 24;
/// The cache is cleared when it has this many lookups.
const MAX_LOOKUPS: usize = 256;

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Lookup {
    bank: BankId,
    tags: Vec<String>,
    count: usize,
    exclude_tag: Option<&'static str>,
}

#[derive(Default)]
pub struct TagCache(Mutex<Kept>);

#[derive(Default)]
struct Kept {
    revision: u64,
    lookups: BTreeMap<Lookup, Vec<Listed>>,
}

impl TagCache {
    /// Gives the same as [`look_up`].
    pub(crate) fn get(
        &self,
        library: &Library,
        bank: BankId,
        tags: &[&str],
        count: usize,
        exclude_tag: Option<&'static str>,
    ) -> Vec<Listed> {
        let lookup = Lookup { bank, tags: tags.iter().map(ToString::to_string).collect(), count, exclude_tag };
        let revision = library.catalogue.revision();
        {
            let mut kept = self.0.lock();
            if kept.revision < revision || kept.lookups.len() >= MAX_LOOKUPS {
                kept.revision = kept.revision.max(revision);
                kept.lookups.clear();
            }
            if let Some(listed) = kept.lookups.get(&lookup) {
                return listed.clone();
            }
        }
        let reads = library.store.watch_reads();
        let listed = look_up(library, bank, tags, count, exclude_tag);
        // Most lookups find nothing, which is quick. A failed read may have left a lesson out.
        if !listed.is_empty() && reads.check().is_ok() {
            let mut kept = self.0.lock();
            if kept.revision == revision {
                kept.lookups.insert(lookup, listed.clone());
            }
        }
        listed
    }
}

/// A bank's `count` best supported lessons that have all of `tags`, and not `exclude_tag`.
pub(crate) fn look_up(
    library: &Library,
    bank: BankId,
    tags: &[&str],
    count: usize,
    exclude_tag: Option<&'static str>,
) -> Vec<Listed> {
    let options = QueryOptions { exclude_tag, ..library.search_options(bank, count) };
    library.catalogue.tagged(tags, &options)
}
