//! Tells the thread that embeds stored lessons when there is work, and lets queries wait for it.

use std::{sync::mpsc, time::Instant};

use parking_lot::Mutex;

/// Bounds the list of queries that wait while the model is stalled.
const MAX_WAITERS: usize = 256;

/// A query that found the vectors of `slots` missing or damaged.
pub(in crate::catalogue) struct Waiter {
    pub slots: Vec<u32>,
    /// Dropped when the slots have been dealt with.
    _done: mpsc::Sender<()>,
}

pub(in crate::catalogue) struct Wakeups {
    sender: mpsc::SyncSender<()>,
    waiters: Mutex<Vec<Waiter>>,
}

impl Wakeups {
    /// The receiver is the thread's, and is disconnected when this value is dropped.
    pub fn new() -> (Self, mpsc::Receiver<()>) {
        let (sender, receiver) = mpsc::sync_channel(1);
        (Self { sender, waiters: Mutex::default() }, receiver)
    }

    pub fn take_waiters(&self) -> Vec<Waiter> {
        std::mem::take(&mut *self.waiters.lock())
    }

    /// Makes the thread look for lessons without vectors.
    pub fn wake(&self) {
        // A full channel already holds a wake-up.
        let _ = self.sender.try_send(());
    }

    /// Waits until the thread has tried to embed `slots`, or until `deadline`.
    pub fn wait_for(&self, slots: Vec<u32>, deadline: Instant) {
        let (sender, done) = mpsc::channel();
        let mut waiters = self.waiters.lock();
        if waiters.len() == MAX_WAITERS {
            return;
        }
        waiters.push(Waiter { slots, _done: sender });
        drop(waiters);
        self.wake();
        let _ = done.recv_timeout(deadline.saturating_duration_since(Instant::now()));
    }
}
