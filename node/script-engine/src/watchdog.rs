//! A thread that acts when a deadline passes, and sleeps while there is none.

use std::{
    io,
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread,
    time::{Duration, Instant},
};

/// Its thread ends when this is dropped.
pub(crate) struct Watchdog {
    deadlines: Sender<Option<Instant>>,
}

impl Watchdog {
    pub(crate) fn start(on_overdue: impl FnOnce() + Send + 'static) -> io::Result<Self> {
        let (deadlines, received) = mpsc::channel::<Option<Instant>>();
        thread::Builder::new().name("script-watchdog".into()).spawn(move || {
            let mut deadline: Option<Instant> = None;
            loop {
                let next = match deadline {
                    Some(deadline) => received.recv_timeout(deadline.saturating_duration_since(Instant::now())),
                    None => received.recv().map_err(RecvTimeoutError::from),
                };
                match next {
                    Ok(next) => deadline = next,
                    Err(RecvTimeoutError::Timeout) => return on_overdue(),
                    Err(RecvTimeoutError::Disconnected) => return,
                }
            }
        })?;
        Ok(Self { deadlines })
    }

    pub(crate) fn arm(&self, limit: Duration) {
        self.set(Some(Instant::now() + limit));
    }

    pub(crate) fn disarm(&self) {
        self.set(None);
    }

    fn set(&self, deadline: Option<Instant>) {
        // This fails only once the thread has acted.
        let _ = self.deadlines.send(deadline);
    }
}
