//! Selects finished runs and conversations, and erases any number of them in one pass over the database.

use std::collections::{BTreeMap, BTreeSet};

use folklore_api::{ApiError, ApiResult, DropRunResponse, RunSummary};
use folklore_banks::{RunQuery, archive};
use folklore_event_handlers::{Conversations, NamedConversation};
use folklore_events::{Origin, parse_digest};
use folklore_ingest::{Relation, SourceId};
use folklore_precedents::{self as precedents, CaseId};
use folklore_protocol::{BankId, Claim, LessonId, RunDigest};
use folklore_store::run::{Run, digest_hex};
use folklore_writer::imported_conversation;

use super::History;
use crate::{
    run_erasure::{Cause, RunErasure},
    run_names,
};

#[derive(Default)]
pub(crate) struct Selection {
    /// By storage key.
    pub finished: BTreeMap<RunDigest, (BankId, Run)>,
    /// By id.
    pub conversations: BTreeMap<String, (RunSummary, Origin, Run)>,
    /// Imported cases, and the cases for precedents that have outlasted their runs, each with its task.
    pub cases: BTreeMap<CaseId, (SourceId, String)>,
    /// The names that also belong to an open continuation or a waiting trace, which is not selected.
    under_way: BTreeSet<String>,
}

/// The part of a selection that is in one bank.
#[derive(Default)]
struct BankRuns<'a> {
    stored: Vec<RunDigest>,
    runs: Vec<&'a Run>,
}

impl Selection {
    fn by_bank(&self) -> BTreeMap<BankId, BankRuns<'_>> {
        let mut banks = BTreeMap::<BankId, BankRuns<'_>>::new();
        for (key, (bank, run)) in &self.finished {
            let part = banks.entry(*bank).or_default();
            part.stored.push(*key);
            part.runs.push(run);
        }
        for (summary, _, run) in self.conversations.values() {
            if let Ok(bank) = summary.bank.parse::<BankId>() {
                banks.entry(bank).or_default().runs.push(run);
            }
        }
        banks
    }
}

impl History {
    /// Adds every finished run and conversation of this name that the caller sees, and returns them: recorded runs
    /// first, and the latest of each kind first. Adds none if the name is that of a recorded run that is under way.
    pub(crate) fn select_named(
        &self,
        conversations: &Conversations,
        name: &str,
        selection: &mut Selection,
    ) -> ApiResult<Vec<DropRunResponse>> {
        let query = RunQuery::in_any_project(name);
        let recorded = run_names::recorded(&self.banks, &query, run_names::Asker::Operator);
        if recorded.iter().any(|run| run.ended.is_none()) {
            // A run under way in one environment does not keep another's finished run from being erased.
            let has_finished = recorded.iter().any(|run| run.ended.is_some());
            if !has_finished && !self.resolve(conversations, name)?.has_stale_continuation {
                return Ok(Vec::new());
            }
            selection.under_way.insert(name.into());
        }
        let mut keys = Vec::from_iter(recorded.iter().filter_map(|run| run.ended).map(|ended| ended.digest));
        // The store forgets the names of older runs, which can then be used again.
        for alias in conversations.aliases.of(&query.name).iter().rev() {
            if !keys.contains(&alias.target.0) {
                keys.extend(self.find_digest(&alias.target.to_string())?);
            }
        }
        let mut named = Vec::new();
        // A grade's digest leads to its conversation even after that finished run was erased.
        if parse_digest(name).is_none() {
            named.extend(conversations.all_named(&query, |_, bank| self.banks.view.shows(&self.banks.store, bank))?);
        }
        if keys.is_empty() && named.is_empty() {
            keys.extend(self.find_digest(name)?);
        }
        let mut selected = Vec::new();
        for key in keys {
            let found = self.finder.load(key)?;
            let steps = u32::try_from(found.run.steps.len()).unwrap_or(u32::MAX);
            selection.finished.insert(key, (found.bank.id, found.run));
            selected.push(DropRunResponse { name: name.into(), id: digest_hex(&key), copy_of: String::new(), steps });
        }
        for id in named.iter().map(NamedConversation::id) {
            if selected.iter().any(|run| run.id == id) {
                continue;
            }
            if let Some(run) = self.select_conversation(conversations, &id, selection)? {
                selected.push(run);
            } else {
                selection.under_way.insert(name.into());
            }
        }
        let mut cases = self.finder.ingest.library().precedents.named(name);
        cases.retain(|id| !selection.finished.contains_key(&id.0));
        for id in self.select_cases(&cases, selection)? {
            selected.push(DropRunResponse { name: name.into(), id: id.to_string(), copy_of: String::new(), steps: 0 });
        }
        Ok(selected)
    }

    /// Adds those of some cases for precedents that the caller sees, or their runs while those are stored.
    pub(crate) fn select_cases(&self, ids: &[CaseId], selection: &mut Selection) -> ApiResult<Vec<CaseId>> {
        let store = &self.banks.store;
        let mut selected = Vec::new();
        for id in ids {
            let case = self.finder.ingest.library().precedents.read(id)?;
            let Some(case) = case.filter(|case| self.banks.view.shows(store, &case.agent.bank)) else { continue };
            if matches!(case.origin, precedents::CaseOrigin::Pooled { .. }) {
                return Err(ApiError::refused("another site has pooled this case: erase it there, or here by --words"));
            }
            selected.push(*id);
            if let Ok((run, _)) = archive::load(store, &id.0) {
                selection.finished.insert(id.0, (case.agent.bank, run));
            } else {
                let source =
                    if case.origin.name().is_some() { SourceId::Run(id.0) } else { SourceId::Conversation(id.0) };
                let task = case.decisions.into_iter().next().map(|decision| decision.prompt).unwrap_or_default();
                selection.cases.entry(*id).or_insert((source, task));
            }
        }
        Ok(selected)
    }

