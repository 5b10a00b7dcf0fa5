//! A request from its arrival until its response has passed: collects the daemon's text, and saves the receipt.

use std::{sync::Arc, time::Instant};

use folklore_store::run::{MAX_STEP_TEXT_BYTES, elide};

use super::{
    call::Call,
    conversations::{Conversations, RECEIPT_WAIT},
    dropped::{LastText, OpenCall},
    history::{Additions, Mark, Progress, ReplyOutline, mark_of_signature},
    keys::Keys,
    labels::Labels,
    rebuilt,
    receipts::Saving,
    recorder::Advice,
    table::{Conversation, StoredResponse},
};
use crate::{
    conversations::receipts::{AddedText, MAX_CALL_BYTES, MAX_CALLS, Receipt},
    formats::turns::Reply,
};

/// The responses of a conversation that `previous_response_id` can continue without a receipt.
const MAX_STORED_RESPONSES: usize = 16;

pub(super) struct Exchange {
    conversations: Arc<Conversations>,
    conversation: u64,
    request: u64,
    labels: Labels,
    thread: Option<String>,
    marks: Vec<Mark>,
    chain: Mark,
    last_text: Option<LastText>,
    /// The receipt, without the texts.
    receipt: Receipt,
    /// The system prompt, if this is a first call and that prompt may be known as an agent's.
    agent_prompt: Option<Mark>,
    pub additions: Additions,
    /// Whether it has text that no earlier receipt has.
    pub has_new_text: bool,
    pub prompt: Option<rebuilt::Prompt>,
}

pub(super) fn shortened(text: &str) -> String {
    elide(text, MAX_STEP_TEXT_BYTES)
}

impl Exchange {
    /// `call` is the latest request of `conversation`, whose number in the table is `id`.
    pub fn new(conversations: Arc<Conversations>, id: u64, conversation: &Conversation, call: &Call<'_>) -> Self {
        let origin = &conversation.channel.origin;
        let receipt = Receipt {
            session: origin.session.clone(),
            branch: origin.branch.clone(),
            project: origin.project.clone(),
            run: call.labels.run_hash(),
            number: conversation.number,
            is_reported: conversation.is_reported,
            has_tools: conversation.has_tools,
            model: conversation.model.clone(),
            ..Receipt::default()
        };
        Self {
            conversations,
            conversation: id,
            request: conversation.latest_request,
            labels: call.labels.clone(),
            thread: call.request.thread.clone(),
            marks: call.outline.marks.clone(),
            chain: call.outline.chain(),
            last_text: call.last_text().map(LastText::of),
            receipt,
            agent_prompt: if call.outline.replies.is_empty() { call.agent_prompt() } else { None },
            additions: conversation.history.additions.clone(),
            has_new_text: false,
            prompt: None,
        }
    }

    /// Runs `change` unless a later request has overtaken this one.
    fn update(&self, change: impl FnOnce(&mut Conversation)) {
        let mut table = self.conversations.table.lock();
        table.open.get_mut(&self.conversation).filter(|it| it.latest_request == self.request).map(change);
    }

    /// Waits for the daemon's texts until the deadline, and keeps them for the conversation's later requests.
    pub async fn await_advice(&mut self, awaited: Vec<(usize, Advice)>) {
        let recorder = &self.conversations.recorder;
        let deadline = recorder.deadline();
        for (at, advice) in awaited {
            let Some(Some(new)) = recorder.wait(advice, deadline).await else { continue };
            // A branch is a new conversation to the daemon, but has its origin's texts.
            if self.additions.values().flatten().all(|known| known.text != new.text) {
                self.additions.entry(at).or_default().push(new);
                self.has_new_text = true;
            }
        }
        self.update(|conversation| conversation.history.additions = self.additions.clone());
    }

    /// Saves the receipt as soon as thinking is signed, because a client may keep that from an interrupted answer.
    pub fn signed(&self, signature: &str) -> Option<Saving> {
        let key = Keys(&self.labels).signature(mark_of_signature(signature));
        self.receipt.is_reported.then(|| self.save(vec![key], None))
    }

