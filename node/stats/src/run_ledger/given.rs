//! Counts the ended runs that had each lesson in their prompt. Unlike a lesson's results, that includes the runs on other
//! subjects, because a part of a playbook fixes a mistake whatever the task's words are.

use std::collections::{BTreeMap, BTreeSet};

use folklore_protocol::{LessonId, results::Arm};
use serde::{Deserialize, Serialize};

use super::Row;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GivenRuns {
    pub runs: u32,
    pub graded: u32,
}

/// A lesson, after the environment of the runs that had it. That is `None` for production.
pub(super) type GivenLesson = (Option<String>, LessonId);

#[derive(Default)]
pub(super) struct GivenCounts(BTreeMap<GivenLesson, GivenRuns>);

impl GivenCounts {
    pub fn get(&self, lesson: &GivenLesson) -> GivenRuns {
        self.0.get(lesson).copied().unwrap_or_default()
    }

    pub fn add(&mut self, lesson: GivenLesson, more: GivenRuns) {
        let counts = self.0.entry(lesson).or_default();
        counts.runs = counts.runs.saturating_add(more.runs);
        counts.graded = counts.graded.saturating_add(more.graded);
    }

    pub fn add_row(&mut self, row: &Row) {
        for lesson in lessons_of(row) {
            self.add(lesson, GivenRuns { runs: 1, graded: row.is_graded().into() });
        }
    }

    pub fn remove_row(&mut self, row: &Row) {
        for lesson in lessons_of(row) {
            let counts = self.0.entry(lesson).or_default();
            counts.runs = counts.runs.saturating_sub(1);
            counts.graded = counts.graded.saturating_sub(row.is_graded().into());
        }
    }

    /// The lessons with the most runs.
    pub fn highest(&self, limit: usize) -> Vec<(GivenLesson, GivenRuns)> {
        let mut all = Vec::from_iter(self.0.iter().map(|(lesson, counts)| (lesson.clone(), *counts)));
        all.sort_by_key(|(_, counts)| std::cmp::Reverse(counts.runs));
        all.truncate(limit);
        all
    }
}

/// Empty while the run is open.
fn lessons_of(row: &Row) -> BTreeSet<GivenLesson> {
    if row.grade.is_none() {
        return BTreeSet::new();
    }
    let counted = row.arms.iter().filter(|(_, arm)| **arm != Arm::Withheld).map(|((_, lesson), _)| *lesson);
    counted.chain(row.unrelated.iter().copied()).map(|lesson| (row.run.environment.clone(), lesson)).collect()
}
