//! The runs that a site keeps for its writer to compare.
//!
//! A live run's case is an entry of the run log, and imported ones are many to a file. The ledger has the state of those
//! that are not read yet, so a restart loses none.
//!
//! With `induction.window = 1`, only scored attempts are kept.

mod agent;
pub mod case_log;
mod entry;
mod habit;
pub(crate) mod imported;
mod removed;
mod retries;
mod surplus;
mod system_prompts;
mod undone;
mod window;

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use folklore_api::ApiResult;
use folklore_config::private_files as files;
use folklore_ingest::{Ingest, SourceId};
use folklore_model_jobs::Induction;
use folklore_protocol::Outcome;
use folklore_run_log::{CaseSource, KeptCase, is_conversation};

use self::{agent::Agent, imported::Imported};
pub(crate) use self::{
    case_log::CaseLine,
    entry::{EvidenceEntry, State, summary_of},
    habit::{Habit, RunCounts},
    imported::{AgentKey, CaseFile, ImportedEntry, NewCase, agent_key},
    removed::RefusedChange,
    system_prompts::{FixedText, shortened_prompt},
    window::{MAX_COMPARED, MAX_READ_BYTES, by_relevance, read_window, take_attempts},
};
use super::{
    case::CapturedRun,
    case_store::{CaseStore, log_id},
    input::JobInput,
    job_context::MAX_ATTEMPTS,
    ledger::{self, Ledger},
    queue::{Queue, Reference},
};

/// The settled live failures that are kept of one agent, and as many passes.
pub(crate) const MAX_RUNS_OF_AGENT: usize = 500;
const MAX_RUNS: usize = 4_096;
const MAX_BYTES: u64 = 256 * 1024 * 1024;
pub(crate) const DAY_MS: u64 = 24 * 3600 * 1000;
/// The longest that a mode may hold a run.
pub(crate) const MAX_HOLD_MS: u64 = 3 * DAY_MS;

/// How soon the writer needs a run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Urgency {
    /// It only serves for comparison.
    Never,
    Paced,
    Now,
}

/// How long a run waits for others to share its call, given its agent's earlier runs. Zero means now,
/// and `None` that no call needs it.
pub(crate) type Hold<'a> = &'a dyn Fn(&EvidenceEntry, &[EvidenceEntry]) -> Option<u64>;

pub(crate) struct Evidence {
    cases: Arc<CaseStore>,
    pub ingest: Ingest,
    queue: Arc<Queue>,
    /// The value of `induction.window`.
    pub window: usize,
    agents: Vec<Agent>,
    pub imported: Imported,
    /// The runs that were lately erased or graded again, and when. An answer that rests on one is discarded.
    revoked: Vec<(SourceId, Instant)>,
    last_graded_ms: u64,
}

impl Evidence {
    pub fn open(home: &Path, cases: CaseStore, queue: Arc<Queue>, window: usize) -> Self {
        let mut evidence = Self {
            ingest: cases.ingest.clone(),
            cases: Arc::new(cases),
            queue,
            window,
            agents: Vec::new(),
            imported: Imported::open(home),
            revoked: Vec::new(),
            last_graded_ms: 0,
        };
        let ids = evidence.cases.log.latest_first(|_| true);
        let mut runs = Vec::new();
        for (id, _) in ids.inspect_err(|error| tracing::warn!(%error, "cannot list the runs")).unwrap_or_default() {
            match evidence.load(id) {
                Ok(cases) => runs.extend(cases),
                Err(error) => tracing::warn!(%error, "leaving out a graded run"),
            }
        }
        // A run with an edited system prompt names its agent's earlier tag, so the earlier runs must come first.
        runs.sort_by_key(|(_, entry)| entry.graded_ms);
        for (source, entry) in runs {
            evidence.agent_mut(&source).runs.push(entry);
        }
        evidence.last_graded_ms = evidence.entries().map(|it| it.graded_ms).max().unwrap_or(0);
        if let Err(error) = evidence.remove_replaced_imports() {
            tracing::warn!(%error, "cannot delete the earlier versions of imported cases");
        }
        evidence
    }

    /// A crash may leave a case in two places, because its new version is written first.
    fn remove_replaced_imports(&mut self) -> ApiResult<()> {
        let mut versions = Vec::from_iter(self.entries().map(|it| (it.id, it.graded_ms)));
        versions.sort_unstable();
        let replaced = BTreeSet::from_iter(versions.windows(2).filter(|it| it[0].0 == it[1].0).map(|it| it[0]));
        self.expire(|it| replaced.contains(&(it.id, it.graded_ms)))
    }

