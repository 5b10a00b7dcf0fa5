//! Delivers events to the daemon in the background, in order within each conversation.
//!
//! A request waits only for the events of its newest turns, because text can be added to no earlier one.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{
    sync::{Semaphore, oneshot},
    time::{Instant, timeout_at},
};
use tokio_util::task::TaskTracker;

use super::{
    events::{Batch, Channel, Conclusion, PendingText},
    labels::Labels,
    queue::{Message, Queue},
    settings::Settings,
    traffic::Unread,
};
use crate::{
    api::{ApiResult, TimeMs},
    conversations::{
        Ended, Ending, Event, Judge, Kind, Reply,
        gateways::{GapCause, RunTag},
        receipts::Scope,
    },
    interfaces::hooks::Relay,
};

/// The text that may wait for a slow daemon. Further events are dropped.
const MAX_BACKLOG_BYTES: usize = 64 * 1024 * 1024;
/// The memory of an event, apart from its text.
const EVENT_BYTES: usize = 1024;
/// Concurrent calls to the daemon. It works on 128 events at a time.
const MAX_CALLS: usize = 64;
/// Concurrent ends of runs. They are slow, and must leave room for the calls that requests wait for.
const MAX_ENDINGS: usize = 2;

pub(super) struct Recorder {
    pub settings: Settings,
    pub relay: Arc<Relay>,
    pub queue: Arc<Queue>,
    pub scope: Scope,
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
    pub fn new(relay: Arc<Relay>, settings: Settings, is_remote: bool) -> Self {
        let scope = Scope { bank: settings.bank.clone(), confined: is_remote && settings.bank.is_some() };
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
        let bytes: usize = batch.events.iter().map(|(event, _)| EVENT_BYTES + event.text_bytes()).sum();
        let room = self.backlog.clone().try_acquire_many_owned(bytes.try_into().unwrap_or(u32::MAX));
        if room.is_err() {
            tracing::warn!(events = batch.events.len(), "dropping events, because too many wait for the daemon");
            self.relay.count_dropped(batch.events.len());
            batch.events.clear();
        }
        let run = RunTag::of_session(&batch.origin.session);
        let expected = self.queue.expect(run);
        let this = self.clone();
        self.tasks.spawn(async move {
            if room.is_err() {
                this.queue.note_gap(run, None).await;
            }
            this.send(&mut batch).await;
            drop((batch, room, expected));
        });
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
        for (event, sender) in batch.events.drain(..) {
            let _slot = self.calls.acquire().await;
            let was_awaited = sender.is_some();
            if let Some(mut sender) = sender.filter(|sender| !sender.is_closed()) {
                let urgent = Message::Event(Event { urgent: true, ..event.clone() }.into());
                let Some(reply) = self.queue.send(&batch.origin.session, urgent).await else {
                    // A daemon that cannot write can still choose lessons.
                    let advice = tokio::select! {
                        biased;
                        () = sender.closed() => None,
                        advice = self.relay.advise(event) => advice,
                    };
                    if let Some(advice) = advice {
                        self.note_answer();
                        drop(sender.send(advice));
                    }
                    continue;
                };
                self.note_answer();
                // Sending the event again tells the daemon that the model has not seen the text.
                if sender.send(reply).is_ok() {
                    continue;
                }
            }
            let unseen = Message::Event(Event { replayed: true, unawaited: !was_awaited, ..event }.into());
            if self.queue.send(&batch.origin.session, unseen).await.is_some() {
                self.note_answer();
            }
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
    pub async fn wait(&self, mut text: PendingText, deadline: Instant) -> Option<Reply> {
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
    ) -> oneshot::Receiver<Option<ApiResult<Ended>>> {
        let judge =
            self.settings.induce_url.clone().zip(model).map(|(url, (provider, model))| Judge { provider, url, model });
        let mut event = Event::relayed("end".into(), batch.origin.clone(), Kind::SessionEnd);
        event.outcome = outcome;
        let ending = Ending { event, answer, judge, correction: None, grade };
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
