//! When the daemon replays the spool, looks for outages and unanswered episodes, and applies retention.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_api::ApiResult;
use folklore_pacing::{Pacer, timing};
use tokio_util::sync::CancellationToken;

use super::{Conversations, blocking, logged};
use crate::{outages, retention};

const REPLAY_INTERVAL: Duration = Duration::from_secs(1);
/// A hook that spools has usually reached the daemon first, which is activity. This finds the events of the others,
/// such as a hook in a sandbox without network access.
const IDLE_REPLAY_INTERVAL: Duration = Duration::from_secs(30);
const RETRY_INTERVAL: Duration = Duration::from_secs(15);
const MAX_EPISODE_INTERVAL: Duration = Duration::from_secs(60);

/// When each job is next due.
#[derive(Clone, Copy)]
struct Deadlines {
    outages: Instant,
    /// `None` if reflection is off.
    episodes: Option<Instant>,
    /// Only an open conversation can have an unanswered episode, and only activity or a replay opens one.
    may_have_open: bool,
    sweep: Instant,
    /// The catalogue's revision at the latest sweep of the receipts. Any other may have an erasure.
    swept_revision: Option<u64>,
}

impl Deadlines {
    /// Outages do not count, because they begin and end with activity.
    fn max_sleep(&self) -> Duration {
        let next = match self.episodes {
            Some(episodes) if self.may_have_open => episodes.min(self.sweep),
            _ => self.sweep,
        };
        next.saturating_duration_since(Instant::now()).min(timing::interval(IDLE_REPLAY_INTERVAL))
    }
}

impl Conversations {
    pub(super) async fn poll(self: Arc<Self>, stop: &CancellationToken) {
        let mut pacer = Pacer::new(REPLAY_INTERVAL);
        let now = Instant::now();
        let episodes = self.lesson_writer.episode_wait().map(|_| now);
        let mut due = Deadlines { outages: now, episodes, may_have_open: true, sweep: now, swept_revision: None };
        while !stop.is_cancelled() {
            let is_awake = pacer.is_awake();
            let until = stop.clone();
            // All jobs share one visit to the blocking pool, because each visit wakes several threads.
            let round = blocking(&self, move |service| {
                let replayed = service.recorder.replay_unsynced();
                Ok((replayed, service.run_due_jobs(due, is_awake, &until)))
            });
            let replayed = round.await.and_then(|(replayed, next)| {
                due = next;
                replayed
            });
            if replayed.is_ok() {
                let max_sleep = due.max_sleep().min(self.lesson_writer.intake.next_release().unwrap_or(Duration::MAX));
                stop.run_until_cancelled(pacer.next_round(max_sleep)).await;
            } else {
                logged("replay queued events", replayed);
                stop.run_until_cancelled(tokio::time::sleep(RETRY_INTERVAL)).await;
            }
        }
    }

    fn run_due_jobs(&self, mut due: Deadlines, is_awake: bool, stop: &CancellationToken) -> Deadlines {
        // The cause that an outage's notice names can change without activity.
        if Instant::now() >= due.outages && (is_awake || !self.notices.outages.is_empty()) {
            logged("check the banks' health", self.notices.outages.poll());
            due.outages = Instant::now() + outages::POLL_INTERVAL;
        }
        if let Some(wait) = self.lesson_writer.episode_wait()
            && due.episodes.is_some_and(|time| Instant::now() >= time)
        {
            let has_open = self.learner.reflect_on_unanswered(wait);
            due.may_have_open = !matches!(has_open, Ok(false));
            logged("find unanswered episodes", has_open);
            due.episodes = Some(Instant::now() + (wait / 2).min(MAX_EPISODE_INTERVAL));
        }
        due.may_have_open |= is_awake;
        if self.gateways.expire() {
            self.gateways.save();
        }
        logged("queue the held runs", self.lesson_writer.intake.release_due());
        let revision = self.ingest.catalogue().revision();
        if due.swept_revision.replace(revision) != Some(revision) {
            logged("erase lessons from receipts", self.receipts.sweep_receipts());
            logged("erase lessons from standby briefings", self.erase_standby_briefings());
        }
        if Instant::now() >= due.sweep {
            logged("apply retention", self.sweep(stop));
            due.sweep = Instant::now() + retention::check_interval(&self.settings);
        }
        due
    }

    /// Completes urgent events, replays the spool, records traces, polls for outages and applies retention until `stop`.
    pub async fn maintain(self: Arc<Self>, stop: CancellationToken) {
        // The first event need not wait for the indexes of paths and decisions.
        let ingest = self.ingest.clone();
        tokio::task::spawn_blocking(move || {
            ingest.library().index_paths();
            ingest.library().index_decisions();
        });
        tokio::join!(
            self.backlog.clone().work_off_backlog(&stop),
            self.clone().poll(&stop),
            self.telemetry.clone().record_traces(&stop)
        );
        logged("save the counts of the sample", blocking(&self, |it| it.lesson_writer.save_sample()).await);
        logged("save the error history", blocking(&self, |service| service.teacher.save()).await);
    }

    fn sweep(&self, stop: &CancellationToken) -> ApiResult<()> {
        let expired =
            retention::expired(&self.settings, self.run_log.files()?, |id| self.run_log.is_outside_production(id));
        for (id, expiry) in expired.iter().take_while(|_| !stop.is_cancelled()) {
            logged("expire a run", self.run_log.learning(id, || self.ender.expire(id, *expiry)));
        }
        logged("delete the files of ended recorded runs", self.live_runs.sweep());
        logged("erase the copies of lessons, and old receipts", self.erase_copies());
        logged("save the counts of the sample", self.lesson_writer.save_sample());
        logged("delete old digests, corrections and graded runs", self.lesson_writer.sweep());
        logged("store the lessons that a declaration releases", self.teacher.release_declared());
        self.episodes.sweep().and_then(|()| self.teacher.save())
    }
}
