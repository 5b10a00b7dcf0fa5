//! Sends steps, answers and ends to the daemon, and keeps those that it does not take, in order for each run.
//!
//! A message is posted at once unless an earlier one of its run waits. Waiting messages are in memory, with a redacted
//! copy on disk for the gateway's successor. The daemon knows which runs have any.

mod disk;
mod message;
mod upkeep;

use std::{
    collections::{HashMap, VecDeque},
    path::PathBuf,
    pin::pin,
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_client::{Posted, Relay};
use folklore_events::{BatchReply, EventBatch, EventReply, GapCause, ReceiptScope, RunTag};
use parking_lot::Mutex;
use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};
use tokio_util::sync::CancellationToken;

pub(crate) use self::message::Message;
use self::{
    disk::{Disk, Unsaved},
    message::QueuedMessage,
};
use super::{error::GatewayError, placement::Placements, standby::StandbyBriefings};

/// The text that may wait for the daemon. Further messages are dropped.
const MAX_BYTES: usize = 128 * 1024 * 1024;
/// Further room for noting which runs have lost messages.
const GAP_BYTES: usize = 32 * 1024 * 1024;
const RETRY_INTERVAL: Duration = Duration::from_millis(250);
/// A message that the daemon has not taken by then counts as waiting in memory.
const SLOW_POST: Duration = Duration::from_secs(1);

pub(crate) struct Queue {
    /// This process's name at the daemon.
    pub id: u64,
    relay: Arc<Relay>,
    scope: ReceiptScope,
    pub placements: Placements,
    /// The queue's reports to the daemon keep them current.
    pub standby: Arc<StandbyBriefings>,
    /// `None` if the home cannot be written.
    disk: Option<Arc<Disk>>,
    state: Mutex<State>,
    /// Notified when an [`Expected`] is dropped.
    sent: Notify,
    /// Once it is cancelled, messages go straight to disk.
    closed: CancellationToken,
}

#[derive(Default)]
struct State {
    /// No lane is empty.
    lanes: HashMap<RunTag, Lane>,
    /// The number of each run's [`Expected`].
    expected: HashMap<RunTag, usize>,
    bytes: usize,
    /// The stopped gateways whose messages this one has adopted, until the daemon knows that.
    replaced: Vec<u64>,
}

/// The waiting messages of one run.
#[derive(Default)]
struct Lane {
    waiting: VecDeque<Arc<Waiting>>,
    /// Held while they are posted.
    turn: Arc<tokio::sync::Mutex<()>>,
}

struct Waiting {
    entry: QueuedMessage,
    file: Option<PathBuf>,
    _unsaved: Option<Unsaved>,
}

/// Holds back a run's grade while a task has messages that it has not sent yet.
pub(crate) struct Expected {
    queue: Arc<Queue>,
    run: RunTag,
}

impl Drop for Expected {
    fn drop(&mut self) {
        let mut state = self.queue.state.lock();
        if let Some(count) = state.expected.remove(&self.run)
            && count > 1
        {
            state.expected.insert(self.run, count - 1);
        }
        self.queue.sent.notify_waiters();
    }
}

impl State {
    fn push(&mut self, waiting: Waiting) {
        self.bytes += waiting.entry.message.size_bytes();
        self.lanes.entry(waiting.entry.run).or_default().waiting.push_back(Arc::new(waiting));
    }

    fn pop(&mut self, run: RunTag) {
        let Some(lane) = self.lanes.get_mut(&run) else { return };
        self.bytes -= lane.waiting.pop_front().map_or(0, |waiting| waiting.entry.message.size_bytes());
        if lane.waiting.is_empty() {
            self.lanes.remove(&run);
        }
    }

    fn has_room_for(&self, entry: &QueuedMessage) -> bool {
        if !matches!(entry.message, Message::Gap) {
            return self.bytes < MAX_BYTES;
        }
        let last = self.lanes.get(&entry.run).and_then(|lane| lane.waiting.back());
        self.bytes < MAX_BYTES + GAP_BYTES && !last.is_some_and(|it| matches!(it.entry.message, Message::Gap))
    }
}

impl Queue {
    /// Adopts what earlier gateways have left in the home, and starts the background tasks.
    pub fn start(relay: Arc<Relay>, scope: ReceiptScope, id: u64) -> Arc<Self> {
        let disk = Disk::open(relay.queue_dir(scope.bank.as_deref()), id).inspect_err(|error| {
            tracing::warn!(%error, "steps that wait for the daemon will not outlast this gateway: set FOLKLORE_DATA");
        });
        let queue = Arc::new(Self {
            id,
            placements: Placements::new(relay.clone(), scope.clone(), id),
            standby: StandbyBriefings::open(relay.clone(), scope.bank.as_deref()),
            relay,
            scope,
            disk: disk.ok().map(Arc::new),
            state: Mutex::default(),
            sent: Notify::new(),
            closed: CancellationToken::new(),
        });
        queue.adopt();
        tokio::spawn(queue.clone().maintain());
        queue
    }

