//! The full scan at open, which verifies every frame and builds the index. Packs are decoded in parallel.

use std::{
    collections::{BTreeMap, BTreeSet},
    thread,
};

use folklore_protocol::{AuthorId, BankId, BankSalt, LessonId, UnverifiedRecord, canonical};

use super::{
    BankInfo, MAX_BANK_VALUE_BYTES, SETTING_OWN, SETTING_SEQ_FLOOR,
    count::ValueCount,
    facts::{Fact, RecordFact, RunRef},
    index::{Index, SettingRef},
    index_loading::{read_facts, read_own},
    run_logs,
    sled_support::release_scanned,
    summary::{LoadedSummary, Summary},
};
use crate::{
    parallel::for_each_in_order,
    storage::{
        compression::expand,
        frame::{self, Frame, Key, Kind, Tree},
        runs::RunHead,
    },
};

/// Packs read before they are decoded together: 4 to 14 MB.
const PACKS_AT_ONCE: usize = 512;
/// The newest values, which are the only ones that opening a larger, cleanly closed store looks for in the database.
pub(super) const WALKED_VALUES: u64 = 1 << 16;

/// A value that could not be read back.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Damaged {
    /// The value's key, formatted for display.
    pub key: String,
    /// A description of the failure.
    pub detail: String,
    /// The sled keys that belong to the value.
    pub(crate) raw_keys: Vec<Vec<u8>>,
    /// The key of the damaged frame, if the value is in a pack.
    pub(crate) frame: Option<Key>,
}

/// Repairs for damaged keys: packs are rewritten without their bad frames, and other keys are removed.
pub(super) fn without_damaged(
    damaged: &[Damaged],
    read: impl Fn(&[u8]) -> Option<Vec<u8>>,
) -> BTreeMap<Vec<u8>, Option<Vec<u8>>> {
    let bad: BTreeSet<Key> = damaged.iter().filter_map(|d| d.frame).collect();
    let keys = damaged.iter().flat_map(|d| d.raw_keys.iter().cloned());
    let kept = |key: &Vec<u8>| {
        frame::pack_first(key)?;
        let pack = read(key)?;
        let mut out = Vec::with_capacity(pack.len());
        frame::carve(&expand(&pack))
            .filter(|(_, frame)| !bad.contains(&frame.key))
            .for_each(|(_, frame)| frame.append(&mut out));
        (!out.is_empty()).then_some(out)
    };
    keys.map(|key| (key.clone(), kept(&key))).collect()
}

/// The results of a scan.
#[derive(Debug, Default)]
pub(crate) struct Scan {
    pub index: Index,
    /// The count of all values.
    pub tally: ValueCount,
    /// The count of the values below the count file's arrival number.
    pub below: ValueCount,
    pub damaged: Vec<Damaged>,
    /// The highest session in any frame.
    pub session: u64,
    /// Arrival numbers seen; empty if nothing had to be looked for.
    pub arrivals: Vec<u64>,
    /// Records facts for the next open.
    pub summary: Option<Summary>,
    pub from_summary: bool,
    /// Bytes of all values.
    pub bytes: u64,
    /// The lowest arrival number of each pack.
    pub pack_firsts: Vec<u64>,
    /// The arrival number after the highest one in the packs that were read.
    packs_end: u64,
    /// Verify only, without building the index.
    only_check: bool,
    open: Option<Value>,
}

/// A value being reassembled from its parts.
#[derive(Debug)]
struct Value {
    first: Key,
    kind: Kind,
    generation: u64,
    parts: u16,
    seen: u16,
    broken: Option<String>,
    bytes: Vec<u8>,
}

