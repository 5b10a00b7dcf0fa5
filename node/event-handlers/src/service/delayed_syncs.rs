//! Lets the steps that an unattended agent takes in quick succession share one sync.
//!
//! Only urgent steps wait here, whose replies never promise a sync.

use std::{collections::HashMap, time::Duration};

use parking_lot::Mutex;
use tokio::{sync::Notify, time::Instant};

const DELAY: Duration = Duration::from_millis(500);

#[derive(Default)]
pub(super) struct DelayedSyncs {
    /// When each conversation's sync is due.
    deadlines: Mutex<HashMap<String, Instant>>,
    added: Notify,
}

impl DelayedSyncs {
    /// An earlier deadline stays.
    pub fn add(&self, conversation: &str) {
        self.deadlines.lock().entry(conversation.to_owned()).or_insert_with(|| Instant::now() + DELAY);
        self.added.notify_one();
    }

    /// Call it before the sync that takes the delayed one's place.
    pub fn cancel(&self, conversation: &str) {
        self.deadlines.lock().remove(conversation);
    }

    pub fn take_all(&self) -> Vec<String> {
        self.deadlines.lock().drain().map(|(conversation, _)| conversation).collect()
    }

    /// Waits until some syncs are due, and takes them. Cancelling the future loses none.
    pub async fn take_due(&self) -> Vec<String> {
        loop {
            let next = self.deadlines.lock().values().min().copied();
            let now = Instant::now();
            match next {
                None => self.added.notified().await,
                Some(deadline) if deadline > now => tokio::time::sleep_until(deadline).await,
                Some(_) => return self.deadlines.lock().extract_if(|_, due| *due <= now).map(|(id, _)| id).collect(),
            }
        }
    }
}
