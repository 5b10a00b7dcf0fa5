//! Rule-based lesson extraction (the `extractive` backend).
//!
//! - `recovery` needs no label: errors that a run overcame, and a user's standing corrections.
//! - `rules` needs one: tool procedures from successes, kinds of mistake from failures, and contrasts of the two.
//!
//! A lesson is advice for other tasks. A run that offers only its own patch or answer gives no lesson, and the reason
//! is reported. Extraction is pure and deterministic; the simulator runs it too.

mod draft;
pub mod moves;
pub mod quote;
mod recovery;
mod rules;
pub mod task;
mod verdict;

pub use draft::{CONTENT_BUDGET_BYTES, Draft, Given, INDUCED_BY, digest_together, evidence, is_relearned};
pub use rules::failing_tests_reason;
pub use verdict::{Comparison, Difference, compare, explain_verdict};

use crate::run::{Run, RunStatus};
use draft::{assemble, with_runs};
use quote::Sources;
use std::collections::BTreeMap;

/// The maximum number of label-based lessons from one run.
pub const MAX_LESSONS_A_RUN: usize = 3;
/// Contrasts taken from the runs of one task.
pub const MAX_CONTRASTS: usize = 5;

/// A lookup that finds no lesson, for runs whose injected lessons are absent or unknown.
pub const NONE_GIVEN: Given<'static> = &|_| None;

/// Why a run, or one rule applied to it, produced no lesson.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NoLesson {
    /// The run's source line.
    pub run: String,
    /// A one-line explanation.
    pub reason: String,
}

/// The result of extraction.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Induced {
    /// The lessons.
    pub lessons: Vec<Draft>,
    /// Explanations for the runs and rules that produced no lesson.
    pub no_lesson: Vec<NoLesson>,
}

impl Induced {
    fn refuse(&mut self, run: &Run, reason: impl Into<String>) {
        self.no_lesson.push(NoLesson { run: run.source.clone(), reason: reason.into() });
    }
}

/// Lessons from one run: its recoveries and user corrections, then at most [`MAX_LESSONS_A_RUN`] from its label.
///
/// A recovery with the tag [`folklore_fixes::tags::UNCONFIRMED`] should not be taught on this run's evidence alone.
#[must_use]
pub fn from_run(run: &Run, given: Given<'_>) -> Induced {
    let unlabelled = recovery::lessons(run, given);
    let mut out = from_label(run, given);
    if !unlabelled.is_empty() {
        out.no_lesson.clear();
    }
    out.lessons.splice(0..0, unlabelled);
    out
}

fn from_label(run: &Run, given: Given<'_>) -> Induced {
    let mut out = Induced::default();
    if run.outcome.status == RunStatus::Unknown {
        out.refuse(
            run,
            "it fixed no reusable error and has no outcome label; \
             add one with 'folklore end --outcome' or 'folklore import --outcomes'",
        );
        return out;
    }
    let advice = rules::from_run(run);
    if advice.is_empty() {
        out.refuse(
            run,
            if run.steps.is_empty() { "it has no steps" } else { "nothing in it transfers to another task" },
        );
    }
    for advice in advice.into_iter().take(MAX_LESSONS_A_RUN) {
        match assemble(advice, Sources { first: run, second: None }, given) {
            Ok(draft) => out.lessons.push(draft),
            Err(rejection) => out.refuse(run, rejection.to_string()),
        }
    }
    out
}

/// Contrasts each failed attempt at one task with a successful one. Gives at most [`MAX_CONTRASTS`] distinct lessons.
#[must_use]
pub fn contrast(runs: &[&Run], given: Given<'_>) -> Induced {
    let mut out = Induced::default();
    let with_status =
        |status| runs.iter().copied().filter(move |run| run.outcome.status == status && !run.steps.is_empty());
    if with_status(RunStatus::Success).next().is_none() {
        return out;
    }
    for failed in with_status(RunStatus::Failure) {
        let draft = with_status(RunStatus::Success).find_map(|ok| {
            Some(assemble(rules::from_pair(ok, failed)?, Sources { first: ok, second: Some(failed) }, given))
        });
        match draft {
            Some(Ok(draft)) if out.lessons.iter().any(|known| known.fields.title == draft.fields.title) => {}
            Some(Ok(draft)) if out.lessons.len() < MAX_CONTRASTS => out.lessons.push(draft),
            Some(Ok(_)) => out.refuse(failed, format!("more than {MAX_CONTRASTS} contrasts of one task")),
            Some(Err(rejection)) => out.refuse(failed, rejection.to_string()),
            None => out.refuse(failed, "no difference from the success transfers to another task"),
        }
    }
    out
}

/// The lessons of [`separately`], followed by the contrasts of each task.
#[must_use]
pub fn induce(runs: &[Run], given: Given<'_>) -> Induced {
    let mut out = separately(runs, given);
    for attempts in by_task(runs).values() {
        let contrasts = contrast(attempts, given);
        out.lessons.extend(contrasts.lessons);
        out.no_lesson.extend(contrasts.no_lesson);
    }
    out
}

/// The lessons of each run by itself, ordered by task key and then by input order.
///
/// Lessons with equal kind, title, task and tags become one, whose evidence counts all their runs.
#[must_use]
pub fn separately(runs: &[Run], given: Given<'_>) -> Induced {
    let (lessons, no_lesson) = with_sources(runs, given);
    Induced { lessons: lessons.into_iter().map(|(draft, _)| draft).collect(), no_lesson }
}

/// Like [`separately`], but pairs each lesson with the runs it came from.
#[must_use]
pub fn with_sources<'a>(runs: &'a [Run], given: Given<'_>) -> (Vec<(Draft, Vec<&'a Run>)>, Vec<NoLesson>) {
    let mut no_lesson = Vec::new();
    let mut groups: Vec<(Draft, Vec<&Run>)> = Vec::new();
    let mut positions = BTreeMap::new();
    for run in by_task(runs).into_values().flatten() {
        let induced = from_run(run, given);
        no_lesson.extend(induced.no_lesson);
        for draft in induced.lessons {
            let fields = draft.fields.clone();
            let at = *positions.entry((fields.kind, fields.title, fields.task, fields.tags)).or_insert(groups.len());
            match groups.get_mut(at) {
                Some((_, runs)) => runs.push(run),
                None => groups.push((draft, vec![run])),
            }
        }
    }
    (groups.into_iter().map(|(draft, runs)| (with_runs(draft, &runs), runs)).collect(), no_lesson)
}

fn by_task(runs: &[Run]) -> BTreeMap<&str, Vec<&Run>> {
    let mut tasks: BTreeMap<&str, Vec<&Run>> = BTreeMap::new();
    for run in runs {
        tasks.entry(&run.task_key).or_default().push(run);
    }
    tasks
}
