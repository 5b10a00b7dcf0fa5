//! Asks the catalogue for the candidates of a selection, with no more ranking than the answer needs.

use std::cmp::Reverse;

use folklore_banks::Shards;
use folklore_fixes::{Analysis, ToolError, tags::ERROR_PREFIX};
use folklore_protocol::BankId;
use folklore_scope::package_of;
use folklore_store::{
    catalogue::{Hit, Listed, Query, QueryOptions, RemoteHits},
    lesson_class::LessonMark,
    search::recall::Scored,
};

use super::{covered_error, other_name::quotes_other_name};
use crate::{Candidate, Selector, extracted_fix::ExtractedFix, package_banks, support, tag_cache::CANDIDATES};

/// The lessons with an error's tag that the catalogue returns without a ranking.
const UNRANKED_CANDIDATES: usize = 8;
/// The size of a second search, if the first was filled by lessons that may not be injected.
const CROWDED_CANDIDATES: usize = 512;

/// The trusted hits of a query, best first.
pub(super) struct Matches {
    /// Those with the tag or the line of one of its errors.
    pub exact: Vec<Candidate>,
    pub similar: Vec<Candidate>,
}

/// A hit from a trusted source.
pub(super) struct TrustedHit {
    pub candidate: Candidate,
    score: f32,
    /// The parts of its similarity, if the query asked for them.
    pub scored: Option<Scored>,
}

