//! Saves and finds the receipts of gateways, and keeps the texts that they refer to.

use folklore_protocol::LessonId;
use folklore_store::{
    redact::{Classes, redact},
    run::{MAX_LINE_BYTES, elide},
};

use super::{Conversations, logged};
use crate::{
    api::{Answer, ApiError},
    conversations::{
        event::{Event, Kind, Origin, Reply},
        receipts::{MAX_CALL_BYTES, MAX_CALLS, MAX_KEYS, Receipt, ReceiptSearch},
        session::Entry,
    },
    privacy::sanitize::GATEWAY_AGENT,
};

impl Conversations {
    /// `scope` is an event of the caller, confined as its token demands.
    pub(crate) fn save_receipt(&self, scope: &Event, keys: &[u64], mut receipt: Receipt) -> Answer<()> {
        let Receipt { session, branch, project, model: (provider, model), calls, .. } = &mut receipt;
        for name in [session, project, provider, model].into_iter().chain(branch) {
            *name = elide(&redact(name, Classes::CREDENTIAL).text, MAX_LINE_BYTES);
        }
        if let Some(calls) = calls {
            calls.truncate(MAX_CALLS);
            for (id, action) in calls {
                *id = elide(id, MAX_LINE_BYTES);
                *action = elide(&redacted_action(action), MAX_CALL_BYTES);
            }
        }
        Ok(self.receipts.save(self.scoped(scope, keys)?, receipt)?)
    }

    pub(crate) fn find_receipt(&self, scope: &Event, keys: &[u64]) -> Answer<ReceiptSearch> {
        let found = self.receipts.find(&self.scoped(scope, keys)?)?;
        Ok(ReceiptSearch { found, has_author: Some(self.reflections.plan().is_some()) })
    }

    /// Removes forgotten lessons from the texts that gateways can add again, and applies retention.
    pub(crate) fn sweep_receipts(&self) -> Answer<()> {
        Ok(self.receipts.sweep(|lesson| self.ingest.store().is_forgotten(lesson))?)
    }

    /// Stores the text of a reply to a gateway, and gives the reply its id. `entries` are those of the reply.
    pub(super) fn keep_context(&self, event: &Event, reply: &mut Reply, entries: &[Entry]) {
        if event.origin.agent != GATEWAY_AGENT {
            return;
        }
        let Some(text) = &reply.context else { return };
        let offered = |entry: &Entry| match entry {
            Entry::Offer { offer, .. } if offer.was_injected() && offer.event == event.id => Some(offer.lesson),
            _ => None,
        };
        let lessons: Vec<LessonId> = entries.iter().filter_map(offered).collect();
        let id = first_word(blake3::hash(text.as_bytes()));
        let kept = self.receipts.keep_text(id, text, lessons).map(|()| Some(id));
        reply.context_id = logged("store the text for a gateway", kept.map_err(Into::into));
        // Other gateways could not repeat a text that is not stored, which might break the conversation.
        if reply.context_id.is_none() {
            reply.context = None;
        }
    }

    /// Makes keys differ between banks, so that a token for one bank reaches no other bank's texts.
    fn scoped(&self, scope: &Event, keys: &[u64]) -> Answer<Vec<u64>> {
        if keys.len() > MAX_KEYS {
            return Err(ApiError::bad_request(format!("a call may have at most {MAX_KEYS} keys")));
        }
        let bank = self.chosen_bank(&scope.origin)?.map(|bank| bank.id.to_string()).unwrap_or_default();
        let is_confined = scope.origin.confined;
        Ok(keys.iter().map(|key| first_word(blake3::hash(format!("{bank} {is_confined} {key}").as_bytes()))).collect())
    }
}

fn first_word(hash: blake3::Hash) -> u64 {
    u64::from_le_bytes(hash.as_bytes().first_chunk().copied().unwrap_or_default())
}

/// An action as a conversation's journal would have it.
fn redacted_action(action: &str) -> String {
    let kind = Kind::Tool { action: action.to_owned(), observation: String::new() };
    let mut event = Event::new(String::new(), Origin::default(), kind);
    event.redact();
    match event.kind {
        Kind::Tool { action, .. } => action,
        _ => String::new(),
    }
}