    /// Adds a conversation and the runs that its grades have stored.
    pub(crate) fn select_conversation(
        &self,
        conversations: &Conversations,
        id: &str,
        selection: &mut Selection,
    ) -> ApiResult<Option<DropRunResponse>> {
        let Some((summary, _)) = conversations.listing.get(id, None)? else { return Ok(None) };
        let Some((origin, run)) = conversations.as_run(id)? else { return Ok(None) };
        if let Ok(bank) = summary.bank.parse::<BankId>() {
            for (key, stored) in conversations.stored_runs(&bank, run.clone()) {
                selection.finished.insert(key, (bank, stored));
            }
        }
        let RunSummary { name, steps, .. } = summary.clone();
        selection.conversations.insert(id.into(), (summary, origin, run));
        Ok(Some(DropRunResponse { name, id: id.into(), copy_of: String::new(), steps }))
    }

    /// The stored lessons that were learned from the selected runs.
    pub(crate) fn lessons_from(&self, selection: &Selection) -> ApiResult<BTreeSet<LessonId>> {
        let mut lessons = BTreeSet::new();
        let mut cited = BTreeMap::<BankId, BTreeSet<RunDigest>>::new();
        for (bank, run) in selection.finished.values() {
            cited.entry(*bank).or_default().insert(run.digest());
        }
        let cases = selection.cases.values().map(|(source, _)| *source);
        for source in selection.finished.keys().copied().map(SourceId::Run).chain(cases) {
            for linked in self.finder.ingest.sources().lessons_of(&source) {
                if linked.relation == Relation::Wrote && self.banks.view.shows(&self.banks.store, &linked.bank) {
                    lessons.insert(linked.lesson);
                }
            }
        }
        for (bank, digests) in cited {
            self.banks.store.for_each_record(&bank, |record| {
                if let Claim::Taught { lesson_id, evidence } = record.claim()
                    && evidence.run_digest.is_some_and(|digest| digests.contains(&digest))
                {
                    lessons.insert(*lesson_id);
                }
            })?;
        }
        for (summary, ..) in selection.conversations.values() {
            lessons.extend(self.lesson_ids(summary, None)?);
        }
        lessons.retain(|id| self.banks.store.has_lesson(id));
        Ok(lessons)
    }

    /// The present and former examples of the selected runs.
    pub(crate) fn examples_from(&self, selection: &Selection) -> ApiResult<BTreeSet<LessonId>> {
        let mut examples = BTreeSet::new();
        for (bank, part) in selection.by_bank() {
            examples.extend(self.finder.ingest.examples().of_runs(&bank, &part.stored, &part.runs)?);
        }
        Ok(examples)
    }

    /// Returns a warning for each copy that remains. Runs go after what only they lead to, so that an
    /// interrupted erasure can be repeated.
    pub(crate) fn erase_selection(
        &self,
        conversations: &Conversations,
        selection: &Selection,
    ) -> ApiResult<Vec<String>> {
        let ingest = &self.finder.ingest;
        for (bank, part) in selection.by_bank() {
            ingest.examples().erase(&bank, &part.stored, &part.runs)?;
        }
        let sessions = Vec::from_iter(selection.conversations.values().map(|(_, origin, _)| origin.session.as_str()));
        conversations.telemetry.erase_sessions(&sessions)?;
        self.erase_receipts(conversations, selection)?;
        self.lesson_writer.erase_sources(&Vec::from_iter(selection.cases.values().map(|(source, _)| *source)))?;
        let mut left = self.erase_finished(selection)?;
        for (id, (summary, ..)) in &selection.conversations {
            left.extend(ingest.usage().erase_errors(&self.banks.home, &summary.task_key));
            conversations.ender.delete_run(id)?;
        }
        for name in &selection.under_way {
            left.push(format!("another run named {name} is under way: end it, and repeat this"));
        }
        if let Err(error) = self.banks.catalogue.erase_requested() {
            left.push(format!("examples stay on disk until the daemon can erase them: {error}"));
            return Ok(left);
        }
        conversations.erase_copies()?;
        Ok(left)
    }

    fn erase_receipts(&self, conversations: &Conversations, selection: &Selection) -> ApiResult<()> {
        let origins = selection.conversations.values().map(|(_, origin, _)| origin);
        let sessions = Vec::from_iter(origins.map(|origin| (origin.session.as_str(), origin.branch.as_deref())));
        let mut tasks = Vec::new();
        // A text does not name its bank, so a token for one bank must not select texts by their task.
        if self.banks.view.bank.is_none() {
            tasks.extend(selection.by_bank().into_values().flat_map(|part| part.runs).map(|run| run.task.as_str()));
        }
        conversations.receipts.erase_sessions(&sessions, &tasks)
    }

    fn erase_finished(&self, selection: &Selection) -> ApiResult<Vec<String>> {
        let finished = &selection.finished;
        if finished.is_empty() {
            return Ok(Vec::new());
        }
        for (bank, run) in finished.values() {
            self.lesson_writer.erase_feedback(*bank, run)?;
        }
        let mut recorded = self.banks.view.runs(&self.banks.store);
        recorded.retain(|run| run.ended.is_some_and(|it| finished.contains_key(&it.digest)));
        let imported = finished.values().map(|(_, run)| imported_conversation(run, &digest_hex(&run.digest())));
        let conversations = recorded.into_iter().map(|run| run.name).chain(imported).collect();
        RunErasure { runs: finished.keys().copied().collect(), conversations, cause: Cause::Dropped }.apply(&self.jobs)
    }
}
