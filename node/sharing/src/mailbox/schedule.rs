//! When a link syncs in the background: soon while there is work, and ever more seldom while nothing happens.
//!
//! Times are the wall clock's, because a monotonic clock may stand still while a laptop sleeps.

use std::{collections::HashMap, time::Duration};

use folklore_api::TimeMs;
use folklore_pacing::timing;
use folklore_workspace::remote;
use parking_lot::Mutex;

/// A member that has not checked in for this long is taken to be away.
pub(super) const ABSENCE: Duration = Duration::from_secs(7 * 24 * 3600);
/// The time between two pushes to a repository. It keeps them within six a minute, which GitHub recommends.
pub(super) const PUSH_SPACING: Duration = Duration::from_secs(12);
/// New records wait this long after a sync, so that a burst becomes one push.
const GATHERING: Duration = Duration::from_secs(5);
/// The pause after a failure. It doubles with each further one.
const FIRST_RETRY: Duration = Duration::from_secs(15);
/// The longest pause after failures, unless the regular one is longer.
const MAX_RETRY: Duration = Duration::from_secs(300);
/// A node that has yielded to others this often pushes anyway, because earlier releases never yield.
const MAX_DEFERRALS: u32 = 20;
/// A node that may only read tries this often whether that has changed.
const FOLLOWER_RETRY: Duration = Duration::from_secs(3600);
/// When a conversation starts, the pause is cut to the interval divided by this.
const START_DIVISOR: u32 = 4;

/// The distance between two times in either order, so that nothing waits for a clock that was set back.
pub(super) fn between(one: TimeMs, other: TimeMs) -> Duration {
    Duration::from_millis(one.0.abs_diff(other.0))
}

/// When this node last pushed to each repository. Several mailboxes can share one.
#[derive(Default)]
pub(super) struct PushLog(Mutex<HashMap<String, TimeMs>>);

impl PushLog {
    pub fn is_free(&self, url: &str) -> bool {
        self.0.lock().get(&key(url)).is_none_or(|last| allows_next_push(*last))
    }

    /// Notes a push, unless the last one was too recent. Returns whether it did.
    pub fn try_note(&self, url: &str) -> bool {
        let mut pushes = self.0.lock();
        let is_free = pushes.get(&key(url)).is_none_or(|last| allows_next_push(*last));
        if is_free {
            pushes.insert(key(url), TimeMs::now());
        }
        is_free
    }

    pub fn note(&self, url: &str) {
        self.0.lock().insert(key(url), TimeMs::now());
    }
}

fn key(url: &str) -> String {
    remote::address(url).unwrap_or_else(|| url.into())
}

/// Whether a push at `time` leaves room for another now.
pub(super) fn allows_next_push(time: TimeMs) -> bool {
    between(time, TimeMs::now()) >= timing::interval(PUSH_SPACING)
}

/// How freely a sync may push.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Pace {
    /// A user waits for the sync, so it pushes everything without pauses.
    Requested,
    /// The sync pushes only if [`PUSH_SPACING`] has passed since this node's last push.
    Spaced,
    /// That time must also have passed since the last push of any member.
    Yielding,
}

/// How a sync ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum SyncOutcome {
    Complete,
    /// Something is left to push.
    Deferred,
    Failed,
}

pub(super) struct Schedule {
    interval: Duration,
    idle_interval: Duration,
    is_running: bool,
    ended: Option<TimeMs>,
    /// When an agent last worked in the project, or records last came or went.
    active: TimeMs,
    /// A conversation has started since the latest sync began.
    is_awaited: bool,
    failures: u32,
    deferrals: u32,
    /// Keeps the nodes that yielded to one push from returning together.
    jitter: Duration,
    refused: Option<TimeMs>,
    /// The number of this node's records when the latest sync began to push. Records from peers wait for the next
    /// regular sync, because their authors usually push them.
    pub own_records: u64,
}

impl Schedule {
    pub fn new(interval: Duration, idle_interval: Duration, now: TimeMs) -> Self {
        Self {
            interval,
            idle_interval: idle_interval.max(interval),
            is_running: false,
            ended: None,
            active: now,
            is_awaited: false,
            failures: 0,
            deferrals: 0,
            jitter: Duration::ZERO,
            refused: None,
            own_records: 0,
        }
    }

    pub fn note_activity(&mut self, now: TimeMs) {
        self.active = now;
    }

    pub fn note_conversation(&mut self) {
        self.is_awaited = true;
    }

    pub fn note_refusal(&mut self, now: TimeMs) {
        self.refused = Some(now);
    }

    pub fn was_just_refused(&self, now: TimeMs) -> bool {
        self.refused.is_some_and(|time| between(time, now) < FOLLOWER_RETRY)
    }

    /// Whether a sync is due. If so, the caller must start one. `has_news` says that there are records to push.
    pub fn take_turn(&mut self, now: TimeMs, has_news: bool) -> bool {
        let is_due = self.time_left(now, has_news) == Some(Duration::ZERO);
        self.is_running |= is_due;
        is_due
    }

    /// The time until a sync is due. `None` while one runs.
    pub fn time_left(&self, now: TimeMs, has_news: bool) -> Option<Duration> {
        if self.is_running {
            return None;
        }
        let Some(ended) = self.ended else { return Some(Duration::ZERO) };
        Some(self.pause(ended, has_news).saturating_sub(between(ended, now)))
    }

