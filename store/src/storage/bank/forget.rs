//! Erases a lesson's body and keeps the records that refer to it.
//!
//! A tombstone with a later generation replaces the body under the same key. Salvage therefore cannot restore the body,
//! the value count is unchanged, and the store refuses the lesson from peers. The bytes disappear at the next
//! [compaction](Store::rewrite), and derived data when the catalogue erases it. A setting written with the tombstone
//! marks both as pending, so they survive a crash.
//!
//! The tombstone of an erasure that a bank requested is *revocable*: the body may return once the request has lapsed.

use std::{
    collections::{BTreeMap, HashSet},
    fs,
};

use folklore_protocol::{Lesson, LessonId};

use super::{
    RewriteError, SETTING_REVOCABLE, SETTING_REWRITE_OWED, SETTING_TRACES_OWED, Store, facts::Fact, index::Index,
    write::Plan,
};
use crate::storage::{
    compression::expand,
    error::{ReadError, WriteError},
    frame::{self, Frame, Key, Kind, Tree},
};

/// Name prefixes of copies left by recovery, or by a compaction that could not remove them.
const COPIES: [&str; 3] = ["bank.damaged", "bank.quarantine", "bank.old"];
/// Lessons that a bank remembers as forgotten: each takes a hundred bytes on disk and as many in memory.
pub const MAX_FORGOTTEN: usize = 100_000;

/// Compaction attempts after an erasure, since concurrent erasures can invalidate the copy.
const OVERTAKEN_MAX: usize = 3;

/// The result of forgetting lessons. They are no longer visible or accepted from peers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Forgotten {
    /// Number of stored lesson bodies that were erased.
    pub erased: usize,
    /// Why compaction failed, leaving the text in the database file. It is retried automatically.
    pub not_rewritten: Option<RewriteError>,
    /// Leftover copies from recovery or failed cleanup, which may also contain the text. Damaged files are never
    /// deleted.
    pub copies: Vec<String>,
}

impl Store {
    /// Durably erases lesson bodies and compacts the database, also purging earlier pending erasures. Unknown lessons
    /// get a tombstone too. Teaching a lesson again locally restores it.
    ///
    /// # Errors
    ///
    /// State unchanged, except after [`WriteError::Stopped`].
    pub fn forget(&self, lessons: &[LessonId]) -> Result<Forgotten, WriteError> {
        let erased = self.group(|store, plan| {
            // Queued writes are not readable yet.
            store.settle_queue()?;
            plan.make_permanent(lessons)?;
            plan.forget(store, lessons)
        })?;
        let not_rewritten = self.rewrite_if_owed().err();
        Ok(Forgotten { erased, not_rewritten, copies: self.copies_aside() })
    }

    /// Durably gives lessons a revocable tombstone, unless they have a tombstone already. Does not compact.
    pub(crate) fn erase(&self, lessons: &[LessonId]) -> Result<(), WriteError> {
        self.group(|store, plan| {
            store.settle_queue()?;
            let index = plan.index;
            for id in lessons.iter().filter(|id| !index.forgotten.contains(*id)) {
                plan.setting(&revocable_setting(id), &[1])?;
            }
            plan.forget(store, lessons).map(drop)
        })
    }

    /// Stores those of `lessons` that have a revocable tombstone.
    pub(crate) fn restore_erased(&self, lessons: &[Lesson]) -> Result<(), WriteError> {
        self.group(|_, plan| {
            let index = plan.index;
            lessons.iter().filter(|it| index.is_erased(&it.id())).try_for_each(|it| plan.own_lesson(it).map(drop))
        })
    }

    /// Whether a lesson is [forgotten](Store::is_forgotten) at the request of a bank, and not of this node's user.
    pub fn is_erased(&self, id: &LessonId) -> bool {
        self.index().is_erased(id)
    }

