//! A request from its arrival until its response has passed: collects the daemon's text, and saves the receipt.

use std::{sync::Arc, time::Instant};

use folklore_client::ModelContext;
use folklore_events::{AddedText, Leading, MAX_CALL_BYTES, MAX_CALLS, ModelReply, Receipt, ReportedTurn, placement};
use folklore_formats::{
    turns::{Reply, ToolResult},
    usage::UsageByModel,
};
use folklore_store::run::elide;
use serde_json::Value;
use tokio::sync::oneshot;

use super::{
    additions,
    api::Api,
    call::Call,
    compaction::Compaction,
    conversation::{Conversation, shortened},
    dropped::{LastText, OpenCall},
    events::PendingText,
    history::{Additions, Mark, ReplyOutline, RequestState, mark_of_item, mark_of_signature},
    hosted::Output,
    keys::Keys,
    labels::Labels,
    metering::{self, TurnMeter},
    rebuilt,
    receipts::{HeldReceipt, Saving},
    reply_form::{ReplyForm, first_action},
    report,
    standby::Agent,
    tracker::{RECEIPT_WAIT, Tracker},
};

pub(crate) struct Exchange {
    tracker: Arc<Tracker>,
    /// The table's ids of the conversation and of this request.
    conversation: u64,
    request: u64,
    labels: Labels,
    thread: Option<String>,
    /// The request's context cache, if a tool's result shows that it is an agent's.
    agent_cache: Option<String>,
    marks: Vec<Mark>,
    chain: Mark,
    last_text: Option<LastText>,
    prefill: Option<String>,
    /// The receipt, without the texts.
    receipt: Receipt,
    /// The system prompt, if this is a first call and that prompt may be known as an agent's.
    agent_prompt: Option<Mark>,
    pub additions: Additions,
    /// Whether the daemon has given it text that no earlier receipt has, so that its receipt is worth a longer wait.
    pub has_new_text: bool,
    /// The size of the added text that the model reads. It counts once the request is answered.
    pub added_bytes: usize,
    /// The request's only prompt, and whether that has followed an earlier step.
    prompt: Option<Arc<rebuilt::Prompt>>,
    is_rebuilt: bool,
    /// Whether the server generates the reply in the background.
    is_queued: bool,
    /// Whether a later request can continue the response by its id.
    may_be_stored: bool,
    /// Whether the answer goes to the daemon after the provider's own steps, and so not with the receipt.
    is_answer_sent: bool,
    /// See [`Conversation::lacks_texts`].
    lacks_texts: bool,
    /// Whether the client has asked for the tokens that a stream reports after its reply, and they have not come yet.
    expects_usage: bool,
    /// The reply's receipt, while it waits for them.
    held: Option<HeldReceipt>,
    meter: TurnMeter,
}

impl Exchange {
    /// `call` is the latest request of `conversation`, whose id in the table is `id`.
    pub fn new(tracker: Arc<Tracker>, id: u64, conversation: &Conversation, call: &Call<'_>) -> Self {
        let receipt = Receipt { run: call.labels.run_hash(), ..conversation.receipt() };
        Self {
            tracker,
            conversation: id,
            request: conversation.latest_request,
            labels: call.labels.clone(),
            thread: call.request.thread.clone(),
            agent_cache: if call.has_results() { call.request.cache.clone() } else { None },
            marks: call.outline.marks.clone(),
            chain: call.outline.chain(),
            last_text: call.last_text().map(LastText::of),
            prefill: call.request.prefill().map(shortened),
            receipt,
            agent_prompt: if call.outline.replies.is_empty() { call.agent_prompt() } else { None },
            additions: conversation.history.additions.clone(),
            has_new_text: false,
            added_bytes: 0,
            prompt: call.prompt.clone(),
            is_rebuilt: call.is_rebuilt(),
            is_queued: false,
            may_be_stored: call.request.api != Api::Messages || call.request.is_in_message_thread,
            is_answer_sent: false,
            lacks_texts: conversation.lacks_texts,
            expects_usage: call.request.asks_for_usage(),
            held: None,
            meter: TurnMeter::start(call),
        }
    }

    /// Runs `change` unless a later request has overtaken this one.
    pub fn update(&self, change: impl FnOnce(&mut Conversation)) {
        let mut table = self.tracker.table.lock();
        if let Some(conversation) = table.get_mut(self.conversation)
            && conversation.latest_request == self.request
        {
            change(conversation);
        }
    }

