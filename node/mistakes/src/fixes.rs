//! Follows a mistake's fixes through their later versions and merges, and counts this site's runs that got them.

use std::collections::BTreeSet;

use folklore_api::ApiResult;
use folklore_protocol::{BankId, Lesson, LessonId};
use folklore_recall::{Exposure, LineDigest, line_body};
use folklore_scope::Environment;

use super::{Mistake, Mistakes};

/// A hostile member may link any number of lessons to a mistake, through its many names.
const MAX_LINKED: usize = 32;

/// The lessons that keep agents from making a mistake.
pub struct Fix {
    /// The versions that are in force.
    pub current: Vec<Lesson>,
    /// Each linked lesson with its descendants. A run gets one version of each.
    histories: Vec<BTreeSet<LessonId>>,
}

impl Fix {
    pub fn versions(&self) -> BTreeSet<LessonId> {
        self.histories.iter().flatten().copied().collect()
    }
}

impl Mistakes {
    pub fn fix(&self, bank: &BankId, mistake: &Mistake) -> ApiResult<Fix> {
        let mut histories: Vec<BTreeSet<LessonId>> = Vec::new();
        let lineage = self.approvals.leftovers().lineage.read_all(&self.library)?;
        for linked in mistake.total().fixes.into_iter().take(MAX_LINKED) {
            let mut history = lineage.later(&linked, |_| Ok(false))?;
            history.insert(linked);
            // Lessons that were merged are versions of one rule.
            let (merged, apart): (Vec<_>, Vec<_>) =
                histories.into_iter().partition(|other| !other.is_disjoint(&history));
            history.extend(merged.into_iter().flatten());
            histories = apart;
            histories.push(history);
        }
        drop(lineage);
        let mut fix = Fix { current: Vec::new(), histories };
        let environment = mistake.agent.environment();
        let current = fix.versions().into_iter().filter_map(|id| self.library.current(bank, &id));
        let lessons = current.map(|candidate| candidate.lesson);
        fix.current = lessons.filter(|it| Environment::of(&it.tags).reaches(environment)).collect();
        Ok(fix)
    }

    /// The lines that were written for a mistake, in the words that they had then. An erased lesson has none.
    pub fn written_lines(&self, mistake: &Mistake) -> ApiResult<Vec<String>> {
        let total = mistake.total();
        let mut written = Vec::new();
        for id in total.fixes.iter().take(MAX_LINKED) {
            let Some(lesson) = self.library.stored_lesson(id)? else { continue };
            let own = lesson.content.lines().filter(|line| total.lines.contains(&LineDigest::of(line_body(line))));
            written.extend(own.map(String::from));
        }
        Ok(written)
    }

    /// Whether agents get a version of a fix here, without a person's approval.
    pub fn is_given(&self, lesson: &Lesson) -> bool {
        self.approvals.holds(lesson).is_none()
    }

    /// This site's runs with a mistake's fix so far. `None` until its agents can get one.
    pub fn exposure(&self, mistake: &Mistake, fix: &Fix) -> Option<Exposure> {
        let mut exposure = match mistake.exposures.get(&self.me) {
            Some(published) => *published,
            None if fix.current.iter().any(|lesson| self.is_given(lesson)) => {
                Exposure { got_ms: self.now_ms(), runs: 0, reviewed: 0 }
            }
            None => return None,
        };
        let environment = mistake.agent.environment();
        for history in &fix.histories {
            let mut runs = 0_u32;
            let mut reviewed = 0_u32;
            for given in history.iter().map(|id| self.library.ledger.given_runs(id, environment.name())) {
                runs = runs.saturating_add(given.runs);
                reviewed = reviewed.saturating_add(given.graded);
            }
            exposure.runs = exposure.runs.max(runs);
            exposure.reviewed = exposure.reviewed.max(reviewed);
        }
        Some(exposure)
    }
}
