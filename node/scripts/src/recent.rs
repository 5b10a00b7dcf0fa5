//! Values that are kept in memory for a while. The oldest go first when there are too many bytes.

use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};

/// What an entry counts for besides its texts, which bounds their number.
const ENTRY_BYTES: usize = 8 << 10;

struct Entry<T> {
    value: T,
    added: Instant,
    bytes: usize,
}

pub(crate) struct Recent<T> {
    entries: VecDeque<Entry<T>>,
    bytes: usize,
    max_bytes: usize,
}

impl<T> Recent<T> {
    pub fn new(max_bytes: usize) -> Self {
        Self { entries: VecDeque::new(), bytes: 0, max_bytes }
    }

    /// Returns the values that have had to make room.
    pub fn add(&mut self, value: T, text_bytes: usize) -> Vec<T> {
        let bytes = ENTRY_BYTES + text_bytes;
        self.entries.push_back(Entry { value, added: Instant::now(), bytes });
        self.bytes += bytes;
        let mut evicted = Vec::new();
        while self.bytes > self.max_bytes
            && let Some(oldest) = self.entries.pop_front()
        {
            self.bytes -= oldest.bytes;
            evicted.push(oldest.value);
        }
        evicted
    }

    /// Oldest first.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &T> {
        self.entries.iter().map(|entry| &entry.value)
    }

    /// Removes the latest value that is wanted.
    pub fn take(&mut self, is_wanted: impl Fn(&T) -> bool) -> Option<T> {
        let position = self.entries.iter().rposition(|entry| is_wanted(&entry.value))?;
        let entry = self.entries.remove(position)?;
        self.bytes -= entry.bytes;
        Some(entry.value)
    }

    pub fn drop_older_than(&mut self, age: Duration) {
        while let Some(oldest) = self.entries.pop_front_if(|entry| entry.added.elapsed() >= age) {
            self.bytes -= oldest.bytes;
        }
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}
