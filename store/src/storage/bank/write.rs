//! The write path for local claims, peers' records, lessons, runs and settings. Each call is one atomic group.

use std::{
    collections::{HashMap, HashSet},
    sync::atomic::Ordering,
};

use folklore_protocol::{AuthorId, BankId, Claim, Keypair, Lesson, LessonId, Record, RecordId, RunDigest};
use parking_lot::MutexGuard;

use super::{
    Admission, BankInfo, Batch, ClaimOutcome, Incoming, MAX_SETTING_BYTES, SETTING_OWN, SETTING_PREFIX, Store, Written,
    facts::{Fact, RecordFact, RunRef},
    group_commit::{Group, QueuePosition},
    id_map::OwnState,
    index::{Index, SettingRef},
    run_logs, scan,
};
use crate::{
    parallel::in_order,
    storage::{
        error::WriteError,
        frame::{self, Frame, Key, Kind, Tree},
        packer::Packer,
        runs::{MAX_RUN_BYTES, MAX_TASK_KEY_BYTES, RunRow, RunStored},
    },
};

/// A group being planned: its disk writes, and the index updates applied when it is queued.
pub(super) struct Plan<'a> {
    pub(super) index: &'a Index,
    session: u64,
    pub(super) group: Group,
    packer: Packer,
    adds: Vec<Add>,
    new_lessons: HashSet<LessonId>,
    new_records: HashSet<RecordId>,
    new_runs: HashMap<RunDigest, RunRef>,
    /// Changes to the logs of open runs.
    pub(super) logs: Option<run_logs::Change>,
}

pub(super) enum Add {
    Logs(run_logs::Change),
    Bank(BankInfo),
    Setting(String, SettingRef),
    Note(String),
    Own(AuthorId, Vec<(BankId, OwnState)>),
    SeqFloor(u64),
}

impl<'a> Plan<'a> {
    fn new(index: &'a Index, session: u64, packer: Packer) -> Self {
        let group = Group { next_arrival: index.next_arrival, ..Group::default() };
        Self {
            index,
            session,
            group,
            packer,
            adds: Vec::new(),
            new_lessons: HashSet::new(),
            new_records: HashSet::new(),
            new_runs: HashMap::new(),
            logs: None,
        }
    }

    /// Like [`Plan::put`], but writes into a pack. For small, numerous values.
    fn pack(&mut self, tree: Tree, value: &[u8], identity: [u8; 32]) -> Result<u64, WriteError> {
        self.pack_as(Kind::Value, tree, value, identity)
    }

    /// Writes a tombstone for a body that is not stored, so that it is refused later.
    pub(super) fn pack_erased(&mut self, id: &LessonId) -> Result<u64, WriteError> {
        self.pack_as(Kind::Erased, Tree::Lesson, &id.0, id.0)
    }

    fn pack_as(&mut self, kind: Kind, tree: Tree, value: &[u8], identity: [u8; 32]) -> Result<u64, WriteError> {
        if value.len() > frame::MAX_PART_BYTES {
            return Err(WriteError::TooLarge {
                what: "a record or body",
                len: value.len(),
                limit: frame::MAX_PART_BYTES,
            });
        }
        let arrival = self.group.next_arrival;
        let key = Key::first(tree, arrival);
        let frame = Frame { key, kind, parts: 1, generation: self.session << 32, payload: value };
        let full = self.packer.push(&frame);
        self.put_pack(full);
        self.group.next_arrival = arrival + 1;
        self.group.items.push((tree, arrival, identity));
        Ok(arrival)
    }

    fn put_pack(&mut self, pack: Option<(u64, sled::IVec)>) {
        if let Some((first, bytes)) = pack {
            self.group.facts.push(Fact::Pack(first));
            self.group.changes.push((frame::pack_key(first).to_vec(), Some(bytes)));
        }
    }

    /// Returns the disk writes and index updates.
    fn finish(mut self) -> (Group, Vec<Add>) {
        let last = self.packer.take();
        self.put_pack(last);
        self.adds.extend(self.logs.map(Add::Logs));
        (self.group, self.adds)
    }

