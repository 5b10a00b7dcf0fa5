//! Filters, sorts and pages through runs. Finished runs come from their index, so only one page of them is read.

mod feedback;
mod listed;

use std::{
    cmp::Reverse,
    collections::{BTreeSet, HashMap},
    time::{Duration, Instant},
};

use folklore_api::{self as api, ApiResult, ErrorCode, RunCost, RunSummary, TimeMs};
use folklore_banks::{Shards, archive};
use folklore_event_handlers::Conversations;
use folklore_events::parse_digest;
use folklore_protocol::{BankId, LessonId};
use folklore_recall::kind_of_work::work_tags;
use folklore_stats::{Measured, RunFigures};
use folklore_store::storage::runs::log::RunInfo;
use folklore_workspace::project;

use self::{
    feedback::{brief_lines, searched_text},
    listed::{Listed, needs_costs, sort},
};
use super::{
    History,
    search::{Readable, Sought, Words},
};
use crate::runs::to_summary;

/// How long one request reads runs for a search.
const SEARCH_TIME: Duration = Duration::from_millis(300);
const MAX_LISTED_PROJECTS: usize = 256;

impl History {
    /// One page of the open or of the finished runs. `lesson` is the one that the request names.
    pub fn recent(
        &self,
        conversations: &Conversations,
        request: &api::RecentRunsRequest,
        lesson: Option<LessonId>,
        readable: Readable,
    ) -> ApiResult<api::RecentRuns> {
        let mut searches = Vec::new();
        if let Some(text) = &request.feedback {
            searches.push(Sought::InFeedback(Words::parse(text)?.unwrap_or_default()));
        }
        searches.extend(Words::parse(&request.text)?.map(Sought::Anywhere));
        let only = self.banks.search_filter(request.bank.as_deref())?;
        self.runs.failover.delete_ended_copies()?;
        let mut all = if request.finished {
            self.ended_runs(conversations, only)?
        } else {
            self.open_runs(conversations, only, needs_costs(request))?
        };
        let mut response = api::RecentRuns { projects: latest_projects(&all), ..Default::default() };
        let usage = self.finder.ingest.usage();
        sort(&mut all, request.order, usage);
        let mut matches: Vec<(usize, &Listed)> = all.iter().enumerate().collect();
        matches.retain(|(_, run)| run.passes(request, readable));
        if let Some(agent) = &request.agent {
            matches.retain(|(_, run)| run.is_of_agent(agent, &self.finder.ingest.library().agents));
        }
        if let Some(lesson) = &lesson {
            matches.retain(|(_, run)| run.has_used(lesson, request.lesson_use));
        }
        for sought in &searches {
            response.partial |= !self.search(conversations, &mut matches, sought, readable)?;
        }
        response.total = matches.len();
        if let Some(id) = &request.around {
            // A new grade may have taken the run out of the matches, or out of the list.
            let digest = parse_digest(id);
            let own = all.iter().position(|run| run.has_id(id, digest));
            response.previous =
                matches.iter().rfind(|(at, _)| own.is_some_and(|own| *at < own)).map(|(_, run)| run.id());
            response.next = matches.iter().find(|(at, _)| own.is_none_or(|own| *at > own)).map(|(_, run)| run.id());
            return Ok(response);
        }
        for (_, run) in matches.into_iter().skip(request.offset).take(api::RUN_PAGE) {
            let Some(mut summary) = self.listed_summary(conversations, run)? else { continue };
            self.name_agent(&mut summary);
            if let Some(score) = run.score() {
                response.scores.insert(summary.id.clone(), score);
            }
            if let Some(cost) = self.listed_cost(run) {
                response.prices.extend(usage.price_of(&cost).map(|price| (summary.id.clone(), price)));
                response.costs.insert(summary.id.clone(), cost);
            }
            if run.is_readable(readable) {
                let lines = brief_lines(&self.adverse_feedback(run)?);
                if !lines.is_empty() {
                    response.feedback.insert(summary.id.clone(), lines);
                }
            }
            response.runs.push(summary);
        }
        Ok(response)
    }

