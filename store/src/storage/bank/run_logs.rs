//! The in-memory index of run logs, which [checkpoints](super::checkpoints) write.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashMap},
};

use folklore_protocol::{LessonId, canonical, run_log::MAX_MARK_BYTES};

use crate::{
    run::Step,
    storage::{
        frame::{HEADER_BYTES, Key, Tree},
        runs::log::{
            Checkpoint, Head, Lease, Mark, RunError, RunId, RunInfo, RunLogEntry, StateHash, action_hash, mark_hash,
        },
    },
};

/// Location of a log entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Slot {
    pub(super) arrival: u64,
    pub(super) generation: u64,
    pub(super) parts: u16,
    pub(super) bytes: u64,
}

impl Slot {
    /// Stored size, including frame headers.
    pub(super) fn disk_bytes(self) -> u64 {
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
    pub slot: Slot,
    pub n: u32,
    pub hash: [u8; 32],
    /// Hash of the full action, used to match the step that resolves this mark.
    pub started: [u8; 32],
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
    pub root: StateHash,
    /// In order: the first has number 1.
    pub steps: Vec<StepRef>,
    pub started: Vec<StartedRef>,
    pub given: Vec<(Slot, Vec<LessonId>)>,
    pub touched_ms: u64,
    /// Steps after a gap caused by corruption. Erased when the run continues or ends.
    pub stray: Vec<Slot>,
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
    pub(super) fn marks(&self) -> impl Iterator<Item = &Mark> {
        let (marks, count) = (self.head.copy.iter().flat_map(|copy| &copy.marks), self.count());
        marks.filter(move |mark| mark.is_open_after(count))
    }

    /// Lessons given to the agent, in order, whether recorded locally or reported by the run's owner.
    pub(super) fn given(&self) -> impl Iterator<Item = &LessonId> {
        let told = self.head.copy.iter().flat_map(|copy| &copy.given);
        told.chain(self.given.iter().flat_map(|(_, lessons)| lessons))
    }

    /// The started marks that a step resolves: those in `settles` and the one matching its action.
    pub(super) fn answered_by(&self, n: u32, step: &Step, settles: &[u32]) -> Vec<Slot> {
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

    /// Whether `other` has every step of this run, and has announced or completed each of its started actions.
    pub(super) fn is_contained_in(&self, other: &Checkpoint) -> bool {
        let Some((common, later)) = other.steps.split_at_checked(self.steps.len()) else { return false };
        let is_known = |mark: &StartedRef| {
            let mut steps = later.iter().map(|it| &it.step).chain(other.uncertain.iter().map(|it| &it.what));
            steps.any(|step| canonical::shorten(&step.action, MAX_MARK_BYTES) == mark.action)
        };
        common.last().is_none_or(|step| step.state == self.state())
            && self.stray.is_empty()
            && self.started.iter().all(is_known)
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
    pub(super) ended: BTreeMap<(u64, RunId), ()>,
    pub(super) free: Vec<(u64, u64)>,
    /// Entries buffered during the scan, until [`Logs::settle`].
    met: Vec<(Slot, RunLogEntry)>,
}

/// A group's changes to the run logs.
#[derive(Debug, Default)]
pub(super) struct Change {
    /// Number of free slots consumed.
    pub used: usize,
    /// Freed slots, with their generations.
    pub freed: Vec<(u64, u64)>,
    pub what: Vec<ChangeKind>,
}

#[derive(Debug)]
pub(super) enum ChangeKind {
    Head(Slot, Box<Head>),
    /// A step, a started mark or given lessons.
    Added(Slot, RunLogEntry),
    /// Resolved started marks, by slot.
    Answered(RunId, Vec<u64>),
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
        let entry = RunLogEntry::from_bytes(bytes).map_err(|e| e.to_string())?;
        let slot = Slot { arrival: key.arrival, generation, parts, bytes: bytes.len() as u64 };
        // Drop step texts: together they could be gigabytes.
        let entry = match entry {
            RunLogEntry::Step { run, n, state, at_ms, .. } => {
                RunLogEntry::Step { run, n, state, at_ms, step: Step::default() }
            }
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
                RunLogEntry::Head(head) => self.apply(ChangeKind::Head(slot, head)),
                RunLogEntry::Step { run, n, state, at_ms, .. } => {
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
        others.into_iter().for_each(|(slot, entry)| self.add(slot, entry));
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
            ChangeKind::Added(slot, entry) => self.add(slot, entry),
            ChangeKind::Answered(run, places) => {
                if let Some(state) = self.runs.get_mut(&run) {
                    state.started.retain(|mark| !places.contains(&mark.slot.arrival));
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

    /// Adds an entry other than a head to its run, unless that is unknown or has ended.
    fn add(&mut self, slot: Slot, entry: RunLogEntry) {
        let (RunLogEntry::Step { run, .. } | RunLogEntry::Started { run, .. } | RunLogEntry::Given { run, .. }) =
            &entry
        else {
            return;
        };
        let Some(run) = self.runs.get_mut(run).filter(|run| run.head.ended.is_none()) else { return };
        if let RunLogEntry::Step { at_ms, .. } | RunLogEntry::Started { at_ms, .. } = entry {
            run.touched_ms = run.touched_ms.max(at_ms);
        }
        match entry {
            RunLogEntry::Step { state, at_ms, .. } => run.steps.push(StepRef { slot, state, at_ms }),
            RunLogEntry::Started { n, at_ms, what, .. } => run.started.push(StartedRef::new(slot, n, at_ms, &what)),
            RunLogEntry::Given { lessons, .. } => run.given.push((slot, lessons)),
            RunLogEntry::Head(_) => {}
        }
    }

    pub(super) fn get(&self, name: &str) -> Result<&State, RunError> {
        self.names.get(name).and_then(|id| self.runs.get(id)).ok_or_else(|| RunError::Unknown(name.to_owned()))
    }

    /// The run that `lease` may write to.
    pub(super) fn leased(&self, lease: &Lease) -> Result<&State, RunError> {
        self.get(&lease.name).and_then(|state| state.admit(lease).map(|()| state))
    }

    pub(super) fn by_id(&self, id: &RunId) -> Result<&State, RunError> {
        self.runs.get(id).ok_or_else(|| RunError::Unknown(id.to_string()))
    }

    pub(super) fn open(&self) -> impl Iterator<Item = &State> {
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
