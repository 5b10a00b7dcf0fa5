//! Decides how long an agent's run waits for others to share a call with.
//!
//! One more run adds little to many. So a call is made once the failures have grown by half, or after a pause that
//! grows with them. The count starts again where the pass rate has fallen, and for a new subject.
//!
//! The decision depends only on the kept runs. A restart therefore forgets nothing, and a writer that likes to reword
//! its rules is called no more often than one that leaves them alone.

#[cfg(test)]
mod tests;

use std::time::Duration;

use folklore_pacing::timing;

use crate::{
    evidence::{DAY_MS, EvidenceEntry, MAX_HOLD_MS, MAX_RUNS_OF_AGENT},
    reading_plan::MAX_CASES_OF_CALL,
    run_selection::Burst,
    terms::Terms,
};

const MIN_PAUSE_MS: u64 = 15_000;
const FAILURES_PER_DOUBLING: usize = 8;
/// The failures that share a call. So many short ones leave half of a default prompt to the passes.
const MAX_BATCH: usize = 128;
/// For the wait of a pass, so many earlier runs count as one failure. An agent that never fails then comes to rest too.
const RUNS_PER_FAILURE: usize = 8;
/// More corrections in words in a day come from a routine, and not from a person who waits for each one's effect.
const MAX_URGENT_CORRECTIONS: usize = 32;
const MAX_CORRECTION_PAUSE_MS: u64 = 3_600_000;
/// A failure's new words are compared with those of at least so many failures before it.
const RECENT_FAILURES: usize = 8;
/// The first failures on a new subject have a pace of their own.
const FIRST_FAILURES_OF_SUBJECT: usize = 5;
/// A burst of grades has ended after this gap. Its first grade waits no longer than the limit.
pub(super) const BURST: Burst = Burst { max_gap: Duration::from_secs(1), max_length: Duration::from_secs(5) };

/// What the pace needs to know of a kept run.
#[derive(Clone, Copy)]
pub(super) struct PacedRun<'a> {
    pub graded_ms: u64,
    pub is_failure: bool,
    pub is_corrected_in_words: bool,
    pub is_held: bool,
    pub terms: &'a Terms,
}

impl<'a> PacedRun<'a> {
    pub fn of(run: &'a EvidenceEntry) -> Self {
        Self {
            graded_ms: run.graded_ms,
            is_failure: run.is_failure,
            is_corrected_in_words: run.is_corrected_in_words,
            is_held: run.state.held_until().is_some(),
            terms: &run.terms,
        }
    }
}

/// Zero if `run` is to be read now. `before` has the agent's other runs, oldest first.
pub(super) fn hold_ms(run: PacedRun<'_>, before: &[PacedRun<'_>]) -> u64 {
    let mut hold_ms = steady_hold_ms(run, before, MAX_HOLD_MS);
    if run.is_corrected_in_words {
        hold_ms = hold_ms.min(correction_hold_ms(run, before));
    }
    if run.is_failure {
        if let Some(since) = since_fall(before) {
            hold_ms = hold_ms.min(steady_hold_ms(run, since, MAX_HOLD_MS));
        }
        if let Some(failures) = on_new_subject(run, before) {
            hold_ms = hold_ms.min(steady_hold_ms(run, &failures, MAX_HOLD_MS));
        }
    }
    hold_ms
}

/// The hold of a run that is like those `before` it.
fn steady_hold_ms(run: PacedRun<'_>, before: &[PacedRun<'_>], max_pause_ms: u64) -> u64 {
    let failures = before.iter().filter(|it| it.is_failure);
    let (held, read): (Vec<&PacedRun<'_>>, Vec<_>) = failures.partition(|it| it.is_held);
    let (known, last_call_ms) = if run.is_failure {
        (read.len(), read.last().map_or(0, |it| it.graded_ms))
    } else {
        (read.len().max(before.len() / RUNS_PER_FAILURE), run.graded_ms)
    };
    let unread_runs = before.iter().skip_while(|it| !it.is_held).count() + 1;
    if held.len() + 1 >= known.div_ceil(2).min(MAX_BATCH) || unread_runs >= MAX_CASES_OF_CALL {
        return 0;
    }
    let doublings = u32::try_from(known / FAILURES_PER_DOUBLING).unwrap_or(u32::MAX);
    let grown_ms = scaled(MIN_PAUSE_MS.saturating_mul(2_u64.saturating_pow(doublings)).min(max_pause_ms));
    // The last grades of a large batch must not wait for days.
    let history_ms = before.first().map_or(0, |first| last_call_ms.saturating_sub(first.graded_ms));
    let pause_ms = grown_ms.min(history_ms / 2).max(scaled(MIN_PAUSE_MS));
    pause_ms.saturating_sub(run.graded_ms.saturating_sub(last_call_ms))
}

fn correction_hold_ms(run: PacedRun<'_>, before: &[PacedRun<'_>]) -> u64 {
    let day_ms = scaled(DAY_MS);
    let of_day = before.iter().filter(|it| run.graded_ms.saturating_sub(it.graded_ms) < day_ms);
    if of_day.filter(|it| it.is_corrected_in_words).count() < MAX_URGENT_CORRECTIONS {
        return 0;
    }
    steady_hold_ms(run, before, MAX_CORRECTION_PAUSE_MS)
}

