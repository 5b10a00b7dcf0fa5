//! Saves and finds receipts at the daemon.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use folklore_client::Relay;
use folklore_events::{FindReceipt, FoundReceipt, Receipt, ReceiptScope, ReportedTurn, RunTag, SaveReceipt};
use folklore_pacing::timing;
use parking_lot::Mutex;
use tokio::{
    sync::{Semaphore, oneshot},
    time::{Instant, timeout, timeout_at},
};
use tokio_util::task::TaskTracker;

use super::{
    error::NoAnswer,
    events::Batch,
    queue::{Message, Queue},
    recorder::Recorder,
};

/// Concurrent calls to the daemon.
const MAX_CALLS: usize = 64;
/// The receipts that may wait for the daemon.
const MAX_WAITING: usize = 16_384;
/// How long a receipt waits for the counts that follow its reply. They usually do so at once.
const USAGE_WAIT: Duration = Duration::from_millis(500);

pub(crate) struct Receipts {
    relay: Arc<Relay>,
    scope: ReceiptScope,
    calls: Semaphore,
    queue: Arc<Queue>,
    tasks: TaskTracker,
    /// Whether the daemon has a model that reflects on conversations. `None` until it has said so.
    has_author: Mutex<Option<bool>>,
    is_overflowing: AtomicBool,
    /// See [`Receipt::sent_bytes`].
    sent_bytes: AtomicUsize,
}

/// Closes when a receipt is saved or queued.
pub(crate) type Saving = oneshot::Receiver<()>;

/// A receipt that waits for the provider's counts, which follow the reply. Dropping this saves it without them.
pub(crate) struct HeldReceipt {
    release: oneshot::Sender<Vec<ReportedTurn>>,
    saving: Saving,
}

impl HeldReceipt {
    pub fn save(self) -> Saving {
        self.saving
    }

    /// `None` if the receipt has gone without the `turns`, because they have come too late.
    pub fn save_with(self, turns: Vec<ReportedTurn>) -> Option<Saving> {
        self.release.send(turns).ok()?;
        Some(self.saving)
    }
}

impl Receipts {
    pub fn new(recorder: &Recorder) -> Self {
        Self {
            relay: recorder.relay.clone(),
            scope: recorder.scope.clone(),
            calls: Semaphore::new(MAX_CALLS),
            queue: recorder.queue.clone(),
            tasks: TaskTracker::new(),
            has_author: Mutex::default(),
            is_overflowing: AtomicBool::new(false),
            sent_bytes: AtomicUsize::new(0),
        }
    }

    /// The receipt of the first key that has one.
    pub async fn find(&self, keys: Vec<u64>, deadline: Instant) -> Result<Option<FoundReceipt>, NoAnswer> {
        let request = FindReceipt { scope: self.scope.clone(), keys, or_begin: None };
        let call = async {
            let _slot = self.calls.acquire().await;
            self.relay.find_receipt(&request).await
        };
        let search = timeout_at(deadline, call).await.ok().flatten().ok_or(NoAnswer)?;
        if search.has_author.is_some() {
            *self.has_author.lock() = search.has_author;
        }
        Ok(search.found)
    }

    /// Counts the added text in a request. The next receipt reports it.
    pub fn count_sent(&self, bytes: usize) {
        self.sent_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Tries until the daemon has the receipt.
    pub fn save(self: &Arc<Self>, keys: Vec<u64>, receipt: Receipt) -> Saving {
        self.save_in_turn(keys, receipt, None)
    }

    /// Like [`Self::save`], in the place of an empty batch.
    pub fn save_in_turn(self: &Arc<Self>, keys: Vec<u64>, receipt: Receipt, turn: Option<Batch>) -> Saving {
        self.hold(keys, receipt, turn).save()
    }

    /// Like [`Self::save_in_turn`], once the result releases the receipt.
    pub fn hold(self: &Arc<Self>, keys: Vec<u64>, receipt: Receipt, mut turn: Option<Batch>) -> HeldReceipt {
        let (attempted, saving) = oneshot::channel::<()>();
        let (release, mut released) = oneshot::channel::<Vec<ReportedTurn>>();
        let is_full = self.tasks.len() >= MAX_WAITING;
        let was_full = self.is_overflowing.swap(is_full, Ordering::Relaxed);
        if is_full && !was_full {
            tracing::warn!("too many receipts wait for the daemon, so other gateways cannot continue the newest turns");
        }
        if is_full {
            return HeldReceipt { release, saving };
        }
        let mut request = SaveReceipt { scope: self.scope.clone(), keys, receipt };
        request.receipt.sent_bytes = Some(self.sent_bytes.swap(0, Ordering::Relaxed)).filter(|bytes| *bytes > 0);
        let session = request.receipt.session.clone();
        let expected = self.queue.expect(RunTag::of_session(&session));
        let this = self.clone();
        self.tasks.spawn(async move {
            let late_turns = match timeout(timing::wait(USAGE_WAIT), &mut released).await {
                Ok(turns) => turns.unwrap_or_default(),
                Err(_) => {
                    released.close();
                    released.try_recv().unwrap_or_default()
                }
            };
            for later in late_turns {
                request.receipt.turns.retain(|estimate| estimate.id != later.id);
                request.receipt.turns.push(later);
            }
            if let Some(batch) = &mut turn {
                batch.await_turn().await;
            }
            let _slot = this.calls.acquire().await;
            this.queue.send(&session, Message::Receipt(request.into())).await;
            drop((expected, attempted, turn));
        });
        HeldReceipt { release, saving }
    }

    pub fn has_author(&self) -> Option<bool> {
        *self.has_author.lock()
    }

    /// Waits until all receipts are saved or queued.
    pub async fn drain(&self) {
        self.tasks.close();
        self.tasks.wait().await;
    }
}
