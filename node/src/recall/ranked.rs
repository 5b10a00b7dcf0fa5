//! Gives a selection the best of a [ranking](super::ranking), and the [relevance](super::relevance) of any candidate.

use std::collections::BTreeMap;

use folklore_fixes::tags::Tags;
use folklore_protocol::{BankId, LessonId};

use super::{
    Candidate, Selector,
    ranking::Section,
    relevance::{is_mostly_irrelevant, score, support},
};
use crate::api::ReportCounts;

/// A candidate for the briefing.
pub(super) struct Ranked {
    pub candidate: Candidate,
    /// Its own reports, and those of the helpful lessons that it replaced.
    pub reports: ReportCounts,
}

impl Selector<'_> {
    /// The members' reports on a lesson. If they cannot be read, selection goes on without them.
    pub fn reports(&self, candidate: &Candidate) -> ReportCounts {
        let counts = self.library.reports_on(&candidate.bank, candidate.lesson.id());
        counts.inspect_err(|error| tracing::warn!(%error, "cannot read a lesson's reports")).unwrap_or_default()
    }

    /// An ordering key: the lesson that matters more has the greater one.
    pub fn relevance(&self, candidate: &Candidate) -> u64 {
        score(support(&candidate.standing), self.reports(candidate))
    }

    /// Whether weak evidence should no longer bring the lesson up. Its error and its phrases still do.
    pub fn is_mostly_irrelevant(&self, candidate: &Candidate) -> bool {
        is_mostly_irrelevant(self.reports(candidate))
    }

    /// The best `count` trusted lessons of each bank that have `tag`, belong in `section`, and are wanted.
    pub(super) fn top_ranked(
        &self,
        tag: &str,
        section: Section,
        count: usize,
        is_wanted: impl Fn(&Candidate) -> bool,
    ) -> Vec<Ranked> {
        let Some(state) = self.state else { return Vec::new() };
        let belongs = |Ranked { candidate, reports }: &Ranked| {
            let lesson = &candidate.lesson;
            lesson.tags.has(tag) && Section::of(lesson, *reports) == Some(section) && is_wanted(candidate)
        };
        let mut found = Vec::new();
        for &bank in &self.banks {
            let best = self.with_corrections(bank, state.rankings.best(self.library, bank, tag, section));
            let loaded = best.into_iter().filter_map(|(id, reports)| {
                let candidate = self.load(&id).filter(|it| it.bank == bank)?;
                Some(Ranked { candidate, reports })
            });
            found.extend(loaded.filter(belongs).take(count));
        }
        let remote = self.remote.iter().filter_map(|hit| self.remote_candidate(hit));
        found.extend(remote.map(|candidate| Ranked { reports: self.reports(&candidate), candidate }).filter(belongs));
        found
    }

    /// Puts the corrections of a lesson that helped in its place, since their subject matters as much as before.
    fn with_corrections(&self, bank: BankId, best: Vec<(LessonId, ReportCounts)>) -> Vec<(LessonId, ReportCounts)> {
        let mut order = Vec::new();
        let mut totals = BTreeMap::new();
        for (id, reports) in best {
            order.push(id);
            totals.entry(id).or_insert(reports);
            if reports.helped == 0 {
                continue;
            }
            for correction in self.library.catalogue.current_versions(&bank, &id).into_iter().filter(|it| *it != id) {
                let own = || self.load(&correction).map(|it| self.reports(&it)).unwrap_or_default();
                let total = totals.entry(correction).or_insert_with(own);
                *total = total.plus(ReportCounts { wrong: 0, ..reports });
                order.push(correction);
            }
        }
        order.into_iter().filter_map(|id| totals.remove_entry(&id)).collect()
    }
}
