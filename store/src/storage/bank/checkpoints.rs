//! Checkpoints of open runs: the calls that write and read them.
//!
//! Each entry is one value under [`Tree::Log`] that names its run and step number. When a run ends, its entries are
//! erased and their keys are reused, so checkpointing does not grow the database. The count file tracks keys, not
//! contents, and is unaffected by reuse.

use folklore_protocol::{AuthorId, Keypair, LessonId, canonical};

use super::{
    Batch, Index, Store, Written,
    read::Reader,
    run_logs::{Change, ChangeKind, Slot, State, identity},
    write::{Plan, unreserved},
};
use crate::{
    redact::{Classes, redact},
    run::{MAX_INJECTED, Step},
    storage::{
        error::{ReadError, WriteError},
        frame::{HEADER_BYTES, Key, Tree},
        runs::{
            log::{
                Branch, Checkpoint, EndOfRun, Ended, Head, Lease, MAX_ENDED_KEPT, MAX_LOG_BYTES, MAX_RUN_STEPS,
                MAX_STARTED, MAX_STEP_BYTES, Mark, NewRun, Recorded, RunError, RunId, RunInfo, RunLogEntry, StepDone,
                Uncertain, mark_hash,
            },
            state::{check_stored_name, is_state, max_open},
        },
    },
};

/// Size of a free slot's tombstone.
const FREE_BYTES: u64 = HEADER_BYTES as u64 + 32;
/// Bytes of a task in an error.
const SHOWN_TASK_BYTES: usize = 120;

