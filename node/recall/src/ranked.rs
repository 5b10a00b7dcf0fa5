//! Gives a selection the best of a [ranking](crate::ranking), and the [relevance](crate::relevance) of any candidate.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::ReportCounts;
use folklore_fixes::tags::Tags;
use folklore_protocol::{BankId, LessonId};

use super::{
    Candidate, Library, Selector,
    ranking::{Rankings, Section},
    relevance::{is_mostly_irrelevant, score, support},
};

/// A candidate for the briefing.
pub(crate) struct Ranked {
    pub candidate: Candidate,
    /// Its own reports, and those of the helpful lessons that it replaced.
    pub reports: ReportCounts,
}

impl Selector<'_> {
    /// The best `count` trusted lessons of each bank that have `tag`, belong in `section`, and are wanted.
    pub(crate) fn top_ranked(
        &self,
        tag: &str,
        section: Section,
        count: usize,
        is_wanted: impl Fn(&Candidate) -> bool,
    ) -> Vec<Ranked> {
        let belongs = |Ranked { candidate, reports }: &Ranked| {
            let lesson = &candidate.lesson;
            lesson.tags.has(tag) && Section::of(lesson, *reports) == Some(section) && is_wanted(candidate)
        };
        let mut found = Vec::new();
        for &bank in &self.eligibility.banks {
            // A holder knows all reports. This node knows the lessons that it has yet to deliver.
            let of_holder = self
                .remote_rankings
                .get(&bank)
                .into_iter()
                .flatten()
                .map(|it| (it.id, ReportCounts { helped: it.helped, irrelevant: it.irrelevant, wrong: it.wrong }));
            let mut seen = BTreeSet::new();
            let best = of_holder.chain(self.library.ranked(&self.state.rankings, bank, tag, section));
            let loaded = best.filter(|(id, _)| seen.insert(*id)).filter_map(|(id, reports)| {
                let candidate = self.eligibility.load(&id).filter(|it| it.bank == bank)?;
                Some(Ranked { candidate, reports })
            });
            found.extend(loaded.filter(belongs).take(count));
        }
        let unranked = self.eligibility.remote.iter().filter(|hit| !self.remote_rankings.contains_key(&hit.bank));
        let remote = unranked.filter_map(|hit| self.eligibility.remote_candidate(hit));
        let remote = remote.map(|candidate| Ranked { reports: self.library.report_counts(&candidate), candidate });
        found.extend(remote.filter(belongs));
        found
    }

    /// The lessons that holders have ranked, but that did not fit their answers.
    pub(crate) fn unsent_count(&self) -> usize {
        self.remote_rankings.values().flatten().filter(|it| self.eligibility.load(&it.id).is_none()).count()
    }
}

impl Library {
    /// The members' reports on a lesson.
    pub fn report_counts(&self, candidate: &Candidate) -> ReportCounts {
        self.readable_reports(&candidate.bank, candidate.lesson.id())
    }

    /// An ordering key: the lesson that matters more has the greater one.
    pub(crate) fn relevance(&self, candidate: &Candidate) -> u64 {
        score(support(&candidate.standing), self.report_counts(candidate))
    }

    /// Whether weak evidence should no longer bring the lesson up. Its error and its phrases still do.
    pub(crate) fn is_mostly_irrelevant(&self, candidate: &Candidate) -> bool {
        is_mostly_irrelevant(self.report_counts(candidate))
    }

    /// A bank's candidates for one section, best first. The corrections of a lesson that helped take its place, since
    /// their subject matters as much as before.
    pub(crate) fn ranked(
        &self,
        rankings: &Rankings,
        bank: BankId,
        tag: &str,
        section: Section,
    ) -> Vec<(LessonId, ReportCounts)> {
        let mut order = Vec::new();
        let mut totals = BTreeMap::new();
        for (id, reports) in rankings.best(self, bank, tag, section) {
            order.push(id);
            totals.entry(id).or_insert(reports);
            if reports.helped == 0 {
                continue;
            }
            for correction in self.catalogue.current_versions(&bank, &id).into_iter().filter(|it| *it != id) {
                let total = totals.entry(correction).or_insert_with(|| self.readable_reports(&bank, correction));
                *total = total.plus(ReportCounts { wrong: 0, ..reports });
                order.push(correction);
            }
        }
        order.into_iter().filter_map(|id| totals.remove_entry(&id)).collect()
    }

    /// If the reports on a lesson cannot be read, selection goes on without them.
    fn readable_reports(&self, bank: &BankId, id: LessonId) -> ReportCounts {
        let counts = self.reports_on(bank, id);
        counts.inspect_err(|error| tracing::warn!(%error, "cannot read a lesson's reports")).unwrap_or_default()
    }
}