    /// Makes sure that the index of ended runs has all that are stored.
    pub fn backfill_index(&self, conversations: &Conversations) -> ApiResult<()> {
        self.finder.ingest.usage().ended.backfill(|known| {
            conversations.counters.backfill_index(known)?;
            self.runs.backfill_index(known)
        })
    }

    /// Measuring a recorded run reads all its steps, so it is left to the page unless the list `needs_costs`.
    fn open_runs(
        &self,
        conversations: &Conversations,
        only: Option<BankId>,
        needs_costs: bool,
    ) -> ApiResult<Vec<Listed>> {
        let shards = only.map(|bank| Shards::of(&self.banks.store, &bank));
        let mut runs = Vec::new();
        for info in self.banks.view.runs(&self.banks.store) {
            if info.ended.is_none() && shards.as_ref().is_none_or(|shards| shards.contains(&info.bank)) {
                let mut figures = RunFigures { work: work_tags(&info.tags).next().cloned(), ..RunFigures::default() };
                if needs_costs && let Some(measured) = self.measure_open(&info) {
                    figures.cost = Some(measured.cost);
                    figures.error_causes = measured.error_causes;
                }
                runs.push(Listed::Open {
                    summary: Box::new(to_summary(info.clone())),
                    project: project::main_name(&info.tags),
                    figures: Box::new(figures),
                    recorded: Some(Box::new(info)),
                });
            }
        }
        for (origin, summary, figures) in conversations.listing.list_with_figures(only, |_, has_ended| !has_ended)? {
            runs.push(Listed::Open {
                summary: Box::new(summary),
                project: project::main_name(&origin.projects()),
                figures: Box::new(figures),
                recorded: None,
            });
        }
        runs.sort_by_key(|run| Reverse(run.touched_ms()));
        Ok(runs)
    }

    /// Leaves out the runs that were erased, and the conversations that have gone on.
    fn ended_runs(&self, conversations: &Conversations, only: Option<BankId>) -> ApiResult<Vec<Listed>> {
        self.backfill_index(conversations)?;
        let store = &self.banks.store;
        let shards = only.map(|bank| Shards::of(store, &bank));
        let mut journals = conversations.listing.states()?;
        let mut recorded: HashMap<String, RunInfo> =
            self.banks.view.runs(store).into_iter().map(|info| (info.id.to_string(), info)).collect();
        let mut runs = Vec::new();
        for row in self.finder.ingest.usage().ended.newest_first() {
            if shards.as_ref().is_some_and(|shards| !shards.contains(&row.bank)) {
                continue;
            }
            // A file belongs to the newest row with its id.
            match (journals.remove(&row.id), row.digest) {
                (Some(true), _) => runs.push(Listed::Conversation(row)),
                (None, Some(digest)) if store.run_outcome(&digest).is_some() => {
                    let info = recorded.remove(&row.id).map(Box::new);
                    runs.push(Listed::Stored(row, digest, info));
                }
                _ => {}
            }
        }
        Ok(runs)
    }

    fn listed_cost(&self, run: &Listed) -> Option<RunCost> {
        match (run.cost(), run) {
            (None, Listed::Open { recorded: Some(info), .. }) => Some(self.measure_open(info)?.cost),
            (cost, _) => cost,
        }
    }

    fn measure_open(&self, info: &RunInfo) -> Option<Measured> {
        unless_unreadable(self.runs.measured(info)).flatten()
    }

    /// `None` if the run was erased meanwhile.
    fn listed_summary(&self, conversations: &Conversations, run: &Listed) -> ApiResult<Option<RunSummary>> {
        match run {
            Listed::Open { summary, .. } => Ok(Some(RunSummary::clone(summary))),
            Listed::Conversation(row) => {
                let found = conversations.listing.get(&row.id, self.banks.view.bank)?;
                Ok(found.map(|(summary, _)| RunSummary { outcome: Some(row.outcome), ..summary }))
            }
            Listed::Stored(row, digest, info) => {
                let Some((stored, _)) = unless_unreadable(self.archived(*digest)) else {
                    return Ok(info.as_deref().cloned().map(to_summary));
                };
                Ok(Some(match info.as_deref() {
                    Some(info) => RunSummary { task: stored.task, outcome: stored.outcome, ..to_summary(info.clone()) },
                    None => RunSummary { touched: TimeMs(row.at_ms), control: row.is_control, ..stored },
                }))
            }
        }
    }

