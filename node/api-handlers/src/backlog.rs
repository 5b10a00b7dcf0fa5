//! Tells the members of each private bank how many of its lessons need a person at this site.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use folklore_api::ApiResult;
use folklore_ingest::WaitingBanks;
use folklore_pacing::{Pacer, timing};
use folklore_protocol::BankId;
use folklore_recall::Backlog;
use folklore_store::storage::bank::BankInfo;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use super::{Memory, Services};

/// Every record is replicated forever, so the changes of one interval share one.
const ROUND_INTERVAL: Duration = Duration::from_secs(3);
const IDLE_INTERVAL: Duration = Duration::from_secs(600);

#[derive(Default)]
struct Publisher {
    files: WaitingBanks,
    /// What this process last published. By the records alone, two nodes with one key would correct each other forever.
    sent: BTreeMap<BankId, Backlog>,
}

impl Memory {
    /// Runs until `stop` is cancelled.
    pub async fn publish_backlogs(self, stop: CancellationToken) {
        let publisher = Arc::new(Mutex::new(Publisher::default()));
        let mut pacer = Pacer::new(timing::interval(ROUND_INTERVAL));
        let mut was_failing = false;
        while stop.run_until_cancelled(pacer.next_round(IDLE_INTERVAL)).await.is_some() {
            let shared = publisher.clone();
            let result = self.blocking(move |services| shared.lock().round(services)).await;
            if !was_failing && let Err(error) = &result {
                tracing::warn!(%error, "cannot tell other sites yet how many lessons need review here");
            }
            was_failing = result.is_err();
        }
    }
}

impl Publisher {
    /// A failure in one bank does not keep the others from being told.
    fn round(&mut self, services: &Services) -> ApiResult<()> {
        let waiting = services.ingest.waiting().count_by_bank(&mut self.files)?;
        let library = services.ingest.library();
        let mut banks = services.banks.all();
        banks.retain(|bank| library.takes_reports(&bank.id));
        let has_fleet = banks.iter().any(|bank| services.lessons.mailboxes.is_fleet(&bank.id));
        let is_scanned = has_fleet && services.review.scan_briefly();
        let mut result = Ok(());
        for bank in &banks {
            let count = waiting.get(&bank.id).copied().unwrap_or(0);
            result = result.and(self.publish(services, bank, count, is_scanned));
        }
        result
    }

    fn publish(&mut self, services: &Services, bank: &BankInfo, waiting: u32, is_scanned: bool) -> ApiResult<()> {
        let Services { banks, review, ingest, .. } = services;
        let published = match self.sent.get(&bank.id) {
            Some(sent) => *sent,
            None => review.backlogs(bank)?.remove(&banks.me).unwrap_or_default(),
        };
        let mut backlog = Backlog { waiting, held: 0 };
        if services.lessons.mailboxes.is_fleet(&bank.id) {
            let found = review.approvals.in_bank(bank)?.iter().filter(|(_, held)| !held.approved).count() as u32;
            // After a restart, the count must not fall while the lessons are checked again.
            backlog.held = if is_scanned { found } else { found.max(published.held) };
        }
        if backlog != published && banks.is_shared(bank)? {
            ingest.claim(&bank.id, vec![backlog.to_claim()])?;
            self.sent.insert(bank.id, backlog);
        }
        Ok(())
    }
}