impl Scan {
    /// Loads facts from the summary file, reads settings, banks, notes and run logs, and walks the packs without
    /// decoding them. `None` unless the database contains exactly the values that the facts list.
    ///
    /// If sled had no log to replay, it cannot have discarded anything, and only the newest packs are walked. Damage to
    /// an older one is found when it is read.
    pub fn quick(db: &sled::Db, loaded: LoadedSummary) -> Result<Option<Self>, sled::Error> {
        let (tally, live_bytes) = (loaded.tally, loaded.live_bytes);
        let unwalked = live_bytes.map_or(0, |_| tally.next_arrival.saturating_sub(WALKED_VALUES));
        let first = db.get_lt(frame::pack_key(unwalked))?.and_then(|(key, _)| frame::pack_first(&key)).unwrap_or(0);
        let mut scan = Self::default();
        for tree in [Tree::Setting, Tree::Bank, Tree::Note, Tree::Log] {
            scan.read_tree(db, tree)?;
        }
        scan.index.logs.settle();
        let alone = scan.tally.items;
        // Run three independent tasks of similar cost in parallel.
        let authors = scan.index.own.clone();
        let (walked, read, own) = thread::scope(|scope| {
            let (index, loaded) = (&mut scan.index, &loaded);
            let read = scope.spawn(move || read_facts(loaded, index));
            let own = scope.spawn(move || read_own(loaded, &authors));
            (walk(db, first), read.join(), own.join())
        });
        let (Some((met, bytes)), Ok(Some((mut named, names))), Ok(own)) = (walked?, read, own) else { return Ok(None) };
        for ((bank, author), state) in own {
            scan.index.bank_mut(&bank).own.insert(author, state);
        }
        scan.summary = Some(loaded.go_on(names));
        named.sort_unstable();
        // Erased values are listed twice.
        named.dedup();
        let items = (named.len() + scan.index.runs.len() + scan.index.erased_runs.len()) as u64 + alone;
        if named[named.partition_point(|arrival| *arrival < first)..] != met
            || items != tally.items
            || !scan.damaged.is_empty()
        {
            return Ok(None);
        }
        // Runs are not read, so estimate each run's last part as half full.
        const PART_BYTES: u64 = (frame::HEADER_BYTES + frame::RUN_PART_BYTES) as u64;
        let runs = scan.index.runs.values().map(|run| u64::from(run.parts) * PART_BYTES);
        let runs: u64 = runs.map(|bytes| bytes.saturating_sub(PART_BYTES / 2)).sum();
        scan.bytes = live_bytes.unwrap_or(scan.bytes + bytes + runs);
        (scan.tally, scan.below, scan.from_summary) = (tally, tally, true);
        scan.arrivals.clear();
        scan.index.next_arrival = tally.next_arrival;
        Ok(Some(scan))
    }

    /// Verifies all values without building an index.
    pub fn check(db: &sled::Db, summary: Summary) -> Result<Self, sled::Error> {
        Self { summary: Some(summary), only_check: true, ..Self::default() }.read(db)
    }

    /// Reads everything. `counted` is the first arrival number that the count file does not cover.
    pub fn run(db: &sled::Db, counted: u64, summary: Option<Summary>) -> Result<Self, sled::Error> {
        let mut scan = Self { below: ValueCount::below(counted), summary, ..Self::default() }.read(db)?;
        let next = scan.arrivals.iter().max().map_or(0, |n| n.saturating_add(1));
        scan.tally.next_arrival = next.max(counted);
        scan.index.next_arrival = scan.tally.next_arrival;
        Ok(scan)
    }

    /// Starts a scan of values that the caller reassembles and supplies in arrival order.
    pub fn of_files(counted: u64) -> Self {
        Self { below: ValueCount::below(counted), ..Self::default() }
    }

    /// Adds a value reassembled by the caller. A run needs only its first part.
    pub fn meet(&mut self, first: Key, kind: Kind, generation: u64, parts: u16, bytes: Vec<u8>) {
        self.open = Some(Value { first, kind, generation, parts, seen: parts, broken: None, bytes });
        self.finish();
    }

    /// Counts a value as present but invalid.
    pub fn pass_over(&mut self, first: Key) {
        self.arrivals.push(first.arrival);
        if first.arrival < self.below.next_arrival {
            self.below.add(first.tree, first.arrival, &[0; 32]);
        }
    }

    fn read_tree(&mut self, db: &sled::Db, tree: Tree) -> Result<(), sled::Error> {
        db.scan_prefix([tree.letter()]).try_for_each(|entry| entry.map(|(key, value)| self.entry(&key, &value)))?;
        self.finish();
        Ok(())
    }

