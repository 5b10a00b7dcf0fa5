//! Copies of other nodes' open runs, and the export of this node's runs to them.
//!
//! A copy is bound to the peer that sent it, has its hash chain recomputed locally, and is deleted when that peer
//! reports that the run ended. A copy whose text needs cleaning or redaction is rejected.
//!
//! Each peer has a quota. When the total is reached, the least recently updated copy of the peer with the largest share
//! is evicted, because departed nodes leave runs that never end.

use std::collections::BTreeMap;

use folklore_protocol::{
    AuthorId, BankId, canonical,
    run_log::{MAX_PIECES, MAX_RUN_GIVEN, MAX_RUN_STEP_BYTES, RunAbout, RunHead, RunKey, RunMark, StepPiece},
};

use super::{
    Index, SETTING_DROPPED_COPIES, Store,
    read::Reader,
    run_logs::{ChangeKind, State},
    write::Plan,
};
use crate::{
    run::{Step, could_be_kept},
    storage::{
        error::WriteError,
        runs::log::{
            Branch, Checkpoint, Copied, Head, MAX_COPIED_BYTES, MAX_COPIED_BYTES_OF_PEER, MAX_COPIES,
            MAX_COPIES_OF_PEER, MAX_DROPPED_COPIES, MAX_LOG_BYTES, MAX_STARTED, MAX_STEP_BYTES, Mark, Recorded,
            RunError, RunId, RunInfo, RunLogEntry, StateHash, Uncertain,
        },
        runs::state::{MAX_STATE_LOGS, check_stored_name, is_encoded, is_state},
    },
};

/// Whether the head's started marks need no cleaning or redaction.
fn are_clean(head: &RunHead) -> bool {
    head.marks.iter().all(|mark| could_be_kept(&mark.action))
}

/// Whether an advertisement needs no cleaning or redaction.
fn is_acceptable(head: &RunHead, about: Option<&RunAbout>) -> bool {
    let mut texts = about.into_iter().flat_map(|about| {
        [&about.name, &about.task_key, &about.task, &about.domain, &about.agent].into_iter().chain(&about.tags)
    });
    // The name must be valid, since a takeover resumes the run by name.
    let named = about.is_none_or(|about| check_stored_name(&about.name).is_ok());
    named && texts.all(|text| could_be_kept(text)) && are_clean(head)
}

/// `None` if a step is malformed or too long, or needs cleaning or redaction.
fn decode_steps(steps: &[Vec<u8>], of_state: bool) -> Option<Vec<Step>> {
    let decode = |bytes: &Vec<u8>| {
        let step = canonical::decode::<Step, MAX_RUN_STEP_BYTES>(bytes).ok()?;
        let texts = [&step.think, &step.action, &step.observation];
        let fits = texts.iter().map(|text| text.len()).sum::<usize>() <= MAX_STEP_BYTES;
        let is_clean = if of_state { is_encoded(&step) } else { texts.iter().all(|text| could_be_kept(text)) };
        (fits && is_clean).then_some(step)
    };
    steps.iter().map(decode).collect()
}

impl Checkpoint {
    /// Assembles a run that a peer has `listed` and then sent. `None` unless it passes the checks of a stored copy.
    pub fn from_peer(listed: RunInfo, head: &RunHead, about: RunAbout, steps: &[Vec<u8>]) -> Option<Self> {
        let bytes: u64 = steps.iter().map(|step| step.len() as u64).sum();
        let fits = bytes <= MAX_LOG_BYTES + steps.len() as u64 * 64 && head.check().is_ok() && about.check().is_ok();
        if !fits || !head.open || steps.len() != head.steps as usize || !is_acceptable(head, Some(&about)) {
            return None;
        }
        let mut state = StateHash::root(&about.task_key, &about.task);
        let mut recorded = Vec::new();
        for (n, step) in (1..).zip(decode_steps(steps, is_state(&about.name))?) {
            state = state.then(n, &step);
            recorded.push(Recorded { n, state, at_ms: listed.touched_ms, step });
        }
        if state != StateHash(head.state) {
            return None;
        }
        let announced = |mark: &RunMark| {
            let what = Step { action: mark.action.clone(), ..Step::default() };
            Uncertain { n: mark.n, at_ms: mark.at_ms, what }
        };
        let uncertain: Vec<Uncertain> = head.marks.iter().map(announced).collect();
        let info = RunInfo {
            name: about.name,
            task_key: about.task_key,
            task: about.task,
            domain: about.domain,
            agent: about.agent,
            tags: about.tags,
            steps: head.steps,
            state,
            uncertain: uncertain.len(),
            given: head.given.clone(),
            ..listed
        };
        Some(Self { info, steps: recorded, uncertain, beyond: Vec::new() })
    }
}