    /// Waits for the daemon's texts until the deadline, and keeps them for the conversation's later requests.
    ///
    /// An agent that `needs_briefing` gets its standby briefing if the daemon does not answer.
    pub async fn await_texts(
        &mut self,
        call: &Call<'_>,
        awaited: Vec<(usize, PendingText)>,
        mut needs_briefing: bool,
        deadline: tokio::time::Instant,
    ) {
        let recorder = &self.tracker.recorder;
        let standby = &recorder.queue.standby;
        let agent = || Agent::of(call, &self.receipt.project);
        for (at, pending) in awaited {
            let reply = recorder.wait(pending, deadline).await;
            let is_answered = reply.is_some();
            let text = match reply {
                Some(reply) => {
                    if reply.standby.is_some() {
                        standby.keep(&agent(), &reply);
                    }
                    let leading = reply.leading_bytes.map(|bytes| Leading { bytes, is_own_part: false });
                    reply.context.map(|text| ModelContext { id: reply.context_id, text: text.into(), leading })
                }
                None if needs_briefing => standby.get(&agent()),
                None => None,
            };
            needs_briefing = false;
            let Some(mut new) = text else { continue };
            // A branch is a new conversation to the daemon, but has its origin's texts.
            if self.additions.values().flatten().all(|known| known.text != new.text) {
                additions::place(call, at, &mut new);
                self.additions.entry(at).or_default().push(new);
                self.has_new_text |= is_answered;
                // The daemon counts the text as given, so it must be kept even if the client leaves during the next wait.
                self.update(|conversation| conversation.history.additions = self.additions.clone());
            }
        }
    }

    /// Takes the names that the daemon has given a new conversation of a named run, if it has done so in time.
    pub fn join_run(&mut self) {
        let placements = &self.tracker.recorder.queue.placements;
        let target = placements.take_target(&self.receipt.session, &mut self.tracker.table.lock());
        if let Some(target) = target {
            placement::move_receipt(&mut self.receipt, &target);
        }
    }

    /// Notes that the request went without its thinking up to `signature`, as all later ones then must.
    pub fn thinking_removed(&mut self, signature: Mark) {
        self.receipt.refused_thinking = Some(signature);
        self.update(|conversation| conversation.history.refused_thinking = Some(signature));
    }

    /// Saves the receipt as soon as thinking is signed, because a client may keep that from an interrupted answer.
    pub fn signed(&self, signature: &str) -> Option<Saving> {
        let key = Keys(&self.labels).signature(mark_of_signature(signature));
        self.receipt.is_reported.then(|| self.hold(vec![key], None, None, Vec::new()).save())
    }

    /// Records the calls that the provider has run, and then the answer. The receiver closes when that is done.
    ///
    /// They become steps only once one has failed. No example can be given in the middle of a response, so a run's
    /// answer is of more use if it follows its prompt directly.
    pub fn record_hosted(&mut self, reply: &Reply, output: &Output) -> Option<oneshot::Receiver<()>> {
        let steps = output.steps(reply);
        if steps.is_empty() || !self.receipt.is_reported {
            return None;
        }
        let has_failed = |step: &ToolResult| step.is_error() || step.observation().starts_with("<returncode>");
        let has_failure = steps.iter().any(has_failed);
        let mut batches = None;
        self.update(|conversation| {
            conversation.has_hosted_failure |= has_failure;
            if conversation.has_hosted_failure {
                batches = Some((conversation.channel.batch(), conversation.channel.batch()));
            }
        });
        let (mut of_steps, of_answer) = batches?;
        for (id, step) in output.event_ids(&steps, &self.marks).into_iter().zip(&steps) {
            of_steps.push(id, report::event_of_result(step));
        }
        self.tracker.recorder.deliver(of_steps);
        let answer = answer_of(&self.without_passwords(output.for_client(reply)));
        let receipt = Receipt { reply: Some(answer), is_closed: self.labels.outcome.is_some(), ..self.receipt.clone() };
        let tracker = self.tracker.clone();
        let (done, recording) = oneshot::channel();
        self.tracker.recorder.in_turn(of_answer, async move {
            let _ = tracker.receipts.save(Vec::new(), receipt).await;
            drop(done);
        });
        self.is_answer_sent = true;
        Some(recording)
    }

