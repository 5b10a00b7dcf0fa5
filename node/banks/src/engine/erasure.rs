//! Schedules the sweeps that erase lessons at a bank's request and update which missing bodies are fetched.

use std::time::{Duration, Instant};

use super::{Engine, TaskResult};

/// An erasure compacts the store. Pausing this many times as long bounds the load that members can cause with them.
const PAUSE_FACTOR: u32 = 4;
/// The pause after a failure, as on a full disk.
const RETRY_PAUSE: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct Sweeper {
    running: bool,
    not_before: Option<Instant>,
    /// A sweep was put off, or may have failed.
    is_owed: bool,
}

impl Sweeper {
    pub fn ended(&mut self, pause: Duration) {
        self.running = false;
        self.not_before = Some(Instant::now() + pause);
        self.is_owed |= pause >= RETRY_PAUSE;
    }

    pub fn is_owed(&self) -> bool {
        self.is_owed
    }
}

impl Engine {
    /// Starts a sweep, unless one is running or has just run.
    pub(super) fn sweep(&mut self) {
        if self.sweeper.running || self.sweeper.not_before.is_some_and(|at| Instant::now() < at) {
            self.sweeper.is_owed = true;
            return;
        }
        self.sweeper.is_owed = false;
        self.sweeper.running = true;
        self.spawn_task(Some(TaskResult::Swept(RETRY_PAUSE)), |_, catalogue| {
            let began = Instant::now();
            let pause = match catalogue.erase_requested() {
                Ok(()) => began.elapsed() * PAUSE_FACTOR,
                Err(error) => {
                    tracing::warn!(%error, "cannot erase lessons at their bank's request; trying again");
                    RETRY_PAUSE
                }
            };
            let wanted = catalogue.take_wanted_bodies().into_iter();
            let wanted = wanted.map(|(bank, records)| TaskResult::BodiesWanted(bank, records));
            wanted.chain([TaskResult::Swept(pause)]).collect()
        });
    }
}