/// Open marks for a copy with `count` steps: those the owner reports, plus earlier ones resolved only by steps not yet
/// copied.
fn marks_of(head: &RunHead, before: &[Mark], count: u32) -> Vec<Mark> {
    // Marks cannot be further ahead than this, but may be behind if other steps overtook them.
    let can_be = |n: u32| n > 0 && n <= head.steps.saturating_add(MAX_STARTED as u32);
    let started = head.marks.iter().filter(|mark| can_be(mark.n));
    let mut marks: Vec<Mark> = started
        .map(|mark| Mark { n: mark.n, at_ms: mark.at_ms, action: mark.action.clone(), answered_within: None })
        .collect();
    let is_told = |old: &Mark| marks.iter().any(|m| (m.n, m.at_ms, &m.action) == (old.n, old.at_ms, &old.action));
    let answered = before
        .iter()
        .filter(|old| !is_told(old))
        .map(|old| Mark { answered_within: old.answered_within.or(Some(head.steps)), ..old.clone() });
    let unseen: Vec<Mark> = answered.filter(|mark| mark.is_open_after(count)).collect();
    marks.extend(unseen);
    marks.sort();
    marks.truncate(MAX_STARTED);
    marks
}

fn is_dropped(index: &Index, id: &RunId) -> bool {
    let dropped = index.settings.get(SETTING_DROPPED_COPIES).map(|held| held.value.as_slice());
    dropped.unwrap_or_default().as_chunks::<16>().0.contains(&id.0)
}

/// A copy that may be evicted.
struct EvictionCandidate {
    touched_ms: u64,
    id: RunId,
    from: AuthorId,
    bytes: u64,
}

impl Plan<'_> {
    pub(super) fn let_go(&mut self, state: &State) {
        self.log_erase(state.slots().chain([state.slot]));
        self.logs().what.push(ChangeKind::Forgotten(state.head.id));
    }

    /// Stores the owner's started marks and given lessons, if they changed.
    fn note_head(
        &mut self,
        state: &State,
        copy: &Copied,
        head: &RunHead,
        count: u32,
        at_ms: u64,
    ) -> Result<(), WriteError> {
        let marks = marks_of(head, &copy.marks, count);
        if marks == copy.marks && head.given == copy.given {
            return Ok(());
        }
        let copy = Some(Copied { from: copy.from, marks, given: head.given.clone() });
        self.log_head(Some(state.slot), Head { leased_ms: at_ms, copy, ..state.head.clone() })
    }

    /// Evicts copies until `bytes` more from `peer` fit in `grows` or a new copy. Returns false if impossible.
    ///
    /// State logs and other runs have separate quotas. `name` tells which one applies.
    fn make_room(&mut self, index: &Index, peer: AuthorId, name: &str, grows: Option<RunId>, bytes: u64) -> bool {
        let max_of_peer = if is_state(name) { MAX_STATE_LOGS } else { MAX_COPIES_OF_PEER };
        let max_of_all = if is_state(name) { MAX_STATE_LOGS } else { MAX_COPIES };
        let of_kind = index.logs.copies().filter(|state| is_state(&state.head.name) == is_state(name));
        let held = of_kind.filter_map(|state| {
            let from = state.head.copy.as_ref()?.from;
            Some(EvictionCandidate { touched_ms: state.touched_ms, id: state.head.id, from, bytes: state.log_bytes() })
        });
        let mut held: Vec<EvictionCandidate> = held.collect();
        held.sort_by_key(|copy| (copy.touched_ms, copy.id));
        loop {
            let mut shares: BTreeMap<AuthorId, (usize, u64)> = BTreeMap::new();
            *shares.entry(peer).or_default() = (usize::from(grows.is_none()), bytes);
            for copy in &held {
                let share = shares.entry(copy.from).or_default();
                *share = (share.0 + 1, share.1.saturating_add(copy.bytes));
            }
            let share_of = |peer: &AuthorId| shares.get(peer).copied().unwrap_or_default();
            let all = shares.values().fold((0, 0u64), |all, share| (all.0 + share.0, all.1.saturating_add(share.1)));
            let most = shares.values().fold((0, 0), |most, share| (share.0.max(most.0), share.1.max(most.1)));
            let (copies, copied) = share_of(&peer);
            let gives: &dyn Fn(&EvictionCandidate) -> bool =
                if copies > max_of_peer || copied > MAX_COPIED_BYTES_OF_PEER {
                    &|copy| copy.from == peer
                } else if all.0 > max_of_all {
                    &|copy| share_of(&copy.from).0 == most.0
                } else if all.1 > MAX_COPIED_BYTES {
                    &|copy| share_of(&copy.from).1 == most.1
                } else {
                    return true;
                };
            let Some(at) = held.iter().position(|copy| Some(copy.id) != grows && gives(copy)) else { return false };
            let gone = held.remove(at);
            if let Some(state) = index.logs.runs.get(&gone.id) {
                tracing::info!(run = state.head.name, node = %gone.from, "evicted the copy of a remote run");
                self.let_go(state);
            }
        }
    }
}

