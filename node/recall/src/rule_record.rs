//! Continues a rule's record across its versions, and finds the versions that do worse than an earlier one.
//!
//! Nothing here is stored. It all follows from the bank's replacements and from each version's published results, so
//! sites with equal records agree. Stops and trials read only a version's own results.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use folklore_api::ApiResult;
use folklore_protocol::{
    AuthorId, BankId, LessonId,
    results::{LessonResults, PassRate},
};
use folklore_stats::BankLesson;
use folklore_store::lesson_class::{Classified, LessonMark};

use super::{
    Library,
    results::BankView,
    rule_versions::{
        Ancestry, BankState, EarlierRuns, OPENING_RUNS, Regression, SiteRates, Version, VersionResults,
        compared_versions, find_regression,
    },
};

/// Which of this node's own runs are read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum OwnRuns {
    Published,
    All,
}

impl Library {
    /// The graded runs of a rule's earlier versions. If they cannot be read, it has none.
    pub fn earlier_runs(&self, bank: &BankId, rule: &LessonId) -> Arc<EarlierRuns> {
        self.records.earlier_runs.get_or_compute((self.bank_state(bank), *rule), || {
            let ancestry = self.ancestry(bank, rule);
            let versions = self.results_of(bank, &ancestry.versions, OwnRuns::Published);
            let versions = versions.inspect_err(|error| tracing::warn!(%error, "cannot read a rule's results"));
            Arc::new(EarlierRuns::of(&ancestry, &versions.unwrap_or_default()))
        })
    }

    /// The current rules of a bank that do worse than an earlier version.
    pub fn regressions(&self, bank: &BankId) -> BTreeMap<LessonId, Regression> {
        let mut found = self.records.regressions.get_or_compute(self.bank_state(bank), || {
            let rules = self.catalogue.tagged_ids(&[LessonMark::Rule.tag()]).into_iter();
            let current = rules.filter(|id| self.catalogue.teaches(bank, id));
            current.filter_map(|id| Some((id, self.regression(bank, &id, OwnRuns::Published)?))).collect()
        });
        // The catalogue learns of a replacement a moment after its record is stored.
        found.retain(|id, _| self.catalogue.teaches(bank, id));
        found
    }

    /// Whether publishing this node's results would show that a lesson has become worse. That must not wait.
    pub fn would_turn_worse(&self, bank: &BankId, id: &LessonId) -> bool {
        self.is_tagged_as_rule(id)
            && self.regression(bank, id, OwnRuns::All).is_some()
            && self.regression(bank, id, OwnRuns::Published).is_none()
    }

    /// The lessons for which a run counts. Of a rule's versions, that is only the first that it was `given`, because the
    /// record adds up their runs.
    pub fn without_later_versions(&self, given: &[BankLesson]) -> Vec<BankLesson> {
        let later = BTreeSet::from_iter(given.iter().flat_map(|(bank, id)| self.catalogue.later_versions(bank, id)));
        given.iter().copied().filter(|(_, id)| !(later.contains(id) && self.is_tagged_as_rule(id))).collect()
    }

    fn is_tagged_as_rule(&self, id: &LessonId) -> bool {
        self.catalogue.lesson(id).ok().flatten().is_some_and(|lesson| lesson.class().is_rule())
    }

    fn bank_state(&self, bank: &BankId) -> BankState {
        (*bank, self.store.record_count(bank))
    }

    fn ancestry(&self, bank: &BankId, rule: &LessonId) -> Arc<Ancestry> {
        let ancestors = |id: &LessonId| self.catalogue.earlier_versions(bank, id);
        let original = |id: &LessonId| self.original_of(bank, id).ok()?;
        let earlier = ancestors(rule);
        let new = || Arc::new(Ancestry::new(*rule, &earlier, ancestors, original));
        self.records.ancestries.get_or_compute((*bank, *rule, earlier.len()), new)
    }

    fn regression(&self, bank: &BankId, rule: &LessonId, own: OwnRuns) -> Option<Regression> {
        let ancestry = self.ancestry(bank, rule);
        if ancestry.versions.len() < 2 {
            return None;
        }
        let versions = self.results_of(bank, compared_versions(&ancestry), own);
        let versions = versions.inspect_err(|error| tracing::warn!(%error, "cannot read a rule's results")).ok()?;
        let opening = |at: usize| {
            let first = |view: BankView<'_>| opening_rates(&view, &ancestry.versions[at].id, &versions[at].rates);
            self.read_results(bank, first).unwrap_or_default()
        };
        find_regression(&ancestry, &versions, opening)
    }

    /// The results of each version, in their order.
    fn results_of(&self, bank: &BankId, versions: &[Version], own: OwnRuns) -> ApiResult<Vec<VersionResults>> {
        let ids = || versions.iter().map(|version| version.id);
        let mut unpublished = BTreeMap::new();
        if own == OwnRuns::All {
            unpublished.extend(ids().filter_map(|id| Some((id, self.ledger.totals(&(*bank, id))?))));
        }
        self.read_results(bank, |mut view| {
            let mut found = Vec::new();
            for id in ids() {
                let has_declined = view.evaluation(&id).since_decline.is_some();
                let mut members = view.results().by_member(&id, view.roster);
                members.extend(unpublished.get(&id).map(|results| (self.me, results)));
                members.retain(|member, results| !view.is_guest(member) && shows_rate(results));
                let rates = members.into_iter().map(|(member, results)| (member, results.all.total())).collect();
                found.push(VersionResults { rates, has_declined });
            }
            found
        })
    }
}

/// False for a site that seems to grade only its failed runs.
fn shows_rate(results: &LessonResults) -> bool {
    let graded = results.all.total();
    graded.runs > 0 && (graded.passed > 0 || u64::from(results.ungraded) <= graded.runs)
}

/// The first [`OPENING_RUNS`] or so of each site in `totals`.
fn opening_rates(view: &BankView<'_>, version: &LessonId, totals: &SiteRates) -> SiteRates {
    let opening = |(site, total): (&AuthorId, &PassRate)| (*site, first_totals(view, version, site).unwrap_or(*total));
    totals.iter().map(opening).collect()
}

/// The earliest totals with [`OPENING_RUNS`] that a site has published, by a binary search of its sequence numbers.
fn first_totals(view: &BankView<'_>, version: &LessonId, site: &AuthorId) -> Option<PassRate> {
    let totals_before = |end: u64| {
        let totals = view.results().latest_within(version, site, &(0..end))?.all.total();
        (totals.runs >= OPENING_RUNS).then_some(totals)
    };
    let mut low = 0;
    let mut high = u64::MAX;
    let mut earliest = totals_before(high)?;
    while high - low > 1 {
        let middle = low.midpoint(high);
        match totals_before(middle) {
            Some(totals) => {
                earliest = totals;
                high = middle;
            }
            None => low = middle,
        }
    }
    Some(earliest)
}