    fn pause(&self, ended: TimeMs, has_news: bool) -> Duration {
        // Waiting for as long as it has been quiet doubles the pause each time.
        let quiet = Duration::from_millis(ended.0.saturating_sub(self.active.0));
        let regular = quiet.clamp(self.interval, self.idle_interval);
        let pause = if self.failures > 0 {
            timing::interval(FIRST_RETRY).saturating_mul(1 << (self.failures - 1).min(16)).min(regular.max(MAX_RETRY))
        } else if self.deferrals > 0 {
            timing::interval(PUSH_SPACING + self.jitter)
        } else if has_news {
            timing::interval(GATHERING).min(regular)
        } else {
            regular
        };
        if self.is_awaited { pause.min(timing::interval(self.interval / START_DIVISOR)) } else { pause }
    }

    /// The pace of a background sync. A retry does not yield, which would hide whether the failure lasts.
    pub fn pace(&self) -> Pace {
        if self.failures > 0 || self.deferrals >= MAX_DEFERRALS { Pace::Spaced } else { Pace::Yielding }
    }

    pub fn begin(&mut self) {
        self.is_running = true;
        self.is_awaited = false;
    }

    pub fn end(&mut self, now: TimeMs, outcome: SyncOutcome) {
        self.is_running = false;
        self.ended = Some(now);
        self.failures = if outcome == SyncOutcome::Failed { self.failures.saturating_add(1) } else { 0 };
        self.deferrals = if outcome == SyncOutcome::Deferred { self.deferrals.saturating_add(1) } else { 0 };
        self.jitter = PUSH_SPACING * (getrandom::u32().unwrap_or_default() % 1_000) / 1_000;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(seconds: u64) -> TimeMs {
        TimeMs(seconds * 1_000)
    }

    fn schedule() -> Schedule {
        Schedule::new(Duration::from_secs(60), Duration::from_secs(900), at(0))
    }

    /// The seconds at which syncs start, if each ends at once.
    fn syncs(schedule: &mut Schedule, seconds: std::ops::Range<u64>, outcome: SyncOutcome) -> Vec<u64> {
        let mut started = Vec::new();
        for second in seconds {
            if schedule.take_turn(at(second), false) {
                schedule.begin();
                schedule.end(at(second), outcome);
                started.push(second);
            }
        }
        started
    }

    #[test]
    fn a_quiet_link_backs_off_until_an_agent_works_again() {
        let mut schedule = schedule();
        assert_eq!(syncs(&mut schedule, 0..3_000, SyncOutcome::Complete), [0, 60, 120, 240, 480, 960, 1_860, 2_760]);
        schedule.note_activity(at(3_000));
        assert_eq!(syncs(&mut schedule, 3_000..3_130, SyncOutcome::Complete), [3_000, 3_060, 3_120]);
    }

    #[test]
    fn failures_back_off_until_a_conversation_starts() {
        let mut schedule = schedule();
        assert_eq!(syncs(&mut schedule, 0..800, SyncOutcome::Failed), [0, 15, 45, 105, 225, 465]);
        schedule.note_conversation();
        assert_eq!(syncs(&mut schedule, 800..805, SyncOutcome::Complete), [800]);
        schedule.note_conversation();
        assert_eq!(syncs(&mut schedule, 805..830, SyncOutcome::Complete), [815]);
    }

    #[test]
    fn a_node_does_not_yield_for_ever() {
        let mut schedule = schedule();
        for _ in 0..MAX_DEFERRALS {
            assert!(schedule.pace() == Pace::Yielding);
            schedule.end(at(0), SyncOutcome::Deferred);
        }
        assert!(schedule.pace() == Pace::Spaced);
    }

    #[test]
    fn the_pause_depends_on_the_last_outcome_and_on_new_records() {
        for (outcome, has_news, seconds) in [
            (SyncOutcome::Complete, false, 60..=60),
            (SyncOutcome::Complete, true, 5..=5),
            (SyncOutcome::Failed, true, 15..=15),
            // Half of this pause is random.
            (SyncOutcome::Deferred, true, 12..=24),
        ] {
            let mut schedule = schedule();
            schedule.end(at(0), outcome);
            let pause = schedule.time_left(at(0), has_news).unwrap().as_secs();
            assert!(seconds.contains(&pause), "{pause} s is not in {seconds:?}");
        }
    }

    #[test]
    fn no_sync_is_due_while_one_runs() {
        let mut schedule = schedule();
        assert!(schedule.take_turn(at(0), false));
        assert_eq!(schedule.time_left(at(10_000), true), None);
        assert!(!schedule.take_turn(at(10_000), true));
    }

    #[test]
    fn a_clock_that_was_set_back_delays_no_sync() {
        let mut schedule = schedule();
        schedule.end(at(100_000), SyncOutcome::Complete);
        assert!(schedule.take_turn(at(0), false));
    }

    #[test]
    fn a_follower_tries_to_push_again_after_an_hour() {
        let mut schedule = schedule();
        assert!(!schedule.was_just_refused(at(0)));
        schedule.note_refusal(at(0));
        assert!(schedule.was_just_refused(at(3_599)));
        assert!(!schedule.was_just_refused(at(3_600)));
    }
}
