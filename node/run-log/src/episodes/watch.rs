//! Follows the steps of one agent or subagent.

use std::collections::VecDeque;

use folklore_fixes::{Analysis, EPISODE_STEPS, EpisodeTracker, ErrorSignature, Progress, same_goal};
use folklore_ingest::unattended::refused_call;
use folklore_store::run::Step;

/// An [`EpisodeTracker`] with the texts and errors of the steps that its episodes can refer to.
#[derive(Default)]
pub struct Watch {
    tracker: EpisodeTracker,
    steps: VecDeque<(Step, Option<Analysis>)>,
    /// The index of the first of `steps`.
    first: usize,
}

impl Watch {
    /// A watch that has seen `earlier`.
    pub(crate) fn after(earlier: &[&Step]) -> Self {
        let mut watch = Self::default();
        for step in &earlier[earlier.len().saturating_sub(EPISODE_STEPS)..] {
            watch.push(step);
        }
        watch
    }

    pub fn push(&mut self, step: &Step) -> Progress {
        self.push_parsed(step, &Analysis::of(&step.action, &step.observation))
    }

    pub fn push_parsed(&mut self, step: &Step, analysis: &Analysis) -> Progress {
        self.steps.push_back((step.clone(), analysis.as_failure().cloned()));
        if self.steps.len() > EPISODE_STEPS + 1 {
            self.steps.pop_front();
            self.first += 1;
        }
        self.tracker.push(analysis)
    }

    /// Whether the last step, which made `progress`, may have got past an earlier error.
    pub fn has_overcome(&self, progress: &Progress) -> bool {
        let mut steps = self.steps.iter().rev();
        let Some((last, _)) = steps.next() else { return false };
        let is_cured = |(age, (step, errors)): (usize, &(Step, Option<Analysis>))| {
            errors.is_some() && (age == 0 || same_goal(&step.action, &last.action))
        };
        let was_refused = || refused_call(&Vec::from_iter(self.recent())).is_some();
        !progress.episodes.is_empty() || progress.succeeded && (steps.enumerate().any(is_cured) || was_refused())
    }

    /// The latest error before the last step.
    pub fn previous_error(&self) -> Option<&ErrorSignature> {
        self.steps.iter().rev().skip(1).find_map(|(_, failure)| failure.as_ref()?.error.as_ref())
    }

    pub(crate) fn step(&self, index: usize) -> Option<&Step> {
        self.parsed(index).map(|(step, _)| step)
    }

    pub(crate) fn parsed(&self, index: usize) -> Option<&(Step, Option<Analysis>)> {
        self.steps.get(index.checked_sub(self.first)?)
    }

    pub(crate) fn recent(&self) -> impl DoubleEndedIterator<Item = &Step> {
        self.steps.iter().map(|(step, _)| step)
    }

    /// The number of steps seen.
    pub(crate) fn count(&self) -> usize {
        self.first + self.steps.len()
    }
}
