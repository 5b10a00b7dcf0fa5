//! The signal by which commits wake the maintenance thread.

use std::time::Duration;

use parking_lot::{Condvar, Mutex};

/// The pause before each round, which gathers a burst of commits.
const ROUND: Duration = Duration::from_secs(1);

/// Wakes the maintenance thread.
#[derive(Debug, Default)]
pub(super) struct Signal {
    state: Mutex<SignalState>,
    wake: Condvar,
}

#[derive(Debug, Default)]
struct SignalState {
    is_raised: bool,
    is_stopped: bool,
}

impl Signal {
    /// Asks for a round, because a commit has ended or writes have stopped.
    pub fn raise(&self) {
        if !std::mem::replace(&mut self.state.lock().is_raised, true) {
            self.wake.notify_all();
        }
    }

    pub fn stop(&self) {
        self.state.lock().is_stopped = true;
        self.wake.notify_all();
    }

    /// Sleeps until the signal is raised or `max_sleep` has passed, and then for one [`ROUND`]. Returns false once
    /// stopped.
    pub fn next_round(&self, max_sleep: Duration) -> bool {
        let mut state = self.state.lock();
        self.wake.wait_while_for(&mut state, |state| !state.is_raised && !state.is_stopped, max_sleep);
        // Lowered before the pause, so that every commit is followed by a whole pause and a round.
        state.is_raised = false;
        self.wake.wait_while_for(&mut state, |state| !state.is_stopped, ROUND);
        !state.is_stopped
    }
}
