//! Follows the steps of one agent or subagent.

use std::collections::VecDeque;

use folklore_fixes::{EPISODE_STEPS, EpisodeTracker, Progress};
use folklore_store::run::Step;

/// An [`EpisodeTracker`] with the texts of the steps that its episodes can refer to.
#[derive(Default)]
pub(crate) struct Watch {
    tracker: EpisodeTracker,
    steps: VecDeque<Step>,
    /// The index of the first of `steps`.
    first: usize,
}

impl Watch {
    /// A watch that has seen `earlier`.
    pub fn after(earlier: &[&Step]) -> Self {
        let mut watch = Self::default();
        earlier[earlier.len().saturating_sub(EPISODE_STEPS)..].iter().for_each(|step| drop(watch.push(step)));
        watch
    }

    pub fn push(&mut self, step: &Step) -> Progress {
        self.steps.push_back(step.clone());
        if self.steps.len() > EPISODE_STEPS + 1 {
            self.steps.pop_front();
            self.first += 1;
        }
        self.tracker.push(&folklore_fixes::Step::new("", &step.action, &step.observation))
    }

    pub fn step(&self, index: usize) -> Option<&Step> {
        self.steps.get(index.checked_sub(self.first)?)
    }

    pub fn recent(&self) -> impl DoubleEndedIterator<Item = &Step> {
        self.steps.iter()
    }

    /// The number of steps seen.
    pub fn count(&self) -> usize {
        self.first + self.steps.len()
    }
}
