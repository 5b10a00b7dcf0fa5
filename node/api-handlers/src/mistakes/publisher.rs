//! The background task that signs this site's entries about mistakes.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_api::ApiResult;
use folklore_pacing::{Pacer, timing};
use folklore_protocol::BankId;
use folklore_recall::{Entry, EntrySubject, to_claims};
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::unresolved;
use crate::{Memory, Services};

/// Every record is replicated forever, so the changes of one interval share one.
const ROUND_INTERVAL: Duration = Duration::from_secs(2);
const IDLE_INTERVAL: Duration = Duration::from_secs(600);
/// A round reads the whole journal. It then rests this many times as long, so that a long one costs little of a core.
const REST_FACTOR: u32 = 20;
const MAX_REST: Duration = Duration::from_secs(30);

#[derive(Default)]
struct Publisher {
    /// What this process last published. By the records alone, two nodes with one key would correct each other forever.
    sent: BTreeMap<(BankId, EntrySubject), Entry>,
}

impl Memory {
    /// Runs until `stop` is cancelled.
    pub async fn publish_mistakes(self, stop: CancellationToken) {
        let publisher = Arc::new(Mutex::new(Publisher::default()));
        let mut pacer = Pacer::new(timing::interval(ROUND_INTERVAL));
        let mut was_failing = false;
        while stop.run_until_cancelled(pacer.next_round(IDLE_INTERVAL)).await.is_some() {
            let started = Instant::now();
            let shared = publisher.clone();
            let result = self.blocking(move |services| shared.lock().round(services)).await;
            if !was_failing && let Err(error) = &result {
                tracing::warn!(%error, "cannot tell other sites yet about this site's mistakes");
            }
            was_failing = result.is_err();
            let rest = timing::interval((started.elapsed() * REST_FACTOR).min(MAX_REST));
            stop.run_until_cancelled(tokio::time::sleep(rest)).await;
        }
    }
}

impl Publisher {
    /// A failure in one bank does not keep the others from being told.
    fn round(&mut self, services: &Services) -> ApiResult<()> {
        let mut result = Ok(());
        for bank in services.banks.all() {
            if services.lesson_writer.mistakes.publishes_to(&bank.id) {
                result = result.and(self.publish(services, bank.id));
            }
        }
        result
    }

    fn publish(&mut self, services: &Services, bank: BankId) -> ApiResult<()> {
        let mut entries = services.lesson_writer.mistakes.unpublished(&bank, unresolved::count(services, &bank)?)?;
        entries.retain(|entry| self.sent.get(&(bank, entry.subject())) != Some(entry));
        services.ingest.claim(&bank, to_claims(&entries))?;
        self.sent.extend(entries.into_iter().map(|entry| ((bank, entry.subject()), entry)));
        Ok(())
    }
}
