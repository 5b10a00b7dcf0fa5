//! Delivers events to the daemon in the background, in order within each conversation.
//!
//! A request's events go in one call. It waits only for the replies about its newest turns, because text can be added
//! to no earlier one.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use folklore_api::{ApiResult, TimeMs};
use folklore_client::Relay;
use folklore_events::{
    BatchReply, Continuation, ConversationEnd, ConversationEnded, Event, EventBatch, EventKind, EventReply, GapCause,
    JudgeModel, KeyedReceipt, Lookup, MAX_EVENT_BYTES, ReceiptScope, RunTag, SaveReceipt, placement::move_event,
};
use parking_lot::Mutex;
use tokio::{
    sync::{OwnedSemaphorePermit, Semaphore, oneshot},
    time::{Instant, timeout_at},
};
use tokio_util::task::TaskTracker;

use super::{
    events::{Batch, Channel, Conclusion, PendingText, Verdict},
    labels::Labels,
    queue::{Message, Queue},
    settings::GatewayOptions,
    traffic::Unread,
};

/// The text that may wait for a slow daemon. Further events are dropped.
const MAX_BACKLOG_BYTES: usize = 64 * 1024 * 1024;
/// The memory of an event, apart from its text.
const EVENT_BYTES: usize = 1024;
/// The events of a larger batch go one by one. Half of the daemon's limit leaves room for JSON's escapes.
const MAX_BATCH_BYTES: usize = MAX_EVENT_BYTES / 2;
/// Concurrent calls to the daemon. It works on 128 events at a time.
const MAX_CALLS: usize = 64;
/// Concurrent ends of runs. They are slow, and must leave room for the calls that requests wait for.
const MAX_ENDINGS: usize = 2;

pub(crate) struct Recorder {
    pub settings: GatewayOptions,
    pub relay: Arc<Relay>,
    pub queue: Arc<Queue>,
    pub scope: ReceiptScope,
    /// Makes session names differ from those of other gateways, and of earlier starts.
    instance: u32,
    backlog: Arc<Semaphore>,
    calls: Semaphore,
    endings: Semaphore,
    tasks: TaskTracker,
    /// The daemon has answered no event for a whole wait and none since, so requests do not wait for it.
    is_stalled: AtomicBool,
    last_answer: Mutex<Instant>,
}

impl Recorder {
    pub fn new(relay: Arc<Relay>, settings: GatewayOptions, is_remote: bool) -> Self {
        let scope = ReceiptScope { bank: settings.bank.clone(), confined: is_remote && settings.bank.is_some() };
        let instance = getrandom::u32().unwrap_or(TimeMs::now().0 as u32);
        Self {
            queue: Queue::start(relay.clone(), scope.clone(), instance.into()),
            scope,
            settings,
            relay,
            instance,
            backlog: Arc::new(Semaphore::new(MAX_BACKLOG_BYTES)),
            calls: Semaphore::new(MAX_CALLS),
            endings: Semaphore::new(MAX_ENDINGS),
            tasks: TaskTracker::new(),
            is_stalled: AtomicBool::new(false),
            last_answer: Mutex::new(Instant::now()),
        }
    }

    /// A name that no other gateway gives. `number` is unique in this process.
    pub fn unique_name(&self, number: u64) -> String {
        format!("{:08x}.{number}", self.instance)
    }

    /// Begins a session.
    pub fn open(&self, labels: &Labels, number: u64) -> Channel {
        let run = labels.run.as_ref().map(|run| format!("{run}.")).unwrap_or_default();
        let project = labels.project_or(&self.settings.project);
        Channel::new(&self.scope, format!("{run}{}", self.unique_name(number)), None, project)
    }

    pub fn deliver(self: &Arc<Self>, mut batch: Batch) {
        let room = self.reserve(&batch);
        if room.is_none() {
            tracing::warn!(events = batch.events.len(), "dropping events, because too many wait for the daemon");
            self.relay.count_dropped(batch.events.len());
            batch.events.clear();
        }
        let run = RunTag::of_session(&batch.origin.session);
        let expected = self.queue.expect(run);
        let this = self.clone();
        self.tasks.spawn(async move {
            if room.is_none() {
                this.queue.note_gap(run, None).await;
            }
            this.send(&mut batch).await;
            drop((batch, room, expected));
        });
    }

