//! Checkpoints of open runs: their index, and the calls that write and read them.
//!
//! Each entry is one value under [`Tree::Log`] that names its run and step number. When a run ends, its entries are
//! erased and their keys are reused, so checkpointing does not grow the database. The count file tracks keys, not
//! contents, and is unaffected by reuse.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap},
};

use folklore_protocol::{
    canonical,
    identity::{AuthorId, Keypair},
    lesson::LessonId,
    run_log::MAX_MARK_BYTES,
};

use super::{
    Batch, Index, Store, Written,
    read::Reader,
    write::{Plan, unreserved},
};
use crate::{
    redact::{Classes, redact},
    run::{MAX_INJECTED, Step},
    storage::{
        error::{ReadError, WriteError},
        frame::{Frame, HEADER_BYTES, Key, Kind, Tree},
        runs::log::{
            Branch, Checkpoint, Ended, Ending, Entry, Head, Lease, MAX_ENDED_KEPT, MAX_LOG_BYTES, MAX_OPEN_RUNS,
            MAX_RUN_STEPS, MAX_STARTED, MAX_STEP_BYTES, Mark, NewRun, Recorded, RunError, RunId, RunInfo, StateHash,
            StepDone, Uncertain, action_hash, check_name, mark_hash,
        },
    },
};

/// Size of a free slot's tombstone.
const FREE_BYTES: u64 = HEADER_BYTES as u64 + 32;
/// Bytes of a task in an error.
const SHOWN_TASK_BYTES: usize = 120;

/// Location of a log entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Slot {
    arrival: u64,
    generation: u64,
    parts: u16,
    bytes: u64,
}

impl Slot {
    /// Stored size, including frame headers.
    fn disk_bytes(self) -> u64 {
        self.bytes + u64::from(self.parts) * HEADER_BYTES as u64
    }
}

#[derive(Debug)]
pub(super) struct StepRef {
    pub slot: Slot,
    pub state: StateHash,
    pub at_ms: u64,
}

#[derive(Debug)]
pub(super) struct StartedRef {
    slot: Slot,
    pub n: u32,
    hash: [u8; 32],
    /// Hash of the full action, used to match the step that resolves this mark.
    started: [u8; 32],
    pub at_ms: u64,
    /// The action, truncated to the length sent to peers.
    pub action: String,
}

impl StartedRef {
    fn new(slot: Slot, n: u32, at_ms: u64, what: &Step) -> Self {
        let action = canonical::shorten(&what.action, MAX_MARK_BYTES);
        Self { slot, n, hash: mark_hash(n, what), started: action_hash(&what.action), at_ms, action }
    }
}

/// A run as the index knows it.
#[derive(Debug)]
pub(super) struct State {
    pub slot: Slot,
    pub head: Head,
    root: StateHash,
    /// In order: the first has number 1.
    pub steps: Vec<StepRef>,
    pub started: Vec<StartedRef>,
    given: Vec<(Slot, Vec<LessonId>)>,
    pub touched_ms: u64,
    /// Steps after a gap caused by corruption. Erased when the run continues or ends.
    stray: Vec<Slot>,
}

impl State {
    fn new(slot: Slot, head: Head) -> Self {
        let root = StateHash::root(&head.task_key, &head.task);
        let touched_ms = head.ended.map_or(head.leased_ms, |ended| ended.at_ms);
        Self { slot, head, root, steps: vec![], started: vec![], given: vec![], touched_ms, stray: vec![] }
    }

    pub fn state(&self) -> StateHash {
        self.steps.last().map_or(self.root, |step| step.state)
    }

    pub fn count(&self) -> u32 {
        u32::try_from(self.steps.len()).unwrap_or(u32::MAX)
    }

    pub fn log_bytes(&self) -> u64 {
        self.steps.iter().map(|step| step.slot.bytes).chain(self.started.iter().map(|s| s.slot.bytes)).sum()
    }

    /// A remote run's started marks that no stored step resolves.
    fn marks(&self) -> impl Iterator<Item = &Mark> {
        let (marks, count) = (self.head.copy.iter().flat_map(|copy| &copy.marks), self.count());
        marks.filter(move |mark| mark.is_open_after(count))
    }

