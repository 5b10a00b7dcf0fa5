//! Which lessons each ended run got, and which routines it called. This leads from a lesson back to its runs.
//!
//! These counts describe the runs, and judge no lesson: a part of a playbook is given whatever the task.

use std::collections::{BTreeMap, HashMap};

use folklore_api::{LessonRuns, RunOutcomes};
use folklore_protocol::{BankId, LessonId, Outcome};
use folklore_scope::environment;
use serde::{Deserialize, Serialize};

use super::{EndedKind, EndedRun, EndedRuns};

/// The lessons by which one run can be found.
const MAX_LESSONS: usize = 128;
const KEY_BYTES: usize = 6;

/// The start of a lesson's id. Whole ids would take most of the index.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LessonKey(u64);

impl LessonKey {
    pub fn of(id: &LessonId) -> Self {
        Self(id.0[..KEY_BYTES].iter().fold(0, |key, byte| (key << 8) | u64::from(*byte)))
    }
}

/// The lessons of one run. Each list is a part of the one before it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct LessonUses {
    pub given: Vec<LessonKey>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub called: Vec<LessonKey>,
    /// The routines that have warned, or whose last call has failed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failed: Vec<LessonKey>,
}

impl LessonUses {
    /// `has_worked` says how the run's calls of a routine have ended, and is `None` for a lesson that it has not called.
    pub fn new<'a>(given: impl Iterator<Item = &'a LessonId>, has_worked: impl Fn(&LessonId) -> Option<bool>) -> Self {
        let mut uses = Self::default();
        for id in given {
            let key = LessonKey::of(id);
            if uses.given.len() == MAX_LESSONS || uses.given.contains(&key) {
                continue;
            }
            uses.given.push(key);
            let Some(worked) = has_worked(id) else { continue };
            uses.called.push(key);
            if !worked {
                uses.failed.push(key);
            }
        }
        uses
    }

    pub fn is_empty(&self) -> bool {
        self.given.is_empty()
    }
}

/// The lessons to count, each with its environment. That is `None` for production.
pub type CountedLessons = HashMap<LessonKey, Option<String>>;

/// The runs that got some lessons.
#[derive(Default)]
pub struct UseCounts {
    pub by_lesson: BTreeMap<LessonKey, LessonRuns>,
    /// A run that got several of the lessons counts once.
    pub together: LessonRuns,
}

impl EndedRuns {
    /// Counts the runs that got `lessons`, in the banks that the caller may see.
    pub fn count_uses(&self, lessons: &CountedLessons, is_visible: impl Fn(&BankId) -> bool) -> UseCounts {
        let mut counts = UseCounts::default();
        let mut visible = HashMap::new();
        for run in self.newest_first() {
            if run.kind == EndedKind::Replaced || !*visible.entry(run.bank).or_insert_with(|| is_visible(&run.bank)) {
                continue;
            }
            let run_environment = environment::split(&run.project).1;
            let mut counted = Vec::new();
            for key in &run.lessons.given {
                let Some(lesson_environment) = lessons.get(key) else { continue };
                let runs = counts.by_lesson.entry(*key).or_default();
                if lesson_environment.as_deref() == run_environment {
                    add(runs, &run, &[*key]);
                    counted.push(*key);
                } else {
                    runs.in_other_environments += 1;
                }
            }
            if !counted.is_empty() {
                add(&mut counts.together, &run, &counted);
            }
        }
        counts
    }
}

/// Counts a run that got the lessons with these keys.
fn add(runs: &mut LessonRuns, run: &EndedRun, keys: &[LessonKey]) {
    count_run(&mut runs.given, run.outcome);
    if keys.iter().any(|key| run.lessons.called.contains(key)) {
        count_run(&mut runs.called, run.outcome);
    }
    if keys.iter().any(|key| run.lessons.failed.contains(key)) {
        runs.failed_calls += 1;
    }
}

fn count_run(outcomes: &mut RunOutcomes, outcome: Outcome) {
    outcomes.runs += 1;
    outcomes.graded += u64::from(outcome != Outcome::Unknown);
    outcomes.passed += u64::from(outcome == Outcome::Success);
}
