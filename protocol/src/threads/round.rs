//! Anti-entropy with one neighbour: finds the threads that differ, with ever more cells and at last with a listing.
//!
//! A round only tells its initiator what to pull. The neighbour runs rounds of its own.

use std::collections::BTreeSet;

use super::{route::Route, table::Table};
use crate::{
    context::Context,
    model::{thread::ThreadKey, time::Time},
    peers::jittered,
    wire::threads::{MAX_THREAD_CELLS, ThreadMessage},
};

/// The first attempt takes 192 bytes, and each further one this many times as many.
const FIRST_CELLS: usize = 16;
const CELLS_FACTOR: usize = 16;

#[derive(Debug)]
enum Step {
    /// `changed` has the threads that the cells do not cover any more.
    Comparing {
        cells: usize,
        changed: BTreeSet<ThreadKey>,
    },
    Listing {
        after: Option<ThreadKey>,
    },
}

#[derive(Debug)]
struct Round {
    began: Time,
    step: Step,
    /// The request that is in flight for the step, and its deadline.
    request: Option<(u64, Time)>,
}

#[derive(Debug)]
pub(super) struct Rounds {
    current: Option<Round>,
    due: Time,
    /// The rounds since the last one that followed no failure.
    failures: u32,
    /// When the last round that was completed began.
    pub completed: Option<Time>,
}

impl Rounds {
    pub fn new(now: Time) -> Self {
        Self { current: None, due: now, failures: 0, completed: None }
    }

    /// Makes the next round begin no later than `at`, or than the end of the current one.
    pub fn hasten(&mut self, at: Time) {
        self.due = self.due.min(at);
    }

    /// Something was lost or refused. The next round finds it again, after a pause that grows.
    pub fn retry(&mut self, cx: &Context) {
        self.hasten(cx.now + (cx.config.busy_pause_ms << self.failures.min(16)));
    }

    /// A neighbour that refused the first round while it was starting need not wait out the pause.
    pub fn peer_is_ready(&mut self, now: Time) {
        if self.current.is_none() && self.completed.is_none() {
            self.hasten(now);
        }
    }

    pub fn note_change(&mut self, key: &ThreadKey) {
        if let Some(Round { step: Step::Comparing { changed, .. }, .. }) = &mut self.current {
            changed.insert(key.clone());
        }
    }

    /// Sends the request that is due, but asks for no page unless the link `has_room`. Returns the next deadline.
    pub fn poll(&mut self, cx: &mut Context, route: Route, table: &Table, has_room: bool) -> Option<Time> {
        if let Some((request, deadline)) = self.current.as_ref().and_then(|round| round.request)
            && deadline <= cx.now
        {
            self.abandon(cx, request);
        }
        if self.current.is_none() {
            if self.due > cx.now {
                return Some(self.due);
            }
            self.due = cx.now + jittered(cx.config.reconcile_every_ms, &mut cx.rng);
            self.failures = self.failures.saturating_add(1);
            let step = Step::Comparing { cells: FIRST_CELLS, changed: BTreeSet::new() };
            self.current = Some(Round { began: cx.now, step, request: None });
        }
        let round = self.current.as_mut()?;
        if round.request.is_none() {
            let message = match &round.step {
                Step::Comparing { cells, .. } => ThreadMessage::Compare { cells: table.first_cells(*cells) },
                Step::Listing { after } if has_room => ThreadMessage::List { after: after.clone() },
                Step::Listing { .. } => return None,
            };
            round.request = Some(route.request(cx, message));
        }
        round.request.map(|(_, deadline)| deadline)
    }

    /// Takes the round out if it waits for this request.
    fn answered(&mut self, request: u64) -> Option<Round> {
        self.current.take_if(|round| round.request.is_some_and(|(awaited, _)| awaited == request))
    }

    pub fn abandon(&mut self, cx: &Context, request: u64) {
        if self.answered(request).is_some() {
            self.retry(cx);
        }
    }

    /// Goes on with more cells, or with the listing.
    pub fn undecodable(&mut self, request: u64) {
        let Some(Round { began, step: Step::Comparing { cells, .. }, .. }) = self.answered(request) else { return };
        let step = match cells * CELLS_FACTOR {
            cells @ ..=MAX_THREAD_CELLS => Step::Comparing { cells, changed: BTreeSet::new() },
            _ => Step::Listing { after: None },
        };
        self.current = Some(Round { began, step, request: None });
    }

    /// Completes the round. Returns when it began, and the threads about which its result says nothing.
    pub fn decoded(&mut self, request: u64, is_healthy: bool) -> Option<(Time, BTreeSet<ThreadKey>)> {
        let Round { began, step: Step::Comparing { changed, .. }, .. } = self.answered(request)? else { return None };
        self.completed = Some(began);
        if is_healthy {
            self.failures = 0;
        }
        Some((began, changed))
    }

    /// Goes on after the key `last`, or completes the round. Returns when it began, if the page was awaited.
    pub fn listed(&mut self, request: u64, last: Option<&ThreadKey>) -> Option<Time> {
        let Round { began, step: Step::Listing { after }, .. } = self.answered(request)? else { return None };
        if last > after.as_ref() {
            self.current = Some(Round { began, step: Step::Listing { after: last.cloned() }, request: None });
        } else {
            self.completed = Some(began);
        }
        Some(began)
    }
}