impl State {
    /// The advertisement for a local run, or the same description of a copy.
    fn told(&self) -> (BankId, RunHead, RunAbout) {
        let (head, info) = (&self.head, self.info());
        let mark =
            |mark: &super::run_logs::StartedRef| RunMark { n: mark.n, at_ms: mark.at_ms, action: mark.action.clone() };
        let copied = self.marks().map(|mark| RunMark { n: mark.n, at_ms: mark.at_ms, action: mark.action.clone() });
        let told = RunHead {
            run: RunKey(head.id.0),
            open: head.ended.is_none(),
            steps: info.steps,
            state: info.state.0,
            marks: self.started.iter().map(mark).chain(copied).collect(),
            given: info.given.iter().skip(info.given.len().saturating_sub(MAX_RUN_GIVEN)).copied().collect(),
        };
        let about = RunAbout {
            name: head.name.clone(),
            task_key: head.task_key.clone(),
            task: head.task.clone(),
            domain: head.domain.clone(),
            agent: head.agent.clone(),
            tags: head.tags.clone(),
            began_ms: head.began_ms,
            branch: head.branch.map(|branch| (branch.from, branch.steps, branch.state.0)),
        };
        (head.bank, told, about)
    }
}

impl Store {
    /// Advertisements of shared local runs, for each bank's readers.
    pub fn told_runs(&self) -> Vec<(BankId, RunHead, RunAbout)> {
        let index = self.index();
        let own = index.logs.runs.values().filter(|state| state.head.shared && state.head.copy.is_none());
        let mut own: Vec<&State> = own.collect();
        // Ended runs come first, so they are dropped first if not all can be advertised.
        own.sort_by_key(|state| (state.head.ended.is_none(), state.touched_ms));
        own.into_iter().map(State::told).collect()
    }

    /// As [`Store::told_runs`], of one run; `None` if it is not shared.
    pub fn told_run(&self, name: &str) -> Option<(BankId, RunHead, RunAbout)> {
        let index = self.index();
        index.logs.get(name).ok().filter(|state| state.head.shared).map(State::told)
    }

    /// As [`Store::told_run`], of a local run or a copy. The head of a copy has the copy's id as its key.
    pub fn shared_run(&self, id: &RunId) -> Option<(BankId, RunHead, RunAbout)> {
        self.index().logs.runs.get(id).filter(|state| state.head.shared).map(State::told)
    }

    /// Whether the copy with this id is refused because of [`Store::drop_copy`].
    pub fn has_dropped_copy(&self, id: &RunId) -> bool {
        is_dropped(&self.index(), id)
    }