    /// Notes the model's reply. `id` is the one by which a later request can continue it.
    pub fn answered(&mut self, whole: Reply, id: Option<&str>, output: &Output) -> Option<Saving> {
        self.count_added_text();
        let mut reply = output.for_client(&whole);
        if let Some(prefill) = &self.prefill {
            reply.continue_from(prefill);
        }
        let form = self.prompt.as_ref().and_then(|prompt| prompt.form_of(&reply));
        let action = form.as_ref().map_or_else(|| first_action(&reply), |form| form.action.clone());
        let has_call = !reply.calls.is_empty();
        let is_action = has_call || !action.is_empty();
        if !is_action && let Some(prompt) = &self.agent_prompt {
            self.tracker.agent_prompts.lock().remove(prompt);
        }
        if !is_action && !self.receipt.is_reported {
            // The call was not an agent's, so the table need not keep it.
            self.tracker.table.lock().remove(self.conversation);
            return None;
        }
        let outline = ReplyOutline::new(&whole, self.marks.len(), self.chain);
        let id = if self.may_be_stored { self.thread.as_deref().or(id) } else { None };
        let mut keys = Keys(&self.labels).of_reply(&outline);
        let masked = self.without_passwords(reply.clone());
        let mut calls = None;
        if let Some(id) = id {
            keys.push(Keys(&self.labels).stored(id));
            keys.extend(mark_of_item(&reply).map(|item| Keys(&self.labels).item(item)));
            calls = Some(calls_of(&masked));
            // A conversation's id outlasts this reply.
            if output.has_program_calls() && self.thread.is_none() {
                keys.push(Keys(&self.labels).program(id));
            }
        }
        if let Some(cache) = &self.agent_cache {
            keys.push(Keys(&self.labels).cache(cache));
        }
        keys.extend(self.latest_keys());
        let summary = output.compaction();
        keys.extend(summary.map(|summary| Keys(&self.labels).compaction(summary)));
        let is_only_summary = summary.is_some() && !has_call && reply.text.is_empty();
        let on_page = form.and_then(|form| self.answer_on_page(form));
        let answer = match on_page.clone() {
            _ if self.is_answer_sent || is_only_summary => None,
            Some(ReplyForm { notes, action }) => Some(ModelReply::Calls { text: action, notes }),
            None => Some(answer_of(&masked)),
        };
        let turn = self.meter.answered(&whole);
        self.held = Some(self.hold(keys, calls, answer, self.reportable(turn)));
        let prompt = self.prompt.take();
        let open_call = match self.last_text {
            Some(before) if has_call => Some(OpenCall { before, action: shortened(&action) }),
            Some(before) if is_action => Some(OpenCall { before, action }),
            _ => None,
        };
        self.update(|conversation| {
            conversation.note_reply(&reply, outline.mark);
            if is_only_summary {
                conversation.answer = None;
            } else if let Some(form) = on_page {
                // Any action may be the last, so the run ends when it is idle, as after an answer.
                conversation.answer = Some(form.action);
            }
            conversation.history.signature = outline.signature.or(conversation.history.follows);
            let before = if self.is_rebuilt { conversation.step.take() } else { None };
            conversation.step = prompt.and_then(|it| rebuilt::Step::new(it, &whole, outline.at, before.as_ref()));
            conversation.open_call = open_call;
            if let Some(id) = id {
                conversation.note_stored(id, Some(whole), output.has_program_calls());
            }
        });
        self.end_if_graded();
        if self.expects_usage { None } else { self.release() }
    }

    /// Saves the reply's receipt if that waits for the provider's counts, because none will come.
    pub fn release(&mut self) -> Option<Saving> {
        Some(self.held.take()?.save())
    }

    /// Notes the provider's counts. If they follow the reply unasked, they need a receipt of their own.
    pub fn set_usage(&mut self, usage: Option<&UsageByModel>, reasoning_bytes: usize) -> Option<Saving> {
        self.meter.set_reasoning_bytes(reasoning_bytes);
        let usage = usage?;
        self.expects_usage = false;
        let turn = self.meter.set_usage(usage)?;
        if let Some(held) = self.held.take()
            && let Some(saving) = held.save_with(self.reportable(turn.clone()))
        {
            return Some(saving);
        }
        self.save_turn(turn)
    }

    fn save_turn(&self, turn: ReportedTurn) -> Option<Saving> {
        let turns = self.reportable(turn);
        let mut place = None;
        self.update(|conversation| place = Some(conversation.channel.batch()));
        let receipt = Receipt { turns, ..self.receipt.clone() };
        self.receipt.is_reported.then(|| self.tracker.receipts.save_in_turn(Vec::new(), receipt, place))
    }

