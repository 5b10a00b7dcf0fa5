//! Watches for grades that disagree with this node's examples of release 0.1.3.

use std::time::{Duration, Instant};

use folklore_ingest::{Ingest, OldExamples};
use folklore_pacing::Pacer;
use tokio::{task::spawn_blocking, time::sleep};
use tokio_util::sync::CancellationToken;

const ROUND_INTERVAL: Duration = Duration::from_secs(1);
const IDLE_INTERVAL: Duration = Duration::from_secs(600);
/// A round reads every situation with several answers, so a pause follows that is this many times as long.
const PAUSE_FACTOR: u32 = 20;

/// Ends at once if no bank has such examples.
pub(crate) async fn watch(ingest: Ingest, stop: CancellationToken) {
    let find = {
        let ingest = ingest.clone();
        let stop = stop.clone();
        move || OldExamples::find(&ingest, || !stop.is_cancelled())
    };
    let mut banks = spawn_blocking(find).await.unwrap_or_default();
    let mut pacer = Pacer::new(ROUND_INTERVAL);
    while !banks.is_empty() && !stop.is_cancelled() {
        let began = Instant::now();
        let ingest = ingest.clone();
        banks = spawn_blocking(move || update(&ingest, banks)).await.unwrap_or_default();
        stop.run_until_cancelled(sleep(began.elapsed() * PAUSE_FACTOR)).await;
        stop.run_until_cancelled(pacer.next_round(IDLE_INTERVAL)).await;
    }
}

fn update(ingest: &Ingest, mut banks: Vec<OldExamples>) -> Vec<OldExamples> {
    for bank in &mut banks {
        if let Err(error) = bank.update(ingest) {
            tracing::warn!(%error, "cannot publish the sources of older examples yet");
        }
    }
    banks
}