    /// Delivers a batch only if the daemon finds the conversation that it continues. The receiver closes if the daemon
    /// does not answer.
    pub fn deliver_guess(self: &Arc<Self>, mut batch: Batch, continuation: Continuation) -> oneshot::Receiver<Verdict> {
        let (sender, verdict) = oneshot::channel();
        let Some(room) = self.reserve(&batch) else { return verdict };
        let expected = self.queue.expect(RunTag::of_session(&batch.origin.session));
        let this = self.clone();
        self.tasks.spawn(async move {
            let Some(reply) = this.post(&mut batch, Some(Lookup::Continue(continuation))).await else { return };
            let is_confirmed = reply.target.is_some();
            // A request that has left has closed the receivers of its texts too, which are then taken back.
            drop(sender.send(Verdict { found: reply.found, is_confirmed }));
            if is_confirmed {
                this.finish(&mut batch, reply.replies).await;
            }
            drop((batch, room, expected));
        });
        verdict
    }

    /// `None` if too much waits for the daemon.
    fn reserve(&self, batch: &Batch) -> Option<OwnedSemaphorePermit> {
        self.backlog.clone().try_acquire_many_owned(size_bytes(batch).try_into().unwrap_or(u32::MAX)).ok()
    }

    /// Whether the daemon answers, and no message waits for it.
    pub fn is_up_to_date(&self) -> bool {
        !self.is_stalled.load(Ordering::Relaxed) && self.queue.is_empty()
    }

    /// Notes that a call has passed unread, so that its run's grader is warned.
    pub fn note_unread(&self, labels: &Labels, reason: Unread) {
        let cause = match reason {
            Unread::TooLong => Some(GapCause::TooLong),
            Unread::Encoding => Some(GapCause::Encoding),
            _ => None,
        };
        if labels.is_task == Some(false) {
            return;
        }
        let Some(run) = labels.run.as_deref().map(RunTag::of_name) else { return };
        let expected = self.queue.expect(run);
        let queue = self.queue.clone();
        self.tasks.spawn(async move {
            queue.note_gap(run, cause).await;
            drop(expected);
        });
    }

    /// Does `work` in the place of an empty batch.
    pub fn in_turn(&self, mut batch: Batch, work: impl Future<Output = ()> + Send + 'static) {
        let expected = self.queue.expect(RunTag::of_session(&batch.origin.session));
        self.tasks.spawn(async move {
            batch.await_turn().await;
            work.await;
            drop((batch, expected));
        });
    }

    async fn send(&self, batch: &mut Batch) {
        batch.await_turn().await;
        let mut replies = Vec::new();
        if let Some(joining) = batch.joining.take() {
            let placement = joining.placement.clone();
            if let Some(reply) = self.post(batch, Some(Lookup::Join(joining))).await {
                self.queue.placements.insert(placement, reply.target);
                replies = reply.replies;
            }
        } else if !(batch.events.is_empty() && batch.receipts.is_empty())
            && self.queue.placements.of(&batch.origin.session).is_none()
            && let Some(reply) = self.post(batch, None).await
        {
            replies = reply.replies;
        }
        for KeyedReceipt { keys, receipt } in std::mem::take(&mut batch.receipts) {
            let request = SaveReceipt { scope: self.scope.clone(), keys, receipt };
            self.queue.send(&batch.origin.session, Message::Receipt(request.into())).await;
        }
        self.finish(batch, replies).await;
    }

    /// Posts a batch in one call. If that succeeds, the batch loses its receipts, and its events get the names of the
    /// conversation that `lookup` has found.
    async fn post(&self, batch: &mut Batch, lookup: Option<Lookup>) -> Option<BatchReply> {
        if size_bytes(batch) > MAX_BATCH_BYTES {
            return None;
        }
        let _slot = self.calls.acquire().await;
        for (event, sender) in &mut batch.events {
            set_urgency(event, sender.as_ref());
        }
        let (events, senders): (Vec<_>, Vec<_>) = batch.events.drain(..).unzip();
        let mut request = EventBatch { scope: self.scope.clone(), events, lookup, receipts: batch.receipts.clone() };
        let reply = self.queue.post_batch(RunTag::of_session(&batch.origin.session), &request).await;
        if let Some(reply) = &reply {
            self.note_answer();
            batch.receipts.clear();
            if let Some(target) = &reply.target {
                request.events.iter_mut().for_each(|event| move_event(event, target));
            }
        }
        batch.events.extend(request.events.into_iter().zip(senders));
        reply
    }

