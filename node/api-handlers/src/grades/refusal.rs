//! Tells graders and the readiness probe that the fleet has refused this node.

use std::{sync::atomic::Ordering, time::Duration};

use folklore_api::{ApiResult, NODE_REFUSED};
use folklore_banks::Members;
use folklore_events::{ConversationEnd, ConversationEnded};
use folklore_pacing::{Pacer, timing};
use folklore_protocol::BankId;

use super::Grades;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A refusal begins and ends with a peer's handshake, which is activity.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(300);

impl Grades {
    /// A member that is cut off, or that may only read, is not refused. Blocks.
    pub(super) fn is_refused(&self, bank: &BankId) -> bool {
        let banks = self.memory.banks();
        let Some(bank) = banks.all().into_iter().find(|known| known.id == *bank) else { return false };
        banks.engine.refusal(&banks.catalogue, &bank.id).is_some()
            && Members::of(banks, bank).is_ok_and(|members| members.refusal().is_some())
    }

    /// Serves `POST /v1/hook/end`. Blocks.
    pub fn end_for_gateway(&self, ending: ConversationEnd) -> ApiResult<ConversationEnded> {
        let is_graded = ending.event.outcome.is_some() || ending.correction.is_some() || ending.grade.is_some();
        let bank = ending.event.bank().and_then(|name| self.memory.bank(Some(name)).ok());
        let mut ended = self.memory.services().jobs.end_conversation(&self.conversations, ending)?;
        if is_graded && bank.is_some_and(|bank| self.is_refused(&bank.id)) {
            let others = ended.warning.map(|warning| warning + "; ").unwrap_or_default();
            ended.warning = Some(others + NODE_REFUSED);
        }
        Ok(ended)
    }

    /// Watches the fleet's bank, or else the default one, so that a probe never waits for the engine.
    pub(super) async fn watch_refusal(&self) {
        let mut pacer = Pacer::new(timing::interval(CHECK_INTERVAL));
        loop {
            let check = self.blocking(|this| {
                let name = this.memory.home().config().gateway.bank.clone();
                Ok(this.is_refused(&this.memory.bank(name.as_deref())?.id))
            });
            let is_refused = check.await.unwrap_or(false);
            self.conversations.is_refused.store(is_refused, Ordering::Relaxed);
            pacer.next_round(IDLE_CHECK_INTERVAL).await;
        }
    }
}