    /// Durably applies a peer's advertisement of its run and returns the number of steps stored. `None` if the run has
    /// ended, lacks a description, belongs to an unknown or public bank, was dropped locally, has unacceptable text or
    /// does not fit.
    pub fn hear_run(
        &self,
        from: AuthorId,
        bank: BankId,
        head: &RunHead,
        about: Option<&RunAbout>,
        at_ms: u64,
    ) -> Result<Option<u32>, RunError> {
        let id = RunId::of_copy(&from, &head.run);
        // Fast path: most readvertised runs ended long ago. Messages about one run are handled sequentially.
        let is_told_whole = head.open && about.is_some();
        if !is_told_whole && !self.index().logs.runs.contains_key(&id) {
            return Ok(None);
        }
        let good = is_acceptable(head, about);
        self.log_group(|plan, index| {
            let info = index.bank(&bank).and_then(|bank| bank.info.as_ref());
            let shared = info.is_some_and(|info| !info.is_public());
            let wanted = good && head.open && shared && !is_dropped(index, &id);
            if let Some(state) = index.logs.runs.get(&id) {
                let Some(copy) = state.head.copy.as_ref().filter(|copy| copy.from == from && state.head.bank == bank)
                else {
                    return Ok(None);
                };
                if !wanted {
                    plan.let_go(state);
                    return Ok(None);
                }
                plan.note_head(state, copy, head, state.count(), at_ms)?;
                return Ok(Some(state.count()));
            }
            let Some(about) = about.filter(|_| wanted) else { return Ok(None) };
            if !plan.make_room(index, from, &about.name, None, 0) {
                return Ok(None);
            }
            let branch = about.branch.map(|(from, steps, state)| Branch { from, steps, state: StateHash(state) });
            let copied = Head {
                id,
                name: about.name.clone(),
                bank,
                shared: true,
                task_key: about.task_key.clone(),
                task: about.task.clone(),
                domain: about.domain.clone(),
                agent: about.agent.clone(),
                tags: about.tags.clone(),
                lease: 0,
                began_ms: about.began_ms,
                leased_ms: at_ms,
                branch,
                ended: None,
                copy: Some(Copied { from, marks: marks_of(head, &[], 0), given: head.given.clone() }),
            };
            plan.log_head(None, copied)?;
            Ok(Some(0))
        })
    }

    /// Durably stores a peer's canonically encoded steps, starting at `first`, and its started marks. Returns the
    /// number of steps now stored. Drops the copy and returns `None` if the steps are invalid, do not fit or do not
    /// reach the advertised state.
    pub fn copy_steps(
        &self,
        from: AuthorId,
        bank: BankId,
        head: &RunHead,
        first: u32,
        steps: &[Vec<u8>],
        at_ms: u64,
    ) -> Result<Option<u32>, RunError> {
        let (id, clean) = (RunId::of_copy(&from, &head.run), are_clean(head));
        let of_state = self.index().logs.runs.get(&id).is_some_and(|state| is_state(&state.head.name));
        let parsed = decode_steps(steps, of_state);
        self.log_group(|plan, index| {
            let state = index.logs.runs.get(&id).filter(|state| state.head.bank == bank);
            let copy = state.and_then(|state| state.head.copy.as_ref()).filter(|copy| copy.from == from);
            let (Some(state), Some(copy)) = (state, copy) else { return Ok(None) };
            let count = state.count();
            if first != count.saturating_add(1) {
                return Ok(Some(count));
            }
            let bytes: u64 = steps.iter().map(|step| step.len() as u64).sum();
            let room = state.log_bytes().saturating_add(bytes) <= MAX_LOG_BYTES + steps.len() as u64 * 64;
            let (mut after, mut n) = (state.state(), count);
            let told = StateHash(head.state);
            let is_advertised = head.open && u64::from(count) + steps.len() as u64 <= u64::from(head.steps);
            let good = room && clean && is_advertised && parsed.is_some();
            let mut chain = Vec::new();
            for step in parsed.into_iter().flatten() {
                n = n.saturating_add(1);
                after = after.then(n, &step);
                chain.push(RunLogEntry::Step { run: id, n, state: after, at_ms, step });
            }
            if !good
                || (n == head.steps && after != told)
                || !plan.make_room(index, from, &state.head.name, Some(id), bytes)
            {
                plan.let_go(state);
                return Ok(None);
            }
            plan.note_head(state, copy, head, n, at_ms)?;
            chain.into_iter().try_for_each(|entry| plan.log_add(entry))?;
            Ok(Some(n))
        })
    }