    fn read(mut self, db: &sled::Db) -> Result<Self, sled::Error> {
        let scan = &mut self;
        // Read settings first: they identify the local authors.
        scan.read_tree(db, Tree::Setting)?;
        let mut packs = Vec::with_capacity(PACKS_AT_ONCE);
        for entry in db.iter() {
            let (key, value) = entry?;
            if let Some(first) = frame::pack_first(&key) {
                scan.bytes += value.len() as u64;
                release_scanned(db, &key, &value)?;
                packs.push((first, value));
                if packs.len() == PACKS_AT_ONCE {
                    scan.packs(&packs);
                    packs.clear();
                }
            } else if !key.starts_with(&[Tree::Setting.letter()]) {
                scan.entry(&key, &value);
            }
        }
        scan.finish();
        scan.packs(&packs);
        scan.index.logs.settle();
        for bank in &mut scan.index.banks {
            // A store written before packs existed has records outside packs.
            bank.records.sort_by_key(|row| scan.index.records.at(*row));
        }
        Ok(self)
    }

    /// Arrival numbers that the count covers and the bank lacks, as ranges with both ends included.
    pub fn gaps(&self) -> Vec<(u64, u64)> {
        let mut seen = self.arrivals.clone();
        seen.sort_unstable();
        let mut gaps = Vec::new();
        let mut next = 0;
        for arrival in seen.into_iter().chain([self.below.next_arrival]) {
            if arrival > next && next < self.below.next_arrival {
                gaps.push((next, arrival.min(self.below.next_arrival) - 1));
            }
            next = next.max(arrival.saturating_add(1));
        }
        gaps
    }

    fn entry(&mut self, raw_key: &[u8], bytes: &[u8]) {
        self.bytes += bytes.len() as u64;
        let Some(key) = Key::from_bytes(raw_key) else {
            self.damaged.push(Damaged {
                key: raw_key.iter().map(|b| format!("{b:02x}")).collect(),
                detail: "unrecognised key".into(),
                raw_keys: vec![raw_key.to_vec()],
                frame: None,
            });
            return;
        };
        let belongs = |v: &Value| v.first.tree == key.tree && v.first.arrival == key.arrival;
        if !self.open.as_ref().is_some_and(belongs) {
            self.finish();
        }
        let value = self.open.get_or_insert_with(|| Value {
            first: Key::first(key.tree, key.arrival),
            kind: Kind::Value,
            generation: 0,
            parts: 1,
            seen: 0,
            broken: None,
            bytes: Vec::new(),
        });
        match Frame::read(key, bytes) {
            Ok(frame) if value.seen == 0 && key.part == 0 => {
                (value.kind, value.generation, value.parts) = (frame.kind, frame.generation, frame.parts);
                value.bytes.extend_from_slice(frame.payload);
            }
            Ok(frame) if key.part == value.seen && frame.generation == value.generation => {
                // Only a run's header is needed, and the first part contains it.
                if key.tree != Tree::Run {
                    value.bytes.extend_from_slice(frame.payload);
                }
            }
            Ok(_) => value.broken = Some(format!("part {} does not follow part {}", key.part, value.seen)),
            Err(e) => value.broken = Some(e.to_string()),
        }
        value.seen = value.seen.saturating_add(1);
    }

    fn finish(&mut self) {
        let Some(value) = self.open.take() else { return };
        self.session = self.session.max(value.generation >> 32);
        let done = match &value.broken {
            Some(detail) => Err(detail.clone()),
            None if value.seen != value.parts => Err(format!("{} of {} parts", value.seen, value.parts)),
            None => self.take(&value),
        };
        match done {
            Ok(identity) => {
                let (tree, arrival) = (value.first.tree, value.first.arrival);
                self.arrivals.push(arrival);
                self.tally.add(tree, arrival, &identity);
                if arrival < self.below.next_arrival {
                    self.below.add(tree, arrival, &identity);
                }
            }
            Err(detail) => {
                let keys = (0..value.seen.max(value.parts)).map(|part| Key { part, ..value.first }.to_bytes().to_vec());
                let raw_keys = keys.collect();
                self.damaged.push(Damaged { key: value.first.to_string(), detail, raw_keys, frame: None });
            }
        }
    }