    /// All lessons with a revocable tombstone.
    pub(crate) fn erased(&self) -> Vec<LessonId> {
        let index = self.index();
        index.forgotten.iter().copied().filter(|id| index.is_erased(id)).collect()
    }

    /// Compacts the database if it still contains forgotten text.
    pub(crate) fn rewrite_if_owed(&self) -> Result<(), RewriteError> {
        let mut tries = 0;
        loop {
            tries += 1;
            let one = self.0.compacting.lock();
            if self.rewrite_owed().is_none() {
                return Ok(());
            }
            match self.compact_locked(&one) {
                Err(RewriteError::Overtaken) if tries < OVERTAKEN_MAX => {}
                done => return done.map(drop),
            }
        }
    }

    /// Number of the latest erasure that still needs compaction, if any.
    pub(super) fn rewrite_owed(&self) -> Option<u64> {
        owed(&self.setting(SETTING_REWRITE_OWED)?)
    }

    /// Number of the latest erasure whose derived data may remain outside the store, if any.
    pub(crate) fn traces_owed(&self) -> Option<u64> {
        owed(&self.setting(SETTING_TRACES_OWED)?)
    }

    /// Records that derived data is erased up to this erasure [number](Store::traces_owed).
    pub(crate) fn traces_gone(&self, number: u64) {
        self.paid(SETTING_TRACES_OWED, number);
    }

    /// Clears a pending-work setting if it still equals `number`. On failure the work is repeated later.
    pub(super) fn paid(&self, setting: &'static str, number: u64) {
        let noted = self.group(|_, plan| {
            let last = plan.index.settings.get(setting).and_then(|held| owed(&held.value));
            if last == Some(number) { plan.setting(setting, &[]) } else { Ok(()) }
        });
        if let Err(error) = noted {
            tracing::warn!(%error, setting, "cannot record that an erasure finished; the next start repeats it");
        }
    }

    /// All lessons that are forgotten here.
    pub fn forgotten(&self) -> HashSet<LessonId> {
        self.index().forgotten.iter().copied().collect()
    }

    /// Whether a lesson was forgotten here, and not taught again since.
    pub fn is_forgotten(&self, id: &LessonId) -> bool {
        self.index().forgotten.contains(id)
    }

    /// Names of copies of the bank's files.
    pub(crate) fn copies_aside(&self) -> Vec<String> {
        let names = fs::read_dir(&self.0.disk.paths.dir).into_iter().flatten().flatten();
        let names = names.filter_map(|entry| entry.file_name().into_string().ok());
        let mut aside: Vec<String> = names.filter(|name| COPIES.iter().any(|copy| name.starts_with(copy))).collect();
        aside.sort();
        aside
    }
}

/// Decodes a pending erasure number. Empty means none.
fn owed(value: &[u8]) -> Option<u64> {
    value.first_chunk().map(|number| u64::from_le_bytes(*number))
}

fn revocable_setting(id: &LessonId) -> String {
    format!("{SETTING_REVOCABLE}{id}")
}

impl Index {
    fn is_erased(&self, id: &LessonId) -> bool {
        self.forgotten.contains(id) && self.is_revocable(id)
    }

    /// The mark outlasts the tombstone, and is overwritten with the next one.
    fn is_revocable(&self, id: &LessonId) -> bool {
        self.settings.get(&revocable_setting(id)).is_some_and(|mark| !mark.value.is_empty())
    }
}