impl Selector<'_> {
    /// `errors` are those that the task quotes.
    pub(super) fn search_for_task(&self, query: &Query, errors: Option<&Analysis>) -> Matches {
        self.matches(query, errors, |options, remote| {
            self.library.catalogue.recall_query(query, &[options], remote).pop().unwrap_or_default().hits
        })
    }

    pub(super) fn search_for_failure(&self, query: &Query, errors: &Analysis) -> Matches {
        self.known_fixes(query, errors).unwrap_or_else(|| {
            self.matches(query, Some(errors), |options, remote| {
                self.library.catalogue.recall_output(query, &options, remote)
            })
        })
    }

    /// The lessons with the tag of a failure's only error, if the best of them will be given. Nothing is ranked then.
    fn known_fixes(&self, query: &Query, errors: &Analysis) -> Option<Matches> {
        let tag = errors.error.as_ref()?.tag();
        let has_rivals =
            self.eligibility.remote.iter().next().is_some() || !self.bound_to(query.error_tags()).is_empty();
        if errors.causes.len() > 1 || self.eligibility.audience.matches != 1 || has_rivals {
            return None;
        }
        let catalogue = &self.library.catalogue;
        let matches = self.matches(query, Some(errors), |options, remote| {
            // The catalogue ranks nothing if the lessons with the tag are as many as it is asked for.
            match catalogue.tagged(&[&tag], &QueryOptions { k: UNRANKED_CANDIDATES, ..options.clone() }).len() {
                0 => Vec::new(),
                k => catalogue.recall_output(query, &QueryOptions { k, ..options }, remote),
            }
        });
        let best = matches.exact.first()?;
        let lesson = &best.lesson;
        let will_be_given =
            self.eligibility.applies(lesson) && self.is_new(lesson) && !self.eligibility.is_held(lesson);
        if will_be_given && !self.counts(best).is_blocked { Some(matches) } else { None }
    }

    /// The trusted lessons whose condition or task quotes the main error.
    pub(super) fn quoting(&self, errors: &Analysis) -> Vec<Candidate> {
        let Some(error) = &errors.error else { return Vec::new() };
        let mut found = Vec::new();
        for &bank in &self.eligibility.banks {
            let options = self.library.search_options(bank, CANDIDATES);
            for Listed { lesson, standing, .. } in self.library.catalogue.quoting(error, &options) {
                if covered_error(&lesson, errors).is_some() && self.eligibility.trusts(bank, &lesson.id()) {
                    found.push(Candidate { lesson, bank, standing });
                }
            }
        }
        found.sort_by_key(|it| self.counts(it).is_blocked);
        found
    }

    /// The trusted lessons for the same message of the same tool.
    pub(super) fn for_tool_error(&self, error: &ToolError) -> Vec<Candidate> {
        let mut found = Vec::new();
        for &bank in &self.eligibility.banks {
            let options = self.library.search_options(bank, CANDIDATES);
            for Listed { lesson, standing, .. } in self.library.catalogue.for_tool_error(error, &options) {
                if self.eligibility.trusts(bank, &lesson.id()) {
                    found.push(Candidate { lesson, bank, standing });
                }
            }
            found.extend(self.cached_for_tool_error(&bank, error));
        }
        found.sort_by_key(|it| (self.counts(it).is_blocked, self.eligibility.is_foreign(&it.lesson)));
        found
    }

    /// Those in a query-only bank's cache, best supported first. No holder is asked, because it would need the tool's
    /// name or a result that may be no error at all.
    fn cached_for_tool_error(&self, bank: &BankId, error: &ToolError) -> Vec<Candidate> {
        let mut lessons = self
            .library
            .catalogue
            .cached_with_tag(bank, |tag| tag == LessonMark::Fix.tag() || tag.starts_with(ERROR_PREFIX));
        lessons.retain(|lesson| error.may_be_answered_by(&lesson.applies_when, &lesson.tags));
        let mut found: Vec<Candidate> = lessons.iter().filter_map(|it| self.eligibility.load(&it.id())).collect();
        found.sort_by_key(|it| (Reverse(support(&it.standing)), it.lesson.id()));
        found
    }

    /// Runs `recall` for each bank and for the remote lessons, and merges the trusted hits by score.
    pub(super) fn trusted_hits(
        &self,
        query: &Query,
        k: usize,
        recall: impl Fn(QueryOptions, &RemoteHits) -> Vec<Hit>,
    ) -> Vec<TrustedHit> {
        let mut hits = Vec::new();
        let known = self.library.store.banks();
        let no_remote = RemoteHits::default();
        let named = package_banks::named_in(&self.eligibility.package_banks, query.text());
        for bank in self.eligibility.banks.iter().chain(&named) {
            let shards = Shards::among(&known, bank);
            if shards.ids().first() != Some(bank) {
                continue;
            }
            // The shards that this node holds compete on one scale with those that it queries.
            let remote = if shards.ids().len() > 1 { &self.eligibility.remote } else { &no_remote };
            let exclude_tag = self.eligibility.excluded_tag();
            let search =
                |k| recall(QueryOptions { exclude_tag, ..self.library.search_options(shards.whole_id(), k) }, remote);
            let shard_of = |hit: &Hit| shards.holding(&self.library.catalogue, &hit.lesson.id());
            let is_trusted = |hit: &Hit| hit.peer.is_none() && self.eligibility.trusts(shard_of(hit), &hit.lesson.id());
            let mut found = search(k);
            let is_full = self.eligibility.public.contains(bank) && found.len() == k;
            if is_full && !found.iter().any(is_trusted) {
                found = search(CROWDED_CANDIDATES);
            }
            for hit in found.into_iter().filter(is_trusted) {
                let candidate = Candidate { bank: shard_of(&hit), lesson: hit.lesson, standing: hit.standing };
                hits.push(TrustedHit { candidate, score: hit.score, scored: hit.explained.map(|it| it.scored) });
            }
        }
        if let Some(first) = self.eligibility.remote.iter().next() {
            // One ranking for all remote banks, so that the shards of a corpus compete on one scale.
            let bank = Shards::among(&known, &first.bank).whole_id();
            let found = recall(self.library.search_options(bank, k), &self.eligibility.remote);
            let candidate = |hit: &Hit| {
                let candidate = self.eligibility.remote_candidate(self.eligibility.remote.get(&hit.lesson.id())?)?;
                Some(TrustedHit { candidate, score: hit.score, scored: hit.explained.map(|it| it.scored) })
            };
            hits.extend(found.iter().filter_map(candidate));
        }
        hits.retain(|hit| !self.is_uninvolved(&hit.candidate.lesson));
        hits.sort_by(|a, b| b.score.total_cmp(&a.score));
        hits
    }

    /// Divides the trusted hits of `recall` into those for one of `errors` and the others.
    fn matches(
        &self,
        query: &Query,
        errors: Option<&Analysis>,
        recall: impl Fn(QueryOptions, &RemoteHits) -> Vec<Hit>,
    ) -> Matches {
        let hits = self.trusted_hits(query, CANDIDATES.max(self.eligibility.audience.matches), recall);
        let is_exact =
            |found: &Candidate| errors.is_some_and(|errors| covered_error(found.lesson.fields(), errors).is_some());
        let (mut exact, mut similar): (Vec<_>, Vec<_>) = hits.into_iter().map(|hit| hit.candidate).partition(is_exact);
        // A tool's bare message is not recognised as an error, but it is the same one if the query has all of it.
        let is_quoted = |it: &Candidate| ExtractedFix::of(&it.lesson).is_some_and(|fix| fix.is_error_in(query.text()));
        similar.retain(|it| is_quoted(it) || !self.eligibility.waits_for_error(it));
        if let Some(errors) = errors.filter(|errors| !errors.causes.is_empty()) {
            let is_other =
                |it: &Candidate| errors.causes.iter().all(|cause| quotes_other_name(&it.lesson, &cause.line));
            similar.retain(|it| !(self.eligibility.public.contains(&it.bank) && is_other(it)));
        }
        // The lesson for another version must not displace those that apply.
        let needs_package = |found: &Candidate| {
            package_of(&found.lesson).is_some() || self.library.package_banks.followed_for(&found.bank).is_some()
        };
        exact.retain(|found| !needs_package(found) || self.eligibility.is_valid(&found.lesson));
        // A fix that could not be run on this node is given only if there is no other.
        if exact.iter().any(|found| !self.counts(found).is_blocked) {
            exact.retain(|found| !self.counts(found).is_blocked);
        }
        exact.sort_by_key(|found| self.eligibility.is_foreign(&found.lesson));
        Matches { exact, similar }
    }
}