    fn load(&self, log: String) -> ApiResult<Vec<(CaseSource, EvidenceEntry)>> {
        // A user's conversation is never kept, and may be long.
        if is_conversation(&log) && self.cases.log.head(&log)?.is_some_and(|head| !head.origin.unattended) {
            return Ok(Vec::new());
        }
        let max_hold_ms = if self.window > 1 { MAX_HOLD_MS } else { retries::MAX_HOLD_MS };
        let with_state = |case: KeptCase| {
            let source = case.stored.source.clone();
            let mut entry = EvidenceEntry::of_kept(&self.cases, log.clone(), case);
            let state = Ledger::new(self.ingest.store()).get(&entry.key());
            entry.state = State::decode(state, self.ingest.now_ms() + max_hold_ms);
            (source, entry)
        };
        Ok(self.cases.log.cases(&log)?.into_iter().map(with_state).collect())
    }

    /// `None` unless the evidence has this grade of the run.
    pub fn reference_to(&self, run: &CapturedRun) -> Option<Reference> {
        let JobInput { source, grade, .. } = &run.input;
        let id = source.id();
        self.live_entries().find(|it| it.graded_ms == grade.graded_ms && it.id == id)?.reference()
    }

    pub fn settings(&self) -> &Induction {
        &self.queue.induction
    }

    pub fn entries(&self) -> impl Iterator<Item = &EvidenceEntry> {
        self.live_entries().chain(self.imported.entries())
    }

    /// The runs that have come one by one. Only they can be held.
    pub fn live_entries(&self) -> impl Iterator<Item = &EvidenceEntry> {
        self.agents.iter().flat_map(|agent| &agent.runs)
    }

    /// The other runs of the same task, if it has scores.
    pub fn attempts_beside(&self, run: &CapturedRun) -> Vec<&EvidenceEntry> {
        let input = &run.input;
        let task = run.task_hash();
        let on_track = self.agents.iter().filter(|it| it.source.track == input.source.track).flat_map(|it| &it.runs);
        let others = on_track.filter(|it| it.task == task && it.id != input.source.id() && !it.is_corrected);
        others.filter(|it| it.rank.score.or(input.grade.score).is_some()).collect()
    }

    /// Each agent that the configured model has any of these runs of.
    pub fn agents_with(&self, runs: &[SourceId]) -> Vec<CaseSource> {
        let runs = BTreeSet::from_iter(runs);
        let live = self.agents.iter().filter(|agent| agent.runs.iter().any(|it| runs.contains(&it.id)));
        let mut agents = Vec::from_iter(live.map(|agent| agent.source.clone()));
        for file in self.imported.files.iter().filter(|file| file.entries().any(|it| runs.contains(&it.id))) {
            // A live agent's window has the imported cases too.
            if agents.iter().all(|other| !agent::shares_lessons(other, &file.agent)) {
                agents.push(file.agent.clone());
            }
        }
        agents.retain(|source| source.model.is_none());
        agents
    }

    /// Durably keeps a run in place of its earlier grade. The caller writes `ledger`, and queues the run if its state
    /// says so. `prompt` is its system prompt without secrets.
    pub fn add(
        &mut self,
        run: &mut CapturedRun,
        prompt: Option<String>,
        urgency: Urgency,
        hold: Hold<'_>,
        ledger: &mut Ledger<'_>,
    ) -> ApiResult<State> {
        let now_ms = self.ingest.now_ms();
        let source = &mut run.input.source;
        let id = source.id();
        self.queue.hand_over(&self.references(|it| it.id == id))?;
        self.last_graded_ms = self.next_graded_ms();
        run.input.grade.graded_ms = self.last_graded_ms;
        if let Some(prompt) = prompt {
            source.instructions = self.agent_mut(source).note_prompt(&source.conversation, &prompt)?;
        }
        source.replaces_induction = true;
        let mut entry = self.write(run)?;
        let earlier = self.take(|it| it.id == entry.id);
        for old in &earlier {
            // An answer that has read a run without a grade is not wrong for lacking the grade.
            if old.is_graded() {
                self.revoked.push((old.id, Instant::now()));
            }
            if let Some(log) = old.log_id() {
                self.cases.log.erase_case(log, id, usize::from(entry.log_id() == Some(log)))?;
            }
        }
        let imported = self.imported.remove(|it| it.id == entry.id)?;
        self.revoke(imported);
        let key = entry.key();
        let agent = self.agent_mut(&run.input.source);
        if earlier.is_empty() {
            agent.note_attempt(&entry);
        }
        if urgency == Urgency::Now {
            entry.state = State::Queued;
        }
        agent.runs.push(entry);
        if urgency == Urgency::Paced {
            agent.schedule(hold, now_ms);
        }
        let state = agent.runs.last().map_or(State::Settled, |it| it.state);
        if ledger.get(&key) != state.encode() {
            ledger.set(&key, state.encode());
        }
        Ok(state)
    }