impl Plan<'_> {
    pub(super) fn logs(&mut self) -> &mut Change {
        self.logs.get_or_insert_default()
    }

    /// Saved state is not redacted, so a compaction must follow the erasure of a state log's steps.
    fn owe_rewrite_for_state(&mut self) -> Result<(), WriteError> {
        let runs = &self.index.logs.runs;
        let erases_state = |change: &ChangeKind| match change {
            ChangeKind::Cleared(id) | ChangeKind::Forgotten(id) => {
                runs.get(id).is_some_and(|state| is_state(&state.head.name) && !state.steps.is_empty())
            }
            _ => false,
        };
        if self.logs.as_ref().is_some_and(|logs| logs.what.iter().any(erases_state)) {
            self.owe(super::SETTING_REWRITE_OWED)?;
        }
        Ok(())
    }

    /// Writes a step, a started mark or given lessons.
    pub(super) fn log_add(&mut self, entry: RunLogEntry) -> Result<(), WriteError> {
        let slot = self.log_entry(&entry)?;
        self.logs().what.push(ChangeKind::Added(slot, entry));
        Ok(())
    }

    /// Writes an entry to a free or new slot.
    fn log_entry(&mut self, entry: &RunLogEntry) -> Result<Slot, WriteError> {
        let value = entry.to_bytes();
        let bytes = value.len() as u64;
        let used = self.logs.as_ref().map_or(0, |change| change.used);
        let free = &self.index.logs.free;
        let place = free.len().checked_sub(used + 1).and_then(|at| free.get(at)).copied();
        if let Some((arrival, generation)) = place {
            self.logs().used += 1;
            self.group.freed += FREE_BYTES;
            let generation = self.after(generation);
            let parts = self.put_at(Tree::Log, arrival, generation, &value)?;
            return Ok(Slot { arrival, generation, parts, bytes });
        }
        let generation = self.session_generation();
        let (arrival, parts) = self.put_as(Tree::Log, &value, identity)?;
        Ok(Slot { arrival, generation, parts, bytes })
    }

    /// Replaces the entry in `slot`.
    fn log_replace(&mut self, slot: Slot, entry: &RunLogEntry) -> Result<Slot, WriteError> {
        let value = entry.to_bytes();
        let generation = self.after(slot.generation);
        let parts = self.put_at(Tree::Log, slot.arrival, generation, &value)?;
        self.drop_parts(Key::first(Tree::Log, slot.arrival), parts..slot.parts);
        self.group.freed += slot.disk_bytes();
        Ok(Slot { generation, parts, bytes: value.len() as u64, ..slot })
    }

    /// Erases entries. Their slots become free once the group is applied to the index.
    pub(super) fn log_erase(&mut self, slots: impl IntoIterator<Item = Slot>) {
        for slot in slots {
            let key = Key::first(Tree::Log, slot.arrival);
            let generation = self.put_tombstone(key, slot.generation, slot.parts, &identity(slot.arrival));
            self.group.freed += slot.disk_bytes();
            self.logs().freed.push((slot.arrival, generation));
        }
    }

    pub(super) fn log_head(&mut self, slot: Option<Slot>, head: Head) -> Result<(), WriteError> {
        let entry = RunLogEntry::Head(Box::new(head));
        let slot = match slot {
            Some(slot) => self.log_replace(slot, &entry)?,
            None => self.log_entry(&entry)?,
        };
        if let RunLogEntry::Head(head) = entry {
            self.logs().what.push(ChangeKind::Head(slot, head));
        }
        Ok(())
    }

    /// Erases started marks of a run.
    fn log_answered(&mut self, run: RunId, marks: &[Slot]) {
        if !marks.is_empty() {
            self.log_erase(marks.iter().copied());
            self.logs().what.push(ChangeKind::Answered(run, marks.iter().map(|slot| slot.arrival).collect()));
        }
    }

    /// Writes a new run with lease `number`, and what it inherits from `held`.
    fn begin_run(
        &mut self,
        new: NewRun,
        number: u64,
        held: Option<(AuthorId, &Checkpoint)>,
        at_ms: u64,
    ) -> Result<Lease, WriteError> {
        let lease = Lease { name: new.name.clone(), number };
        let head = Head {
            id: new.id,
            name: new.name,
            bank: new.bank,
            shared: new.shared,
            task_key: new.task_key,
            task: new.task,
            domain: new.domain,
            agent: new.agent,
            tags: new.tags,
            lease: number,
            began_ms: at_ms,
            leased_ms: at_ms,
            branch: held.map(|(from, held)| Branch { from, steps: held.info.steps, state: held.info.state }),
            ended: None,
            copy: None,
        };
        self.log_head(None, head)?;
        let Some((_, Checkpoint { info, steps, uncertain, .. })) = held else { return Ok(lease) };
        for Recorded { n, state, at_ms, step } in steps.iter().cloned() {
            self.log_add(RunLogEntry::Step { run: new.id, n, state, at_ms, step })?;
        }
        for Uncertain { n, at_ms, what } in uncertain.iter().cloned() {
            self.log_add(RunLogEntry::Started { run: new.id, n, at_ms, what })?;
        }
        if !info.given.is_empty() {
            self.log_add(RunLogEntry::Given { run: new.id, lessons: info.given.clone() })?;
        }
        Ok(lease)
    }

    /// Ends a run and forgets the oldest ended ones beyond the limit.
    fn end_run(&mut self, ending: &EndOfRun, at_ms: u64) -> Result<(), RunError> {
        let index = self.index;
        let state = index.logs.leased(&ending.lease)?;
        if state.state() != ending.state {
            return Err(RunError::Moved(ending.lease.name.clone()));
        }
        let id = state.head.id;
        let (outcome, digest) = (ending.outcome, ending.digest);
        let ended = Ended { outcome, digest, steps: state.count(), state: state.state(), at_ms };
        let head = Head { task: String::new(), ended: Some(ended), ..state.head.clone() };
        self.log_head(Some(state.slot), head)?;
        self.log_erase(state.slots());
        self.logs().what.push(ChangeKind::Cleared(id));
        let over = (index.logs.ended.len() + 1).saturating_sub(MAX_ENDED_KEPT);
        let oldest = index.logs.ended.keys().take(over).filter_map(|(_, id)| index.logs.runs.get(id));
        oldest.for_each(|state| self.let_go(state));
        Ok(())
    }
}

