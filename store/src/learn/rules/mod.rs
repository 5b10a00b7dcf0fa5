//! The rules that need an outcome label. Each turns a pattern in a run into advice for other tasks.
//!
//! Advice names tools, arguments, record fields and categorical values. It never contains an id, an amount, a patch
//! or an answer; the evidence line points to the steps that do.

mod failing_tests;
mod mistakes;
mod procedure;
mod reference;
mod restrictions;
mod trace;

pub use failing_tests::failing_tests_reason;

use super::draft::Advice;
use super::quote::Side;
use super::verdict::compare;
use crate::run::{Run, RunStatus};
use trace::Trace;

/// Names listed in one sentence.
const MAX_LISTED: usize = 4;

/// Advice from one labelled run, most useful first.
pub(super) fn from_run(run: &Run) -> Vec<Advice> {
    let trace = Trace::new(run, Side::Only);
    if run.outcome.status == RunStatus::Success {
        let advice = [procedure::advice(&trace), restrictions::declined(&trace)];
        return advice.into_iter().flatten().collect();
    }
    let reference = reference::Reference::of_judge(run);
    let mut advice = restrictions::rejected(&trace, reference.as_ref());
    advice.extend(reference.iter().flat_map(|reference| mistakes::advice(&trace, reference)));
    advice.extend(failing_tests::advice(run));
    advice
}

/// Advice from a successful and a failed attempt at one task.
pub(super) fn from_pair(ok: &Run, failed: &Run) -> Option<Advice> {
    // A run that made exactly the expected changes failed for a reason that its calls do not show.
    if compare(failed).is_some_and(|comparison| comparison.is_empty()) {
        return None;
    }
    mistakes::contrast(&Trace::new(ok, Side::Ok), &Trace::new(failed, Side::Failed))
}

/// The first few distinct items, in order.
fn distinct<T: PartialEq>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut kept = Vec::new();
    for item in items {
        if kept.len() == MAX_LISTED {
            break;
        }
        if !kept.contains(&item) {
            kept.push(item);
        }
    }
    kept
}

/// The first few distinct names, in backquotes and joined by `separator`.
fn listed<T: std::fmt::Display>(names: impl IntoIterator<Item = T>, separator: &str) -> String {
    distinct(names.into_iter().map(|name| format!("`{name}`"))).join(separator)
}
