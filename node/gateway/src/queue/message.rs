//! The messages of the queue, and how each is posted.

use folklore_api::ApiResult;
use folklore_client::Posted;
use folklore_events::{
    ConversationEnd, Event, EventKind, EventReply, GapCause, GatewayCall, GatewayReply, GatewayRequest, ModelReply,
    Origin, Placement, Receipt, RunTag, SaveReceipt, placement, redacted_action, run_name,
};
use folklore_privacy::{altered, redact_name};
use serde::{Deserialize, Serialize};

use super::Queue;

/// The memory of a message, apart from its text.
const MESSAGE_BYTES: usize = 1024;

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Message {
    Event(Box<Event>),
    Receipt(Box<SaveReceipt>),
    /// An end that no grader waits for.
    End(Box<ConversationEnd>),
    /// Some of the run's steps are lost.
    Gap,
}

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct QueuedMessage {
    pub run: RunTag,
    /// Set if the message's session is provisional.
    pub placement: Option<Placement>,
    pub message: Message,
    /// The cause of a [`Message::Gap`]. It is not in the message, which is stored as a plain name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub gap_cause: Option<GapCause>,
}

impl Message {
    pub(super) fn size_bytes(&self) -> usize {
        let text = match self {
            Self::Event(event) => event.text_bytes(),
            Self::Receipt(save) => match &save.receipt.reply {
                Some(ModelReply::Message { text } | ModelReply::Calls { text, .. }) => text.len(),
                Some(ModelReply::Missing) | None => 0,
            },
            Self::End(ending) => ending.answer.as_ref().map_or(0, String::len),
            Self::Gap => 0,
        };
        MESSAGE_BYTES + text
    }

    /// Notes that the model will not see the daemon's reply.
    pub(super) fn mark_late(&mut self) {
        if let Self::Event(event) = self {
            event.replayed = true;
            event.urgent = false;
            event.deadline = None;
        }
    }
}

impl QueuedMessage {
    /// The entry as it may be written to disk.
    pub fn redacted(mut self) -> Self {
        if let Some(placement) = &mut self.placement {
            redact_receipt(&mut placement.first);
        }
        match &mut self.message {
            Message::Event(event) => {
                // Both have the caller's system prompt.
                event.operator = None;
                event.handoff = None;
                event.mark_altered();
                event.mask_typed_by_script();
                event.redact();
            }
            Message::Receipt(save) => redact_receipt(&mut save.receipt),
            Message::End(ending) => {
                ending.event.redact();
                ending.answer.iter_mut().for_each(redact_words);
            }
            Message::Gap => {}
        }
        self
    }
}

fn redact_receipt(receipt: &mut Receipt) {
    for name in [&mut receipt.session, &mut receipt.project, &mut receipt.model.1] {
        redact_name(name);
    }
    for (_, action) in receipt.calls.iter_mut().flatten() {
        *action = redacted_action(action);
    }
    match &mut receipt.reply {
        Some(ModelReply::Message { text }) => redact_words(text),
        Some(ModelReply::Calls { text, notes }) => {
            if altered::would_change(text) {
                altered::mark(text);
            }
            *text = redacted_action(text);
            redact_words(notes);
        }
        Some(ModelReply::Missing) | None => {}
    }
}

/// Redacts the model's words as a file does.
fn redact_words(text: &mut String) {
    let mut event = Event::new(String::new(), Origin::default(), EventKind::TurnEnd);
    event.said.push(std::mem::take(text));
    event.mark_altered();
    event.redact();
    *text = event.said.concat();
}

impl Queue {
    pub(super) async fn post(&self, entry: &QueuedMessage) -> Posted {
        let mut message = entry.message.clone();
        if let Some(provisional) = &entry.placement {
            let Ok(target) = self.placements.resolve(provisional).await else { return Posted::Unanswered };
            match &mut message {
                Message::Event(event) => placement::move_event(event, &target),
                Message::Receipt(save) => placement::move_receipt(&mut save.receipt, &target),
                Message::End(ending) => placement::move_origin(&mut ending.event.origin, &target),
                Message::Gap => {}
            }
        }
        let is_answered = match message {
            Message::Event(event) => return self.relay.record(*event).await,
            Message::Receipt(save) => self.relay.save_receipt(&save).await,
            Message::End(ending) => self.relay.end(*ending).await.is_some(),
            Message::Gap => self.call(GatewayCall::Gap { run: entry.run, cause: entry.gap_cause }).await.is_some(),
        };
        if is_answered { Posted::Answered(EventReply::default()) } else { Posted::Unanswered }
    }

    /// Posts a message that has waited, so that other gateways may have earlier or later parts of its run.
    pub(super) async fn post_late(&self, entry: &QueuedMessage) -> Posted {
        if let Message::Receipt(save) = &entry.message
            && save.receipt.is_closed
            && let Some(run) = run_name(&save.receipt.session)
        {
            // An outcome in a call's header has no sender who could try again, so it waits for the others once.
            let call = GatewayCall::Settle { run: run.to_owned(), project: None, teaches: false };
            if self.call(call).await.is_none() {
                return Posted::Unanswered;
            }
        }
        self.post(entry).await
    }

    /// `None` if the daemon does not answer.
    pub async fn call(&self, call: GatewayCall) -> Option<ApiResult<GatewayReply>> {
        self.relay.coordinate(&self.request(call)).await
    }

    pub(super) fn request(&self, call: GatewayCall) -> GatewayRequest {
        GatewayRequest { scope: self.scope.clone(), gateway: self.id, call }
    }
}
