//! Joins tool spans and separate results to the calls that the model made.

use std::cmp::Reverse;

use folklore_fixes::step::{StepStatus, exited_observation};

use super::turn::{Call, Turn};

/// The turns on either side of a result or a tool span among which its call is looked for.
const MAX_DISTANCE: usize = 512;

/// Takes turns in their order. A result or a tool span whose call is not among them stays in its place.
pub(super) fn pair(turns: Vec<Turn>) -> Vec<Turn> {
    let mut turns: Vec<Option<Turn>> = turns.into_iter().map(Some).collect();
    // Results come first, because the text that the model saw is preferred to the tool's own.
    for at in 0..turns.len() {
        let Some(Turn::Result(result)) = &turns[at] else { continue };
        let waiting = calls_near(&turns, at).filter(|(_, call)| call.observation.is_none() && call.may_be(result));
        let found = waiting.filter(|(place, _)| *place < at).last().map(|(place, _)| place);
        if let Some(place) = found {
            join(&mut turns, place, at);
        }
    }
    let mut has_run = vec![false; turns.len()];
    for at in 0..turns.len() {
        let Some(Turn::Execution(execution)) = &turns[at] else { continue };
        let waiting = calls_near(&turns, at).filter(|(place, call)| !has_run[*place] && call.may_be(execution));
        let fits = waiting.map(|(place, call)| (Fit::of(call, execution, place < at), Reverse(place)));
        if let Some((_, Reverse(place))) = fits.filter(|(fit, _)| fit.is_enough()).max() {
            has_run[place] = true;
            join(&mut turns, place, at);
        }
    }
    turns.into_iter().flatten().collect()
}

/// The signs that a tool's span belongs to a call, the strongest first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Fit {
    has_same_id: bool,
    was_requested: bool,
    has_same_action: bool,
}

impl Fit {
    fn of(call: &Call, execution: &Call, is_earlier: bool) -> Self {
        Self {
            has_same_id: call.id.is_some() && call.id == execution.id,
            was_requested: call.is_output && is_earlier,
            has_same_action: call.action == execution.action,
        }
    }

    fn is_enough(&self) -> bool {
        self.has_same_id || self.was_requested || self.has_same_action
    }
}

fn calls_near(turns: &[Option<Turn>], at: usize) -> impl Iterator<Item = (usize, &Call)> {
    let places = at.saturating_sub(MAX_DISTANCE)..turns.len().min(at + MAX_DISTANCE);
    places.filter_map(|place| match &turns[place] {
        Some(Turn::Call(call)) => Some((place, call)),
        _ => None,
    })
}

/// Moves the result or the tool span at `from` into the call at `to`.
fn join(turns: &mut [Option<Turn>], to: usize, from: usize) {
    let Some(Turn::Result(report) | Turn::Execution(report)) = turns[from].take() else { return };
    let Some(Turn::Call(call)) = &mut turns[to] else { return };
    if !call.has_arguments && report.has_arguments {
        call.action = report.action;
    }
    let is_failure = |text: &str| StepStatus::of(text).is_failure();
    call.observation = match (call.observation.take(), report.observation) {
        // A model is often not told that the text it gets is an error.
        (Some(seen), Some(reported)) if is_failure(&reported) && !is_failure(&seen) => {
            Some(if reported.ends_with(&seen) { reported } else { exited_observation(1, &seen) })
        }
        (seen, reported) => seen.or(reported),
    };
}
