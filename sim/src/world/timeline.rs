//! The outbox that the parts of a world share.

use super::recorder::Recorder;
use crate::{fact::Fact, heap::EventQueue, observe::LossCause};

/// Where a part schedules future events and records past ones.
pub(crate) struct Timeline {
    pub(super) queue: EventQueue,
    pub(crate) recorder: Recorder,
}

impl Timeline {
    pub(super) fn new(tells_facts: bool) -> Self {
        Self { queue: EventQueue::default(), recorder: Recorder::new(tells_facts) }
    }

    pub(super) fn now_ms(&self) -> u64 {
        self.queue.now_ms()
    }

    /// Adds an external event and its time to the run's digest.
    pub(crate) fn mark(&mut self, values: &[u64]) {
        self.recorder.note(&[self.queue.now_ms()]);
        self.recorder.note(values);
    }

    /// Records that a message is lost now.
    pub(super) fn record_loss(&mut self, from: usize, to: usize, cause: LossCause) {
        self.recorder.counters.lost += 1;
        self.recorder.tell(Fact::Lost { at_ms: self.queue.now_ms(), from, to, cause });
    }
}
