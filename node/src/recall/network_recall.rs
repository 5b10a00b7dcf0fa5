//! Gathers candidates for a query from the holders of several banks, with the cache for banks that do not answer.

use std::collections::BTreeSet;

use folklore_protocol::{BankId, Search, SearchOutcome};
use folklore_store::{
    bank::BankInfo,
    catalogue::{Catalogue, Query, RemoteHits},
};
use futures::future::join_all;

use crate::{api::AskedPeers, engine::EngineHandle, sanitize::redacted};

/// The time that holders get to answer, unless the caller sets one.
pub(crate) const DEFAULT_DEADLINE_MS: u64 = 2_000;

/// One bank's part in a query.
pub(crate) struct BankSearch {
    pub bank: BankInfo,
    pub search: Search,
    /// With 0, nothing is sent and only the cache is searched.
    pub within_ms: u64,
}

/// The responses to a query, before they are judged.
pub(crate) struct Responses(Vec<(BankSearch, SearchOutcome)>);

/// The candidates for a query, and their origin.
#[derive(Default)]
pub(crate) struct Gathered {
    pub hits: RemoteHits,
    pub peers: AskedPeers,
    /// Banks that have other members, none of which answered from a complete copy.
    pub unanswered: Vec<BankInfo>,
    /// Those of `unanswered` for which the cache stood in.
    cached: BTreeSet<BankId>,
}

/// Runs the searches concurrently.
pub(crate) async fn ask(engine: &EngineHandle, searches: Vec<BankSearch>) -> Responses {
    let one = |part: BankSearch| async move {
        // A stopping daemon is offline too.
        let outcome = engine.search(part.bank.id, part.search.clone(), part.within_ms).await.unwrap_or_default();
        (part, outcome)
    };
    Responses(join_all(searches.into_iter().map(one)).await)
}

impl Responses {
    /// Blocks on the disk.
    pub fn judge(self, catalogue: &Catalogue, query: &Query) -> Gathered {
        let (mut gathered, mut answered, mut silent) = (Gathered::default(), BTreeSet::new(), BTreeSet::new());
        for (BankSearch { bank, search, within_ms }, outcome) in self.0 {
            answered.extend(outcome.answers.iter().map(|(peer, _)| *peer));
            silent.extend(outcome.silent.iter().copied());
            catalogue.add_answers(&mut gathered.hits, &bank.id, outcome.answers);
            if outcome.is_complete {
                continue;
            }
            if catalogue.query_only(&bank.id).is_some() {
                catalogue.add_cached(&mut gathered.hits, &bank.id, query, &search);
                gathered.cached.insert(bank.id);
            }
            if within_ms > 0 && (outcome.has_holders || gathered.cached.contains(&bank.id)) {
                gathered.unanswered.push(bank);
            }
        }
        gathered.peers = AskedPeers::of(&answered, &silent);
        gathered
    }
}

impl Gathered {
    /// Says which banks did not answer, and what was searched instead.
    pub fn note(&self) -> Option<String> {
        let sentence = |(is_cached, instead): (bool, &str)| {
            let banks = self.unanswered.iter().filter(|bank| self.cached.contains(&bank.id) == is_cached);
            // A joined bank's name is another node's text.
            let names: Vec<String> = banks.map(|bank| format!("{:?}", redacted(&bank.name))).collect();
            let noun = if names.len() == 1 { "bank" } else { "banks" };
            (!names.is_empty()).then(|| format!("no answer from {noun} {}: fell back to {instead}", names.join(", ")))
        };
        let cases = [(true, "the offline cache and this node's lessons"), (false, "the local copy")];
        cases.into_iter().filter_map(sentence).reduce(|first, second| format!("{first}; {second}"))
    }
}