    /// Lessons given to the agent, in order, whether recorded locally or reported by the run's owner.
    fn given(&self) -> impl Iterator<Item = &LessonId> {
        let told = self.head.copy.iter().flat_map(|copy| &copy.given);
        told.chain(self.given.iter().flat_map(|(_, lessons)| lessons))
    }

    /// The started marks that a step resolves: those in `settles` and the one matching its action.
    fn answered_by(&self, n: u32, step: &Step, settles: &[u32]) -> Vec<Slot> {
        let mut open: Vec<&StartedRef> = self.started.iter().collect();
        open.sort_by_key(|mark| (mark.at_ms, mark.slot.generation));
        let mut answered = Vec::new();
        for n in settles {
            // Take the earliest: a resumed run may have reused the number.
            if let Some(at) = open.iter().position(|mark| mark.n == *n) {
                answered.push(open.remove(at).slot);
            }
        }
        // Match by action: parallel tools finish in any order, and a resumed run may do something else first. Marks
        // taken over from another node have only a prefix of a long action.
        let actions = [action_hash(&step.action), action_hash(&canonical::shorten(&step.action, MAX_MARK_BYTES))];
        let same = open.into_iter().filter(|mark| actions.contains(&mark.started));
        // Prefer the step's own number, then the lowest. On a tie take the later mark: the writer of the earlier one
        // crashed without recording a step.
        let own = same.min_by_key(|mark| (mark.n != n, mark.n, Reverse(mark.at_ms)));
        answered.extend(own.map(|mark| mark.slot));
        answered
    }

    /// All slots except the head's.
    pub fn slots(&self) -> impl Iterator<Item = Slot> {
        let steps = self.steps.iter().map(|step| step.slot);
        let others = self.started.iter().map(|s| s.slot).chain(self.given.iter().map(|g| g.0));
        steps.chain(others).chain(self.stray.iter().copied())
    }

    /// Whether a lease may write.
    fn admit(&self, lease: &Lease) -> Result<(), RunError> {
        let (name, given, current) = (lease.name.clone(), lease.number, self.head.lease);
        if given > current || given == 0 {
            return Err(RunError::NoSuchLease { name, given, current });
        }
        // Check fencing first: a stale writer should learn that it was superseded, not be told to start a new run.
        if given < current {
            return Err(RunError::Fenced { name, given, current });
        }
        match self.head.ended {
            Some(ended) => Err(RunError::Ended { name, outcome: ended.outcome, steps: ended.steps }),
            None => Ok(()),
        }
    }

    pub fn info(&self) -> RunInfo {
        let head = &self.head;
        RunInfo {
            id: head.id,
            name: head.name.clone(),
            bank: head.bank,
            shared: head.shared,
            task_key: head.task_key.clone(),
            task: head.task.clone(),
            domain: head.domain.clone(),
            agent: head.agent.clone(),
            tags: head.tags.clone(),
            lease: head.lease,
            steps: head.ended.map_or(self.count(), |ended| ended.steps),
            state: head.ended.map_or(self.state(), |ended| ended.state),
            uncertain: self.started.len() + self.marks().count(),
            given: self.given().copied().collect(),
            began_ms: head.began_ms,
            touched_ms: self.touched_ms,
            branch: head.branch,
            ended: head.ended,
            lost_after: (!self.stray.is_empty()).then(|| self.count()),
            copy_of: head.copy.as_ref().map(|copy| copy.from),
        }
    }
}

/// Index of all run logs and free slots.
#[derive(Debug, Default)]
pub(crate) struct Logs {
    pub(super) runs: HashMap<RunId, State>,
    names: HashMap<String, RunId>,
    /// Ended runs in the order in which they ended.
    ended: BTreeMap<(u64, RunId), ()>,
    free: Vec<(u64, u64)>,
    /// Entries buffered during the scan, until [`Logs::settle`].
    met: Vec<(Slot, Entry)>,
}

/// A group's changes to the run logs.
#[derive(Debug, Default)]
pub(super) struct Change {
    /// Number of free slots consumed.
    used: usize,
    /// Freed slots, with their generations.
    freed: Vec<(u64, u64)>,
    pub what: Vec<ChangeKind>,
}