    /// The turns for the next receipt. Until the daemon knows of the conversation, the conversation keeps them.
    fn reportable(&self, turn: ReportedTurn) -> Vec<ReportedTurn> {
        let mut turns = Vec::new();
        if self.receipt.is_reported {
            self.update(|conversation| turns.extend(conversation.unreported_turn.take()));
            turns.push(turn);
        } else {
            self.update(|conversation| conversation.unreported_turn = Some(turn));
        }
        turns
    }

    fn count_added_text(&mut self) {
        let bytes = std::mem::take(&mut self.added_bytes);
        self.tracker.receipts.count_sent(bytes);
        self.meter.add_input(bytes);
    }

    /// Masks the passwords that a reply's calls type. The daemon cannot, because it gets them without their page.
    fn without_passwords(&self, mut reply: Reply) -> Reply {
        let mut browser = None;
        self.update(|conversation| browser = conversation.browser.clone());
        if let Some(browser) = browser {
            for (_, action) in &mut reply.calls {
                browser.mask_passwords(action);
            }
        }
        reply
    }

    /// A browser agent's reply as its run's last step. `None` if it has no page or no action.
    fn answer_on_page(&self, ReplyForm { notes, action }: ReplyForm) -> Option<ReplyForm> {
        let page = self.prompt.as_ref()?.parts.page.as_ref()?;
        (!action.is_empty()).then(|| ReplyForm { notes: shortened(&notes), action: shortened(&page.named(&action)) })
    }

    /// Notes a response that runs in the background. [`polled`] notes its reply.
    pub fn queued(&mut self, id: &str) -> Saving {
        self.count_added_text();
        self.is_queued = true;
        self.update(|conversation| conversation.note_stored(id, None, false));
        let mut keys = vec![Keys(&self.labels).stored(id)];
        keys.extend(self.latest_keys());
        // An empty message takes back the report of an earlier attempt that failed.
        self.meter.run_in_background(id);
        let turn = self.meter.answered(&Reply::default());
        let held = self.hold(keys, None, Some(answer_of(&Reply::default())), self.reportable(turn));
        self.end_if_graded();
        held.save()
    }

    /// Ends the run if the request came with its outcome.
    fn end_if_graded(&self) {
        let mut table = self.tracker.table.lock();
        if let Some(conversation) = table.get(self.conversation)
            && conversation.latest_request == self.request
            && self.labels.outcome.is_some()
        {
            // A provisional session may have been replaced since the request began.
            let run = conversation.receipt();
            self.tracker.end(&mut table, &run, self.labels.outcome, None, Vec::new());
        }
    }

    /// Tells the daemon that the model has not answered, after the request's events and before the run's end.
    fn report_failure(&self, conversation: &mut Conversation) {
        let tracker = self.tracker.clone();
        let id = self.conversation;
        let request = self.request;
        let receipt = Receipt { reply: Some(ModelReply::Missing), after: Some(self.chain), ..self.receipt.clone() };
        let keys = Vec::from_iter(self.opens_named_conversation().then(|| placement::failed_key(&receipt)));
        self.tracker.recorder.in_turn(conversation.channel.batch(), async move {
            let is_retried = tracker.table.lock().get(id).is_some_and(|it| it.latest_request != request);
            if !is_retried {
                let _ = tracker.receipts.save(keys, receipt).await;
            }
        });
    }

    fn opens_named_conversation(&self) -> bool {
        self.labels.run.is_some() && self.receipt.number == 1
    }

    /// The keys that lead to the latest receipt of the conversation, and of its run.
    fn latest_keys(&self) -> Vec<u64> {
        let mut keys = Vec::new();
        // A request with an outcome ends its conversation, which then marks this key as ended.
        if self.labels.outcome.is_none() {
            keys.push(Keys(&self.labels).conversation(&self.receipt));
        }
        keys.extend(Keys(&self.labels).of_run(&self.receipt.project));
        if self.labels.run.is_some() {
            keys.push(placement::answered_key(&self.receipt));
        }
        keys
    }

