//! Decides when an agent's runs are read: soon at first, then ever more rarely, and quickly again after a change.
//! A run with feedback is always read, and soon.
//!
//! The decision depends only on the kept runs, so a restart forgets nothing.

#[cfg(test)]
mod tests;

use std::{collections::BTreeSet, time::Duration};

use folklore_pacing::timing;

use super::{
    RUNS_OF_CALL,
    signals::{Kind, stopped_script},
};
use crate::evidence::{EvidenceEntry, MAX_HOLD_MS};

const FIRST_CALL_RUNS: usize = 5;
/// The runs between two calls double up to this number.
const MAX_RUNS_BETWEEN_CALLS: usize = 256;
/// Until so many runs are read, the playbook is young: every run is read, and a new error gets a call at once.
pub(super) const YOUNG_RUNS: usize = 32;
/// How long a run waits for others. Both pauses grow with the runs that are read.
const ROUTINE_PAUSE: Duration = Duration::from_secs(15 * 60);
const NEWS_PAUSE: Duration = Duration::from_secs(15);
const RUNS_PER_DOUBLING: usize = 4;
/// The runs with feedback that one call reads, if they are short.
pub(super) const MAX_FEEDBACK_RUNS: usize = 8;
/// Where feedback is common, it waits longer for a full call, up to this limit.
const MAX_FEEDBACK_PAUSE: Duration = Duration::from_secs(5 * 60);
/// A known error surges if it is in most of the latest runs, and was rare in those before them.
const SURGE_RUNS: usize = 5;
const SURGE_ERRORS: usize = 3;
const RUNS_BEFORE_SURGE: usize = 32;
/// A rare error is in one of so many runs at most.
const RARE_RUNS: usize = 16;
/// Scripts often stop for the model's own mistakes, so it takes a series of such runs to show a change. Before that, one
/// of [`UNCOMMON_RUNS`] may have had a stop.
const SERIES_OF_STOPS: usize = 3;
const UNCOMMON_RUNS: usize = 4;
/// Where new signals keep coming, as with a caller's name in each error, one must recur more often to be a change.
const NEW_SIGNALS_PER_OCCURRENCE: usize = 4;
const RECENT_RUNS: usize = 128;
/// Between rare calls, the first few routine runs are held, and the last ones. Each held run will get a job.
const FIRST_HELD: usize = 4;
const MAX_HELD: usize = 32;

/// What the pace needs to know of a kept run.
#[derive(Clone, Copy)]
pub(super) struct PacedRun<'a> {
    pub is_held: bool,
    pub has_feedback: bool,
    pub steps: usize,
    pub signals: &'a [String],
}

impl<'a> PacedRun<'a> {
    pub fn of(run: &'a EvidenceEntry) -> Self {
        Self {
            is_held: run.state.held_until().is_some(),
            has_feedback: run.has_feedback,
            steps: run.steps,
            signals: &run.signals,
        }
    }

    pub fn has_failed_routine(self) -> bool {
        Kind::Routine.among(self.signals).next().is_some()
    }
}

/// An agent's runs before the one that is being decided, oldest first.
pub(super) struct History<'r, 'a> {
    all: &'r [PacedRun<'a>],
    /// The number of those that have had their call.
    read: usize,
    /// The signals of these.
    known: BTreeSet<&'a String>,
    median_steps: usize,
}