    fn put(&mut self, tree: Tree, value: &[u8], identity: [u8; 32]) -> Result<(u64, u16), WriteError> {
        self.put_as(tree, value, |_| identity)
    }

    /// Like [`Plan::put`], with the count identity derived from the arrival number.
    pub(super) fn put_as(
        &mut self,
        tree: Tree,
        value: &[u8],
        identity: impl FnOnce(u64) -> [u8; 32],
    ) -> Result<(u64, u16), WriteError> {
        let arrival = self.group.next_arrival;
        let parts = self.put_at(tree, arrival, self.session_generation(), value)?;
        self.group.next_arrival = arrival + 1;
        self.group.items.push((tree, arrival, identity(arrival)));
        Ok((arrival, parts))
    }

    /// The generation of a new value that replaces none.
    pub(super) fn session_generation(&self) -> u64 {
        self.session << 32
    }

    pub(super) fn put_at(
        &mut self,
        tree: Tree,
        arrival: u64,
        generation: u64,
        value: &[u8],
    ) -> Result<u16, WriteError> {
        let frames = frame::split(tree, arrival, generation, value).ok_or(WriteError::TooLarge {
            what: "a value",
            len: value.len(),
            limit: usize::from(u16::MAX) * frame::MAX_PART_BYTES,
        })?;
        let parts = frames.len() as u16;
        self.group.changes.extend(frames.into_iter().map(|(key, bytes)| (key.to_bytes().to_vec(), Some(bytes.into()))));
        Ok(parts)
    }

    /// Removes these parts of the value at `key`.
    pub(super) fn drop_parts(&mut self, key: Key, parts: std::ops::Range<u16>) {
        parts.for_each(|part| self.change(Key { part, ..key }.to_bytes().to_vec(), None));
    }

    /// Replaces a value of this generation and number of parts. Returns the tombstone's generation.
    pub(super) fn put_tombstone(&mut self, key: Key, generation: u64, parts: u16, identity: &[u8; 32]) -> u64 {
        let frame = Frame { key, kind: Kind::Erased, parts: 1, generation: self.after(generation), payload: identity };
        self.change(key.to_bytes().to_vec(), Some(frame.to_bytes()));
        self.drop_parts(key, 1..parts);
        frame.generation
    }

    /// The generation of a value that replaces one with `generation`.
    pub(super) fn after(&self, generation: u64) -> u64 {
        (generation + 1).max(self.session << 32)
    }

    fn has_record(&self, id: &RecordId) -> bool {
        self.index.records.contains_key(id) || self.new_records.contains(id)
    }

    fn has_lesson(&self, id: &LessonId) -> bool {
        self.index.lessons.contains_key(id) || self.new_lessons.contains(id)
    }

    fn record(&mut self, record: &Record) -> Result<(), WriteError> {
        let arrival = self.pack(Tree::Record, record.bytes(), record.id().0)?;
        self.new_records.insert(record.id());
        self.group.facts.push(Fact::Record(arrival, RecordFact::of(record)));
        Ok(())
    }

    /// Stores a peer's lesson body, unless it was forgotten locally.
    fn lesson(&mut self, lesson: &Lesson) -> Result<bool, WriteError> {
        if self.index.forgotten.contains(&lesson.id()) { Ok(false) } else { self.own_lesson(lesson) }
    }

    pub(super) fn own_lesson(&mut self, lesson: &Lesson) -> Result<bool, WriteError> {
        if self.has_lesson(&lesson.id()) {
            return Ok(false);
        }
        let arrival = self.pack(Tree::Lesson, lesson.bytes(), lesson.id().0)?;
        self.new_lessons.insert(lesson.id());
        self.group.facts.push(Fact::Lesson(arrival, lesson.id()));
        Ok(true)
    }

