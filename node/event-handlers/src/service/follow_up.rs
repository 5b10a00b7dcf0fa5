//! The part of an event that waits for the disk: commits, the run log's sync, and learning.
//!
//! None of it runs under a conversation's lock. For an urgent event it runs on one background task, so a slow disk
//! occupies one thread, and the events that pile up share a sync.

use std::{
    collections::{BTreeMap, HashSet},
    path::PathBuf,
    sync::{Arc, mpsc::RecvTimeoutError},
    time::Duration,
};

use folklore_api::ApiResult;
use folklore_config::private_files as files;
use folklore_ingest::Teacher;
use folklore_pacing::timing;
use folklore_protocol::LessonId;
use folklore_run_log::{DeferredWrites, Episodes, RunLog};
use tokio::sync::{Mutex, mpsc};
use tokio_util::sync::CancellationToken;

use super::{Ender, Learner, blocking, delayed_syncs::DelayedSyncs, learner::Learning, logged};
use crate::retention::Expiry;

/// Beyond this many follow-ups, an urgent event waits for its own.
pub(super) const MAX_BACKLOG: usize = 16_384;
/// How long a reply without text for the model waits for its commits, so that the next call usually sees them.
const COMMIT_WAIT: Duration = Duration::from_millis(250);

/// What is left to do after an event is in the run log.
#[derive(Default)]
pub(super) struct FollowUp {
    /// `None` if there are only writes.
    pub conversation: Option<String>,
    pub writes: DeferredWrites,
    pub learning: Option<Learning>,
    /// The event's file in the spool, which stays until the run log is synced.
    pub spooled: Option<PathBuf>,
    /// Dropped once the writes are done.
    written: Option<std::sync::mpsc::Sender<()>>,
}

impl FollowUp {
    pub fn of(conversation: String) -> Self {
        Self { conversation: Some(conversation), ..Self::default() }
    }
}

pub(super) struct Backlog {
    pub sender: mpsc::Sender<FollowUp>,
    pub receiver: Mutex<mpsc::Receiver<FollowUp>>,
    /// The spool's files that are recorded, and wait for the run log's sync.
    pub replaying: parking_lot::Mutex<HashSet<PathBuf>>,
    pub delayed: DelayedSyncs,
    pub episodes: Episodes,
    pub teacher: Teacher,
    pub run_log: Arc<RunLog>,
    pub learner: Arc<Learner>,
    pub ender: Arc<Ender>,
}

impl Backlog {
    /// Makes an event durable, and passes the lessons that it completed to `announce`.
    pub(super) fn complete<T>(
        &self,
        follow_up: FollowUp,
        announce: impl FnOnce(Vec<LessonId>) -> ApiResult<T>,
    ) -> ApiResult<T> {
        follow_up.writes.run(&self.episodes);
        let synced = follow_up.conversation.as_ref().map_or(Ok(()), |id| self.sync(id));
        self.conclude(follow_up, synced, announce)
    }

    fn sync(&self, conversation: &str) -> ApiResult<()> {
        self.delayed.cancel(conversation);
        Ok(self.run_log.sync(conversation)?)
    }

    /// Leaves `follow_up` to the background task.
    pub(super) fn postpone(&self, follow_up: FollowUp) {
        // The queue is full, or the daemon is stopping.
        if let Err(refused) = self.sender.try_send(follow_up) {
            logged("sync a run", self.complete(refused.into_inner(), |learned| self.teacher.announce_later(&learned)));
        }
    }

    /// Like [`Self::postpone`], but delays the sync if no learning waits for it.
    pub(super) fn postpone_sharing_sync(&self, mut follow_up: FollowUp) {
        if let (Some(id), None) = (&follow_up.conversation, follow_up.learning) {
            self.delayed.add(id);
            // The background task takes the last delayed syncs after it has closed the queue.
            if !self.sender.is_closed() {
                follow_up.conversation = None;
            }
        }
        if follow_up.conversation.is_some() || !follow_up.writes.is_empty() {
            self.postpone(follow_up);
        }
    }

