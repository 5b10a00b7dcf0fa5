//! The history service: lists, shows and erases recorded runs and hook conversations alike. It takes no leases.

mod explain;
mod sources;

use std::{
    cmp::Reverse,
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use folklore_protocol::{Claim, RunDigest};
use folklore_store::{
    run::{Run, digest_hex},
    runs::log::Lease,
};

use super::{
    jobs::Jobs,
    runs::{Runs, States, current_outcome, to_detail, to_run, to_summary},
};
use crate::{
    api::{self, Answer, ApiError, DropRunResponse, DroppedRun, ErrorCode, RunSummary},
    banks::{archive, service::Banks, shards::is_within},
    conversations::Conversations,
    learning::{
        episodes::Episodes,
        ingest::SourceId,
        reflections::{Reflections, imported_conversation},
        run_finder::{RunFinder, is_id},
    },
    privacy::sanitize::{brief, redacted},
};

pub(crate) struct History {
    pub(super) banks: Arc<Banks>,
    pub(super) runs: Arc<Runs>,
    pub(super) states: Arc<States>,
    pub(super) finder: Arc<RunFinder>,
    pub(super) episodes: Episodes,
    pub(super) reflections: Reflections,
    pub(super) jobs: Arc<Jobs>,
}

impl History {
    pub fn list(&self, conversations: &Conversations, request: &api::RunsRequest) -> Answer<api::ListedRuns> {
        let mut list = self.runs.failover.list(request.all)?;
        let store = &self.banks.store;
        let outcomes: HashMap<_, _> =
            store.runs_here().iter().map(|run| (run.id.to_string(), current_outcome(store, run))).collect();
        for api::ListedRun { run, .. } in &mut list.runs {
            run.outcome = outcomes.get(&run.id).copied().flatten().or(run.outcome);
        }
        list.runs.extend(conversations.runs(request.all, self.banks.view.bank)?.into_iter().map(Into::into));
        list.runs.sort_by_key(|api::ListedRun { run, .. }| {
            (run.outcome.is_some(), run.copy_of.is_some(), Reverse(run.touched))
        });
        Ok(list)
    }

    /// One page of the open or of the finished runs, latest first.
    pub fn recent(&self, conversations: &Conversations, request: &api::RecentRunsRequest) -> Answer<api::RecentRuns> {
        let (only, store) = (self.banks.search_filter(request.bank.as_deref())?, &self.banks.store);
        self.runs.failover.delete_ended_copies()?;
        let journalled = conversations.runs(request.finished, only)?.into_iter().map(|run| (None, run));
        let stored = self.banks.view.runs(store).into_iter().filter(|run| is_within(store, only, &run.bank));
        let stored = stored.map(|run| (run.ended.map(|ended| ended.digest), to_summary(run)));
        let mut runs: Vec<_> = stored.chain(journalled).collect();
        runs.retain(|(_, run)| run.outcome.is_some() == request.finished);
        runs.sort_by_key(|(_, run)| Reverse(run.touched));
        let (total, page) = (runs.len(), runs.into_iter().skip(request.offset).take(api::RUN_PAGE));
        // Only the archive has a finished run's task and its latest grade.
        let runs = page.map(|(digest, summary)| match digest.and_then(|digest| archive::load(store, &digest).ok()) {
            Some((run, _)) => {
                RunSummary { task: brief(&redacted(&run.task)), outcome: Some(run.outcome.status.into()), ..summary }
            }
            None => summary,
        });
        Ok(api::RecentRuns { runs: runs.collect(), total })
    }

    /// One page of a run's steps. A hook conversation is shown only if `may_read_conversations` is no refusal.
    pub fn show(
        &self,
        conversations: &Conversations,
        request: &api::ShowRunRequest,
        may_read_conversations: Answer<()>,
    ) -> Answer<api::RunDetail> {
        let Banks { view, store, .. } = &*self.banks;
        if let Some(key) = archive::parse_digest(&request.id).filter(|key| store.run_outcome(key).is_some()) {
            // It may be an imported transcript.
            may_read_conversations?;
            let (summary, run) = self.archived(key)?;
            let lessons = self.lessons_of(&summary, Some((key, &run)))?;
            return Ok(page(summary, run, lessons, request.offset));
        }
        let Some(info) = view.runs(store).into_iter().find(|run| run.id.to_string() == request.id) else {
            let missing = || ApiError::not_found("no run has this id: it may have expired or been erased");
            let (summary, run) = conversations.get(&request.id, view.bank)?.ok_or_else(missing)?;
            may_read_conversations?;
            let lessons = self.lessons_of(&summary, None)?;
            return Ok(page(summary, run, lessons, request.offset));
        };
        let key = info.ended.filter(|_| !info.is_state()).map(|ended| ended.digest);
        let run = match key {
            Some(key) => archive::load(store, &key)?.0,
            None => to_run(store.checkpoint_of(&info.id)?),
        };
        let summary = RunSummary { outcome: current_outcome(store, &info), ..to_summary(info) };
        let lessons = self.lessons_of(&summary, key.map(|key| (key, &run)))?;
        Ok(page(summary, run, lessons, request.offset))
    }

    /// Drops the copy of a peer's run. Also erases a finished run or a conversation, if `may_erase` is no refusal.
    pub fn erase(
        &self,
        conversations: &Conversations,
        request: api::DropRunRequest,
        may_erase: Answer<()>,
    ) -> Answer<DroppedRun> {
        let name = request.run.parse::<Lease>().map_or(request.run, |lease| lease.name);
        if let Some(log) = self.states.drop_own(&name, &may_erase)? {
            let run =
                DropRunResponse { name: log.name, id: log.id.to_string(), copy_of: String::new(), steps: log.steps };
            return Ok(DroppedRun { run, ..Default::default() });
        }
        let not_a_copy = match self.runs.drop_copy(&name) {
            Err(error) if matches!(error.code, ErrorCode::NotFound | ErrorCode::BadRequest) => error,
            result => return result.map(|run| DroppedRun { run, ..Default::default() }),
        };
        if let Some(digest) = self.find_finished(&name)? {
            return may_erase.and_then(|()| self.erase_finished(name, digest));
        }
        let mut runs = conversations.runs(true, self.banks.view.bank)?.into_iter();
        let run = runs.find(|run| run.name == name || run.id == name).ok_or(not_a_copy)?;
        may_erase.and_then(|()| conversations.delete_run(&run.id))?;
        let unsaved = self.finder.ingest.usage().erase_errors(&self.banks.home, &run.task_key);
        let run = DropRunResponse { name: run.name, id: run.id, copy_of: String::new(), steps: run.steps };
        Ok(DroppedRun { run, left: Vec::from_iter(unsaved), ..Default::default() })
    }

    /// Finds a finished run by its name, its id or a prefix of its digest. An open run of that name hides it.
    fn find_finished(&self, text: &str) -> Answer<Option<RunDigest>> {
        let mut named = self.banks.view.runs(&self.banks.store);
        named.retain(|run| run.name == text || run.id.to_string() == text);
        match &named[..] {
            [run] => Ok(run.ended.map(|ended| ended.digest)),
            [] if is_id(text) => match self.finder.by_id(text) {
                Err(error) if error.code == ErrorCode::NotFound => Ok(None),
                found => Ok(Some(found?.digest)),
            },
            _ => Ok(None),
        }
    }

    fn erase_finished(&self, name: String, digest: RunDigest) -> Answer<DroppedRun> {
        let (Banks { view, store, home, .. }, found) = (&*self.banks, self.finder.load(digest)?);
        let (source, mut lessons) = (Some(found.run.digest()), BTreeSet::new());
        store.for_each_record(&found.bank.id, |record| {
            if let Claim::Taught { lesson_id, evidence } = record.claim()
                && evidence.run_digest == source
            {
                lessons.insert(*lesson_id);
            }
        })?;
        let steps = u32::try_from(found.run.steps.len()).unwrap_or(u32::MAX);
        let runs = view.runs(store).into_iter().filter(|run| run.ended.is_some_and(|it| it.digest == digest));
        let imported = imported_conversation(&found.run, &digest_hex(&found.run.digest()));
        for name in runs.map(|run| run.name).chain([imported]) {
            self.episodes.erase_conversation(&name)?;
            self.reflections.erase_conversation(&name)?;
        }
        self.finder.ingest.waiting().erase(&[SourceId::Run(digest)])?;
        let mut left = archive::erase(store, &[digest])?;
        left.extend(self.finder.ingest.usage().erase_runs(home, [&found.run]));
        Ok(DroppedRun {
            run: DropRunResponse { name, id: digest_hex(&digest), copy_of: String::new(), steps },
            lessons: lessons.iter().filter(|id| store.has_lesson(id)).map(ToString::to_string).collect(),
            left,
        })
    }
}

/// One page of steps. `run` may hold only the latest of the steps that `summary` counts.
fn page(summary: RunSummary, run: Run, lessons: Vec<String>, offset: usize) -> api::RunDetail {
    let first = (summary.steps as usize).saturating_sub(run.steps.len()) + 1;
    let steps = run.steps.iter().enumerate().skip(offset).take(api::RUN_PAGE);
    api::RunDetail {
        run: RunSummary { task: redacted(&run.task), ..summary },
        steps: steps.map(|(position, step)| to_detail(first + position, step)).collect(),
        total: run.steps.len(),
        given: run.injected,
        lessons,
    }
}
