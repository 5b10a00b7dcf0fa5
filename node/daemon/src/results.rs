//! Keeps this node's results across a restore and a stop.

use std::{path::Path, time::Duration};

use folklore_api::SyncRequest;
use folklore_api_handlers::Memory;
use folklore_ingest::Ingest;
use folklore_pacing::Pacer;
use folklore_protocol::AuthorId;
use folklore_stats::RunLedger;
use folklore_store::catalogue::Catalogue;
use futures::future::join_all;
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;

const ROUND_INTERVAL: Duration = Duration::from_secs(1);
const IDLE_INTERVAL: Duration = Duration::from_secs(600);
/// How long a stop waits for its peers to store the last results.
const HANDOVER_MS: u64 = 3_000;

/// Tells the ledger that the store is a copy, whose records continue at `next_seq`. Call it before any sync.
pub(crate) fn note_restore(home: &Path, catalogue: &Catalogue, me: &AuthorId, next_seq: u64) {
    let ledger = RunLedger::open(home);
    for bank in catalogue.banks() {
        let last_seq = catalogue.authors(&bank.id).get(me).map_or(0, |usage| usage.highest_seq);
        if let Err(error) = ledger.note_restore(bank.id, last_seq.saturating_add(1)..next_seq) {
            tracing::warn!(%error, "runs that end before the next sync may not count for their lessons");
        }
    }
}

/// Recovers the results of a restored node whenever it has more of its own records. Returns at once on any other node.
pub(crate) async fn recover(ingest: Ingest, stop: CancellationToken) {
    let mut banks = ingest.store().banks();
    banks.retain(|bank| ingest.library().ledger.lost_seqs(&bank.id).is_some());
    if banks.is_empty() {
        return;
    }
    let mut pacer = Pacer::new(ROUND_INTERVAL);
    let mut checked_records = Vec::new();
    while stop.run_until_cancelled(pacer.next_round(IDLE_INTERVAL)).await.is_some() {
        let own_records = |bank| ingest.catalogue().authors(bank).get(&ingest.author()).map(|usage| usage.records);
        let records: Vec<_> = banks.iter().map(|bank| own_records(&bank.id)).collect();
        if records == checked_records {
            continue;
        }
        checked_records = records;
        let ingest = ingest.clone();
        if let Ok(Err(error)) = spawn_blocking(move || ingest.results().recover()).await {
            tracing::warn!(%error, "cannot continue from this node's published results yet");
        }
    }
}

/// Publishes the results that wait for their batch, and brings them to the connected peers.
pub(crate) async fn hand_over(memory: &Memory) {
    let ingest = memory.ingest().clone();
    if !spawn_blocking(move || publish(&ingest)).await.unwrap_or(false) {
        return;
    }
    let services = memory.services();
    let Ok(snapshot) = services.banks.engine.snapshot().await else { return };
    let holders = snapshot.peers.iter().filter(|peer| peer.connected && !peer.banks.is_empty());
    let request =
        |peer: AuthorId| SyncRequest { peer: Some(peer.to_string()), wait: true, timeout_ms: Some(HANDOVER_MS) };
    let syncs: Vec<_> = holders.map(|peer| services.peers.sync(request(peer.id))).collect();
    let is_delivered = join_all(syncs).await.into_iter().flatten().any(|sync| sync.complete);
    if !is_delivered && !snapshot.peers.is_empty() {
        tracing::warn!("no peer has confirmed this node's last results; they are sent after its next start");
    }
}

/// Returns whether any results were waiting.
fn publish(ingest: &Ingest) -> bool {
    let mut has_published = false;
    for bank in ingest.store().banks() {
        match ingest.results().publish_last(&bank.id) {
            Ok(were_waiting) => has_published |= were_waiting,
            Err(error) => tracing::warn!(%error, bank = bank.name, "cannot publish the last results of runs"),
        }
    }
    has_published
}