impl Plan<'_> {
    /// Marks the cleanup that the setting `name` tracks as pending.
    pub(super) fn owe(&mut self, name: &str) -> Result<(), WriteError> {
        let last = self.index.settings.get(name).and_then(|held| owed(&held.value)).unwrap_or(0);
        self.setting(name, &(last + 1).to_le_bytes())
    }

    /// Makes the lessons' tombstones permanent. Revocable ones do not count against the limit, so that peers cannot
    /// exhaust it: the banks' quotas bound them.
    fn make_permanent(&mut self, lessons: &[LessonId]) -> Result<(), WriteError> {
        let index = self.index;
        let is_permanent = |id: &&LessonId| index.forgotten.contains(*id) && !index.is_revocable(id);
        let new = lessons.iter().filter(|id| !is_permanent(id)).count();
        if index.forgotten.len() + new > MAX_FORGOTTEN
            && index.forgotten.iter().filter(is_permanent).count() + new > MAX_FORGOTTEN
        {
            return Err(WriteError::ForgottenFull(MAX_FORGOTTEN));
        }
        lessons.iter().filter(|id| index.is_revocable(id)).try_for_each(|id| self.setting(&revocable_setting(id), &[]))
    }

    pub(super) fn forget(&mut self, store: &Store, lessons: &[LessonId]) -> Result<usize, WriteError> {
        // The updated packs. One pack may contain several of the lessons.
        let mut packs: BTreeMap<u64, Vec<u8>> = BTreeMap::new();
        let mut erased = 0;
        for id in lessons {
            let Some(arrival) = self.index.lessons.get(id) else {
                if !self.index.forgotten.contains(id) {
                    let arrival = self.pack_erased(id)?;
                    self.group.facts.push(Fact::Erased(Tree::Lesson, arrival, id.0));
                }
                continue;
            };
            let key = Key::first(Tree::Lesson, arrival);
            let damaged = |detail: &str| {
                store.0.disk.doubt(ReadError::Damaged { what: key.to_string(), detail: detail.to_owned() })
            };
            let read = |raw: &[u8]| store.0.disk.with(|db| db.get(raw));
            let first = self.index.pack_of(arrival);
            let held = match first.filter(|first| !packs.contains_key(first)) {
                Some(first) => read(&frame::pack_key(first))?.map(|bytes| (first, bytes)),
                None => None,
            };
            self.group.freed += held.as_ref().map_or(0, |(_, bytes)| bytes.len() as u64);
            packs.extend(held.map(|(first, bytes)| (first, expand(&bytes).into_owned())));
            let pack = first.and_then(|first| packs.get_mut(&first));
            let in_pack = match &pack {
                Some(bytes) => frame::find(bytes, key).map_err(|e| damaged(&e.to_string()))?.is_some(),
                None => false,
            };
            match pack.filter(|_| in_pack) {
                Some(bytes) => {
                    let mut out = Vec::with_capacity(bytes.len());
                    for piece in frame::unpack(bytes) {
                        let frame = piece.map_err(|(_, e)| damaged(&e.to_string()))?;
                        if frame.key == key {
                            let generation = self.after(frame.generation);
                            Frame { kind: Kind::Erased, generation, payload: &id.0, ..frame }.append(&mut out);
                        } else {
                            frame.append(&mut out);
                        }
                    }
                    *bytes = out;
                }
                None => {
                    // The body was stored in the older format, outside any pack.
                    let bytes = read(&key.to_bytes())?.ok_or_else(|| damaged("not in the database"))?;
                    let frame = Frame::read(key, &bytes).map_err(|e| damaged(&e.to_string()))?;
                    let generation = self.after(frame.generation);
                    let mark = Frame { key, kind: Kind::Erased, parts: 1, generation, payload: &id.0 };
                    let parts = frame.parts;
                    self.change(key.to_bytes().to_vec(), Some(mark.to_bytes()));
                    (1..parts).for_each(|part| self.change(Key { part, ..key }.to_bytes().to_vec(), None));
                }
            }
            self.group.facts.push(Fact::Erased(Tree::Lesson, arrival, id.0));
            erased += 1;
        }
        for (first, bytes) in packs {
            self.change(frame::pack_key(first).to_vec(), Some(bytes));
        }
        if erased > 0 {
            self.owe(SETTING_REWRITE_OWED)?;
            self.owe(SETTING_TRACES_OWED)?;
        }
        Ok(erased)
    }
}