    /// Keeps the runs that are known to match. Returns whether all have been read.
    fn search(
        &self,
        conversations: &Conversations,
        runs: &mut Vec<(usize, &Listed)>,
        sought: &Sought,
        readable: Readable,
    ) -> ApiResult<bool> {
        let progress = self.searches.progress(sought, readable);
        let mut progress = progress.lock();
        progress.restart_if_outdated(self.lesson_writer.feedback_changes());
        let unread: Vec<&Listed> =
            runs.iter().map(|(_, run)| *run).filter(|run| !progress.matched.contains_key(&run.version())).collect();
        let deadline = Instant::now() + SEARCH_TIME;
        progress.is_complete = true;
        for run in unread {
            if Instant::now() > deadline {
                progress.is_complete = false;
                break;
            }
            progress.matched.insert(run.version(), self.is_match(conversations, run, sought, readable)?);
        }
        runs.retain(|(_, run)| progress.matched.get(&run.version()) == Some(&true));
        Ok(progress.is_complete)
    }

    fn is_match(
        &self,
        conversations: &Conversations,
        run: &Listed,
        sought: &Sought,
        readable: Readable,
    ) -> ApiResult<bool> {
        let feedback = if run.is_readable(readable) { self.adverse_feedback(run)? } else { Vec::new() };
        let feedback_text = searched_text(&feedback);
        match sought {
            Sought::InFeedback(words) => Ok(!feedback.is_empty() && words.are_in(&[&feedback_text])),
            Sought::Anywhere(words) => {
                let agent = self.finder.ingest.library().agents.name_of(run.work().as_slice()).unwrap_or_default();
                self.has_words(conversations, run, &words.missing_in(&feedback_text).missing_in(&agent), readable)
            }
        }
    }

    fn has_words(
        &self,
        conversations: &Conversations,
        run: &Listed,
        words: &Words,
        readable: Readable,
    ) -> ApiResult<bool> {
        match run {
            Listed::Conversation(row) if run.is_readable(readable) => {
                if !words.may_be_in_json(&conversations.listing.unparsed(&row.id)?) {
                    return Ok(false);
                }
                let Some((summary, shown)) = conversations.listing.get(&row.id, None)? else { return Ok(false) };
                Ok(words.are_in_run(&shown.run, &[&summary.task_key, shown.answer.as_deref().unwrap_or_default()]))
            }
            Listed::Stored(_, digest, _) if run.is_readable(readable) => {
                let stored = unless_unreadable(archive::load(&self.banks.store, digest).map_err(Into::into));
                Ok(stored.is_some_and(|(run, _)| words.are_in_run(&run, &[&run.source])))
            }
            _ => Ok(self.listed_summary(conversations, run)?.is_some_and(|it| words.are_in(&[&it.name, &it.task]))),
        }
    }
}

fn latest_projects(runs: &[Listed]) -> Vec<String> {
    let mut projects = BTreeSet::new();
    for project in runs.iter().map(Listed::project) {
        if projects.len() < MAX_LISTED_PROJECTS && !project.is_empty() {
            projects.insert(project);
        }
    }
    projects.into_iter().map(String::from).collect()
}

/// One damaged run must not hide the others.
fn unless_unreadable<T>(result: ApiResult<T>) -> Option<T> {
    unless_erased(result).unwrap_or_else(|error| {
        tracing::warn!("cannot read a stored run: {error}");
        None
    })
}

pub(super) fn unless_erased<T>(result: ApiResult<T>) -> ApiResult<Option<T>> {
    match result {
        Err(error) if error.code == ErrorCode::NotFound => Ok(None),
        result => result.map(Some),
    }
}
