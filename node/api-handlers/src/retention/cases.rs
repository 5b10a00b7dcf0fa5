//! The upkeep of the cases for precedents: their age, their number, and their accuracy.

use std::time::{Duration, Instant};

use folklore_api::ApiResult;
use folklore_pacing::{Pacer, timing};
use folklore_precedents::{CaseOrigin, KeptPrecedent, MAX_AGE};
use tokio::task::spawn_blocking;
use tokio_util::sync::CancellationToken;

use super::Retention;

const ROUND_INTERVAL: Duration = Duration::from_millis(500);
const SWEEP_INTERVAL: Duration = Duration::from_secs(600);

impl Retention {
    /// Runs until `stop` is cancelled.
    pub async fn maintain_cases(self, stop: CancellationToken) {
        let mut pacer = Pacer::new(ROUND_INTERVAL);
        let mut swept: Option<Instant> = None;
        let mut interval = Duration::ZERO;
        while stop.run_until_cancelled(pacer.next_round(interval)).await.is_some() {
            let is_due = swept.is_none_or(|at| at.elapsed() >= interval);
            if is_due {
                swept = Some(Instant::now());
            }
            let retention = self.clone();
            let round = spawn_blocking(move || {
                if is_due && let Err(error) = retention.expire_cases() {
                    tracing::warn!(%error, "cannot delete the cases that have expired");
                }
                retention.ingest.library().precedents.refresh();
                retention.case_age().min(retention.ingest.library().precedents.conversation_age.unwrap_or(MAX_AGE))
            });
            interval = round
                .await
                .unwrap_or(MAX_AGE)
                .clamp(ROUND_INTERVAL, timing::interval(SWEEP_INTERVAL).max(ROUND_INTERVAL));
        }
    }

    /// How long a case is kept. That of a conversation also goes with a limit that the operator has set for those.
    pub(crate) fn case_age(&self) -> Duration {
        let limit = self.policy().keep_seconds.filter(|_| self.binds_cases());
        limit.map_or(MAX_AGE, |seconds| MAX_AGE.min(Duration::from_secs(seconds.get())))
    }

    /// Erases the cases that are too old or too many, and those whose bank is gone.
    pub(super) fn expire_cases(&self) -> ApiResult<()> {
        let precedents = &self.ingest.library().precedents;
        let banks = self.ingest.store().banks();
        let now_ms = self.ingest.now_ms();
        let max_age = self.case_age();
        let conversation_age = precedents.conversation_age;
        let is_expired = |case: &KeptPrecedent| {
            let age = Duration::from_millis(now_ms.saturating_sub(case.indexed.graded_ms));
            let is_conversation = matches!(case.origin, CaseOrigin::Conversation { .. });
            age >= max_age
                || (is_conversation && conversation_age.is_some_and(|limit| age >= limit))
                || banks.iter().all(|bank| bank.id != case.indexed.agent.bank)
        };
        precedents.erase(&precedents.select(is_expired))?;
        let surplus = precedents.limit()?;
        if surplus > 0 {
            tracing::info!(
                cases = surplus,
                "erased the oldest cases of the commonest answers, because the site is full"
            );
        }
        Ok(())
    }
}