    fn write(&self, run: &CapturedRun) -> ApiResult<EvidenceEntry> {
        let summary = summary_of(run);
        let case = KeptCase {
            name: format!("{}-{}", summary.task, run.input.source.id()),
            identity: run.identity.clone(),
            task_key: run.task_key.clone(),
            step_count: run.steps,
            summary,
            stored: self.cases.stored_form(&run.input),
        };
        let log = log_id(run);
        self.cases.log.add_case(&log, case.clone())?;
        Ok(EvidenceEntry::of_kept(&self.cases, log, case))
    }

    /// Durably keeps imported cases in place of their earlier versions.
    pub fn add_imported(&mut self, cases: Vec<NewCase>, replaced: &BTreeSet<SourceId>) -> ApiResult<()> {
        let first_ms = self.next_graded_ms();
        self.last_graded_ms = first_ms + cases.len() as u64;
        self.imported.add(cases, first_ms)?;
        if !replaced.is_empty() {
            let removed = self.imported.remove(|it| it.graded_ms < first_ms && replaced.contains(&it.id))?;
            self.revoke(removed);
        }
        Ok(())
    }

    /// The time of the next grade. No two have the same.
    pub fn next_graded_ms(&self) -> u64 {
        self.ingest.now_ms().max(self.last_graded_ms + 1)
    }

    fn revoke(&mut self, ids: impl IntoIterator<Item = SourceId>) {
        let now = Instant::now();
        self.revoked.extend(ids.into_iter().map(|id| (id, now)));
    }

    /// Has `queue` durably queue each held run that `is_due`, and those that will share its call. `queue` also gets
    /// the run's key in the ledger, and its reference.
    pub fn release(
        &mut self,
        is_due: impl Fn(&EvidenceEntry) -> bool,
        queue: impl Fn(CapturedRun, ledger::Key, Reference) -> ApiResult<()>,
    ) -> ApiResult<()> {
        /// When a release that has failed is tried again.
        const RETRY_MS: u64 = 60_000;
        let now_ms = self.ingest.now_ms();
        for agent in &mut self.agents {
            let tasks = BTreeSet::from_iter(agent.runs.iter().filter(|it| is_due(it)).map(|it| it.task.clone()));
            let shares_call =
                |it: &EvidenceEntry| if self.window > 1 { !tasks.is_empty() } else { tasks.contains(&it.task) };
            let mut held =
                Vec::from_iter(agent.runs.iter_mut().filter(|it| it.state.held_until().is_some() && shares_call(it)));
            held.iter_mut().for_each(|it| it.state = State::Held { until_ms: now_ms + RETRY_MS });
            for kept in held.into_iter().rev() {
                if let Some((run, reference)) = kept.read()?.zip(kept.reference()) {
                    queue(run, kept.key(), reference)?;
                }
                kept.state = State::Queued;
            }
        }
        Ok(())
    }

    /// Settles the new runs that the writer has read, and returns their keys in the ledger.
    pub fn note_read(&mut self, input: &JobInput) -> Vec<ledger::Key> {
        let grades = input.new_grades();
        let mut keys = Vec::new();
        let runs = self.agents.iter_mut().flat_map(|agent| &mut agent.runs);
        for run in runs.filter(|it| grades.contains(&it.graded_ms)) {
            run.state = State::Settled;
            keys.push(run.key());
        }
        keys
    }

    /// Whether any of the other runs in a prompt has been erased or graded again since it was read.
    pub fn has_revoked(&self, input: &JobInput, loaded_at: Instant) -> bool {
        self.revoked.iter().any(|(id, at)| *at >= loaded_at && input.job.others.iter().any(|run| run.id == *id))
    }

    /// Deletes the cases of these runs, and discards the answers that they are being read for.
    pub fn erase(&mut self, ids: &[SourceId]) -> ApiResult<()> {
        self.revoke(ids.iter().copied());
        let ids = BTreeSet::from_iter(ids);
        self.queue.drop_jobs_referring_to(&self.references(|it| ids.contains(&it.id)))?;
        self.remove(|it| ids.contains(&it.id))
    }

    /// Erases the lines of a file of imported cases for which `has_words` holds, and returns the ids of their cases.
    pub fn erase_lines(&mut self, path: &Path, has_words: impl Fn(&str) -> bool) -> ApiResult<Vec<SourceId>> {
        let found = self.imported.lines_with(path, has_words)?;
        let ids = Vec::from_iter(found.iter().filter_map(|(_, entry)| Some(entry.as_ref()?.id)));
        let others = Vec::from_iter(found.into_iter().filter(|(_, entry)| entry.is_none()).map(|(line, _)| line));
        files::blank_lines(path, &others)?;
        self.erase(&ids).map(|()| ids)
    }

