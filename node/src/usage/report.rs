//! Builds the response of `stats`.

use std::{
    collections::HashMap,
    sync::atomic::{AtomicBool, Ordering},
};

use folklore_fixes::tags::PROJECT_PREFIX;
use folklore_protocol::{BankId, Lesson, LessonId, State};
use folklore_store::catalogue::{Catalogue, Hit, Query, RemoteHits, Wish};
use parking_lot::Mutex;

use super::{CountedError, Source, Usage, days::period, occurrences::Scope};
use crate::{
    api::{
        Answer, ApiError, DEFAULT_STATS_DAYS, KnownFix, MAX_STATS_DAYS, MAX_TOP_ERRORS, RepeatedError, Stats, TimeMs,
        UsageCounts,
    },
    recall::Approvals,
    sanitize::redacted,
};

const CANDIDATES: usize = 3;
const MAX_CACHED_FIXES: usize = 1024;

/// The bank that was searched, if only one, and the error's tag and project.
type FixKey = (Option<BankId>, String, Option<String>);

/// The lesson that recall finds for each error. Valid until any bank changes.
#[derive(Default)]
pub(super) struct FixCache {
    /// Separate from the lock, so that writers never wait for a search.
    stale: AtomicBool,
    found: Mutex<HashMap<FixKey, Option<LessonId>>>,
}

impl FixCache {
    pub fn invalidate(&self) {
        self.stale.store(true, Ordering::SeqCst);
    }

    fn find(&self, catalogue: &Catalogue, bank: Option<BankId>, error: &RepeatedError) -> Option<LessonId> {
        let mut found = self.found.lock();
        if self.stale.swap(false, Ordering::SeqCst) || found.len() >= MAX_CACHED_FIXES {
            found.clear();
        }
        *found.entry((bank, error.tag.clone(), error.project.clone())).or_insert_with(|| {
            let options = Wish { k: CANDIDATES, bank, ..Wish::default() };
            let tagged = catalogue.tagged(&[&error.tag], &options).into_iter().find(|it| it.state != State::Disputed);
            tagged.map(|it| it.lesson.id()).or_else(|| {
                let mut similar = catalogue.recall_error(&error.line, &options);
                similar.retain(|hit| !is_of_other_project(&hit.lesson, error));
                first_undisputed(&similar)
            })
        })
    }
}

/// Another project's notes may share words with an error, but agents are not given them for it.
fn is_of_other_project(lesson: &Lesson, error: &RepeatedError) -> bool {
    let projects: Vec<_> = lesson.tags.iter().filter_map(|tag| tag.strip_prefix(PROJECT_PREFIX)).collect();
    !projects.is_empty() && error.project.as_deref().is_some_and(|project| !projects.contains(&project))
}

/// Searches the offline cache of a query-only bank, which holds what agents were given. A report asks no peer.
fn offline_fix(catalogue: &Catalogue, bank: &BankId, error: &RepeatedError) -> Option<LessonId> {
    catalogue.query_only(bank)?;
    let query = Query::from_output(&error.line);
    let options = Wish { k: CANDIDATES, bank: Some(*bank), ..Wish::default() };
    let mut cached = RemoteHits::default();
    catalogue.add_cached(&mut cached, bank, &query, &query.to_search(&options));
    first_undisputed(&catalogue.recall_output(&query, &options, &cached))
}

fn first_undisputed(hits: &[Hit]) -> Option<LessonId> {
    hits.iter().find(|hit| hit.state != State::Disputed).map(|hit| hit.lesson.id())
}

fn shown_banks(catalogue: &Catalogue, only: Option<BankId>) -> Vec<BankId> {
    let is_shown = |bank: &BankId| only.is_none_or(|only| only == *bank) && !catalogue.has_left(bank);
    catalogue.banks().iter().map(|bank| bank.id).filter(is_shown).collect()
}

impl Usage {
    /// The errors of the default period, the most frequent first. `projects` has one project's tags, or none for all.
    pub fn errors(
        &self,
        catalogue: &Catalogue,
        only: Option<BankId>,
        sources: &[Source],
        projects: &[String],
    ) -> Vec<CountedError> {
        let banks: Vec<_> = shown_banks(catalogue, only).iter().map(ToString::to_string).collect();
        let period = period(TimeMs::now(), DEFAULT_STATS_DAYS);
        self.ledger.lock().errors.ranking(&Scope { period, banks: &banks, sources, projects })
    }

    /// The last `days` days of the bank `only`, or of all banks, with the error lines of `sources`. Blocks.
    pub fn report(&self, catalogue: &Catalogue, only: Option<BankId>, days: u64, sources: &[Source]) -> Answer<Stats> {
        if !(1..=MAX_STATS_DAYS).contains(&days) {
            return Err(ApiError::bad_request(format!("days is 1 to {MAX_STATS_DAYS}")));
        }
        let shown = shown_banks(catalogue, only);
        let banks: Vec<_> = shown.iter().map(ToString::to_string).collect();
        let control = self.control().and_then(|group| group.compare(&banks, days));
        let period = period(TimeMs::now(), days);
        let ledger = self.ledger.lock();
        let days = ledger.daily(period.clone(), &banks);
        let errors = ledger.errors.ranking(&Scope { period, banks: &banks, sources, projects: &[] });
        drop(ledger);
        let mut top_errors: Vec<_> = errors.into_iter().take(MAX_TOP_ERRORS).map(|counted| counted.error).collect();
        for error in &mut top_errors {
            let offline = || shown.iter().find_map(|bank| offline_fix(catalogue, bank, error));
            let Some(id) = self.fixes.find(catalogue, only, error).or_else(offline) else { continue };
            error.fix = catalogue.lesson(&id)?.map(|it| KnownFix { id: id.to_string(), title: redacted(&it.title) });
        }
        let totals = days.iter().fold(UsageCounts::default(), |sum, day| sum.plus(day.counts));
        Ok(Stats { totals, days, top_errors, control })
    }
}

impl Stats {
    /// Sets `fix_held`.
    pub fn mark_held(mut self, catalogue: &Catalogue, approvals: &Approvals) -> Self {
        for error in &mut self.top_errors {
            let lesson = error.fix.as_ref().and_then(|fix| catalogue.lesson(&fix.id.parse().ok()?).ok()?);
            error.fix_held = lesson.is_some_and(|lesson| approvals.holds(&lesson).is_some());
        }
        self
    }
}