/// The runs since the pass rate fell, if it has with one more failure. A changed policy shows like this.
///
/// This is a likelihood-ratio test for a change point. Its threshold grows with the number of points that it tries.
fn since_fall<'r, 'a>(before: &'r [PacedRun<'a>]) -> Option<&'r [PacedRun<'a>]> {
    // Of older runs, a sweep has kept more failures than passes.
    let before = &before[before.len().saturating_sub(MAX_RUNS_OF_AGENT)..];
    let all = Tally { runs: before.len() + 1, failures: before.iter().filter(|it| it.is_failure).count() + 1 };
    let mut best_gain = 1.0 + (all.runs as f64).ln();
    let mut since = None;
    let mut earlier = Tally { runs: 0, failures: 0 };
    for run in before {
        earlier.runs += 1;
        earlier.failures += usize::from(run.is_failure);
        let later = Tally { runs: all.runs - earlier.runs, failures: all.failures - earlier.failures };
        let gain = earlier.log_likelihood() + later.log_likelihood() - all.log_likelihood();
        if later.failures * earlier.runs > earlier.failures * later.runs && gain > best_gain {
            best_gain = gain;
            since = Some(&before[earlier.runs..]);
        }
    }
    since
}

#[derive(Clone, Copy)]
struct Tally {
    runs: usize,
    failures: usize,
}

impl Tally {
    /// The log-likelihood of these runs under their own pass rate.
    fn log_likelihood(self) -> f64 {
        let counts = [self.failures, self.runs - self.failures].into_iter().filter(|count| *count > 0);
        counts.map(|count| count as f64 * (count as f64 / self.runs as f64).ln()).sum()
    }
}

/// The earlier failures on the subject of `run`, if that subject is still new. A failure opens a subject with the
/// words that no earlier one had.
fn on_new_subject<'a>(run: PacedRun<'a>, before: &[PacedRun<'a>]) -> Option<Vec<PacedRun<'a>>> {
    let failures = Vec::from_iter(before.iter().copied().filter(|it| it.is_failure));
    let mut seen = Terms::default();
    let mut new_terms = Vec::new();
    let mut novelties = Vec::new();
    for failure in failures.iter().chain([&run]) {
        let new = seen.add_new(failure.terms);
        novelties.push(failure.terms.share_in(&new));
        new_terms.push(new);
    }
    if opens_subject(&novelties) {
        return Some(Vec::new());
    }
    let is_on_subject = |opener: usize, other: &PacedRun<'_>| new_terms[opener].share_in(other.terms) >= 0.5;
    // All of an agent's first failures have new words, and they are read soon anyway.
    let openers = (RECENT_FAILURES..failures.len()).rev();
    openers
        .filter(|at| is_on_subject(*at, &run) && opens_subject(&novelties[..=*at]))
        .map(|at| Vec::from_iter(failures[at..].iter().copied().filter(|it| is_on_subject(at, it))))
        .find(|on_subject| on_subject.len() < FIRST_FAILURES_OF_SUBJECT)
}

/// Whether the last of these shares of new words stands out. Where failures often bring new words, such as the names of
/// suppliers, those are no sign of a new subject.
fn opens_subject(novelties: &[f64]) -> bool {
    let Some((own, earlier)) = novelties.split_last() else { return false };
    let recent = earlier.iter().rev().take(RECENT_FAILURES.max(earlier.len() / 2));
    let alike = recent.filter(|other| 3.0 * **other >= 2.0 * own).count();
    if 3.0 * own >= 1.0 { alike < RECENT_FAILURES / 2 } else { alike == 0 }
}

fn scaled(span_ms: u64) -> u64 {
    timing::interval(Duration::from_millis(span_ms)).as_millis() as u64
}