    /// Deletes runs that have expired. An answer that rests on one still counts.
    pub fn expire(&mut self, is_expired: impl Fn(&EvidenceEntry) -> bool) -> ApiResult<()> {
        self.queue.hand_over(&self.references(&is_expired))?;
        self.remove(is_expired)
    }

    fn remove(&mut self, is_unwanted: impl Fn(&EvidenceEntry) -> bool) -> ApiResult<()> {
        for Reference { log, source, .. } in self.references(&is_unwanted).into_iter().map(|(_, it)| it) {
            self.cases.log.erase_case(&log, source, 0)?;
        }
        self.take(&is_unwanted);
        self.imported.remove(is_unwanted).map(drop)
    }

    /// Deletes the runs beyond the limits, and those whose bank or recorded run is gone. Unread ones expire only by age.
    pub fn sweep(&mut self) -> ApiResult<()> {
        let now_ms = self.ingest.now_ms();
        let max_age_ms = if self.window > 1 { 30 * DAY_MS } else { 7 * DAY_MS };
        let is_old = |at_ms: u64| now_ms.saturating_sub(at_ms) > max_age_ms;
        let mut expired = BTreeSet::new();
        let mut settled = Vec::new();
        for agent in &self.agents {
            let has_bank = self.ingest.library().bank_info(&agent.source.bank).is_some();
            let mut counts = BTreeMap::<bool, usize>::new();
            for run in agent.runs.iter().rev() {
                if !has_bank || !self.is_stored(run) || is_old(run.graded_ms) {
                    expired.insert(run.id);
                } else if run.state == State::Settled {
                    let newer = counts.entry(run.rank.outcome == Outcome::Success).or_default();
                    settled.push((*newer, run));
                    *newer += 1;
                }
            }
        }
        for file in &self.imported.files {
            let has_bank = self.ingest.library().bank_info(&file.agent.bank).is_some();
            let is_expired = |it: &&EvidenceEntry| !has_bank || !self.is_stored(it) || is_old(it.graded_ms);
            expired.extend(file.entries().filter(is_expired).map(|it| it.id));
        }
        // A busy agent's old runs go before a quiet one's.
        settled.sort_by_key(|(newer, run)| (*newer, Reverse(run.graded_ms)));
        let mut bytes = 0;
        for (position, (newer, run)) in settled.into_iter().enumerate() {
            bytes += run.bytes;
            if position >= MAX_RUNS || bytes > MAX_BYTES || (self.window > 1 && newer >= MAX_RUNS_OF_AGENT) {
                expired.insert(run.id);
            }
        }
        self.revoked.retain(|(_, at)| at.elapsed() < Duration::from_millis(DAY_MS));
        self.agents.retain(|agent| !agent.runs.is_empty());
        self.expire(|it| expired.contains(&it.id))?;
        self.imported.remove_damaged(is_old)
    }

    fn references(&self, is_wanted: impl Fn(&EvidenceEntry) -> bool) -> Vec<(&str, Reference)> {
        self.live_entries()
            .filter(|it| is_wanted(it))
            .filter_map(|it| Some((it.conversation_hash.as_str(), it.reference()?)))
            .collect()
    }

    /// Whether so many runs are kept that a sweep may have deleted some of any agent's latest.
    pub fn is_crowded(&self) -> bool {
        let bytes: u64 = self.live_entries().map(|it| it.bytes).sum();
        self.live_entries().count() >= MAX_RUNS / 8 * 7 || bytes >= MAX_BYTES / 8 * 7
    }

    fn is_stored(&self, run: &EvidenceEntry) -> bool {
        match &run.id {
            // A dry run stores nothing, and shows what the import would read.
            _ if matches!(run.location, entry::Location::Memory(..)) => true,
            SourceId::Run(key) => self.ingest.store().run_outcome(key).is_some(),
            SourceId::Conversation(_) => true,
        }
    }

    fn take(&mut self, is_wanted: impl Fn(&EvidenceEntry) -> bool) -> Vec<EvidenceEntry> {
        self.agents.iter_mut().flat_map(|agent| agent.runs.extract_if(.., |it| is_wanted(it))).collect()
    }

    fn agent_of(&self, source: &CaseSource) -> Option<&Agent> {
        let id = source.id();
        let owner = self
            .agents
            .iter()
            .find(|agent| agent::has_same_reader(&agent.source, source) && agent.runs.iter().any(|it| it.id == id));
        owner.or_else(|| self.agents.iter().find(|agent| agent.has_done(source)))
    }

    fn agent_mut(&mut self, source: &CaseSource) -> &mut Agent {
        let position = self.agents.iter().position(|agent| agent.has_done(source)).unwrap_or_else(|| {
            self.agents.push(Agent::new(source));
            self.agents.len() - 1
        });
        &mut self.agents[position]
    }
}
