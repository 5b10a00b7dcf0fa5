//! The statistics service: the usage counters, with the lesson that recall finds for each frequent error.

mod playbook_fixes;

use folklore_api::{ApiResult, DEFAULT_STATS_DAYS, KnownFix, RepeatedError, Stats, StatsRequest};
use folklore_banks::Shards;
use folklore_fixes::tags::PROJECT_PREFIX;
use folklore_privacy::redacted;
use folklore_protocol::{BankId, Lesson, LessonId, State};
use folklore_recall::Approvals;
use folklore_stats::{ErrorSource, usage::NO_BANK};
use folklore_store::catalogue::{Catalogue, Hit, Query, QueryOptions, RemoteHits};

use self::playbook_fixes::PlaybookFixes;
use super::Services;

const CANDIDATES: usize = 3;

impl Services {
    /// `sources` are where the error lines that the caller may read come from. Blocks.
    pub fn stats(&self, approvals: &Approvals, request: &StatsRequest, sources: &[ErrorSource]) -> ApiResult<Stats> {
        let catalogue = self.ingest.catalogue();
        let usage = self.ingest.usage();
        let only = self.banks.search_filter(request.bank.as_deref())?;
        let banks = shown_banks(catalogue, only);
        let mut counted = banks.clone();
        if self.banks.view.bank.is_none() {
            counted.push(NO_BANK);
        }
        let days = request.days.unwrap_or(DEFAULT_STATS_DAYS);
        let mut stats = usage.report(&counted, days, request.agent.as_deref(), sources)?;
        let playbooks = PlaybookFixes::new(catalogue, &banks);
        for error in &mut stats.top_errors {
            let search = || local_fix(catalogue, only, error).or_else(|| playbooks.find(error));
            let local = usage.fixes.get_or_search(only, error, search);
            let offline = || banks.iter().find_map(|bank| offline_fix(catalogue, bank, error));
            let Some(id) = local.or_else(offline) else { continue };
            let Some(lesson) = catalogue.lesson(&id)? else { continue };
            error.fix = Some(KnownFix { id: id.to_string(), title: redacted(&lesson.title) });
            error.fix_held = approvals.holds(&lesson).is_some();
        }
        for agent in &mut stats.agents {
            agent.playbook_changes = self.lessons.playbook_changes(&banks, agent)?;
        }
        stats.examples = banks.iter().map(|bank| catalogue.example_count(bank) as u64).sum();
        stats.ranking = Some(self.lessons.ranking(request.bank.as_deref(), stats.grades.counts.graded > 0)?);
        Ok(stats)
    }
}

/// The banks whose counts are reported: `only`, or all that this node has not left.
pub(crate) fn shown_banks(catalogue: &Catalogue, only: Option<BankId>) -> Vec<BankId> {
    let banks = catalogue.banks();
    let only = only.map(|only| Shards::among(&banks, &only));
    let is_shown = |bank: &BankId| only.as_ref().is_none_or(|only| only.contains(bank)) && !catalogue.has_left(bank);
    banks.iter().map(|bank| bank.id).filter(is_shown).collect()
}

/// A lesson with the error's tag, or else one that is found by the error's line.
fn local_fix(catalogue: &Catalogue, bank: Option<BankId>, error: &RepeatedError) -> Option<LessonId> {
    let bank = bank.map(|bank| Shards::among(&catalogue.banks(), &bank).whole_id());
    let options = QueryOptions { k: CANDIDATES, bank, ..QueryOptions::default() };
    let tagged = catalogue.tagged(&[&error.tag], &options).into_iter().find(|it| it.state != State::Disputed);
    tagged.map(|it| it.lesson.id()).or_else(|| {
        let mut similar = catalogue.recall_error(&error.line, &options);
        similar.retain(|hit| !is_of_other_project(&hit.lesson, error));
        first_undisputed(&similar)
    })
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
    let options = QueryOptions { k: CANDIDATES, bank: Some(*bank), ..QueryOptions::default() };
    let mut cached = RemoteHits::default();
    catalogue.add_cached(&mut cached, bank, &query, &query.to_search(&options));
    first_undisputed(&catalogue.recall_output(&query, &options, &cached))
}

fn first_undisputed(hits: &[Hit]) -> Option<LessonId> {
    hits.iter().find(|hit| hit.state != State::Disputed).map(|hit| hit.lesson.id())
}