    fn run(&mut self, run: &RunRow) -> Result<RunStored, WriteError> {
        for (what, len, limit) in
            [("a run", run.bytes.len(), MAX_RUN_BYTES), ("a task key", run.task_key.len(), MAX_TASK_KEY_BYTES)]
        {
            if len > limit {
                return Err(WriteError::TooLarge { what, len, limit });
            }
        }
        let held = self.new_runs.get(&run.digest).or_else(|| self.index.runs.get(&run.digest)).copied();
        let (run_ref, outcome) = match held {
            None => {
                let (arrival, parts) = self.put(Tree::Run, &run.to_value(), run.digest)?;
                let generation = self.session << 32;
                (RunRef { arrival, generation, outcome: run.outcome, parts }, RunStored::Stored)
            }
            Some(held) if held.outcome == run.over && run.outcome != run.over => {
                let generation = self.after(held.generation);
                let parts = self.put_at(Tree::Run, held.arrival, generation, &run.to_value())?;
                self.group.freed += u64::from(held.parts.saturating_sub(1)) * frame::RUN_PART_BYTES as u64;
                self.drop_parts(Key::first(Tree::Run, held.arrival), parts..held.parts);
                (RunRef { generation, outcome: run.outcome, parts, ..held }, RunStored::Relabelled)
            }
            Some(_) => return Ok(RunStored::Duplicate),
        };
        self.new_runs.insert(run.digest, run_ref);
        self.group.facts.push(Fact::Run(run.digest, run.task_key.clone(), run_ref));
        Ok(outcome)
    }

    pub(super) fn setting(&mut self, name: &str, value: &[u8]) -> Result<(), WriteError> {
        for (what, len, limit) in [("a setting", value.len(), MAX_SETTING_BYTES), ("a setting's name", name.len(), 256)]
        {
            if len > limit {
                return Err(WriteError::TooLarge { what, len, limit });
            }
        }
        let stored = scan::join_setting(name, value);
        let (arrival, generation) = match self.index.settings.get(name) {
            Some(held) => {
                let generation = self.after(held.generation);
                let parts = self.put_at(Tree::Setting, held.arrival, generation, &stored)?;
                self.group.freed += (2 + name.len() + held.value.len()) as u64;
                let held_parts = (2 + name.len() + held.value.len()).div_ceil(frame::MAX_PART_BYTES) as u16;
                self.drop_parts(Key::first(Tree::Setting, held.arrival), parts..held_parts);
                (held.arrival, generation)
            }
            None => (self.put(Tree::Setting, &stored, scan::setting_identity(name))?.0, self.session << 32),
        };
        self.adds.push(Add::Setting(name.to_owned(), SettingRef { arrival, generation, value: value.to_vec() }));
        Ok(())
    }

    pub(super) fn seq_floor(&mut self, floor: u64) -> Result<(), WriteError> {
        self.setting(super::SETTING_SEQ_FLOOR, &floor.to_le_bytes())?;
        self.group.seq_bound = floor;
        self.adds.push(Add::SeqFloor(floor));
        Ok(())
    }

    /// Replaces the value under a sled key, or removes it if `value` is `None`.
    pub(super) fn change(&mut self, raw_key: Vec<u8>, value: Option<Vec<u8>>) {
        self.group.changes.push((raw_key, value.map(Into::into)));
    }

    fn note(&mut self, text: String) -> Result<(), WriteError> {
        self.put(Tree::Note, text.as_bytes(), *blake3::hash(text.as_bytes()).as_bytes())?;
        self.adds.push(Add::Note(text));
        Ok(())
    }

    fn own(&mut self, author: AuthorId, states: Vec<(BankId, OwnState)>) -> Result<(), WriteError> {
        let all: Vec<u8> = self.index.own.iter().chain([&author]).flat_map(|a| a.0).collect();
        self.setting(SETTING_OWN, &all)?;
        self.adds.push(Add::Own(author, states));
        Ok(())
    }

