//! How much of Folklore's text is in each agent's context, and so is sent again with each of its model requests.
//!
//! It is for the routes that do not see those requests. A restart forgets the sizes.

use std::sync::Arc;

use folklore_store::memo::Memo;
use parking_lot::Mutex;

use crate::stats::counts_file::short_hash;

const MAX_CONTEXTS: usize = 4_096;

#[derive(Default)]
pub(crate) struct ContextSize {
    earlier_bytes: usize,
    latest_bytes: usize,
    /// The hash of the event that brought the latest text.
    latest_event: String,
}

impl ContextSize {
    /// Adds the reply to an event. The reply to a repeated event replaces the first one.
    pub fn add(&mut self, event: &str, bytes: usize) {
        let event = short_hash(event);
        if event != self.latest_event {
            self.earlier_bytes = self.bytes();
            self.latest_event = event;
        }
        self.latest_bytes = bytes;
    }

    pub fn clear(&mut self) {
        *self = Self::default();
    }

    pub fn bytes(&self) -> usize {
        self.earlier_bytes.saturating_add(self.latest_bytes)
    }
}

pub(crate) struct ContextSizes(Memo<String, Arc<Mutex<ContextSize>>>);

impl Default for ContextSizes {
    fn default() -> Self {
        Self(Memo::new(MAX_CONTEXTS))
    }
}

impl ContextSizes {
    pub fn with<T>(&self, context: &str, work: impl FnOnce(&mut ContextSize) -> T) -> T {
        work(&mut self.0.get_or_compute(context.to_owned(), Arc::default).lock())
    }
}