    /// Indexes a complete value and returns its identity in the value count.
    fn take(&mut self, value: &Value) -> Result<[u8; 32], String> {
        let arrival = value.first.arrival;
        let bytes = value.bytes.as_slice();
        if value.first.tree == Tree::Log {
            match value.kind {
                Kind::Erased => self.index.logs.meet_free(arrival, value.generation),
                Kind::Value => self.index.logs.meet(value.first, value.generation, value.parts, bytes)?,
            }
            return Ok(run_logs::identity(arrival));
        }
        if matches!(value.first.tree, Tree::Record | Tree::Lesson) || value.kind == Kind::Erased {
            let (fact, identity) = fact_of(value.kind, value.first, bytes)?;
            self.learn(&fact);
            return Ok(identity);
        }
        match value.first.tree {
            Tree::Record | Tree::Lesson | Tree::Log => Err("unexpected value kind".into()),
            Tree::Run => {
                let (head, _) = RunHead::split_off(bytes).map_err(|e| e.to_string())?;
                let (generation, parts) = (value.generation, value.parts);
                let run = RunRef { arrival, generation, outcome: head.outcome, parts };
                self.learn(&Fact::Run(head.digest, head.task_key, run));
                Ok(head.digest)
            }
            Tree::Bank => {
                let info = BankInfo::from_value(bytes).map_err(|e| e.to_string())?;
                let id = info.id;
                self.index.bank_mut(&id).info = Some(info);
                Ok(id.0)
            }
            Tree::Setting => {
                let (name, content) = split_setting(bytes).ok_or("truncated setting name")?;
                let setting = SettingRef { arrival, generation: value.generation, value: content.to_vec() };
                self.apply_own(name, content);
                self.index.settings.insert(name.to_owned(), setting);
                Ok(setting_identity(name))
            }
            Tree::Note => {
                self.index.notes.push(String::from_utf8_lossy(bytes).into_owned());
                Ok(*blake3::hash(bytes).as_bytes())
            }
        }
    }

    /// Decodes packs and applies them in order.
    fn packs(&mut self, packs: &[(u64, sled::IVec)]) {
        let counted = self.below.next_arrival;
        let work = |(): &mut (), (first, bytes): &(u64, sled::IVec)| PackRead::new(*first, &expand(bytes), counted);
        let take = |read: PackRead| {
            // Readers look only in the last pack that starts at or before a value. Salvage repacks all values.
            if read.first < self.packs_end {
                self.damaged.push(Damaged {
                    key: format!("pack {}", read.first),
                    detail: "it overlaps an earlier pack".into(),
                    raw_keys: Vec::new(),
                    frame: None,
                });
            }
            self.packs_end = self.packs_end.max(read.arrivals.last().map_or(0, |last| last.saturating_add(1)));
            self.session = self.session.max(read.session);
            self.tally.merge(&read.tally);
            self.below.merge(&read.below);
            self.damaged.extend(read.damaged);
            self.arrivals.extend(read.arrivals);
            read.facts.iter().for_each(|fact| self.learn(fact));
        };
        for_each_in_order(packs, 16, || (), work, take);
    }

    fn learn(&mut self, fact: &Fact) {
        if let Fact::Pack(first) = fact {
            self.pack_firsts.push(*first);
        }
        if !self.only_check {
            self.index.apply(fact);
        }
        if let Some(summary) = &mut self.summary {
            summary.add(fact);
        }
    }

    fn apply_own(&mut self, name: &str, content: &[u8]) {
        if name == SETTING_OWN {
            self.index.own.extend(content.as_chunks().0.iter().copied().map(AuthorId));
        } else if name == SETTING_SEQ_FLOOR {
            self.index.seq_floor = content.try_into().map_or(0, u64::from_le_bytes);
        }
    }
}

/// The sorted arrival numbers and total size of the packed or packable values from `first` on. sled verifies its own
/// checksums during the walk. `None` if a pack contains anything else.
fn walk(db: &sled::Db, first: u64) -> Result<Option<(Vec<u64>, u64)>, sled::Error> {
    let (mut met, mut bytes) = (Vec::new(), 0);
    for tree in [Tree::Lesson, Tree::Record] {
        for entry in db.scan_prefix([tree.letter()]) {
            let (key, value) = entry?;
            bytes += value.len() as u64;
            let Some(key) = Key::from_bytes(&key) else { return Ok(None) };
            met.extend(Some(key.arrival).filter(|arrival| *arrival >= first));
        }
    }
    for entry in db.range(&frame::pack_key(first)[..]..&[frame::PACK_LETTER + 1][..]) {
        let (key, value) = entry?;
        if frame::pack_first(&key).is_none() {
            return Ok(None);
        }
        bytes += value.len() as u64;
        release_scanned(db, &key, &value)?;
        let pack = expand(&value);
        let mut rest = &pack[..];
        while !rest.is_empty() {
            let Ok(frame) = Frame::unchecked(rest) else { return Ok(None) };
            met.push(frame.key.arrival);
            rest = &rest[frame.len()..];
        }
    }
    met.sort_unstable();
    Ok(Some((met, bytes)))
}