#[derive(Debug)]
pub(super) enum ChangeKind {
    Head(Slot, Box<Head>),
    Step(RunId, StepRef),
    /// Resolved started marks, by slot.
    Answered(RunId, Vec<u64>),
    Started(RunId, StartedRef),
    Given(RunId, Slot, Vec<LessonId>),
    Cleared(RunId),
    Stray(RunId),
    Forgotten(RunId),
}

/// A slot's identity in the value count.
pub(super) fn identity(arrival: u64) -> [u8; 32] {
    let mut hasher = blake3::Hasher::new_derive_key("folklore 2026 run log place v1");
    *hasher.update(&arrival.to_le_bytes()).finalize().as_bytes()
}

impl Logs {
    /// Buffers a scanned entry. Fails if it cannot be decoded.
    pub(super) fn meet(&mut self, key: Key, generation: u64, parts: u16, bytes: &[u8]) -> Result<(), String> {
        let entry = Entry::from_bytes(bytes).map_err(|e| e.to_string())?;
        let slot = Slot { arrival: key.arrival, generation, parts, bytes: bytes.len() as u64 };
        // Drop step texts: together they could be gigabytes.
        let entry = match entry {
            Entry::Step { run, n, state, at_ms, .. } => Entry::Step { run, n, state, at_ms, step: Step::default() },
            other => other,
        };
        self.met.push((slot, entry));
        Ok(())
    }

    pub(super) fn meet_free(&mut self, arrival: u64, generation: u64) {
        self.free.push((arrival, generation));
    }

    /// Builds run states from the buffered entries.
    pub(super) fn settle(&mut self) {
        let mut steps: BTreeMap<(RunId, u32), StepRef> = BTreeMap::new();
        let mut others = Vec::new();
        for (slot, entry) in std::mem::take(&mut self.met) {
            match entry {
                Entry::Head(head) => self.apply(ChangeKind::Head(slot, head)),
                Entry::Step { run, n, state, at_ms, .. } => {
                    let step = StepRef { slot, state, at_ms };
                    // Only corruption leaves two steps with the same number. The later generation was acknowledged
                    // last.
                    let later = steps.get(&(run, n)).is_none_or(|held| held.slot.generation < slot.generation);
                    if later {
                        steps.insert((run, n), step);
                    }
                }
                other => others.push((slot, other)),
            }
        }
        for ((run, n), step) in steps {
            let Some(state) = self.runs.get_mut(&run) else { continue };
            if state.head.ended.is_some() || n != state.count().saturating_add(1) {
                state.stray.push(step.slot);
            } else {
                state.touched_ms = state.touched_ms.max(step.at_ms);
                state.steps.push(step);
            }
        }
        for (slot, entry) in others {
            match entry {
                Entry::Started { run, .. } | Entry::Given { run, .. }
                    if self.runs.get(&run).is_none_or(|state| state.head.ended.is_some()) => {}
                Entry::Started { run, n, at_ms, what } => {
                    self.apply(ChangeKind::Started(run, StartedRef::new(slot, n, at_ms, &what)));
                }
                Entry::Given { run, lessons } => self.apply(ChangeKind::Given(run, slot, lessons)),
                Entry::Head(_) | Entry::Step { .. } => {}
            }
        }
    }

    pub(super) fn learn(&mut self, change: Change) {
        self.free.truncate(self.free.len().saturating_sub(change.used));
        self.free.extend(change.freed);
        change.what.into_iter().for_each(|what| self.apply(what));
    }