    /// Durably drops a remote run's copy. The last [`MAX_DROPPED_COPIES`] dropped runs are refused if advertised again.
    ///
    /// # Errors
    ///
    /// [`RunError::NotACopy`] for a local run. State unchanged.
    pub fn drop_copy(&self, id: &RunId) -> Result<(), RunError> {
        self.log_group(|plan, index| {
            let state = index.logs.by_id(id)?;
            if state.head.copy.is_none() {
                return Err(RunError::NotACopy(state.head.name.clone()));
            }
            let dropped = index.settings.get(SETTING_DROPPED_COPIES).map(|held| held.value.clone());
            let mut dropped = dropped.unwrap_or_default();
            dropped.extend_from_slice(&id.0);
            let beyond = dropped.len().saturating_sub(16 * MAX_DROPPED_COPIES);
            plan.setting(SETTING_DROPPED_COPIES, dropped.get(beyond..).unwrap_or_default())?;
            plan.let_go(state);
            Ok(())
        })
    }

    /// Durably drops the copies whose bank and owner `keep` rejects. Returns how many.
    pub fn retain_copies(&self, keep: impl Fn(&BankId, &AuthorId) -> bool) -> Result<usize, RunError> {
        let lost = |state: &&State| state.head.copy.as_ref().is_some_and(|copy| !keep(&state.head.bank, &copy.from));
        if !self.index().logs.copies().any(|state| lost(&state)) {
            return Ok(0);
        }
        self.log_group(|plan, index| {
            let lost = index.logs.copies().filter(lost);
            Ok(lost.map(|state| plan.let_go(state)).count())
        })
    }

    /// Up to `budget` bytes of a local run's canonically encoded steps, from byte `offset` of step `first`. Empty if
    /// none remain or the run is not shared in `bank`.
    pub fn step_pieces(
        &self,
        bank: BankId,
        id: &RunId,
        first: u32,
        offset: u32,
        budget: usize,
    ) -> Result<Vec<StepPiece>, RunError> {
        let is_copy = self.index().logs.runs.get(id).is_some_and(|state| state.head.copy.is_some());
        if is_copy { Ok(Vec::new()) } else { self.shared_step_pieces(bank, id, first, offset, budget) }
    }

    /// As [`Store::step_pieces`], of a local run or a copy.
    pub fn shared_step_pieces(
        &self,
        bank: BankId,
        id: &RunId,
        first: u32,
        offset: u32,
        budget: usize,
    ) -> Result<Vec<StepPiece>, RunError> {
        let slots = self.log_group(|_, index| {
            let state = index.logs.runs.get(id).filter(|state| state.head.shared && state.head.bank == bank);
            let steps = state.map(|state| state.steps.as_slice()).unwrap_or_default();
            let from = (first as usize).saturating_sub(1);
            Ok(steps.iter().skip(from).take(MAX_PIECES).map(|step| step.slot).collect::<Vec<_>>())
        })?;
        let (mut reader, mut pieces, mut left) = (Reader::new(self), Vec::new(), budget);
        let mut skip = offset as usize;
        for slot in slots {
            let RunLogEntry::Step { step, .. } = self.log_read(&mut reader, &id.to_string(), slot)? else { break };
            let bytes = canonical::encode(&step);
            let Some(rest) = bytes.get(std::mem::take(&mut skip)..).filter(|rest| !rest.is_empty()) else { break };
            let taken = rest.len().min(left);
            if taken == 0 {
                break;
            }
            left -= taken;
            pieces.push(StepPiece { bytes: rest[..taken].to_vec(), left: (rest.len() - taken) as u32 });
            if taken < rest.len() {
                break;
            }
        }
        Ok(pieces)
    }
}
