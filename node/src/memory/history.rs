//! The history service: lists, shows and erases recorded runs and hook conversations alike. It takes no leases.

mod detail;
mod explain;
mod recent;
mod search;
mod sources;

use std::{
    cmp::Reverse,
    collections::{BTreeSet, HashMap},
    sync::Arc,
};

use folklore_protocol::{BankId, Claim, RunDigest};
use folklore_store::{run::digest_hex, runs::log::Lease};

pub(crate) use self::search::{Readable, RunSearches};
use super::{
    jobs::Jobs,
    run_erasure::{Cause, RunErasure},
    run_names::{self, NamedRuns},
    runs::{Runs, States, current_outcome},
};
use crate::{
    api::{self, Answer, DropRunResponse, DroppedRun, ErrorCode},
    banks::{archive, grade_questions::RunQuery, service::Banks},
    conversations::Conversations,
    learning::{
        episodes::Episodes,
        reflections::{Reflections, imported_conversation},
        run_finder::{RunFinder, is_id},
    },
};

pub(crate) struct History {
    pub(super) banks: Arc<Banks>,
    pub(super) runs: Arc<Runs>,
    pub(super) states: Arc<States>,
    pub(super) finder: Arc<RunFinder>,
    pub(super) episodes: Episodes,
    pub(super) reflections: Reflections,
    pub(super) jobs: Arc<Jobs>,
    pub(super) searches: Arc<RunSearches>,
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
        list.runs.extend(conversations.listing.runs(request.all, self.banks.view.bank)?.into_iter().map(Into::into));
        list.runs.sort_by_key(|api::ListedRun { run, .. }| {
            (run.outcome.is_some(), run.copy_of.is_some(), Reverse(run.touched))
        });
        Ok(list)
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
        let named = self.resolve(conversations, &name)?;
        if let Some(run) = named.recorded {
            let digest = run.ended.ok_or(not_a_copy)?.digest;
            return may_erase.and_then(|()| self.erase_finished(name, digest));
        }
        if let Some(digest) = self.find_digest(&name)? {
            return may_erase.and_then(|()| self.erase_finished(name, digest));
        }
        let Some(conversation) = named.conversation else { return Err(not_a_copy) };
        // A grade's digest leads to its conversation even after that finished run was erased.
        let found = if archive::parse_digest(&name).is_some() {
            None
        } else {
            conversations.listing.get(&conversation.id(), None)?
        };
        let (run, _) = found.ok_or(not_a_copy)?;
        may_erase?;
        let mut left = Vec::new();
        if let (Ok(bank), Some((_, recorded))) = (run.bank.parse::<BankId>(), conversations.as_run(&run.id)?) {
            for (digest, _) in self.jobs.stored_runs_of_conversation(&bank, recorded) {
                left.extend(self.erase_finished(run.name.clone(), digest)?.left);
            }
        }
        conversations.learner.delete_run(&run.id)?;
        left.extend(self.finder.ingest.usage().erase_errors(&self.banks.home, &run.task_key));
        let run = DropRunResponse { name: run.name, id: run.id, copy_of: String::new(), steps: run.steps };
        Ok(DroppedRun { run, left, ..Default::default() })
    }

    fn resolve(&self, conversations: &Conversations, name: &str) -> Answer<NamedRuns> {
        run_names::resolve(&self.banks, conversations, &RunQuery::in_any_project(name), |_| true)
    }

    /// Finds a finished run by a prefix of its digest.
    fn find_digest(&self, text: &str) -> Answer<Option<RunDigest>> {
        if !is_id(text) {
            return Ok(None);
        }
        match self.finder.by_id(text) {
            Err(error) if error.code == ErrorCode::NotFound => Ok(None),
            found => Ok(Some(found?.digest)),
        }
    }

    fn erase_finished(&self, name: String, digest: RunDigest) -> Answer<DroppedRun> {
        let (Banks { view, store, .. }, found) = (&*self.banks, self.finder.load(digest)?);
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
        let conversations = runs.map(|run| run.name).chain([imported]).collect();
        let erasure = RunErasure { runs: vec![digest], conversations, cause: Cause::Dropped(found.bank.id) };
        let left = erasure.apply(&self.jobs)?;
        Ok(DroppedRun {
            run: DropRunResponse { name, id: digest_hex(&digest), copy_of: String::new(), steps },
            lessons: lessons.iter().filter(|id| store.has_lesson(id)).map(ToString::to_string).collect(),
            left,
        })
    }
}