impl Store {
    /// Plans and durably commits a change to the run logs. An error leaves the logs unchanged.
    pub(super) fn log_group<T>(
        &self,
        plan: impl FnOnce(&mut Plan<'_>, &Index) -> Result<T, RunError>,
    ) -> Result<T, RunError> {
        self.group(|_, planned| {
            let index = planned.index;
            // A refusal may depend on queued writes, so it is reported only once those are durable.
            match plan(planned, index) {
                Err(RunError::Write(error)) => Err(error),
                result => planned.owe_rewrite_for_state().map(|()| result),
            }
        })?
    }

    /// Durably begins a run and returns its first lease.
    pub fn begin_run(&self, new: NewRun, at_ms: u64) -> Result<Lease, RunError> {
        self.begin_from(new, None, at_ms)
    }

    /// Durably begins a run from `held`, a remote run's checkpoint, copying its steps, uncertain actions and given
    /// lessons.
    pub fn begin_branch(&self, new: NewRun, from: AuthorId, held: &Checkpoint, at_ms: u64) -> Result<Lease, RunError> {
        self.begin_from(new, Some((from, held)), at_ms)
    }

    /// Like [`Store::begin_branch`], but takes the name and the next lease of the local run that has `new.name`. That
    /// run is erased if it is open and `held` contains all of it. Otherwise it is renamed to `aside`.
    pub fn replace_with_branch(
        &self,
        new: NewRun,
        from: AuthorId,
        held: &Checkpoint,
        aside: &str,
        at_ms: u64,
    ) -> Result<Lease, RunError> {
        check_stored_name(aside)?;
        self.log_group(|plan, index| {
            let old = index.logs.get(&new.name)?;
            if old.head.ended.is_none() && old.is_contained_in(held) {
                plan.let_go(old);
            } else if let Ok(other) = index.logs.get(aside) {
                let task = other.head.task_key.clone();
                return Err(RunError::Taken { name: aside.to_owned(), task, hint: "end and drop that one first" });
            } else {
                plan.log_head(Some(old.slot), Head { name: aside.to_owned(), ..old.head.clone() })?;
            }
            Ok(plan.begin_run(new, old.head.lease.saturating_add(1), Some((from, held)), at_ms)?)
        })
    }

    fn begin_from(&self, new: NewRun, held: Option<(AuthorId, &Checkpoint)>, at_ms: u64) -> Result<Lease, RunError> {
        check_stored_name(&new.name)?;
        self.log_group(|plan, index| {
            let logs = &index.logs;
            if let Ok(held) = logs.get(&new.name) {
                // Task keys omit personal data, so equal keys may belong to different people's tasks.
                let same = held.head.task_key == new.task_key && held.head.task == new.task;
                let hint = match (same, held.head.ended) {
                    (_, Some(_)) => "it has ended, so begin under another name",
                    (true, None) => "continue it with 'folklore resume'",
                    (false, None) => "begin under another name, or end that one first",
                };
                let shown = if held.head.task.is_empty() { &held.head.task_key } else { &held.head.task };
                // Redact: the caller need not see the existing run's personal data.
                let task = canonical::shorten(&redact(shown, Classes::ALL).text, SHOWN_TASK_BYTES);
                return Err(RunError::Taken { name: new.name, task, hint });
            }
            let of_kind = || logs.open().filter(|state| is_state(&state.head.name) == is_state(&new.name));
            if of_kind().count() >= max_open(&new.name) {
                let oldest = of_kind().min_by_key(|state| state.touched_ms);
                return Err(RunError::TooManyRuns(oldest.map(|s| s.head.name.clone()).unwrap_or_default()));
            }
            if index.bank(&new.bank).is_none_or(|bank| bank.info.is_none()) {
                return Err(WriteError::UnknownBank(new.bank).into());
            }
            Ok(plan.begin_run(new, 1, held, at_ms)?)
        })
    }

    /// Durably records step `n`. Idempotent: a repeat is reported as known.
    ///
    /// Resolves the started mark with the same action. Other marks remain, whatever their number.
    pub fn record_step(&self, lease: &Lease, n: u32, step: &Step, at_ms: u64) -> Result<StepDone, RunError> {
        self.record_step_with(lease, n, step, &[], at_ms)
    }

    /// Like [`Store::record_step`], but also resolves started marks in the same atomic group. Each number in `settles`
    /// resolves the earliest open mark with that number, if any.
    pub fn record_step_with(
        &self,
        lease: &Lease,
        n: u32,
        step: &Step,
        settles: &[u32],
        at_ms: u64,
    ) -> Result<StepDone, RunError> {
        self.log_group(|plan, index| {
            let state = index.logs.leased(lease)?;
            let expected = state.count().saturating_add(1);
            let before = match n.checked_sub(2) {
                Some(at) => state.steps.get(at as usize).map(|step| step.state),
                None => Some(state.root),
            };
            let (Some(before), true) = (before, n > 0) else {
                return Err(RunError::Gap { name: lease.name.clone(), expected, given: n });
            };
            let after = before.then(n, step);
            let run = state.head.id;
            if let Some(held) = state.steps.get(n as usize - 1) {
                let held = held.state;
                if held == after {
                    return Ok(StepDone { state: after, known: true });
                }
                let (name, given, next) = (lease.name.clone(), after, expected);
                return Err(RunError::Conflict { name, n, held, given, next });
            }
            within_limits(state, lease, step, n)?;
            plan.log_add(RunLogEntry::Step { run, n, state: after, at_ms, step: step.clone() })?;
            plan.log_answered(run, &state.answered_by(n, step, settles));
            plan.log_erase(state.stray.iter().copied());
            plan.logs().what.push(ChangeKind::Stray(run));
            Ok(StepDone { state: after, known: false })
        })
    }

    /// Durably marks step `n` as started. Its effects are uncertain until a recorded step has the same action or
    /// settles the mark. Idempotent.
    pub fn mark_started(&self, lease: &Lease, n: u32, what: &Step, at_ms: u64) -> Result<(), RunError> {
        self.log_group(|plan, index| {
            let state = index.logs.leased(lease)?;
            let expected = state.count().saturating_add(1);
            let hash = mark_hash(n, what);
            if state.started.iter().any(|mark| mark.n == n && mark.hash == hash) {
                return Ok(());
            }
            // Tools that run side by side become steps one after the other.
            if n < expected || n - expected >= MAX_STARTED as u32 {
                return Err(RunError::Gap { name: lease.name.clone(), expected, given: n });
            }
            if state.started.len() >= MAX_STARTED {
                return Err(RunError::Limit {
                    name: lease.name.clone(),
                    what: "started marks without a step",
                    found: state.started.len() as u64 + 1,
                    limit: MAX_STARTED as u64,
                    hint: "record their steps, or list them in 'settles' of the step that determined their outcome",
                });
            }
            within_limits(state, lease, what, n)?;
            let run = state.head.id;
            plan.log_add(RunLogEntry::Started { run, n, at_ms, what: what.clone() })?;
            Ok(())
        })
    }

    /// Durably records the lessons given to a run's agent, so that they are neither given again nor relearned from the
    /// run. Skips duplicates and lessons beyond a finished run's limit. Returns whether any were new.
    pub fn note_given(&self, lease: &Lease, lessons: &[LessonId]) -> Result<bool, RunError> {
        self.log_group(|plan, index| {
            let state = index.logs.leased(lease)?;
            let held: Vec<LessonId> = state.given().copied().collect();
            let mut fresh: Vec<LessonId> = Vec::new();
            for id in lessons {
                if !held.contains(id) && !fresh.contains(id) {
                    fresh.push(*id);
                }
            }
            fresh.truncate(MAX_INJECTED.saturating_sub(held.len()));
            if fresh.is_empty() {
                return Ok(false);
            }
            let run = state.head.id;
            plan.log_add(RunLogEntry::Given { run, lessons: fresh })?;
            Ok(true)
        })
    }

    /// Durably takes a run's next lease, fencing off the previous holder.
    pub fn take_lease(&self, name: &str, at_ms: u64) -> Result<Lease, RunError> {
        self.log_group(|plan, index| {
            let state = index.logs.get(name)?;
            if let Some(ended) = state.head.ended {
                let name = name.to_owned();
                return Err(RunError::Ended { name, outcome: ended.outcome, steps: ended.steps });
            }
            let number = state.head.lease.saturating_add(1);
            plan.log_head(Some(state.slot), Head { lease: number, leased_ms: at_ms, ..state.head.clone() })?;
            Ok(Lease { name: name.to_owned(), number })
        })
    }

    /// Reads a run's complete durable state and verifies its hash chain.
    ///
    /// # Errors
    /// [`RunError::Read`] where a step is damaged, or does not follow from those before it.
    pub fn checkpoint(&self, name: &str) -> Result<Checkpoint, RunError> {
        let id = self.run_info(name)?.id;
        self.checkpoint_of(&id)
    }

    /// Like [`Store::checkpoint`], for a local or remote run by id. A remote run's uncertain steps have only an action.
    pub fn checkpoint_of(&self, id: &RunId) -> Result<Checkpoint, RunError> {
        // Waits for queued writes, so that only durable state is returned.
        let (info, root, steps, started, marks, stray) = self.log_group(|_, index| {
            let state = index.logs.by_id(id)?;
            let marks: Vec<Mark> = state.marks().cloned().collect();
            let steps: Vec<Slot> = state.steps.iter().map(|step| step.slot).collect();
            let started: Vec<Slot> = state.started.iter().map(|mark| mark.slot).collect();
            Ok((state.info(), state.root, steps, started, marks, state.stray.clone()))
        })?;
        let name = info.name.clone();
        let mut reader = Reader::new(self);
        let steps_here = Vec::with_capacity(steps.len());
        let mut out = Checkpoint { info, steps: steps_here, uncertain: Vec::new(), beyond: Vec::new() };
        let mut before = root;
        for slot in steps {
            match self.log_read(&mut reader, &name, slot)? {
                RunLogEntry::Step { n, state, at_ms, step, .. } if before.then(n, &step) == state => {
                    before = state;
                    out.steps.push(Recorded { n, state, at_ms, step });
                }
                _ => return Err(damaged(slot, "a step that breaks the hash chain").into()),
            }
        }
        for slot in started {
            match self.log_read(&mut reader, &name, slot)? {
                RunLogEntry::Started { n, at_ms, what, .. } => out.uncertain.push(Uncertain { n, at_ms, what }),
                _ => return Err(damaged(slot, "no started mark").into()),
            }
        }
        out.uncertain.extend(marks.into_iter().map(|Mark { n, at_ms, action, .. }| {
            let what = Step { action, ..Step::default() };
            Uncertain { n, at_ms, what }
        }));
        out.uncertain.sort_by_key(|mark| (mark.n, mark.at_ms));
        for slot in stray {
            if let Ok(RunLogEntry::Step { n, state, at_ms, step, .. }) = self.log_read(&mut reader, &name, slot) {
                out.beyond.push(Recorded { n, state, at_ms, step });
            }
        }
        out.beyond.sort_by_key(|step| step.n);
        Ok(out)
    }

    pub(super) fn log_read(&self, reader: &mut Reader<'_>, name: &str, slot: Slot) -> Result<RunLogEntry, RunError> {
        // An erased entry means that the run ended after its slots were listed.
        let bytes = reader.fetch_alone(Tree::Log, slot.arrival)?.ok_or_else(|| RunError::Moved(name.to_owned()))?;
        Ok(RunLogEntry::from_bytes(&bytes).map_err(|e| damaged(slot, e))?)
    }

    /// Ends a run in one durable group: writes its lessons and the finished run, and erases its steps.
    ///
    /// # Errors
    /// State unchanged, except after [`WriteError::Stopped`], where the on-disk state is uncertain.
    pub fn end_run(&self, keypair: &Keypair, at_ms: u64, batch: Batch, ending: &EndOfRun) -> Result<Written, RunError> {
        self.end_run_with(keypair, at_ms, batch, &[], ending)
    }

    /// As [`end_run`](Self::end_run), with settings in the same group.
    ///
    /// # Errors
    /// As for [`end_run`](Self::end_run), and when a setting is too long or the bank's own.
    pub fn end_run_with(
        &self,
        keypair: &Keypair,
        at_ms: u64,
        batch: Batch,
        settings: &[(String, Vec<u8>)],
        ending: &EndOfRun,
    ) -> Result<Written, RunError> {
        unreserved(settings)?;
        let bank = self.index().logs.get(&ending.lease.name)?.head.bank;
        self.adopt(keypair.author())?;
        self.log_group(|plan, _| {
            plan.end_run(ending, at_ms)?;
            Ok(plan.write(bank, keypair, at_ms, batch, settings)?)
        })
    }

    /// Durably ends a run and erases its steps, without keeping a finished run.
    pub fn discard_run(&self, ending: &EndOfRun, at_ms: u64) -> Result<(), RunError> {
        self.log_group(|plan, _| plan.end_run(ending, at_ms))
    }

    /// Lists open local runs, then remote copies, then retained ended runs, each most recently updated first.
    pub fn runs_here(&self) -> Vec<RunInfo> {
        let index = self.index();
        let mut out: Vec<RunInfo> = index.logs.runs.values().map(State::info).collect();
        out.sort_by(|a, b| {
            let key = |run: &RunInfo| (run.ended.is_some(), run.copy_of.is_some(), u64::MAX - run.touched_ms);
            key(a).cmp(&key(b)).then_with(|| a.name.cmp(&b.name))
        });
        out
    }

    /// The open state logs and copies with this key. Unlike [`Store::runs_here`], it describes no other run.
    pub fn state_logs(&self, bank: &folklore_protocol::BankId, key: &str) -> Vec<RunInfo> {
        let is_wanted = |head: &Head| head.task_key == key && head.bank == *bank && head.ended.is_none();
        let index = self.index();
        let found = index.logs.runs.values().filter(|state| is_wanted(&state.head) && is_state(&state.head.name));
        found.map(State::info).collect()
    }

    /// Looks up a run's metadata by name.
    pub fn run_info(&self, name: &str) -> Result<RunInfo, RunError> {
        self.index().logs.get(name).map(State::info)
    }
}

fn within_limits(state: &State, lease: &Lease, step: &Step, n: u32) -> Result<(), RunError> {
    let bytes = step.think.len() + step.action.len() + step.observation.len();
    let limit = |what, found: u64, limit: u64, hint| {
        let name = lease.name.clone();
        if found > limit { Err(RunError::Limit { name, what, found, limit, hint }) } else { Ok(()) }
    };
    limit("bytes of a step", bytes as u64, MAX_STEP_BYTES as u64, "write long output to a file and record its path")?;
    limit("steps", u64::from(n), u64::from(MAX_RUN_STEPS), "end the run and continue in a new one")?;
    let log = state.log_bytes().saturating_add(bytes as u64);
    limit("bytes of all steps", log, MAX_LOG_BYTES, "end the run and continue in a new one")
}

fn damaged(slot: Slot, detail: impl ToString) -> ReadError {
    ReadError::Damaged { what: Key::first(Tree::Log, slot.arrival).to_string(), detail: detail.to_string() }
}
