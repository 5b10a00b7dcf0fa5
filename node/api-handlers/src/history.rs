//! The history service: lists, shows and erases recorded runs and hook conversations alike. It takes no leases.

mod comparison;
mod detail;
mod dropping;
mod explain;
mod precedents;
mod precedents_check;
mod recent;
mod routine_steps;
pub(crate) mod search;
mod sources;
mod supporters;

use std::{cmp::Reverse, collections::HashMap, sync::Arc};

use folklore_api::{self as api, ApiResult, ErrorCode};
use folklore_banks::{Banks, RunQuery};
use folklore_event_handlers::Conversations;
use folklore_ingest::Teacher;
use folklore_protocol::RunDigest;
use folklore_run_log::Episodes;
use folklore_writer::LessonWriter;

pub(crate) use self::{dropping::Selection, search::RunSearches};
use super::{
    jobs::Jobs,
    run_names::{self, Asker, NamedRuns},
    runs::{Runs, current_outcome},
};
use crate::run_finder::{RunFinder, is_id};

pub struct History {
    pub(crate) banks: Arc<Banks>,
    pub(crate) runs: Arc<Runs>,
    pub(crate) finder: Arc<RunFinder>,
    pub(crate) episodes: Episodes,
    pub(crate) teacher: Teacher,
    pub(crate) lesson_writer: LessonWriter,
    pub(crate) jobs: Arc<Jobs>,
    pub(crate) searches: Arc<RunSearches>,
}

impl History {
    pub fn list(&self, conversations: &Conversations, request: &api::RunsRequest) -> ApiResult<api::ListedRuns> {
        let mut list = self.runs.failover.list(request.all)?;
        let store = &self.banks.store;
        let outcomes: HashMap<_, _> =
            store.runs_here().iter().map(|run| (run.id.to_string(), current_outcome(store, run))).collect();
        for api::ListedRun { run, .. } in &mut list.runs {
            run.outcome = outcomes.get(&run.id).copied().flatten().or(run.outcome);
        }
        list.runs.extend(conversations.listing.runs(request.all, self.banks.view.bank)?.into_iter().map(Into::into));
        list.runs.iter_mut().for_each(|listed| self.name_agent(&mut listed.run));
        if let Some(name) = &request.agent {
            let agents = &self.finder.ingest.library().agents;
            list.runs.retain(|api::ListedRun { run, .. }| {
                agents.is_called_in(run.environment.as_deref(), run.agent_tag.as_slice(), name)
            });
        }
        list.runs.sort_by_key(|api::ListedRun { run, .. }| {
            (run.outcome.is_some(), run.copy_of.is_some(), Reverse(run.touched))
        });
        Ok(list)
    }

    /// Summaries are cached without the name, because the operator can change it.
    fn name_agent(&self, run: &mut api::RunSummary) {
        run.agent_name = self.finder.ingest.library().agents.name_of(run.agent_tag.as_slice());
    }

    /// The runs of the request's environment come before those of others.
    fn resolve(&self, conversations: &Conversations, name: &str) -> ApiResult<NamedRuns> {
        let query = RunQuery::new(name, None, self.banks.view.environment);
        let own = run_names::resolve(&self.banks, conversations, &query, Asker::Caller, |_| true)?;
        if own.recorded.is_some() || own.conversation.is_some() {
            return Ok(own);
        }
        run_names::resolve(&self.banks, conversations, &query, Asker::Operator, |_| true)
    }

    /// Finds a finished run by a prefix of its digest.
    fn find_digest(&self, text: &str) -> ApiResult<Option<RunDigest>> {
        if !is_id(text) {
            return Ok(None);
        }
        match self.finder.by_id(text) {
            Err(error) if error.code == ErrorCode::NotFound => Ok(None),
            found => Ok(Some(found?.digest)),
        }
    }
}