    fn hold(
        &self,
        keys: Vec<u64>,
        calls: Option<Vec<(String, String)>>,
        reply: Option<ModelReply>,
        turns: Vec<ReportedTurn>,
    ) -> HeldReceipt {
        let mut added = Vec::new();
        for (at, texts) in &self.additions {
            let stored = texts.iter().filter_map(|text| Some((text.id?, text.leading)));
            added.extend(stored.map(|(text, leading)| AddedText { at: *at, turn: self.marks[*at], text, leading }));
        }
        // The daemon must have the reply after its request, and before the next step or the run's end.
        let mut turn = None;
        self.update(|conversation| turn = Some(conversation.channel.batch()));
        let is_closed = self.labels.outcome.is_some();
        let reply = reply.filter(|_| self.receipt.is_reported);
        // The next request must find an earlier receipt, which has the texts.
        let keys = if self.lacks_texts { self.latest_keys() } else { keys };
        let receipt =
            Receipt { added, calls, reply, turns, is_closed, after: Some(self.chain), ..self.receipt.clone() };
        self.tracker.receipts.hold(keys, receipt, turn)
    }
}

impl Drop for Exchange {
    fn drop(&mut self) {
        if let Some(turn) = self.meter.interrupted() {
            self.save_turn(turn);
        }
        self.update(|conversation| {
            if conversation.history.state == RequestState::InFlight {
                conversation.history.state = RequestState::Failed;
                conversation.touched = Instant::now();
                if conversation.is_running() && !self.is_queued {
                    self.report_failure(conversation);
                }
            }
        });
    }
}

impl Tracker {
    /// Links the summary in a response of `/responses/compact` to the conversation of its request.
    pub async fn note_compaction(&self, labels: &Labels, request: &Value, response: &Value) -> Option<()> {
        let summary = Compaction::find(response["output"].as_array()?)?.mark;
        let key = match request["previous_response_id"].as_str() {
            Some(id) => Keys(labels).stored(id),
            None => Keys(labels).item(mark_of_item(&Reply::of(request["input"].as_array()?))?),
        };
        let deadline = self.recorder.deadline();
        let found = self.receipts.find(vec![key], deadline).await.ok()??;
        let saving = self.receipts.save(vec![Keys(labels).compaction(summary)], found.receipt);
        // The write goes on after the deadline.
        tokio::time::timeout_at(deadline, saving).await.ok().map(drop)
    }
}

/// Notes the reply of a background response, which any gateway may have started.
pub(crate) async fn polled(
    tracker: Arc<Tracker>,
    labels: Labels,
    id: String,
    whole: Reply,
    output: Output,
    usage: Option<UsageByModel>,
) {
    let reply = output.for_client(&whole);
    {
        let mut table = tracker.table.lock();
        for waiting in table.awaiting_response(&id, &labels) {
            let Some(conversation) = table.get_mut(waiting) else { continue };
            let Some(stored) = conversation.stored.iter_mut().rfind(|it| it.id == id && it.reply.is_none()) else {
                continue;
            };
            stored.reply = Some(whole.clone());
            stored.has_program_calls = output.has_program_calls();
            if stored.turns == conversation.history.marks.len() {
                let mark = ReplyOutline::new(&whole, stored.turns, 0).mark;
                conversation.note_reply(&reply, mark);
            }
        }
    }
    let mut keys = vec![Keys(&labels).stored(&id)];
    let found = tracker.receipts.find(keys.clone(), tokio::time::Instant::now() + RECEIPT_WAIT).await;
    if let Ok(Some(found)) = found
        && found.receipt.calls.is_none()
    {
        keys.extend(mark_of_item(&reply).map(|item| Keys(&labels).item(item)));
        let turns = Vec::from_iter(usage.map(|usage| metering::polled_turn(&id, usage)));
        let receipt = Receipt { calls: Some(calls_of(&reply)), reply: Some(answer_of(&reply)), turns, ..found.receipt };
        let _ = tracker.receipts.save(keys, receipt).await;
    }
}

/// The reply as its run's answer, in case no request follows.
fn answer_of(reply: &Reply) -> ModelReply {
    if reply.calls.is_empty() {
        return ModelReply::Message { text: shortened(&reply.text) };
    }
    let actions: Vec<&str> = reply.calls.iter().map(|(_, action)| action.as_str()).collect();
    ModelReply::Calls { text: shortened(&actions.join("\n")), notes: String::new() }
}

/// What the next request's results are paired with.
fn calls_of(reply: &Reply) -> Vec<(String, String)> {
    // The daemon redacts an action before it cuts it to its final length.
    let call = |(id, action): &(String, String)| (id.clone(), elide(action, 4 * MAX_CALL_BYTES));
    reply.calls.iter().take(MAX_CALLS).map(call).collect()
}