    /// Passes on the `replies` to a batch's first events. The other events go one by one, so that each can be queued.
    async fn finish(&self, batch: &mut Batch, replies: Vec<EventReply>) {
        let mut replies = replies.into_iter();
        for (mut event, sender) in batch.events.drain(..) {
            let mut reply = replies.next();
            if reply.is_none() {
                set_urgency(&mut event, sender.as_ref());
                reply = self.send_event(event.clone()).await;
            }
            let Some(sender) = sender.filter(|_| event.urgent) else { continue };
            let Some(reply) = reply else {
                self.advise(event, sender).await;
                continue;
            };
            if sender.send(reply).is_err() {
                // Sending the event again tells the daemon that the model has not seen the text.
                self.send_event(Event { urgent: false, replayed: true, ..event }).await;
            }
        }
    }

    /// `None` once the event is queued or counted as lost.
    async fn send_event(&self, event: Event) -> Option<EventReply> {
        let _slot = self.calls.acquire().await;
        let session = event.origin.session.clone();
        self.queue.send(&session, Message::Event(event.into())).await.inspect(|_| self.note_answer())
    }

    /// A daemon that cannot write can still choose lessons.
    async fn advise(&self, event: Event, mut sender: oneshot::Sender<EventReply>) {
        let _slot = self.calls.acquire().await;
        let advice = tokio::select! {
            biased;
            () = sender.closed() => None,
            advice = self.relay.advise(Event { urgent: false, ..event }) => advice,
        };
        if let Some(advice) = advice {
            self.note_answer();
            drop(sender.send(advice));
        }
    }

    fn note_answer(&self) {
        *self.last_answer.lock() = Instant::now();
        self.is_stalled.store(false, Ordering::Relaxed);
    }

    /// When a request that arrives now stops waiting for lessons.
    pub fn deadline(&self) -> Instant {
        let wait = if self.is_stalled.load(Ordering::Relaxed) { Duration::ZERO } else { self.settings.wait };
        Instant::now() + wait
    }

    /// `None` if the daemon has not replied in time.
    pub async fn wait(&self, mut text: PendingText, deadline: Instant) -> Option<EventReply> {
        if let Ok(reply) = timeout_at(deadline, &mut text).await {
            return reply.ok();
        }
        // A daemon that answers others is only busy, and one late reply must not cost further requests their lessons.
        let is_silent = self.last_answer.lock().elapsed() >= self.settings.wait;
        if is_silent && !self.is_stalled.swap(true, Ordering::Relaxed) {
            tracing::warn!("the daemon has not replied within --wait-ms; requests go on without new lessons");
        }
        text.close();
        text.try_recv().ok()
    }

    /// Ends a run after its earlier events, unless `has_moved_on` finds that another gateway has continued it. The
    /// receiver tells whether the daemon has stored a grade, which is never queued, because its sender can try again.
    pub fn end(
        self: &Arc<Self>,
        mut batch: Batch,
        Conclusion { outcome, answer, grade, model }: Conclusion,
        has_moved_on: impl Future<Output = bool> + Send + 'static,
    ) -> oneshot::Receiver<Option<ApiResult<ConversationEnded>>> {
        let judge = self.settings.induce_url.clone().zip(model).map(|(url, (provider, model))| JudgeModel {
            provider,
            url,
            model,
        });
        let mut event = Event::relayed("end".into(), batch.origin.clone(), EventKind::SessionEnd);
        event.outcome = outcome;
        let ending = ConversationEnd { event, answer, judge, correction: None, grade };
        let (sender, receiver) = oneshot::channel();
        let this = self.clone();
        self.tasks.spawn(async move {
            this.send(&mut batch).await;
            let _slot = this.endings.acquire().await;
            if ending.grade.is_some() {
                let _ = sender.send(this.relay.end(ending).await);
            } else if !has_moved_on.await {
                this.queue.send(&batch.origin.session, Message::End(ending.into())).await;
            }
            drop(batch);
        });
        receiver
    }

    /// Waits until all events are delivered or queued.
    pub async fn drain(&self) {
        self.tasks.close();
        self.tasks.wait().await;
    }
}

fn size_bytes(batch: &Batch) -> usize {
    batch.events.iter().map(|(event, _)| EVENT_BYTES + event.text_bytes()).sum()
}

/// Tells the daemon whether the model will see the reply, which would go to `sender`.
fn set_urgency(event: &mut Event, sender: Option<&oneshot::Sender<EventReply>>) {
    event.urgent = sender.is_some_and(|sender| !sender.is_closed());
    event.replayed = !event.urgent;
    event.unawaited = sender.is_none();
}
