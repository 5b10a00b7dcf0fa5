//! Lets the gated and the ungated ranking of a query share one search of the indexes.

use std::sync::OnceLock;

use super::scoring::Candidate;
use crate::search::index::dense::SlotSet;

/// The candidates of the first ranking. All rankings that share it must have the same query, embedder and `k`.
#[derive(Default)]
pub(crate) struct CandidateCache(OnceLock<(Option<SlotSet>, Vec<Candidate>)>);

impl CandidateCache {
    /// Gathers again if the filter has changed, as it does when a lesson is withdrawn or quarantined.
    pub(super) fn get_or_gather(
        &self,
        filter: Option<&SlotSet>,
        gather: impl Fn() -> Vec<Candidate>,
    ) -> Vec<Candidate> {
        let (first_filter, candidates) = self.0.get_or_init(|| (filter.cloned(), gather()));
        if first_filter.as_ref() == filter { candidates.clone() } else { gather() }
    }
}