    /// Numbers and signs claims, and plans them with their bodies, runs and settings. The author is adopted already.
    pub(super) fn write(
        &mut self,
        bank: BankId,
        keypair: &Keypair,
        at_ms: u64,
        batch: Batch,
        settings: &[(String, Vec<u8>)],
    ) -> Result<Written, WriteError> {
        let author = keypair.author();
        let state = self.index.bank(&bank).filter(|b| b.info.is_some()).ok_or(WriteError::UnknownBank(bank))?;
        let mut seq = self.index.next_seq(&bank, &author);
        let own = state.own.get(&author);
        let mut stands: HashMap<LessonId, LatestClaim> = HashMap::new();
        // Assign sequence numbers first: only that must be serial, and signing costs twenty times the rest.
        let mut numbered: Vec<PendingClaim> = Vec::with_capacity(batch.claims.len());
        for (index, (claim, body)) in batch.claims.into_iter().enumerate() {
            if body.as_ref().is_some_and(|body| claim.body() != Some(body.id())) {
                return Err(WriteError::Body { index });
            }
            let lesson = claim.lesson_id();
            let taught = matches!(claim, Claim::Taught { .. });
            let held = lesson.and_then(|lesson| {
                let before = || {
                    own?.latest(&lesson).map(|s| LatestClaim { by: ClaimSource::Record(s.record), taught: s.taught })
                };
                stands.get(&lesson).copied().or_else(before)
            });
            if let Some(LatestClaim { by, taught: true }) = held
                && taught
                && batch.skip_if_taught
            {
                numbered.push(PendingClaim { body, what: ClaimAction::Known(by) });
                continue;
            }
            let this = seq.ok_or(WriteError::SeqExhausted(bank))?;
            seq = this.checked_add(1);
            let withdrawn = matches!(claim, Claim::Withdrawn { .. });
            if let Some(lesson) = lesson.filter(|_| taught || withdrawn) {
                stands.insert(lesson, LatestClaim { by: ClaimSource::Claim(numbered.len()), taught });
            }
            self.group.seq_bound = this.saturating_add(1);
            numbered.push(PendingClaim { body, what: ClaimAction::Sign(this, claim) });
        }
        let sign = |(): &mut (), claim: &PendingClaim| match &claim.what {
            ClaimAction::Known(source) => Ok(SignedClaim::Known(*source)),
            ClaimAction::Sign(seq, claim) => {
                Record::sign(keypair, bank, *seq, at_ms, claim.clone()).map(SignedClaim::New)
            }
        };
        let mut written = Written::default();
        // This thread packs and compresses records while the later ones are signed.
        let pack = |signed: Result<SignedClaim, _>| -> Result<(), WriteError> {
            let index = written.claims.len();
            let signed = signed.map_err(|source| WriteError::Claim { index, source })?;
            if let Some(body) = &numbered[index].body {
                self.own_lesson(body)?;
            }
            let outcome = match signed {
                SignedClaim::New(record) => {
                    self.record(&record)?;
                    ClaimOutcome::Written(record)
                }
                SignedClaim::Known(ClaimSource::Record(id)) => ClaimOutcome::Known(id),
                SignedClaim::Known(ClaimSource::Claim(earlier)) => match &written.claims[earlier] {
                    ClaimOutcome::Written(record) => ClaimOutcome::Known(record.id()),
                    ClaimOutcome::Known(id) => ClaimOutcome::Known(*id),
                },
            };
            written.claims.push(outcome);
            Ok(())
        };
        in_order(&numbered, SIGNED_AT_ONCE, || (), sign, pack)?;
        for run in &batch.runs {
            written.runs.push(self.run(run)?);
        }
        for (name, value) in settings {
            self.setting(name, value)?;
        }
        Ok(written)
    }
}

impl Index {
    fn learn(&mut self, group: &Group, adds: Vec<Add>) {
        self.next_arrival = group.next_arrival;
        group.facts.iter().for_each(|fact| self.apply(fact));
        for add in adds {
            match add {
                Add::Bank(info) => {
                    let id = info.id;
                    self.bank_mut(&id).info = Some(info);
                }
                Add::Setting(name, setting) => {
                    self.settings.insert(name, setting);
                }
                Add::Note(text) => self.notes.push(text),
                Add::Own(author, states) => {
                    self.own.insert(author);
                    for (bank, state) in states {
                        self.bank_mut(&bank).own.insert(author, state);
                    }
                }
                Add::SeqFloor(floor) => self.seq_floor = floor,
                Add::Logs(change) => self.logs.learn(change),
            }
        }
    }
}

/// Claims that a thread signs at a time: a signature takes 20 µs, starting a thread about twice that.
const SIGNED_AT_ONCE: usize = 32;

/// A local claim awaiting conversion to a record.
struct PendingClaim {
    body: Option<Lesson>,
    what: ClaimAction,
}

