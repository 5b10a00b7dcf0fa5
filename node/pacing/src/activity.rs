//! Lets background tasks sleep while nothing happens.
//!
//! Whatever can give them work calls [`note`]: a request, a commit, a peer that comes or goes. Each task has a
//! [`Pacer`], which runs it at its own interval until the process has been quiet for [`LINGER`]. The task then sleeps
//! until the next activity or its own deadline. Noting activity wakes only the tasks that are asleep, so a busy daemon
//! pays for one round an interval, however many events there are.

use std::{sync::LazyLock, time::Duration};

use tokio::{
    sync::watch,
    time::{Instant, sleep_until, timeout_at},
};

use crate::timing;

/// Work can appear a moment after its cause. A hook spools its event once it has given up on the reply, and the
/// catalogue needs two rounds to see that a burst has ended.
const LINGER: Duration = Duration::from_secs(10);

/// Until when the tasks stay awake. Daemons that share a process only cause each other needless rounds.
static AWAKE_UNTIL: LazyLock<watch::Sender<Instant>> = LazyLock::new(|| watch::Sender::new(Instant::now()));

/// Wakes the background tasks. Call it after the change that they are to find.
pub fn note() {
    AWAKE_UNTIL.send_modify(|until| *until = Instant::now() + timing::interval(LINGER));
}

static LESSON_CHANGES: LazyLock<watch::Sender<()>> = LazyLock::new(|| watch::Sender::new(()));

/// Wakes the tasks that [watch the lessons](lesson_changes). Call it after work that may have changed one.
pub fn note_lesson_change() {
    LESSON_CHANGES.send_replace(());
}

pub fn lesson_changes() -> watch::Receiver<()> {
    LESSON_CHANGES.subscribe()
}

/// Notes activity at the start and at the end of some work, even if the work is cancelled.
pub struct Busy(());

impl Busy {
    pub fn begin() -> Self {
        note();
        Self(())
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        note();
    }
}

/// Times the rounds of one background task.
pub struct Pacer {
    awake_until: watch::Receiver<Instant>,
    interval: Duration,
    last_round: Instant,
    /// When the current wait began.
    waiting_since: Option<Instant>,
    /// The time of the next round, once activity has called for one.
    due: Option<Instant>,
}

impl Pacer {
    /// The first round comes after `interval`, with or without activity.
    pub fn new(interval: Duration) -> Self {
        Self::following(AWAKE_UNTIL.subscribe(), interval)
    }

    fn following(awake_until: watch::Receiver<Instant>, interval: Duration) -> Self {
        let now = Instant::now();
        Self { awake_until, interval, last_round: now, waiting_since: None, due: Some(now + interval) }
    }

    /// Whether there was activity shortly before the latest round, or since.
    pub fn is_awake(&self) -> bool {
        *self.awake_until.borrow() > self.last_round
    }

    /// Waits for the next round, which comes one interval after activity, or after `max_sleep` without any. Rounds are
    /// at least one interval apart. Cancel safe.
    pub async fn next_round(&mut self, max_sleep: Duration) {
        let deadline = *self.waiting_since.get_or_insert_with(Instant::now) + max_sleep.max(self.interval);
        if self.due.is_none() {
            // This compares times instead of consuming a notification, so activity during a round is not lost.
            let last_round = self.last_round;
            let _ = timeout_at(deadline, self.awake_until.wait_for(|until| *until > last_round)).await;
        }
        let due = *self.due.get_or_insert_with(|| Instant::now() + self.interval);
        sleep_until(due.min(deadline)).await;
        self.last_round = Instant::now();
        self.waiting_since = None;
        self.due = None;
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    const NEVER: Duration = Duration::from_secs(86_400);
    const PATIENCE: Duration = Duration::from_secs(120);

    async fn after_first_round() -> (watch::Sender<Instant>, Pacer) {
        let (awake_until, receiver) = watch::channel(Instant::now());
        let mut pacer = Pacer::following(receiver, Duration::from_millis(1));
        round(&mut pacer, NEVER).await;
        (awake_until, pacer)
    }

    async fn round(pacer: &mut Pacer, max_sleep: Duration) {
        tokio::time::timeout(PATIENCE, pacer.next_round(max_sleep)).await.expect("a round");
    }

    /// Begins a wait and cancels it.
    fn is_asleep(pacer: &mut Pacer) -> bool {
        pacer.next_round(NEVER).now_or_never().is_none() && pacer.due.is_none()
    }

    #[tokio::test]
    async fn a_task_sleeps_until_activity_and_again_after_it() {
        let (awake_until, mut pacer) = after_first_round().await;
        assert!(is_asleep(&mut pacer));
        let activity = async { awake_until.send_replace(Instant::now() + NEVER) };
        tokio::join!(round(&mut pacer, NEVER), activity);
        round(&mut pacer, NEVER).await;
        assert!(pacer.is_awake());

        awake_until.send_replace(Instant::now());
        round(&mut pacer, NEVER).await;
        assert!(is_asleep(&mut pacer) && !pacer.is_awake());
    }

    #[tokio::test]
    async fn activity_that_ended_during_a_long_round_causes_another() {
        let (awake_until, mut pacer) = after_first_round().await;
        awake_until.send_replace(pacer.last_round + Duration::from_nanos(1));
        round(&mut pacer, NEVER).await;
        assert!(is_asleep(&mut pacer));
    }

    #[tokio::test]
    async fn a_deadline_ends_the_sleep_however_often_the_wait_is_cancelled() {
        let (_awake_until, mut pacer) = after_first_round().await;
        let began = Instant::now();
        while pacer.next_round(Duration::from_millis(50)).now_or_never().is_none() {
            assert!(began.elapsed() < PATIENCE);
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }
}
