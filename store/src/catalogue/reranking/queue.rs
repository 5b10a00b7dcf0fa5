//! Limits the threads on which queries run the model, and how long a query waits for one.

use std::{
    num::NonZero,
    sync::{Arc, mpsc},
    thread,
    time::{Duration, Instant},
};

use parking_lot::{Condvar, Mutex};

/// About the time that the model takes for a query. It predicts whether waiting is worthwhile.
const USUAL_JOB: Duration = Duration::from_millis(30);

#[derive(Default)]
struct Load {
    running: usize,
    waiting: usize,
}

pub(super) struct Queue {
    max_running: usize,
    load: Mutex<Load>,
    has_room: Condvar,
}

impl Queue {
    pub fn for_all_cores() -> Self {
        let max_running = thread::available_parallelism().map_or(1, NonZero::get);
        Self { max_running, load: Mutex::default(), has_room: Condvar::new() }
    }

    /// Runs `job` on a thread of its own. `None` if it has no result by `deadline`; no job starts after that.
    pub fn run<T: Send + 'static>(
        self: &Arc<Self>,
        deadline: Instant,
        job: impl FnOnce() -> T + Send + 'static,
    ) -> Option<T> {
        let permit = self.acquire(deadline)?;
        let (sender, receiver) = mpsc::channel();
        let work = move || {
            let result = job();
            drop(permit);
            // The receiver is dropped at the deadline.
            let _ = sender.send(result);
        };
        thread::Builder::new().name("rerank".into()).spawn(work).ok()?;
        receiver.recv_timeout(deadline.saturating_duration_since(Instant::now())).ok()
    }

    /// Refuses at once if the jobs ahead would take until the deadline, so that overload does not delay every query.
    fn acquire(self: &Arc<Self>, deadline: Instant) -> Option<Permit> {
        let mut load = self.load.lock();
        let rounds_ahead = u32::try_from((load.running + load.waiting) / self.max_running).ok()?;
        if Instant::now() + USUAL_JOB * rounds_ahead >= deadline {
            return None;
        }
        load.waiting += 1;
        self.has_room.wait_while_until(&mut load, |load| load.running == self.max_running, deadline);
        load.waiting -= 1;
        if load.running == self.max_running {
            return None;
        }
        load.running += 1;
        Some(Permit(self.clone()))
    }
}

/// Counts as a running job until it is dropped.
struct Permit(Arc<Queue>);

impl Drop for Permit {
    fn drop(&mut self) {
        self.0.load.lock().running -= 1;
        self.0.has_room.notify_one();
    }
}