    /// Notes the model's reply. `id` is the one by which a later request can continue it.
    pub fn answered(&mut self, reply: Reply, id: Option<&str>) -> Option<Saving> {
        let action = reply.calls.first().map_or_else(|| reply.written_action(), |(_, action)| shortened(action));
        let is_action = !reply.calls.is_empty() || !action.is_empty();
        if !is_action && let Some(prompt) = &self.agent_prompt {
            self.conversations.agent_prompts.lock().remove(prompt);
        }
        if !is_action && !self.receipt.is_reported {
            // The call was no agent's, so it takes no room.
            self.conversations.table.lock().open.remove(&self.conversation);
            return None;
        }
        let outline = ReplyOutline::new(&reply, self.marks.len(), self.chain);
        let id = self.thread.as_deref().or(id);
        let keys = Keys(&self.labels);
        let own_keys = keys.of_reply(&outline).into_iter().chain(id.map(|id| keys.stored(id)));
        let saving = self.save(own_keys.chain(self.latest_keys()).collect(), id.map(|_| calls_of(&reply)));
        let step = self.prompt.take().and_then(|prompt| prompt.answered(reply.clone(), outline.at));
        let open_call = self.last_text.filter(|_| is_action).map(|before| OpenCall { before, action });
        let outcome = self.labels.outcome.take();
        self.update(|conversation| {
            conversation.history.progress = Progress::Answered(outline.mark);
            conversation.history.signature = outline.signature.or(conversation.history.follows);
            conversation.touched = Instant::now();
            conversation.answer = reply.calls.is_empty().then(|| shortened(&reply.text));
            conversation.step = step;
            conversation.open_call = open_call;
            if let Some(id) = id {
                store(conversation, id, Some(reply));
            }
            if outcome.is_some() {
                self.conversations.end(conversation, outcome);
            }
        });
        Some(saving)
    }

    /// Notes a response that runs in the background. [`polled`] notes its reply.
    pub fn queued(&self, id: &str) -> Saving {
        self.update(|conversation| {
            store(conversation, id, None);
            if self.labels.outcome.is_some() {
                self.conversations.end(conversation, self.labels.outcome);
            }
        });
        self.save([Keys(&self.labels).stored(id)].into_iter().chain(self.latest_keys()).collect(), None)
    }

    /// The keys that lead to the latest receipt of the conversation, and of its run.
    fn latest_keys(&self) -> impl Iterator<Item = u64> + use<> {
        let keys = Keys(&self.labels);
        // A request with an outcome ends its conversation, which then marks this key as ended.
        let goes_on = self.labels.outcome.is_none();
        let conversation = goes_on.then(|| keys.conversation(&self.receipt.session, self.receipt.branch.as_deref()));
        conversation.into_iter().chain(self.labels.run.as_ref().map(|_| keys.run()))
    }

    fn save(&self, keys: Vec<u64>, calls: Option<Vec<(String, String)>>) -> Saving {
        let mut added = Vec::new();
        for (at, texts) in &self.additions {
            let ids = texts.iter().filter_map(|text| text.id);
            added.extend(ids.map(|text| AddedText { at: *at, turn: self.marks[*at], text }));
        }
        self.conversations.receipts.save(keys, Receipt { added, calls, ..self.receipt.clone() })
    }
}

impl Drop for Exchange {
    fn drop(&mut self) {
        self.update(|conversation| {
            if conversation.history.progress == Progress::InFlight {
                conversation.history.progress = Progress::Failed;
                conversation.touched = Instant::now();
            }
        });
    }
}

/// Notes the reply of a background response, which any gateway may have started.
pub(super) async fn polled(conversations: Arc<Conversations>, labels: Labels, id: String, reply: Reply) {
    for conversation in conversations.table.lock().open.values_mut().filter(|it| labels.is_caller_of(&it.labels)) {
        let Some(stored) = conversation.stored.iter_mut().rfind(|it| it.id == id && it.reply.is_none()) else {
            continue;
        };
        stored.reply = Some(reply.clone());
        if stored.turns == conversation.history.marks.len() {
            conversation.history.progress = Progress::Answered(ReplyOutline::new(&reply, stored.turns, 0).mark);
            conversation.touched = Instant::now();
            conversation.answer = reply.calls.is_empty().then(|| shortened(&reply.text));
        }
    }
    let keys = vec![Keys(&labels).stored(&id)];
    let found = conversations.receipts.find(keys.clone(), tokio::time::Instant::now() + RECEIPT_WAIT).await;
    if let Ok(Some(found)) = found
        && found.receipt.calls.is_none()
    {
        let _ = conversations.receipts.save(keys, Receipt { calls: Some(calls_of(&reply)), ..found.receipt }).await;
    }
}

fn store(conversation: &mut Conversation, id: &str, reply: Option<Reply>) {
    let turns = conversation.history.marks.len();
    conversation.stored.push_back(StoredResponse { id: id.to_owned(), turns, reply });
    conversation.stored.drain(..conversation.stored.len().saturating_sub(MAX_STORED_RESPONSES));
}

/// What the next request's results are paired with.
fn calls_of(reply: &Reply) -> Vec<(String, String)> {
    // The daemon redacts an action before it cuts it to its final length.
    let call = |(id, action): &(String, String)| (id.clone(), elide(action, 4 * MAX_CALL_BYTES));
    reply.calls.iter().take(MAX_CALLS).map(call).collect()
}