    fn apply(&mut self, what: ChangeKind) {
        match what {
            ChangeKind::Head(slot, head) => {
                let id = head.id;
                if head.copy.is_none() {
                    self.names.insert(head.name.clone(), id);
                }
                if let Some(ended) = head.ended {
                    self.ended.insert((ended.at_ms, id), ());
                }
                match self.runs.get_mut(&id) {
                    Some(state) => {
                        state.touched_ms = state.touched_ms.max(head.ended.map_or(head.leased_ms, |e| e.at_ms));
                        (state.slot, state.head) = (slot, *head);
                    }
                    None => {
                        self.runs.insert(id, State::new(slot, *head));
                    }
                }
            }
            ChangeKind::Step(run, step) => {
                if let Some(state) = self.runs.get_mut(&run) {
                    state.touched_ms = state.touched_ms.max(step.at_ms);
                    state.steps.push(step);
                }
            }
            ChangeKind::Answered(run, places) => {
                if let Some(state) = self.runs.get_mut(&run) {
                    state.started.retain(|mark| !places.contains(&mark.slot.arrival));
                }
            }
            ChangeKind::Started(run, mark) => {
                if let Some(state) = self.runs.get_mut(&run) {
                    state.touched_ms = state.touched_ms.max(mark.at_ms);
                    state.started.push(mark);
                }
            }
            ChangeKind::Given(run, slot, lessons) => {
                if let Some(state) = self.runs.get_mut(&run) {
                    state.given.push((slot, lessons));
                }
            }
            ChangeKind::Cleared(run) => {
                if let Some(state) = self.runs.get_mut(&run) {
                    (state.steps, state.started, state.stray) = (vec![], vec![], vec![]);
                    state.given = vec![];
                }
            }
            ChangeKind::Stray(run) => {
                if let Some(state) = self.runs.get_mut(&run) {
                    state.stray = vec![];
                }
            }
            ChangeKind::Forgotten(run) => {
                if let Some(state) = self.runs.remove(&run) {
                    if state.head.copy.is_none() {
                        self.names.remove(&state.head.name);
                    }
                    self.ended.retain(|(_, id), ()| *id != run);
                }
            }
        }
    }

    pub(super) fn get(&self, name: &str) -> Result<&State, RunError> {
        let id = self.names.get(name).ok_or_else(|| RunError::Unknown(name.to_owned()))?;
        self.runs.get(id).ok_or_else(|| RunError::Unknown(name.to_owned()))
    }

    fn open(&self) -> impl Iterator<Item = &State> {
        self.runs.values().filter(|state| state.head.ended.is_none() && state.head.copy.is_none())
    }

    pub(super) fn copies(&self) -> impl Iterator<Item = &State> {
        self.runs.values().filter(|state| state.head.copy.is_some())
    }
}

/// Builds runs from entries in scan order.
pub(crate) fn put_together<'a>(entries: impl IntoIterator<Item = &'a [u8]>) -> Vec<RunInfo> {
    let mut logs = Logs::default();
    for (arrival, bytes) in (0..).zip(entries) {
        // Skip invalid entries, which a real scan reports.
        let _ = logs.meet(Key::first(Tree::Log, arrival), arrival, 1, bytes);
    }
    logs.settle();
    logs.runs.values().map(State::info).collect()
}