    /// The number of messages that wait for the daemon.
    pub fn waiting(&self) -> usize {
        self.state.lock().lanes.values().map(|lane| lane.waiting.len()).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.state.lock().lanes.is_empty()
    }

    pub fn expect(self: &Arc<Self>, run: RunTag) -> Expected {
        *self.state.lock().expected.entry(run).or_default() += 1;
        Expected { queue: self.clone(), run }
    }

    /// Returns the daemon's reply, or `None` once the message is queued or counted as lost.
    pub async fn send(&self, session: &str, message: Message) -> Option<EventReply> {
        let run = RunTag::of_session(session);
        let mut entry = QueuedMessage { run, placement: self.placements.of(session), message, gap_cause: None };
        let attempt = async { if self.flush(run).await { self.post(&entry).await } else { Posted::Unanswered } };
        let (posted, _unsaved) = self.await_post(self.closed.run_until_cancelled(Box::pin(attempt))).await;
        match posted.unwrap_or(Posted::Unanswered) {
            Posted::Answered(reply) => return Some(reply),
            Posted::Spooled => {}
            Posted::Dropped => self.note_gap(run, None).await,
            Posted::Unanswered => {
                entry.message.mark_late();
                if !self.push(entry).await {
                    self.relay.count_dropped(1);
                    self.note_gap(run, None).await;
                }
            }
        }
        None
    }

    /// Posts the events of a request together. It queues none, so the caller must [send](Self::send) those that get no
    /// reply.
    pub async fn post_batch(&self, run: RunTag, batch: &EventBatch) -> Option<BatchReply> {
        let attempt = async { if self.flush(run).await { self.relay.record_batch(batch).await } else { None } };
        let (reply, _unsaved) = self.await_post(self.closed.run_until_cancelled(Box::pin(attempt))).await;
        reply.flatten()
    }

    /// If `post` is slow, its message counts as unsaved until the guard is dropped.
    async fn await_post<T>(&self, post: impl Future<Output = T>) -> (T, Option<Unsaved>) {
        let mut post = pin!(post);
        if let Ok(posted) = timeout(SLOW_POST, post.as_mut()).await {
            return (posted, None);
        }
        let unsaved = self.disk.clone().map(Disk::note_unsaved);
        (post.await, unsaved)
    }

    /// Has the daemon warn the run's grader that some of its steps are lost.
    pub async fn note_gap(&self, run: RunTag, cause: Option<GapCause>) {
        self.push(QueuedMessage { run, placement: None, message: Message::Gap, gap_cause: cause }).await;
    }

    /// Returns false if the queue is full.
    async fn push(&self, entry: QueuedMessage) -> bool {
        if !self.state.lock().has_room_for(&entry) {
            return false;
        }
        let mut file = None;
        if let Some(disk) = self.disk.clone() {
            let copy = entry.clone();
            match tokio::task::spawn_blocking(move || disk.write(&copy.redacted())).await {
                Ok(Ok(path)) => file = Some(path),
                Ok(Err(error)) => self.relay.warn(&format!("a step waits only in memory: {error}")),
                Err(error) => self.relay.warn(&error),
            }
        }
        let unsaved = if file.is_none() { self.disk.clone().map(Disk::note_unsaved) } else { None };
        self.state.lock().push(Waiting { entry, file, _unsaved: unsaved });
        true
    }

    /// Posts the waiting messages of a run. Returns false if the daemon does not take them all. Cancel safe, because
    /// the daemon records a repeated message once.
    async fn flush(&self, run: RunTag) -> bool {
        loop {
            let Some(turn) = self.state.lock().lanes.get(&run).map(|lane| lane.turn.clone()) else { return true };
            let _turn = turn.lock().await;
            let first = match self.state.lock().lanes.get(&run) {
                Some(lane) if Arc::ptr_eq(&lane.turn, &turn) => lane.waiting.front().cloned(),
                // Another task has emptied the lane meanwhile.
                _ => None,
            };
            let Some(first) = first else { continue };
            match self.post_late(&first.entry).await {
                Posted::Answered(_) | Posted::Spooled => {}
                Posted::Dropped => self.note_gap(run, None).await,
                Posted::Unanswered => return false,
            }
            if let Some(file) = &first.file {
                disk::remove(file);
            }
            self.state.lock().pop(run);
        }
    }

    /// Waits until the daemon has all that this gateway has seen of a run. Fails if the daemon cannot store that.
    pub async fn await_run(&self, run: RunTag) -> Result<(), GatewayError> {
        let began = Instant::now();
        loop {
            let sent = self.sent.notified();
            let is_expected = self.state.lock().expected.contains_key(&run);
            if is_expected {
                sent.await;
            } else if self.flush(run).await {
                return Ok(());
            } else if let Some(reason) = self.relay.failure_since(began) {
                return Err(GatewayError::NotStored(reason));
            } else {
                sleep(RETRY_INTERVAL).await;
            }
        }
    }
}
