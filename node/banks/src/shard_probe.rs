//! A question from one holder of a sharded bank to another: is its copy complete, and has a shard had other holders?
//!
//! It is a [`Search`] for no hits in a reserved domain, so a holder of an earlier release replies that it found nothing.

use std::collections::BTreeSet;

use folklore_protocol::{AuthorId, Search, SearchHits};

use super::shard_copy::MAX_HOLDERS;

const DOMAIN_PREFIX: &str = "folklore-shard:";

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Probe {
    /// The shard that the question is about, from 1. The holders of any shard can be asked.
    pub index: usize,
    /// The holders whose records the sender has.
    pub synced: BTreeSet<AuthorId>,
}

impl Probe {
    pub fn to_search(&self) -> Search {
        let ids: Vec<String> = self.synced.iter().take(MAX_HOLDERS).map(ToString::to_string).collect();
        let mut search = Search::default();
        search.domain = Some(format!("{DOMAIN_PREFIX}{}", self.index));
        search.text = ids.join(" ");
        search
    }

    /// `None` for any other search.
    pub fn of(search: &Search) -> Option<Self> {
        if search.hits > 0 {
            return None;
        }
        let index = search.domain.as_deref()?.strip_prefix(DOMAIN_PREFIX)?.parse().ok()?;
        let ids = search.text.split(' ').take(MAX_HOLDERS);
        Some(Self { index, synced: ids.filter_map(|id| id.parse().ok()).collect() })
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ProbeReply {
    /// Whether the replying holder's own copy is complete.
    pub is_complete: bool,
    /// Whether it knows a holder that the probe does not list.
    pub objects: bool,
}

impl ProbeReply {
    pub fn to_hits(self) -> SearchHits {
        let mut hits = SearchHits::default();
        hits.is_stale = !self.is_complete;
        hits.statistics[0].lessons = 1;
        hits.statistics[0].eligible = u32::from(self.objects);
        hits
    }

    /// `None` if the holder knows no probes.
    pub fn of(hits: &SearchHits) -> Option<Self> {
        let counts = &hits.statistics[0];
        (counts.lessons == 1).then_some(Self { is_complete: !hits.is_stale, objects: counts.eligible > 0 })
    }
}

#[cfg(test)]
mod tests {
    use folklore_protocol::{Keypair, message::MAX_QUERY_BYTES};

    use super::*;

    #[test]
    fn the_largest_probe_fits_a_search_and_an_empty_answer_is_no_reply() {
        let synced = (0..MAX_HOLDERS as u8).map(|seed| Keypair::from_seed(&[seed; 32]).author()).collect();
        let probe = Probe { index: 2, synced };
        let search = probe.to_search();
        assert!(search.text.len() <= MAX_QUERY_BYTES);
        assert_eq!(Probe::of(&search), Some(probe));
        assert_eq!(Probe::of(&Search::default()), None);
        assert_eq!(ProbeReply::of(&SearchHits::default()), None);
    }
}