    /// Like [`Self::postpone`], but waits up to [`COMMIT_WAIT`] for the writes.
    pub(super) fn postpone_briefly(&self, follow_up: FollowUp) {
        let is_awaited = !follow_up.writes.is_empty();
        let (sender, written) = std::sync::mpsc::channel();
        self.postpone(FollowUp { written: Some(sender), ..follow_up });
        if is_awaited && written.recv_timeout(timing::wait(COMMIT_WAIT)) == Err(RecvTimeoutError::Timeout) {
            tracing::debug!("replying before a step's commits");
        }
    }

    /// Waits for the follow-ups that are postponed now.
    pub(super) fn await_backlog(&self) {
        for id in self.delayed.take_all() {
            self.postpone(FollowUp::of(id));
        }
        // The first marker is reached once the earlier writes are done. The second lands in a later batch, which starts
        // only after the syncs and the learning.
        for _ in 0..2 {
            let (sender, written) = std::sync::mpsc::channel();
            self.postpone(FollowUp { written: Some(sender), ..FollowUp::default() });
            written.recv().unwrap_or_default();
        }
    }

    /// Completes postponed follow-ups until `stop`, and then those that still wait.
    pub(super) async fn work_off_backlog(self: Arc<Self>, stop: &CancellationToken) {
        let mut receiver = self.receiver.lock().await;
        loop {
            let mut batch = Vec::new();
            let due = tokio::select! {
                _ = receiver.recv_many(&mut batch, MAX_BACKLOG) => Vec::new(),
                due = self.delayed.take_due() => due,
                () = stop.cancelled() => Vec::new(),
            };
            batch.extend(due.into_iter().map(FollowUp::of));
            if stop.is_cancelled() {
                receiver.close();
                receiver.recv_many(&mut batch, MAX_BACKLOG).await;
                batch.extend(self.delayed.take_all().into_iter().map(FollowUp::of));
                if batch.is_empty() {
                    return;
                }
            }
            let work = |service: &Self| {
                service.complete_all(batch);
                Ok(())
            };
            logged("sync runs", blocking(&self, work).await);
        }
    }

    fn complete_all(&self, mut batch: Vec<FollowUp>) {
        for follow_up in &mut batch {
            follow_up.writes.run(&self.episodes);
            follow_up.written = None;
        }
        let mut synced = BTreeMap::new();
        for id in batch.iter().filter_map(|follow_up| follow_up.conversation.clone()) {
            synced.entry(id).or_insert_with_key(|id| self.sync(id));
        }
        for follow_up in batch {
            let synced = follow_up.conversation.as_ref().and_then(|id| synced.get(id)).cloned().unwrap_or(Ok(()));
            logged("sync a run", self.conclude(follow_up, synced, |learned| self.teacher.announce_later(&learned)));
        }
    }

    fn learn(&self, id: &str, learning: Learning) -> ApiResult<Vec<LessonId>> {
        match learning {
            Learning::End => self.ender.expire(id, Expiry::End).map(|()| Vec::new()),
            _ => self.learner.teach(id, learning),
        }
    }

    /// Learns and announces once the run log is synced, and then removes the event from the spool.
    fn conclude<T>(
        &self,
        FollowUp { conversation, learning, spooled, .. }: FollowUp,
        synced: ApiResult<()>,
        announce: impl FnOnce(Vec<LessonId>) -> ApiResult<T>,
    ) -> ApiResult<T> {
        if let Some(id) = &conversation {
            logged("compact a run", self.learner.compact(id));
        }
        let result = synced.and_then(|()| match conversation.zip(learning) {
            None => announce(Vec::new()),
            Some((id, learning)) => self.run_log.learning(&id, || announce(logged("learn", self.learn(&id, learning)))),
        });
        let Some(path) = spooled else { return result };
        let result = result.and_then(|value| Ok(files::remove(&path).map(|_| value)?));
        self.replaying.lock().remove(&path);
        result
    }
}