impl<'r, 'a> History<'r, 'a> {
    pub fn new(all: &'r [PacedRun<'a>], read: usize) -> Self {
        let mut steps = Vec::from_iter(all.iter().map(|run| run.steps));
        steps.sort_unstable();
        let known = all[..read].iter().flat_map(|run| run.signals).collect();
        Self { all, read, known, median_steps: steps.get(steps.len() / 2).copied().unwrap_or(usize::MAX) }
    }

    /// Whether a run has more to teach than most: it is stuck or unusually long, or has a failed routine or a new error.
    pub fn is_notable(&self, run: PacedRun<'_>) -> bool {
        Kind::Stuck.among(run.signals).next().is_some()
            || run.has_failed_routine()
            || run.steps > self.median_steps.saturating_mul(2)
            || self.unknown(run, Kind::Error).next().is_some()
    }

    fn unread(&self) -> &'r [PacedRun<'a>] {
        &self.all[self.read..]
    }

    fn unknown<'s>(&self, run: PacedRun<'s>, kind: Kind) -> impl Iterator<Item = &'s String> {
        kind.among(run.signals).filter(|signal| !self.known.contains(signal))
    }

    /// The runs from position `from` on that were the first to have some signal of a kind.
    fn firsts(&self, kind: Kind, from: usize) -> usize {
        let mut seen = BTreeSet::new();
        let mut firsts = 0;
        for (at, run) in self.all.iter().enumerate() {
            let new = kind.among(run.signals).filter(|signal| seen.insert(*signal)).count();
            firsts += usize::from(new > 0 && at >= from);
        }
        firsts
    }

    /// Whether a signal that the writer does not know has now come again.
    fn shows_change(&self, run: PacedRun<'_>, kind: Kind) -> bool {
        let noise = || self.firsts(kind, self.all.len().saturating_sub(RECENT_RUNS)) / NEW_SIGNALS_PER_OCCURRENCE;
        self.read > 0 && self.unknown(run, kind).any(|signal| count(self.unread(), signal) > noise())
    }

    /// Whether a call that used to work has started to fail, with an error that was rare so far.
    fn shows_surge(&self, run: PacedRun<'_>) -> bool {
        let start = self.read.max(self.all.len().saturating_sub(SURGE_RUNS - 1));
        let (before, latest) = self.all.split_at(start);
        let before = &before[before.len().saturating_sub(RUNS_BEFORE_SURGE)..];
        let last_read = &self.all[self.read.saturating_sub(SURGE_RUNS)..self.read];
        let was_rare = |signal| RARE_RUNS * count(before, signal) <= before.len() && count(last_read, signal) < 2;
        let surges = |signal| count(latest, signal) + 1 >= SURGE_ERRORS && was_rare(signal);
        let mut known_errors = Kind::Error.among(run.signals).filter(|signal| self.known.contains(signal));
        before.len() >= RUNS_OF_CALL && known_errors.any(surges)
    }

    /// Whether a script has stopped in each of the latest runs, which was uncommon in those that the writer has read.
    fn shows_series_of_stops(&self, run: PacedRun<'_>) -> bool {
        let stop = stopped_script();
        let series = self.unread().iter().chain([&run]).rev().take_while(|it| it.signals.contains(&stop)).count();
        let read = &self.all[self.read.saturating_sub(RUNS_BEFORE_SURGE)..self.read];
        series >= SERIES_OF_STOPS && UNCOMMON_RUNS * count(read, &stop) <= read.len()
    }

    /// How long a run with feedback waits for further ones. A reviewer often corrects several runs in one sitting.
    fn pause_for_feedback(&self) -> Duration {
        if self.all.iter().filter(|it| it.has_feedback && it.is_held).count() + 1 >= MAX_FEEDBACK_RUNS {
            return Duration::ZERO;
        }
        let recent = self.all.iter().rev().take(RECENT_RUNS).filter(|it| it.has_feedback).count();
        doubled(NEWS_PAUSE, recent / MAX_FEEDBACK_RUNS).min(MAX_FEEDBACK_PAUSE)
    }

    /// How long a signal that the writer does not know waits. Each further one of its kind waits for more runs.
    fn pause_for_new(&self, kind: Kind) -> Duration {
        let earlier = self.firsts(kind, self.all.len().saturating_sub(RECENT_RUNS));
        if self.unread().len() + 1 > earlier * earlier { Duration::ZERO } else { doubled(NEWS_PAUSE, earlier) }
    }
}

/// Zero if `run` is to be read now, and `None` if no call needs it. `before` has the agent's other runs, oldest first.
pub(super) fn hold_ms(run: PacedRun<'_>, before: &[PacedRun<'_>]) -> Option<u64> {
    let history = History::new(before, before.iter().take_while(|it| !it.is_held).count());
    let read = history.read;
    let unread = history.unread().len() + 1;
    let due = if read < FIRST_CALL_RUNS { FIRST_CALL_RUNS } else { read.clamp(RUNS_OF_CALL, MAX_RUNS_BETWEEN_CALLS) };
    let has_changed = Kind::RECURRING.iter().any(|kind| history.shows_change(run, *kind))
        || history.unknown(run, Kind::Suspension).next().is_some();
    if unread >= due || has_changed || history.shows_surge(run) || history.shows_series_of_stops(run) {
        return Some(0);
    }
    let mut pause = doubled(ROUTINE_PAUSE, read / RUNS_PER_DOUBLING);
    if read < YOUNG_RUNS && history.unknown(run, Kind::Error).next().is_some() {
        pause = pause.min(history.pause_for_new(Kind::Error));
    }
    let has_new_failure = history.unknown(run, Kind::Routine).next().is_some();
    if has_new_failure {
        pause = pause.min(history.pause_for_new(Kind::Routine));
    }
    if run.has_feedback {
        pause = pause.min(history.pause_for_feedback());
    }
    let held = history.unread().iter().filter(|it| it.is_held).count();
    let is_news = history.is_notable(run) || history.unknown(run, Kind::Tools).next().is_some();
    let is_needed = run.has_feedback
        || has_new_failure
        || read < YOUNG_RUNS
        || held < FIRST_HELD
        || due - unread < RUNS_OF_CALL
        || (is_news && held < MAX_HELD);
    is_needed.then(|| timing::interval(pause).as_millis() as u64)
}

fn count(runs: &[PacedRun<'_>], signal: &String) -> usize {
    runs.iter().filter(|run| run.signals.contains(signal)).count()
}

fn doubled(pause: Duration, times: usize) -> Duration {
    let factor = 2_u32.saturating_pow(u32::try_from(times).unwrap_or(u32::MAX));
    pause.saturating_mul(factor).min(Duration::from_millis(MAX_HOLD_MS))
}
