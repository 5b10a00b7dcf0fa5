//! Reports the repairs made at startup, and how much lost data peers have restored since.

use std::collections::BTreeSet;

use folklore_banks::Snapshot;
use folklore_protocol::BankId;
use folklore_store::storage::bank::Store;

/// Recovery messages from startup. Empty after a clean start.
#[derive(Debug, Clone, Default)]
pub struct Opening {
    /// Messages about the store.
    pub bank: Vec<String>,
    /// Messages about the job queue.
    pub jobs: Vec<String>,
}

/// Startup messages and the progress of recovery since.
pub(super) struct Recovery {
    pub lines: Vec<String>,
    /// Whether everything recoverable is restored and no other problem remains.
    pub complete: bool,
}

/// Whether there are shared banks, and each was fully reconciled with some peer since startup.
fn compared_with_peers(snapshot: &Snapshot) -> bool {
    let shared: BTreeSet<&BankId> =
        snapshot.peers.iter().flat_map(|peer| &peer.banks).filter(|bank| snapshot.banks.contains_key(*bank)).collect();
    let complete = |bank: &&BankId| snapshot.peers.iter().any(|peer| peer.complete_as_of.contains_key(*bank));
    !shared.is_empty() && shared.iter().all(complete)
}

/// Returns `None` if there is nothing to report.
pub(super) fn report(store: &Store, opening: &Opening, snapshot: &Snapshot) -> Option<Recovery> {
    let Opening { bank, jobs } = opening;
    let mut lines = bank.clone();
    lines.extend(store.upkeep().recovered);
    let is_reported = lines.iter().any(|line| line.starts_with("lost: "));
    lines.extend(store.still_lost().filter(|_| !is_reported).map(|lost| format!("lost before this start: {lost}")));
    let mut complete = jobs.is_empty();
    // Some repairs lose no data and need nothing from peers.
    if store.may_lack() {
        let (line, restored) = refill(store, snapshot);
        lines.push(line);
        complete &= restored;
    }
    lines.extend_from_slice(jobs);
    for note in store.notes() {
        if !lines.contains(&note) {
            lines.push(note);
            complete = false;
        }
    }
    (!lines.is_empty()).then_some(Recovery { lines, complete })
}

/// The last recovery stage: describes the data restored by peers, and says whether it is complete.
fn refill(store: &Store, snapshot: &Snapshot) -> (String, bool) {
    let refilled = store.refilled();
    let compared = compared_with_peers(snapshot);
    let line = match (refilled.of, compared) {
        (0, true) => "refilled: all shared banks are in sync with peers".to_owned(),
        (0, false) => "not refilled yet: 'folklore sync' with a peer restores the data it has".to_owned(),
        (of, _) => {
            let rest = match compared {
                _ if refilled.back == of => "",
                true => "; no peer reached so far has the rest",
                false => "; 'folklore sync' with a peer restores the data it has",
            };
            format!("refilled: {} of {of} lost records and lessons are here again{rest}", refilled.back)
        }
    };
    (line, compared && refilled.back == refilled.of)
}
