//! Serves a gateway's batch: finds its conversation, and handles its events in order.

use folklore_api::{ApiError, ApiResult};
use folklore_events::{
    BatchReply, Continuation, Event, FoundReceipt, Lookup, Receipt, ReceiptSource, RunToJoin,
    placement::{move_event, request_key},
};
use folklore_run_log::Overtaken;
use tokio::runtime::Handle;

use super::{Conversations, receipts::event_of};
use crate::gateways::GatewayId;

impl Conversations {
    /// `scope` is an event of the caller. It and the `events` are confined as the caller's token demands.
    pub fn handle_batch(&self, scope: &Event, lookup: Option<Lookup>, events: Vec<Event>) -> ApiResult<BatchReply> {
        let mut batch = BatchReply::default();
        match lookup {
            None => {}
            Some(Lookup::Join(joining)) => batch.target = Some(self.join(scope, &joining)?),
            Some(Lookup::Continue(continuation)) => {
                batch.found = self.receipts.find_receipt(scope, &continuation.keys)?.found;
                match &batch.found {
                    Some(found) if self.continues(scope, &continuation, found)? => {
                        batch.target = Some(found.receipt.clone());
                    }
                    _ => return Ok(batch),
                }
            }
        }
        let count = events.len();
        for mut event in events {
            if let Some(target) = &batch.target {
                move_event(&mut event, target);
            }
            event.shares_sync = batch.replies.len() + 1 < count;
            match self.handle_graded(event) {
                Ok(reply) => batch.replies.push(reply),
                Err(error) => {
                    tracing::debug!(%error, "leaving the rest of a batch to its sender");
                    break;
                }
            }
        }
        Ok(batch)
    }

    /// Whether the receipt is the latest of a recorded conversation, whose run and agent are the request's.
    fn continues(&self, scope: &Event, request: &Continuation, found: &FoundReceipt) -> ApiResult<bool> {
        let receipt = &found.receipt;
        let is_alike = receipt.is_reported && receipt.run == request.run && receipt.agent == Some(request.agent);
        if found.key >= request.latest_keys || !is_alike {
            return Ok(false);
        }
        let event = self.receipts.as_recorded(event_of(scope, receipt));
        self.run_log.with(&event.origin.run_id(), |file| {
            Ok(file.session().overtaken(event.subagent.as_deref(), request.after) != Overtaken::ByOwnTurns)
        })
    }

    /// Places a conversation in the open run of its name, or else in a new one.
    fn join(
        &self,
        scope: &Event,
        RunToJoin { gateway, placement, earlier_requests }: &RunToJoin,
    ) -> ApiResult<Receipt> {
        let open = self.receipts.join_run(scope, &placement.keys_as_first(), placement.first.clone())?.found;
        let run = match open {
            Some(found) if found.receipt.session != placement.first.session => found.receipt,
            _ => return Ok(placement.first.clone()),
        };
        let bank = if scope.origin.confined { self.routing.chosen_bank(&scope.origin)? } else { None };
        let asking = GatewayId { bank: bank.map(|bank| bank.id), number: *gateway };
        let source = OwnReceipts { conversations: self, scope, asking };
        if let Some(earlier) = Handle::current().block_on(placement.repeated(&source, &run.session))? {
            return Ok(earlier);
        }
        // The request may continue a conversation whose receipts still wait at another gateway.
        let keys: Vec<u64> = earlier_requests.iter().map(|chain| request_key(&run.session, *chain)).collect();
        if let Some(found) = self.receipts.find_receipt(scope, &keys)?.found {
            return Ok(found.receipt);
        }
        let own = placement.within(run);
        self.receipts.save_receipt(scope, &placement.keys_in(&own.session), own.clone())?;
        Ok(own)
    }
}

/// The receipts that a gateway can reach, read within the daemon.
struct OwnReceipts<'a> {
    conversations: &'a Conversations,
    scope: &'a Event,
    asking: GatewayId,
}

impl ReceiptSource for OwnReceipts<'_> {
    type Error = ApiError;

    async fn find(&self, key: u64) -> ApiResult<Option<Receipt>> {
        Ok(self.conversations.receipts.find_receipt(self.scope, &[key])?.found.map(|found| found.receipt))
    }

    async fn is_gone(&self, gateway: u64) -> bool {
        let id = GatewayId { number: gateway, ..self.asking };
        id != self.asking && self.conversations.gateways.is_gone(id).await
    }
}
