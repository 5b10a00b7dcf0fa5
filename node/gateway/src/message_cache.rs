//! Keeps the messages of recent long requests, because a conversation's next request repeats nearly all of them.
//!
//! Only messages with identical bytes are reused, so the cache changes what a request costs, and nothing else.

use std::time::{Duration, Instant};

use axum::body::Bytes;
use parking_lot::Mutex;

use super::{api::Api, labels::Labels, messages::Messages};

/// A shorter request is cheap to read again.
const MIN_BODY_BYTES: usize = 32 * 1024;
const MAX_BYTES: usize = 64 * 1024 * 1024;
/// An estimate of the memory for a decoded JSON value, apart from its text.
const VALUE_BYTES: usize = 300;
const MAX_AGE: Duration = Duration::from_secs(120);

/// The entries, oldest first.
#[derive(Default)]
pub(crate) struct MessageCache(Mutex<Vec<CachedRequest>>);

struct CachedRequest {
    api: Api,
    labels: Labels,
    /// The request from the start of its messages.
    list: Bytes,
    messages: Messages,
    size_bytes: usize,
    stored: Instant,
}

impl CachedRequest {
    /// Compares a message in the middle. Conversations share their first ones, and clients edit the last ones.
    fn may_precede(&self, list: &[u8]) -> bool {
        let sources = &self.messages.sources;
        sources.get(sources.len() / 2).is_some_and(|it| list.get(it.span.clone()) == self.list.get(it.span.clone()))
    }
}

impl MessageCache {
    /// Removes and returns the known messages with which `list` begins, which may be none.
    pub fn take(&self, api: Api, labels: &Labels, list: &[u8]) -> Messages {
        let mut entries = self.0.lock();
        let is_earlier =
            |entry: &CachedRequest| entry.api == api && labels.continues(&entry.labels) && entry.may_precede(list);
        let Some(at) = entries.iter().rposition(is_earlier) else { return Messages::default() };
        let mut entry = entries.remove(at);
        drop(entries);
        entry.messages.keep_shared(&entry.list, list);
        entry.messages
    }

    /// `messages` were read from `body`.
    pub fn put(&self, api: Api, labels: &Labels, body: &Bytes, messages: Messages) {
        // A text is in the body, in its message and in its turn.
        let size_bytes = 3 * body.len() + VALUE_BYTES * messages.value_count();
        let is_list = messages.start > 0;
        if !is_list || body.len() < MIN_BODY_BYTES || size_bytes > MAX_BYTES {
            return;
        }
        let list = body.slice(messages.start..);
        self.0.lock().push(CachedRequest {
            api,
            labels: labels.clone(),
            list,
            messages,
            size_bytes,
            stored: Instant::now(),
        });
        self.sweep();
    }

    /// Drops the entries that have expired, and the oldest ones beyond the size limit.
    pub fn sweep(&self) {
        let mut entries = self.0.lock();
        let mut bytes = 0;
        let last_dropped = entries.iter().rposition(|entry| {
            bytes += entry.size_bytes;
            bytes > MAX_BYTES || entry.stored.elapsed() > MAX_AGE
        });
        let dropped: Vec<CachedRequest> = entries.drain(..last_dropped.map_or(0, |at| at + 1)).collect();
        // Freeing them takes long enough to hold up other requests.
        drop(entries);
        drop(dropped);
    }
}