enum ClaimAction {
    /// Already taught.
    Known(ClaimSource),
    /// To be signed under a number.
    Sign(u64, Claim),
}

/// The result of a [`ClaimAction`].
enum SignedClaim {
    Known(ClaimSource),
    New(Record),
}

/// An author's latest teaching or withdrawal of a lesson.
#[derive(Clone, Copy)]
struct LatestClaim {
    by: ClaimSource,
    taught: bool,
}

/// Where a claim is found.
#[derive(Clone, Copy)]
enum ClaimSource {
    /// An existing record.
    Record(RecordId),
    /// A claim in the same group, by index.
    Claim(usize),
}

impl Store {
    /// Plans a group under the lock that orders writers, queues it, and returns once it is durable.
    ///
    /// Also waits for all earlier groups: a result such as "known" may depend on a group that is not durable yet.
    pub(super) fn group<T>(
        &self,
        plan: impl FnOnce(&Self, &mut Plan<'_>) -> Result<T, WriteError>,
    ) -> Result<T, WriteError> {
        self.group_next(self.order(), plan)
    }

    /// Like [`Store::group`], for callers that already hold the lock, so no other group intervenes.
    pub(super) fn group_next<T>(
        &self,
        order: MutexGuard<'_, ()>,
        plan: impl FnOnce(&Self, &mut Plan<'_>) -> Result<T, WriteError>,
    ) -> Result<T, WriteError> {
        let (result, position) = self.enqueue(order, plan)?;
        self.0.queue.wait(position, &self.0.disk)?;
        Ok(result)
    }

    /// Plans a group, queues it and releases the lock. The group is committed once any thread waits for the queue.
    pub(super) fn enqueue<T>(
        &self,
        _order: MutexGuard<'_, ()>,
        plan: impl FnOnce(&Self, &mut Plan<'_>) -> Result<T, WriteError>,
    ) -> Result<(T, QueuePosition), WriteError> {
        self.0.queue.check()?;
        let index = self.index();
        let mut planned = Plan::new(&index, self.0.session.load(Ordering::Relaxed), self.packer());
        let result = plan(self, &mut planned)?;
        let (group, adds) = planned.finish();
        drop(index);
        let position = if group.changes.is_empty() {
            self.0.queue.tail()
        } else {
            let mut index = self.index_mut();
            index.learn(&group, adds);
            index.spill(&self.0.disk.paths.dir);
            drop(index);
            self.0.queue.push(group)
        };
        Ok((result, position))
    }

    /// Durably registers a bank. Does nothing if the bank is already registered.
    pub fn add_bank(&self, info: BankInfo) -> Result<(), WriteError> {
        if BankId::new(&info.owner, &info.salt, &info.name) != info.id {
            return Err(WriteError::BankId(info.id));
        }
        self.group(|_, plan| {
            if plan.index.bank(&info.id).is_some_and(|b| b.info.is_some()) {
                return Ok(());
            }
            plan.put(Tree::Bank, &info.to_value(), info.id.0)?;
            plan.adds.push(Add::Bank(info));
            Ok(())
        })
    }

    /// Stores peers' records and their bodies as one durable group. Results are in input order.
    ///
    /// The signatures are checked already, or there would be no [`Record`]. A body is stored once by its id, whatever
    /// banks share it. A record that is known brings its body in if that was missing.
    ///
    /// # Errors
    /// State unchanged, except after [`WriteError::Stopped`], where the on-disk state is uncertain.
    pub fn admit(&self, bank: BankId, incoming: Vec<Incoming>) -> Result<Vec<Admission>, WriteError> {
        self.group(|_, plan| {
            let state = plan.index.bank(&bank).filter(|b| b.info.is_some()).ok_or(WriteError::UnknownBank(bank))?;
            let declined = |reason: &str| Ok(Admission::Declined { reason: reason.to_owned() });
            let admit = |Incoming { record, body }: Incoming| {
                if record.bank() != bank {
                    return declined("the record belongs to another bank");
                }
                if let Some(body) = &body {
                    if record.claim().body() != Some(body.id()) {
                        return declined("the lesson body does not match the id in its record");
                    }
                    plan.lesson(body)?;
                }
                if plan.has_record(&record.id()) {
                    return Ok(Admission::Known);
                }
                let held = state.own.get(&record.author()).and_then(|own| own.with_seq(record.seq()));
                if let Some(held) = held {
                    plan.note(format!(
                        "local author {} has two records with sequence number {} in bank {bank}: {held} here, and {} \
                         from a peer; was this data directory copied or rolled back?",
                        record.author(),
                        record.seq(),
                        record.id(),
                    ))?;
                }
                plan.record(&record)?;
                Ok(Admission::Stored)
            };
            incoming.into_iter().map(admit).collect()
        })
    }

    /// Stores bodies of lessons, as one durable group. Returns how many were new.
    pub fn put_bodies(&self, lessons: &[Lesson]) -> Result<usize, WriteError> {
        self.group(|_, plan| lessons.iter().try_fold(0, |new, lesson| Ok(new + usize::from(plan.lesson(lesson)?))))
    }

    /// Numbers, signs and stores claims of our own, their bodies and the runs they came from, as one durable group:
    /// after a crash either all of it is there or none.
    ///
    /// # Errors
    /// State unchanged, except after [`WriteError::Stopped`], where the on-disk state is uncertain.
    pub fn write(&self, bank: BankId, keypair: &Keypair, at_ms: u64, batch: Batch) -> Result<Written, WriteError> {
        self.write_with(bank, keypair, at_ms, batch, &[])
    }

    /// Like [`write`](Self::write), with settings in the same group, so a job's results and completion are atomic.
    ///
    /// # Errors
    ///
    /// As for [`write`](Self::write), and if a setting is too long or reserved.
    pub fn write_with(
        &self,
        bank: BankId,
        keypair: &Keypair,
        at_ms: u64,
        batch: Batch,
        settings: &[(String, Vec<u8>)],
    ) -> Result<Written, WriteError> {
        unreserved(settings)?;
        self.adopt(keypair.author())?;
        self.group(|_, plan| plan.write(bank, keypair, at_ms, batch, settings))
    }

    /// Returns once everything that is queued is durable.
    pub(super) fn settle_queue(&self) -> Result<(), WriteError> {
        self.0.queue.wait(self.0.queue.tail(), &self.0.disk)
    }

    /// Registers a local author once, scanning its records for sequence numbers and latest teachings.
    pub(super) fn adopt(&self, author: AuthorId) -> Result<(), WriteError> {
        if self.index().own.contains(&author) {
            return Ok(());
        }
        self.group(|store, plan| {
            if plan.index.own.contains(&author) {
                return Ok(());
            }
            // Queued records are not readable yet.
            store.settle_queue()?;
            let mut states = Vec::new();
            for bank in plan.index.banks.iter().filter(|b| b.highest_seq.contains_key(&author)) {
                let mut own = OwnState::default();
                let records: Vec<_> = plan.index.records_of(&bank.id, 0..u64::MAX).collect();
                store.read_records(&records, |record| {
                    if record.author() == author {
                        own.add(&RecordFact::of(record));
                    }
                })?;
                states.push((bank.id, own));
            }
            plan.own(author, states)
        })
    }

    /// Stores a setting, durably. Up to [`MAX_SETTING_BYTES`]; sled is slow to reclaim overwritten data, so avoid large
    /// values that change often.
    pub fn set_setting(&self, name: &str, value: &[u8]) -> Result<(), WriteError> {
        if name.starts_with(SETTING_PREFIX) {
            return Err(WriteError::Reserved(SETTING_PREFIX));
        }
        self.group(|_, plan| {
            if plan.index.settings.get(name).is_some_and(|held| held.value == value) {
                return Ok(());
            }
            plan.setting(name, value)
        })
    }
}

/// Rejects reserved setting names.
pub(super) fn unreserved(settings: &[(String, Vec<u8>)]) -> Result<(), WriteError> {
    match settings.iter().any(|(name, _)| name.starts_with(SETTING_PREFIX)) {
        true => Err(WriteError::Reserved(SETTING_PREFIX)),
        false => Ok(()),
    }
}