impl Plan<'_> {
    pub(super) fn logs(&mut self) -> &mut Change {
        self.logs.get_or_insert_default()
    }

    /// Writes an entry to a free or new slot.
    pub(super) fn log_entry(&mut self, entry: &Entry) -> Result<Slot, WriteError> {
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
    fn log_replace(&mut self, slot: Slot, entry: &Entry) -> Result<Slot, WriteError> {
        let value = entry.to_bytes();
        let generation = self.after(slot.generation);
        let parts = self.put_at(Tree::Log, slot.arrival, generation, &value)?;
        self.drop_parts(slot, parts);
        self.group.freed += slot.disk_bytes();
        Ok(Slot { generation, parts, bytes: value.len() as u64, ..slot })
    }

    /// Erases entries. Their slots become free once the group is applied to the index.
    pub(super) fn log_erase(&mut self, slots: impl IntoIterator<Item = Slot>) {
        for slot in slots {
            let generation = self.after(slot.generation);
            let key = Key::first(Tree::Log, slot.arrival);
            let payload = identity(slot.arrival);
            let frame = Frame { key, kind: Kind::Erased, parts: 1, generation, payload: &payload };
            self.change(key.to_bytes().to_vec(), Some(frame.to_bytes()));
            self.drop_parts(slot, 1);
            self.group.freed += slot.disk_bytes();
            self.logs().freed.push((slot.arrival, generation));
        }
    }

    fn drop_parts(&mut self, slot: Slot, kept: u16) {
        for part in kept..slot.parts {
            self.change(Key { tree: Tree::Log, arrival: slot.arrival, part }.to_bytes().to_vec(), None);
        }
    }

    pub(super) fn log_head(&mut self, slot: Option<Slot>, head: Head) -> Result<(), WriteError> {
        let entry = Entry::Head(Box::new(head));
        let slot = match slot {
            Some(slot) => self.log_replace(slot, &entry)?,
            None => self.log_entry(&entry)?,
        };
        if let Entry::Head(head) = entry {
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

    /// Ends a run and forgets the oldest ended ones beyond the limit.
    fn end_run(&mut self, ending: &Ending, at_ms: u64) -> Result<Result<(), RunError>, WriteError> {
        let index = self.index;
        let state = match index.logs.get(&ending.lease.name) {
            Ok(state) => state,
            Err(error) => return Ok(Err(error)),
        };
        if let Err(error) = state.admit(&ending.lease) {
            return Ok(Err(error));
        }
        if state.state() != ending.state {
            return Ok(Err(RunError::Moved(ending.lease.name.clone())));
        }
        let id = state.head.id;
        let (outcome, digest) = (ending.outcome, ending.digest);
        let ended = Ended { outcome, digest, steps: state.count(), state: state.state(), at_ms };
        let head = Head { task: String::new(), ended: Some(ended), ..state.head.clone() };
        self.log_head(Some(state.slot), head)?;
        self.log_erase(state.slots());
        self.logs().what.push(ChangeKind::Cleared(id));
        let over = (index.logs.ended.len() + 1).saturating_sub(MAX_ENDED_KEPT);
        let oldest: Vec<RunId> = index.logs.ended.keys().take(over).map(|(_, id)| *id).collect();
        for id in oldest {
            if let Some(state) = index.logs.runs.get(&id) {
                self.log_erase(state.slots().chain([state.slot]));
                self.logs().what.push(ChangeKind::Forgotten(id));
            }
        }
        Ok(Ok(()))
    }
}

impl Store {
    /// Plans and durably commits a change to the run logs. An error leaves the logs unchanged.
    pub(super) fn log_group<T>(
        &self,
        plan: impl FnOnce(&mut Plan<'_>, &Index) -> Result<Result<T, RunError>, WriteError>,
    ) -> Result<T, RunError> {
        self.group(|_, planned| {
            let index = planned.index;
            plan(planned, index)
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

    fn begin_from(&self, new: NewRun, held: Option<(AuthorId, &Checkpoint)>, at_ms: u64) -> Result<Lease, RunError> {
        check_name(&new.name)?;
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
                return Ok(Err(RunError::Taken { name: new.name, task, hint }));
            }
            if logs.open().count() >= MAX_OPEN_RUNS {
                let oldest = logs.open().min_by_key(|state| state.touched_ms);
                return Ok(Err(RunError::TooManyRuns(oldest.map(|s| s.head.name.clone()).unwrap_or_default())));
            }
            if index.bank(&new.bank).is_none_or(|bank| bank.info.is_none()) {
                return Err(WriteError::UnknownBank(new.bank));
            }
            let lease = Lease { name: new.name.clone(), number: 1 };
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
                lease: 1,
                began_ms: at_ms,
                leased_ms: at_ms,
                branch: held.map(|(from, held)| Branch { from, steps: held.info.steps, state: held.info.state }),
                ended: None,
                copy: None,
            };
            plan.log_head(None, head)?;
            let Some((_, Checkpoint { info, steps, uncertain, .. })) = held else { return Ok(Ok(lease)) };
            for Recorded { n, state, at_ms, step } in steps {
                let (n, state, at_ms) = (*n, *state, *at_ms);
                let slot = plan.log_entry(&Entry::Step { run: new.id, n, state, at_ms, step: step.clone() })?;
                plan.logs().what.push(ChangeKind::Step(new.id, StepRef { slot, state, at_ms }));
            }
            for Uncertain { n, at_ms, what } in uncertain {
                let (n, at_ms) = (*n, *at_ms);
                let slot = plan.log_entry(&Entry::Started { run: new.id, n, at_ms, what: what.clone() })?;
                plan.logs().what.push(ChangeKind::Started(new.id, StartedRef::new(slot, n, at_ms, what)));
            }
            if !info.given.is_empty() {
                let lessons = info.given.clone();
                let slot = plan.log_entry(&Entry::Given { run: new.id, lessons: lessons.clone() })?;
                plan.logs().what.push(ChangeKind::Given(new.id, slot, lessons));
            }
            Ok(Ok(lease))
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
            let state = match index.logs.get(&lease.name).and_then(|state| state.admit(lease).map(|()| state)) {
                Ok(state) => state,
                Err(error) => return Ok(Err(error)),
            };
            let expected = state.count().saturating_add(1);
            let before = match n.checked_sub(2) {
                Some(at) => state.steps.get(at as usize).map(|step| step.state),
                None => Some(state.root),
            };
            let (Some(before), true) = (before, n > 0) else {
                return Ok(Err(RunError::Gap { name: lease.name.clone(), expected, given: n }));
            };
            let after = before.then(n, step);
            let run = state.head.id;
            if let Some(held) = state.steps.get(n as usize - 1) {
                let held = held.state;
                if held == after {
                    return Ok(Ok(StepDone { state: after, known: true }));
                }
                let (name, given, next) = (lease.name.clone(), after, expected);
                return Ok(Err(RunError::Conflict { name, n, held, given, next }));
            }
            if let Err(error) = within_limits(state, lease, step, n) {
                return Ok(Err(error));
            }
            let slot = plan.log_entry(&Entry::Step { run, n, state: after, at_ms, step: step.clone() })?;
            plan.log_answered(run, &state.answered_by(n, step, settles));
            plan.log_erase(state.stray.iter().copied());
            plan.logs().what.push(ChangeKind::Stray(run));
            plan.logs().what.push(ChangeKind::Step(run, StepRef { slot, state: after, at_ms }));
            Ok(Ok(StepDone { state: after, known: false }))
        })
    }

    /// Durably marks step `n` as started. Its effects are uncertain until a recorded step has the same action or
    /// settles the mark. Idempotent.
    pub fn mark_started(&self, lease: &Lease, n: u32, what: &Step, at_ms: u64) -> Result<(), RunError> {
        self.log_group(|plan, index| {
            let state = match index.logs.get(&lease.name).and_then(|state| state.admit(lease).map(|()| state)) {
                Ok(state) => state,
                Err(error) => return Ok(Err(error)),
            };
            let expected = state.count().saturating_add(1);
            let hash = mark_hash(n, what);
            if state.started.iter().any(|mark| mark.n == n && mark.hash == hash) {
                return Ok(Ok(()));
            }
            // Tools that run side by side become steps one after the other.
            if n < expected || n - expected >= MAX_STARTED as u32 {
                return Ok(Err(RunError::Gap { name: lease.name.clone(), expected, given: n }));
            }
            if state.started.len() >= MAX_STARTED {
                return Ok(Err(RunError::Limit {
                    name: lease.name.clone(),
                    what: "started marks without a step",
                    found: state.started.len() as u64 + 1,
                    limit: MAX_STARTED as u64,
                    hint: "record their steps, or list them in 'settles' of the step that determined their outcome",
                }));
            }
            if let Err(error) = within_limits(state, lease, what, n) {
                return Ok(Err(error));
            }
            let run = state.head.id;
            let slot = plan.log_entry(&Entry::Started { run, n, at_ms, what: what.clone() })?;
            plan.logs().what.push(ChangeKind::Started(run, StartedRef::new(slot, n, at_ms, what)));
            Ok(Ok(()))
        })
    }

    /// Durably records the lessons given to a run's agent, so that they are neither given again nor relearned from the
    /// run. Skips duplicates and lessons beyond a finished run's limit. Returns whether any were new.
    pub fn note_given(&self, lease: &Lease, lessons: &[LessonId]) -> Result<bool, RunError> {
        self.log_group(|plan, index| {
            let state = match index.logs.get(&lease.name).and_then(|state| state.admit(lease).map(|()| state)) {
                Ok(state) => state,
                Err(error) => return Ok(Err(error)),
            };
            let held: Vec<LessonId> = state.given().copied().collect();
            let mut fresh: Vec<LessonId> = Vec::new();
            for id in lessons {
                if !held.contains(id) && !fresh.contains(id) {
                    fresh.push(*id);
                }
            }
            fresh.truncate(MAX_INJECTED.saturating_sub(held.len()));
            if fresh.is_empty() {
                return Ok(Ok(false));
            }
            let run = state.head.id;
            let slot = plan.log_entry(&Entry::Given { run, lessons: fresh.clone() })?;
            plan.logs().what.push(ChangeKind::Given(run, slot, fresh));
            Ok(Ok(true))
        })
    }

    /// Durably takes a run's next lease, fencing off the previous holder.
    pub fn take_lease(&self, name: &str, at_ms: u64) -> Result<Lease, RunError> {
        self.log_group(|plan, index| {
            let state = match index.logs.get(name) {
                Ok(state) => state,
                Err(error) => return Ok(Err(error)),
            };
            if let Some(ended) = state.head.ended {
                let name = name.to_owned();
                return Ok(Err(RunError::Ended { name, outcome: ended.outcome, steps: ended.steps }));
            }
            let number = state.head.lease.saturating_add(1);
            plan.log_head(Some(state.slot), Head { lease: number, leased_ms: at_ms, ..state.head.clone() })?;
            Ok(Ok(Lease { name: name.to_owned(), number }))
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
            let Some(state) = index.logs.runs.get(id) else {
                return Ok(Err(RunError::Unknown(id.to_string())));
            };
            let marks: Vec<Mark> = state.marks().cloned().collect();
            let steps: Vec<Slot> = state.steps.iter().map(|step| step.slot).collect();
            let started: Vec<Slot> = state.started.iter().map(|mark| mark.slot).collect();
            Ok(Ok((state.info(), state.root, steps, started, marks, state.stray.clone())))
        })?;
        let name = info.name.clone();
        let mut reader = Reader::new(self);
        let steps_here = Vec::with_capacity(steps.len());
        let mut out = Checkpoint { info, steps: steps_here, uncertain: Vec::new(), beyond: Vec::new() };
        let mut before = root;
        for slot in steps {
            match self.log_read(&mut reader, &name, slot)? {
                Entry::Step { n, state, at_ms, step, .. } if before.then(n, &step) == state => {
                    before = state;
                    out.steps.push(Recorded { n, state, at_ms, step });
                }
                _ => return Err(damaged(slot, "a step that breaks the hash chain").into()),
            }
        }
        for slot in started {
            match self.log_read(&mut reader, &name, slot)? {
                Entry::Started { n, at_ms, what, .. } => out.uncertain.push(Uncertain { n, at_ms, what }),
                _ => return Err(damaged(slot, "no started mark").into()),
            }
        }
        out.uncertain.extend(marks.into_iter().map(|Mark { n, at_ms, action, .. }| {
            let what = Step { action, ..Step::default() };
            Uncertain { n, at_ms, what }
        }));
        out.uncertain.sort_by_key(|mark| (mark.n, mark.at_ms));
        for slot in stray {
            if let Ok(Entry::Step { n, state, at_ms, step, .. }) = self.log_read(&mut reader, &name, slot) {
                out.beyond.push(Recorded { n, state, at_ms, step });
            }
        }
        out.beyond.sort_by_key(|step| step.n);
        Ok(out)
    }

    pub(super) fn log_read(&self, reader: &mut Reader<'_>, name: &str, slot: Slot) -> Result<Entry, RunError> {
        // An erased entry means that the run ended after its slots were listed.
        let bytes = reader.fetch_alone(Tree::Log, slot.arrival)?.ok_or_else(|| RunError::Moved(name.to_owned()))?;
        Ok(Entry::from_bytes(&bytes).map_err(|e| damaged(slot, e))?)
    }

    /// Ends a run in one durable group: writes its lessons and the finished run, and erases its steps.
    ///
    /// # Errors
    /// State unchanged, except after [`WriteError::Stopped`], where the on-disk state is uncertain.
    pub fn end_run(&self, keypair: &Keypair, at_ms: u64, batch: Batch, ending: &Ending) -> Result<Written, RunError> {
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
        ending: &Ending,
    ) -> Result<Written, RunError> {
        unreserved(settings)?;
        let bank = {
            let index = self.index();
            index.logs.get(&ending.lease.name)?.head.bank
        };
        self.adopt(keypair.author())?;
        self.group(|_, plan| match plan.end_run(ending, at_ms)? {
            Ok(()) => plan.write(bank, keypair, at_ms, batch, settings).map(Ok),
            Err(error) => Ok(Err(error)),
        })?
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