/// The decoded contents of one pack.
#[derive(Default)]
struct PackRead {
    first: u64,
    session: u64,
    tally: ValueCount,
    below: ValueCount,
    arrivals: Vec<u64>,
    facts: Vec<Fact>,
    damaged: Vec<Damaged>,
}

impl PackRead {
    fn new(first: u64, bytes: &[u8], counted: u64) -> Self {
        let mut read = Self { first, facts: vec![Fact::Pack(first)], ..Self::default() };
        let mut next = first;
        for piece in frame::unpack(bytes) {
            let taken = piece.map_err(|(key, e)| (key, e.to_string())).and_then(|frame| {
                let key = frame.key;
                if key.arrival < next || frame.parts != 1 {
                    return Err((Some(key), "a frame that does not belong to this pack".into()));
                }
                let taken = fact_of(frame.kind, key, frame.payload).map_err(|detail| (Some(key), detail))?;
                Ok((key, frame.generation, taken))
            });
            match taken {
                Ok((key, generation, (fact, identity))) => {
                    next = key.arrival + 1;
                    read.session = read.session.max(generation >> 32);
                    read.arrivals.push(key.arrival);
                    read.tally.add(key.tree, key.arrival, &identity);
                    if key.arrival < counted {
                        read.below.add(key.tree, key.arrival, &identity);
                    }
                    read.facts.push(fact);
                }
                Err((key, detail)) => read.damaged.push(Damaged {
                    key: key.map_or_else(|| format!("unidentified value in pack {first}"), |key| key.to_string()),
                    detail,
                    raw_keys: vec![frame::pack_key(first).to_vec()],
                    frame: key,
                }),
            }
        }
        read
    }
}

/// The fact and count identity of a record, body or tombstone.
fn fact_of(kind: Kind, key: Key, bytes: &[u8]) -> Result<(Fact, [u8; 32]), String> {
    let arrival = key.arrival;
    if kind == Kind::Erased {
        let identity = bytes.try_into().map_err(|_| "a tombstone without a lesson id".to_string())?;
        return Ok((Fact::Erased(key.tree, arrival, identity), identity));
    }
    match key.tree {
        Tree::Record => {
            // The signature was verified before the record was stored, and the frame's checksum was just checked.
            let record = UnverifiedRecord::parse(bytes).map_err(|e| e.to_string())?.assume_verified();
            Ok((Fact::Record(arrival, RecordFact::of(&record)), record.id().0))
        }
        Tree::Lesson => {
            let id = LessonId::of(bytes);
            Ok((Fact::Lesson(arrival, id), id.0))
        }
        Tree::Bank | Tree::Log | Tree::Note | Tree::Setting | Tree::Run => {
            Err("a value kind that is not allowed in a pack".into())
        }
    }
}

/// A setting's value in the bank: the length of the name (2 bytes, little-endian), the name, the content.
pub(super) fn join_setting(name: &str, content: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(2 + name.len() + content.len());
    out.extend_from_slice(&(name.len() as u16).to_le_bytes());
    out.extend_from_slice(name.as_bytes());
    out.extend_from_slice(content);
    out
}

fn split_setting(bytes: &[u8]) -> Option<(&str, &[u8])> {
    let (len, rest) = bytes.split_first_chunk::<2>()?;
    let (name, content) = rest.split_at_checked(usize::from(u16::from_le_bytes(*len)))?;
    Some((std::str::from_utf8(name).ok()?, content))
}

/// A setting's count identity. Depends only on the name, so updates do not change the count.
pub(super) fn setting_identity(name: &str) -> [u8; 32] {
    *blake3::hash(name.as_bytes()).as_bytes()
}

impl BankInfo {
    pub(super) fn to_value(&self) -> Vec<u8> {
        canonical::encode(&(self.owner, self.salt, self.name.as_str()))
    }

    fn from_value(bytes: &[u8]) -> Result<Self, canonical::DecodeError> {
        let (owner, salt, name) = canonical::decode::<(AuthorId, BankSalt, String), MAX_BANK_VALUE_BYTES>(bytes)?;
        Ok(Self { id: BankId::new(&owner, &salt, &name), owner, salt, name })
    }
}
